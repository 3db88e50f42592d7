//! Finds the paths that a pattern of `--file` matches, as a shell would.
//!
//! The iterator of the crate `glob` leaves out names that are not UTF-8, or panics at them. So this
//! module lists the folders, and the crate only compares names.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use glob::{MatchOptions, Pattern};

use super::input::Unreadable;

const WILDCARDS: [char; 3] = ['*', '?', '['];

/// The argument itself if it exists or is no pattern; else the files and folders that it matches.
/// The folders that cannot be listed are added to `unreadable`.
pub(super) fn expand(
    argument: &Path,
    unreadable: &mut Vec<Unreadable>,
) -> anyhow::Result<Vec<PathBuf>> {
    let text = argument.to_string_lossy();
    if !text.contains(WILDCARDS) || argument.exists() {
        return Ok(vec![argument.to_owned()]);
    }

    let mut paths = vec![PathBuf::new()];
    for component in argument {
        let name = component.to_string_lossy();
        if !name.contains(WILDCARDS) {
            paths.iter_mut().for_each(|path| path.push(component));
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
        for name in [&b"a/b.log"[..], b"a/caf\xe9.log", b"a/.old.log", b"a/b.txt", b"c/[1].log"] {
            std::fs::create_dir_all(at(name).parent().unwrap()).unwrap();
            std::fs::write(at(name), "x").unwrap();
        }
        let _socket = std::os::unix::net::UnixListener::bind(at(b"a/socket.log")).unwrap();

        let found = |pattern: &[u8]| expand(&at(pattern), &mut Vec::new()).unwrap();
        assert_eq!(found(b"*/*.log"), [at(b"a/b.log"), at(b"a/caf\xe9.log"), at(b"c/[1].log")]);
        assert_eq!(found(b"?/b.txt"), [at(b"a/b.txt")]);
        assert_eq!(found(b"c/[1].log"), [at(b"c/[1].log")]);
    }
}
