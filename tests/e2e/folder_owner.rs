//! Tests the commands that an administrator runs beside the server of another user.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};

use serde_json::json;

use crate::harness::{Server, needle, run};

const OWNER: u32 = 54_321;

/// The files and folders at and below a path that do not belong to [`OWNER`].
fn of_others(path: &Path) -> Vec<PathBuf> {
    let metadata = fs::symlink_metadata(path).unwrap();
    let mut found = Vec::new();
    if metadata.uid() != OWNER || metadata.gid() != OWNER {
        found.push(path.to_owned());
    }
    if metadata.is_dir() {
        found.extend(fs::read_dir(path).unwrap().flat_map(|it| of_others(&it.unwrap().path())));
    }
    found
}

fn folder_of_owner() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    chown(folder.path(), Some(OWNER), Some(OWNER)).unwrap();
    folder
}

#[test]
fn all_that_root_writes_belongs_to_the_owner_of_the_folder() {
    let mut server = Server::start_on(folder_of_owner());
    // Several threads copy these shards, and create the same folders at once.
    let line = |day| json!({"time": format!("2026-12-{day}T10:00:00Z"), "request_id": "a1"});
    server.send_lines(&Vec::from_iter((10..30).map(line)));
    server.flush();
    server.send_lines(&[json!({"message": "in the log", "request_id": "a2"})]);
    server.kill();
    let nothing: [PathBuf; 0] = [];
    assert_eq!(of_others(server.data()), nothing);

    let backup = folder_of_owner();
    let restored = folder_of_owner();
    let backup_path = backup.path().to_str().unwrap();
    let on = |data: &Path, arguments: &[&str]| {
        let output = run(needle(arguments).arg("--data").arg(data));
        // A repair without a catalog reports the loss of its list of requests.
        let code = if arguments == ["repair"] { 2 } else { 0 };
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert_eq!(of_others(data), nothing, "after {arguments:?}");
    };
    on(server.data(), &["backup", backup_path]);
    assert_eq!(of_others(backup.path()), nothing);
    on(restored.path(), &["restore", backup_path]);
    on(restored.path(), &["token", "create", "--scope", "read"]);
    fs::remove_file(restored.path().join("_needle/catalog.db")).unwrap();
    on(restored.path(), &["repair"]);
    on(restored.path(), &["check"]);
}

#[test]
fn the_next_command_finishes_what_an_interrupted_one_has_created() {
    let create = |data: &Path| {
        let output = run(needle(&["token", "create", "--scope", "read", "--data"]).arg(data));
        assert!(output.status.success(), "{output:?}");
        assert_eq!(of_others(data), [] as [PathBuf; 0]);
    };
    let data = folder_of_owner();
    let own = data.path().join("_needle");
    fs::create_dir(&own).unwrap();
    fs::set_permissions(&own, fs::Permissions::from_mode(0o1700)).unwrap();
    create(data.path());
    assert_eq!(fs::metadata(&own).unwrap().mode() & 0o7777, 0o700);

    let lock = own.join("tokens.lock");
    chown(&lock, Some(0), Some(0)).unwrap();
    fs::set_permissions(&lock, fs::Permissions::from_mode(0o1600)).unwrap();
    create(data.path());
}

#[test]
fn a_link_in_the_folder_does_not_give_its_owner_another_file() {
    let data = folder_of_owner();
    let own = data.path().join("_needle");
    fs::create_dir(&own).unwrap();
    chown(&own, Some(OWNER), Some(OWNER)).unwrap();
    let other = tempfile::NamedTempFile::new().unwrap();
    symlink(other.path(), own.join("lock")).unwrap();

    assert_eq!(Server::start_on(data).stop(), Some(0));
    assert_eq!(fs::metadata(other.path()).unwrap().uid(), 0);
}

#[test]
fn a_token_locks_only_a_server_that_has_its_folder_open() {
    let create = |data: &Path| {
        let output = run(needle(&["token", "create", "--scope", "read", "--data"]).arg(data));
        String::from_utf8(output.stderr).unwrap()
    };
    let server = Server::start();

    let unused = create(tempfile::tempdir().unwrap().path());
    assert!(unused.contains("no server has") && !unused.contains("every request"), "{unused}");
    let used = create(server.data());
    assert!(used.contains("every request to its server needs a token"), "{used}");
}
