//! Reads from the name of a file which log may have been rotated into it: `app.log.1`,
//! `app.log-20261223.gz`, `app-20261223.log`, `app.1.log`.
//!
//! A name is only a hint. It says where to look for a content, and whether equal content is a copy.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// Digits of a date.
const DATE_DIGITS: usize = 8;
/// Extensions of compressed files.
const COMPRESSED: [&[u8]; 5] = [b".gz", b".zst", b".xz", b".bz2", b".zip"];
/// Other extensions that are added. The kubelet compresses into `.tmp` and renames that
/// (`compressLog` in Kubernetes, `pkg/kubelet/logs`).
const KEPT: [&[u8]; 4] = [b".old", b".bak", b".backup", b".tmp"];

/// What was added to the name of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Addition {
    /// A number, a date or an extension at its end.
    Suffix,
    /// A date before its extension. Some programs write to such a file.
    Date,
    /// A dot and a number before its extension.
    Number,
    /// Another number before its extension, as in `worker-1.log`: mostly another log.
    Doubtful,
}

/// The logs in the same folder whose rotated file `path` may be.
pub(super) fn logs_of(path: &Path) -> Vec<(PathBuf, Addition)> {
    let name = name_of(path);
    let plain = without(&KEPT, without(&COMPRESSED, name));
    let mut logs = Vec::new();
    let mut add = |name: &[u8], addition| {
        logs.push((path.with_file_name(OsStr::from_bytes(name)), addition));
    };
    if plain.len() < name.len() {
        add(plain, Addition::Suffix);
    }
    marks(plain).for_each(|at| add(&plain[..at], Addition::Suffix));
    let (stem, extension) = plain.split_at(memchr::memrchr(b'.', plain).unwrap_or(0));
    for at in marks(stem) {
        let digits = stem[at..].iter().filter(|byte| byte.is_ascii_digit()).count();
        let addition = match stem[at] {
            _ if plain.len() < name.len() => Addition::Suffix,
            _ if digits >= DATE_DIGITS => Addition::Date,
            b'.' => Addition::Number,
            _ => Addition::Doubtful,
        };
        add(&[&stem[..at], extension].concat(), addition);
    }
    logs
}

/// Whether `path` has the name of a rotated file of `log`, in whatever folder.
pub(super) fn is_rotated(path: &Path, log: &Path) -> bool {
    let is_log = |(name, addition): &(PathBuf, Addition)| {
        name.file_name() == log.file_name() && *addition != Addition::Doubtful
    };
    logs_of(path).iter().any(is_log)
}

/// Whether two files may be of the same log.
pub(super) fn are_related(one: &Path, other: &Path) -> bool {
    let logs = |path: &Path| {
        let logs = logs_of(path).into_iter().map(|(log, _)| log);
        logs.chain([path.to_owned()]).collect::<Vec<_>>()
    };
    let others = logs(other);
    is_rotated(one, other) || logs(one).iter().any(|log| others.contains(log))
}

/// Whether the name is that of a compressed file.
pub(super) fn is_compressed(path: &Path) -> bool {
    COMPRESSED.iter().any(|extension| name_of(path).ends_with(extension))
}

fn name_of(path: &Path) -> &[u8] {
    path.file_name().unwrap_or_default().as_bytes()
}

fn without<'n>(extensions: &[&[u8]], name: &'n [u8]) -> &'n [u8] {
    let stem = extensions.iter().find_map(|extension| name.strip_suffix(*extension));
    stem.filter(|stem| !stem.is_empty()).unwrap_or(name)
}

/// Where a number or a date may begin that ends the name, with the separator before it.
fn marks(name: &[u8]) -> impl Iterator<Item = usize> {
    let is_of_mark = |byte: &&u8| byte.is_ascii_digit() || b"-_.:TZ".contains(byte);
    let length = name.iter().rev().take_while(is_of_mark).count();
    let first = if ends_with_address(name) { name.len() } else { name.len() - length };
    (first.max(1)..name.len())
        .filter(|at| matches!(name[*at..], [b'.' | b'-' | b'_', b'0'..=b'9', ..]))
}

/// Whether it is the log of a host, as Samba's `log.10.0.0.7` is.
fn ends_with_address(name: &[u8]) -> bool {
    let last = name.rsplit(|byte| !byte.is_ascii_digit() && *byte != b'.').next();
    let last = last.and_then(|last| std::str::from_utf8(last).ok()).unwrap_or_default();
    last.trim_start_matches('.').parse::<std::net::Ipv4Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_files_are_told_from_other_logs() {
        for (name, log, is_rotation) in [
            ("app.log.1", "app.log", true),
            ("app.log.12.gz", "app.log", true),
            ("app.log-20261223", "app.log", true),
            ("app.log-2026-12-23T10.gz", "app.log", true),
            ("app.log.old", "app.log", true),
            ("app.log.gz", "app.log", true),
            ("app-20261223.log", "app.log", true),
            ("app-2026-12-23.1.log.gz", "app.log", true),
            ("app.1.log", "app.log", true),
            ("app-1.log.gz", "app.log", true),
            ("0.log.20261201-100000.tmp", "0.log", true),
            ("app.log", "app.log", false),
            ("app.log.err", "app.log", false),
            ("app-1.log", "app.log", false),
            ("app2.log", "app.log", false),
            ("1.log", "0.log", false),
            ("log.10.0.0.7", "log", false),
            ("log.10.0.0.7.old", "log.10.0.0.7", true),
            ("nova-api.log", "nova.log", false),
            ("app-2026-12-22.log", "app-2026-12-23.log", false),
        ] {
            assert_eq!(is_rotated(Path::new(name), Path::new(log)), is_rotation, "{name}");
        }
        assert!(are_related(Path::new("a/app.log.2.gz"), Path::new("a/app.log.1")));
        assert!(!are_related(Path::new("a/app.log"), Path::new("b/app.log")));
    }
}
