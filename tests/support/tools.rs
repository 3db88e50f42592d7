//! Finds the outside programs that `tests/tools.sh` installs below the target folder.

use std::path::PathBuf;

/// The Python with the S3 server of `tests/cluster/requirements.txt`.
pub fn s3_python() -> PathBuf {
    installed("s3", "make tools").join("bin/python")
}

/// The Python with the clients of `tests/sdk/python/requirements.txt`.
pub fn python() -> PathBuf {
    installed("python", "make interop").join("bin/python")
}

/// A folder with the services in `tests/sdk/node` and their packages.
pub fn node() -> PathBuf {
    installed("node", "make interop")
}

/// A folder with the files in `tests/cluster/azurite` and their packages.
pub fn azurite() -> PathBuf {
    installed("azurite", "make interop")
}

/// The server of MinIO: the one on the `PATH`, or else that of conda-forge.
pub fn minio() -> PathBuf {
    find_minio().expect("MinIO is missing: run `make interop`")
}

/// Like [`minio`], for a test that can use another server.
pub fn find_minio() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).chain([folder_of("minio").join("bin")]);
    folders.map(|folder| folder.join("minio")).find(|program| program.is_file())
}

/// `logcli`, `jaeger-all-in-one` or `prometheus`, of conda-forge.
pub fn of_grafana(program: &str) -> PathBuf {
    installed("grafana", "make interop").join("bin").join(program)
}

fn installed(name: &str, command: &str) -> PathBuf {
    let folder = folder_of(name);
    assert!(folder.is_dir(), "{} is missing: run `{command}`", folder.display());
    folder
}

fn folder_of(name: &str) -> PathBuf {
    crate::profile_folder().with_file_name("tools").join(name)
}
