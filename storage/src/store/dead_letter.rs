//! Stores requests that made the decoder panic, unchanged, so that the bug can be reproduced. Only
//! the first few are kept, so that a client that repeats such a request does not fill the disk.

use std::io;
use std::path::{Path, PathBuf};

use crate::disk::Disk;
use crate::wal::RawRequest;

/// The name of the folder, below the system folder.
pub(crate) const DEAD_LETTER_FOLDER: &str = "dead-letter";
/// The maximum number of requests,
const LETTERS_MAX: usize = 16;
/// and of their bytes.
const LETTER_BYTES_MAX: u64 = 256 << 20;

/// Stores the body of a request below `own` and returns its path; none if the limits are reached.
pub(crate) fn keep(
    disk: &dyn Disk,
    own: &Path,
    request: &RawRequest,
) -> io::Result<Option<PathBuf>> {
    let folder = own.join(DEAD_LETTER_FOLDER);
    let letters = disk.list(&folder)?;
    let bytes: u64 = letters.iter().map(|letter| letter.bytes).sum();
    if letters.len() >= LETTERS_MAX || bytes + request.body.len() as u64 > LETTER_BYTES_MAX {
        return Ok(None);
    }
    disk.create_folder(&folder)?;
    let digest = blake3::hash(&request.body).to_hex();
    let name =
        format!("{:020}-{}.{}", request.arrival.0, &digest[..16], request.format.extension());
    let path = folder.join(name);
    let file = disk.create(&path)?;
    file.write_at(&request.body, 0)?;
    file.sync_data()?;
    disk.sync_folder(&folder)?;
    Ok(Some(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::LocalDisk;
    use crate::model::{Tenant, UnixNanos};
    use crate::wal::BodyFormat;

    #[test]
    fn the_first_requests_are_kept_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        let letter = |n: u64| RawRequest {
            tenant: Tenant::default(),
            format: BodyFormat::OtlpTracesJson,
            arrival: UnixNanos(n),
            service: None,
            timezone: None,
            options: Vec::new(),
            body: format!("body {n}").into(),
        };
        let kept: Vec<Option<PathBuf>> =
            (0..20).map(|n| keep(&LocalDisk, folder.path(), &letter(n)).unwrap()).collect();
        assert_eq!(kept.iter().flatten().count(), LETTERS_MAX);
        let first = kept[0].clone().unwrap();
        assert!(first.to_str().unwrap().ends_with(".traces.json"), "{}", first.display());
        assert_eq!(std::fs::read(first).unwrap(), b"body 0");
    }
}
