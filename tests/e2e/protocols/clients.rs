//! Runs real clients, unchanged but for the address.

use std::process::Command;

use needle_test_support::protocols::{PORTS, line, recorded};
use needle_test_support::public_data;

use super::found;
use crate::encrypted::Authority;
use crate::harness::{Process, Server, repository, run, stdout_of};
use crate::tools;

#[track_caller]
fn assert_has_line(server: &Server, client: &str) {
    let records = found(server, &format!("id:req-{client}-1"), 1);
    let [record] = &records[..] else { panic!("{client}: {records:#?}") };
    assert_eq!(record["service"], "shop", "{record}");
    assert_eq!(record["severity_number"], 13, "{record}");
    assert_eq!(record["body"], line(client, 1), "{record}");
}

#[test]
#[ignore = "needs outside clients"]
fn the_clients_of_python() {
    let server = Server::start_with(&PORTS);
    let mut script = Command::new(tools::python());
    script.arg(repository().join("tests/sdk/python/shippers.py"));
    script.args(["http", "syslog", "gelf", "forward"].map(|it| server.process().address(it)));
    let clients = stdout_of(&run(&mut script));
    assert_eq!(clients.lines().count(), 6, "{clients}");
    clients.lines().for_each(|client| assert_has_line(&server, client));
    assert_eq!(server.search("kind:span service:shop name:checkout").len(), 1);
}

#[test]
#[ignore = "needs outside clients"]
fn rsyslog_with_the_configuration_of_the_manual() {
    let manual = std::fs::read_to_string(repository().join("docs/sdks-and-shippers.md")).unwrap();
    let action = manual.split("```rsyslog\n").nth(1).unwrap().split(")\n```").next().unwrap();
    let authority = Authority::new();
    let tls = r#"StreamDriver="gtls" StreamDriverMode="1" StreamDriverAuthMode="x509/name"
                 StreamDriverPermittedPeers="localhost""#;
    for (flags, options) in [(Vec::new(), ""), (authority.flags(false), tls)] {
        let flags = Vec::from_iter(flags.iter().map(String::as_str).chain(PORTS));
        let (mut server, folder) = (Server::start_with(&flags), tempfile::tempdir().unwrap());
        let (address, work) = (server.process().address("syslog"), folder.path().display());
        let configuration = format!(
            r#"global(workDirectory="{work}" DefaultNetstreamDriverCAFile="{}")
               module(load="imfile")
               input(type="imfile" File="{work}/shop.log" Tag="shop" Severity="warning")
               if $programname == "shop" then {} {options})"#,
            authority.path("ca.pem").display(),
            action.replace("5514", address.rsplit(':').next().unwrap()),
        );
        std::fs::write(folder.path().join("rsyslog.conf"), configuration).unwrap();
        std::fs::write(folder.path().join("shop.log"), line("rsyslog", 1) + "\n").unwrap();
        let arguments = ["-n", "-f", &format!("{work}/rsyslog.conf"), "-i", "NONE"];
        let _rsyslog = Process::spawn(Command::new("/usr/sbin/rsyslogd").args(arguments));
        if !options.is_empty() {
            authority.wait_for_record(&server);
            server.stop();
            server.start_again_with(&[]);
        }
        assert_has_line(&server, "rsyslog");
    }
}

#[test]
#[ignore = "needs outside clients"]
fn logger_and_the_upload_of_journald() {
    let (server, folder) = (Server::start_with(&PORTS), tempfile::tempdir().unwrap());
    let address = server.process().address("syslog");
    let (host, port) = address.split_once(':').unwrap();
    for (client, form) in [("udp", ["--udp", "--rfc3164"]), ("tcp", ["--tcp", "--octet-count"])] {
        let target = ["-n", host, "-P", port, "-t", "shop", "-p", "user.warning"];
        stdout_of(&run(Command::new("logger").args(target).args(form).arg(line(client, 1))));
        assert_has_line(&server, client);
    }
    let export = folder.path().join("export");
    let entry = recorded(1).into_iter().find(|it| it.protocol == "journald").unwrap();
    std::fs::write(&export, entry.bytes).unwrap();
    let mut upload = Command::new("/lib/systemd/systemd-journal-upload");
    stdout_of(&run(upload.args(["--url", &(server.url() + "/journald")]).arg(export)));
    assert_has_line(&server, "journal");
}

#[test]
#[ignore = "needs public data"]
fn the_files_of_zipkin_and_jaeger_have_the_trees_of_their_source() {
    let server = Server::start();
    let dump = public_data("deathstarbench").join("traces-1695947455229.json");
    stdout_of(&server.cli(&["send", dump.to_str().unwrap()]));
    let mut spans = crate::traces::social_network();
    for name in ["messaging.json", "simple-db-p6.json"] {
        let file = public_data("zipkin").join(name);
        stdout_of(&server.cli(&["send", file.to_str().unwrap()]));
        let source = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        spans.extend(crate::traces::read_zipkin(&source));
    }
    crate::traces::assert_all_match_source(&server, &spans);
}
