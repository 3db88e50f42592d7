//! Reads what a released program left in `tests/compat`, and compares answers with its answers.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use crate::harness::{json_lines, program, repository};

/// Copies a folder of `tests/compat`, with the permissions that the program gives its files.
pub fn copy(name: &str, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in repository().join("tests/compat").join(name).read_dir().unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&format!("{name}/{}", entry.file_name().display()), &target);
        } else if entry.file_name() != "search.json" {
            std::fs::copy(entry.path(), &target).unwrap();
            std::fs::set_permissions(target, std::fs::Permissions::from_mode(0o600)).unwrap();
        }
    }
}

/// Runs a scenario of `tests/compat/cases.py` for each recorded release, and fails at a difference.
pub fn replay(scenario: &str) {
    run_script("replay.py", &[program(), scenario]);
}

/// Runs a Python script of `tests/compat`, and fails with its output if the script fails.
///
/// The scripts have a deadline for each of their steps.
pub fn run_script(name: &str, arguments: &[&str]) {
    let output = Command::new("python3")
        .env("PYTHONPATH", repository().join("tests/harness"))
        .arg("-B")
        .arg(repository().join("tests/compat").join(name))
        .args(arguments)
        .output()
        .expect("python3 is installed");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{name} {arguments:?} failed:\n{stdout}{stderr}");
}

/// A file of `tests/compat` whose lines each have a request, its token and the recorded response.
pub struct Recording {
    name: String,
    admin_token: String,
}

impl Recording {
    pub fn read(name: &str) -> Recording {
        let text = std::fs::read_to_string(repository().join("tests/compat").join(name)).unwrap();
        let admin_token = json_lines(&text)[0]["token"].as_str().unwrap().to_owned();
        Recording { name: name.to_owned(), admin_token }
    }

    /// Returns the token of the first request, which may do everything in its tenant.
    pub fn admin_token(&self) -> &str {
        &self.admin_token
    }

    /// Sends the requests to a running server, and compares the responses as [`replay`] does.
    pub fn assert_same_at(&self, url: &str, when: &str) {
        crate::harness::say(&format!("replaying {} {when}", self.name));
        run_script("replay.py", &["--at", url.trim_start_matches("http://"), &self.name]);
    }
}
