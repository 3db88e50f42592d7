//! Tests who may destroy data on a server without tokens.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

use serde_json::json;
use tempfile::TempDir;

use crate::encrypted::Authority;
use crate::harness::{Process, Server, program, request_with, run, stdout_of};

const OWNER: u32 = 54_321;
const OTHER: u32 = 54_322;

/// A folder with the program, which all users can reach.
struct SharedProgram(TempDir);

impl SharedProgram {
    fn new() -> SharedProgram {
        let shared = SharedProgram(tempfile::tempdir().unwrap());
        fs::set_permissions(shared.0.path(), Permissions::from_mode(0o755)).unwrap();
        let copy = |_| fs::copy(program(), shared.path()).map(drop);
        fs::hard_link(program(), shared.path()).or_else(copy).unwrap();
        shared
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("needle")
    }

    fn command(&self, user: u32, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.path());
        command.args(arguments).env_clear().env("HOME", self.0.path()).current_dir(self.0.path());
        command.uid(user).gid(user);
        command
    }

    fn serve(&self, flags: &[&str]) -> Server {
        let data = tempfile::tempdir().unwrap();
        chown(data.path(), Some(OWNER), Some(OWNER)).unwrap();
        let ports = ["serve", "--otlp-grpc=127.0.0.1:0", "--otlp-http=127.0.0.1:0", "--data"];
        let process = Process::spawn(self.command(OWNER, &ports).arg(data.path()).args(flags));
        Server::started(process, data)
    }
}

/// The status of a request by a user.
fn status(user: u32, method: &str, url: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["-q", "-sg", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}"]);
    stdout_of(&run(curl.args(["-X", method, url]).uid(user).gid(user)))
}

#[test]
fn only_root_and_the_user_of_the_server_destroy_data() {
    let program = SharedProgram::new();
    for address in ["--http=127.0.0.1:0", "--http=[::1]:0"] {
        let server = program.serve(&[address]);
        let url = server.url();
        let ids = ["order-0001", "order-0002", "order-0003"];
        server.send_lines(&ids.map(|id| json!({"request_id": id})));
        let cli =
            |user, arguments: &[&str]| run(program.command(user, arguments).args(["--url", &url]));

        let refused = cli(OTHER, &["delete", ids[0], "--yes"]);
        let said = String::from_utf8_lossy(&refused.stderr);
        assert!(refused.status.code() == Some(2) && said.contains("sudo"), "{refused:?}");
        for (method, route) in [
            ("DELETE", "records?id=order-0003"),
            ("POST", "admin/retention?change=0"),
            ("DELETE", "boards/a"),
            ("DELETE", "saved-searches/a"),
            ("DELETE", "alerts/rules/a"),
        ] {
            let route = format!("{url}/api/v1/{route}");
            assert_eq!(status(OTHER, method, &route), "403", "{method} {route}");
            assert_eq!(server.search("*").len(), 3 - usize::from(!route.contains("records")));
            assert_ne!(status(OWNER, method, &route), "403", "{method} {route}");
        }

        // The browser beside the systemd service belongs to another user.
        assert_ne!(status(OTHER, "PUT", &format!("{url}/api/v1/boards/a")), "403");

        let otlp = server.process().address("otlp-http");
        let report = cli(OTHER, &["doctor", "--otlp-http", &otlp]).stdout;
        assert!(String::from_utf8_lossy(&report).contains("could not delete a test record"));
        assert_eq!(stdout_of(&cli(OTHER, &["grep", "-c"])), "2\n");
        stdout_of(&cli(OTHER, &["flush"]));
        for (user, id) in [(OWNER, ids[0]), (0, ids[1])] {
            assert_eq!(stdout_of(&cli(user, &["delete", id, "--yes"])), "deleted 1 record\n");
        }
    }
}

#[test]
fn the_user_of_the_server_deletes_over_tls() {
    let authority = Authority::new();
    let flags = authority.flags(false);
    let server = Server::start_with(&Vec::from_iter(flags.iter().map(String::as_str)));
    let url = server.url().replace("http:", "https:");
    let mut delete = server.command(&["delete", "order-0001", "--yes", "--url", &url, "--ca-file"]);
    assert_eq!(run(delete.arg(authority.path("ca.pem"))).stdout, b"deleted 0 records\n");
}

#[test]
fn a_proxy_does_not_delete_with_the_rights_of_its_own_user() {
    let server = Server::start();
    let url = format!("{}/api/v1/records?id=order-0001", server.url());
    request_with("DELETE", &url, &[("x-forwarded-for", "127.0.0.1")]).expect(403);
    request_with("DELETE", &url, &[("x-scope-orgid", "default")]).expect(200);
}
