//! Finds the paths that a pattern of `--file` matches, as a shell would.
//!
//! The iterator of the crate `glob` leaves out names that are not UTF-8, or panics at them. So this
//! module lists the folders, and the crate only compares names.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use glob::{MatchOptions, Pattern};

use super::input::Unreadable;

const WILDCARDS: [char; 3] = ['*', '?', '['];

/// Whether an argument has a wildcard, and is not the name of a file.
pub(super) fn is_pattern(argument: &Path) -> bool {
    argument.to_string_lossy().contains(WILDCARDS) && !argument.exists()
}

/// The argument itself if it exists or is no pattern; else the files and folders that it matches.
/// The folders that cannot be listed are added to `unreadable`.
pub(super) fn expand(
    argument: &Path,
    unreadable: &mut Vec<Unreadable>,
) -> anyhow::Result<Vec<PathBuf>> {
    if !is_pattern(argument) {
        return Ok(vec![argument.to_owned()]);
    }

    let text = argument.display();
    let mut paths = vec![PathBuf::new()];
    for (position, component) in argument.iter().enumerate() {
        let name = component.to_string_lossy();
        if !name.contains(WILDCARDS) {
            paths.iter_mut().for_each(|path| path.push(component));
            continue;
        }
        if name == "**" && position + 1 < argument.iter().count() {
            paths = with_subfolders(paths);
            continue;
        }
        let pattern = Pattern::new(&name).with_context(|| format!("--file {text}"))?;
        let mut matches = Vec::new();
        for folder in paths.iter().filter(|path| Path::new(".").join(path).is_dir()) {
            match matches_in(folder, &pattern) {
                Ok(found) => matches.extend(found),
                Err(error) => unreadable.push(Unreadable::new(&folder.to_string_lossy(), error)),
            }
        }
        paths = matches;
    }

    // As in a folder, pipes and devices are read only if they are named.
    paths.retain(|path| path.is_file() || path.is_dir());
    ensure!(!paths.is_empty(), "no file matches {text}");
    Ok(paths)
}

/// The folders, and those below them. Like `**` of zsh, it enters no hidden folder and no link.
/// The next part of the pattern lists each folder again, and reports those that it cannot.
fn with_subfolders(mut folders: Vec<PathBuf>) -> Vec<PathBuf> {
    let any = Pattern::new("*").expect("the pattern is valid");
    let mut next = 0;
    while let Some(folder) = folders.get(next) {
        let entries = matches_in(folder, &any).unwrap_or_default();
        folders.extend(entries.into_iter().filter(|path| path.is_dir() && !path.is_symlink()));
        next += 1;
    }
    folders
}

/// The entries of a folder with a matching name, in order. A wildcard matches no leading dot.
fn matches_in(folder: &Path, pattern: &Pattern) -> std::io::Result<Vec<PathBuf>> {
    let options = MatchOptions { require_literal_leading_dot: true, ..MatchOptions::new() };
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(Path::new(".").join(folder))? {
        let name = entry?.file_name();
        if pattern.matches_with(&name.to_string_lossy(), options) {
            paths.push(folder.join(name));
        }
    }
    paths.sort();
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;

    use super::*;

    #[test]
    fn a_pattern_matches_visible_files_with_any_name() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &[u8]| root.path().join(OsStr::from_bytes(name));
        let logs = [&b"a/b.log"[..], b"a/caf\xe9.log", b"a/.old.log", b"c/[1].log"];
        for name in logs.into_iter().chain([&b"a/b.txt"[..], b"a/d/e/f.txt", b"a/.git/g.txt"]) {
            std::fs::create_dir_all(at(name).parent().unwrap()).unwrap();
            std::fs::write(at(name), "x").unwrap();
        }
        let _socket = std::os::unix::net::UnixListener::bind(at(b"a/socket.log")).unwrap();

        let found = |pattern: &[u8]| expand(&at(pattern), &mut Vec::new()).unwrap();
        assert_eq!(found(b"*/*.log"), [at(b"a/b.log"), at(b"a/caf\xe9.log"), at(b"c/[1].log")]);
        assert_eq!(found(b"**/*.txt"), [at(b"a/b.txt"), at(b"a/d/e/f.txt")]);
        assert_eq!(found(b"a/**/*.txt"), [at(b"a/b.txt"), at(b"a/d/e/f.txt")]);
        assert_eq!(found(b"?/b.txt"), [at(b"a/b.txt")]);
        assert_eq!(found(b"c/[1].log"), [at(b"c/[1].log")]);
    }
}
