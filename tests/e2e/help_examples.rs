//! Runs every example of the help texts.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::json;

use crate::harness::{Server, needle, poll, program, request, run, stdout_of};
use crate::otlp::{self, MS};

/// The names of all commands, from the help of the program.
fn commands() -> Vec<String> {
    let help = stdout_of(&run(&mut needle(&["--help"])));
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let names = listed.take_while(|line| !line.is_empty()).filter_map(|line| {
        let name = line.strip_prefix("  ")?;
        name.split_whitespace().next().filter(|_| !name.starts_with(' ')).map(str::to_owned)
    });
    names.filter(|name| name != "help").collect()
}

/// The examples below `Examples:`; further lines of one are indented deeper.
fn examples(command: &str) -> Vec<String> {
    let help = stdout_of(&run(&mut needle(&[command, "--help"])));
    assert!(!help.contains("Example:"), "{command}: the list begins with `Examples:`");
    let listed = help.lines().skip_while(|line| *line != "Examples:").skip(1);
    let mut examples: Vec<String> = Vec::new();
    for line in listed.take_while(|line| !line.is_empty()) {
        match (line.strip_prefix("   "), examples.last_mut()) {
            (Some(rest), Some(example)) => example.push_str(&format!(" {}", rest.trim_start())),
            _ => examples.push(line.trim().to_owned()),
        }
    }
    examples
}

const RULES: &str = r#"[[rule]]
name = "sold-out"
query = "shelf:* | count() by shelf"
window = "1h"
every = "1s"
"#;

/// A server with what the examples ask for.
fn server(folder: &Path) -> Server {
    let rules = folder.join("rules.toml");
    std::fs::write(&rules, RULES).unwrap();
    let server = Server::start_with(&["--alert-rules", rules.to_str().unwrap()]);
    let time = otlp::now() - 60_000 * MS;
    let bytes = |id: &str| -> Vec<u8> {
        (0..16).map(|at| u8::from_str_radix(&id[at * 2..at * 2 + 2], 16).unwrap()).collect()
    };
    let mut spans = Vec::new();
    // Enough spans of both versions for a comparison: only those of one are slow and fail.
    for (id, service, version, is_slow) in [
        ("4bf92f3577b34da6a3ce929d0e0e4736", "cart", "1.8.0", true),
        ("0af7651916cd43dd8448eb211c80319c", "payments", "1.7.4", false),
    ] {
        let end = time + if is_slow { 3000 } else { 1000 } * MS;
        for _ in 0..40 {
            let mut span = otlp::span(&bytes(id), "GET /cart", time, end);
            span.status = if is_slow { otlp::failed("declined") } else { None };
            span.attributes = vec![
                otlp::text_attribute("http.route", "/cart"),
                otlp::text_attribute("version", version),
            ];
            let mut call = otlp::child_of(&span, "POST /charge", time, time + 900 * MS);
            call.kind = 3;
            spans.push(otlp::spans_of(service, vec![span]));
            spans.push(otlp::spans_of("bank", vec![call]));
        }
    }
    for resource in spans.iter_mut().filter_map(|spans| spans.resource.as_mut()) {
        resource.attributes.push(otlp::text_attribute("deployment.environment.name", "prod"));
    }
    let request = serde_json::to_vec(&otlp::traces(spans)).unwrap();
    server.post("/v1/traces", "application/json", request).expect(200);
    let line = |level: &str, text: &str, request: &str| {
        json!({"ts": time, "service": "payments", "level": level, "msg": text,
            "request_id": request, "env": "prod"})
    };
    server.send_lines(&[
        line("error", "card declined", "req-7f3a9c1e"),
        line("error", "conn refused", "7F3A9C1E-12ab-4cde-8f00-00aa00bb00cc"),
        line("warn", "items[0].price is missing", "req-7f3a9c1e"),
        line("info", "receipt sent to lee@example.com", "req-7f3a9c1e"),
        line("warn", "slow: took 900 ms", "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22"),
    ]);
    send_incident(&server);
    raise_alerts(&server);
    server
}

/// Sends three hours of requests. In the last ten minutes, a third of them fail in `stock`.
fn send_incident(server: &Server) {
    let now = otlp::now();
    let lines = (1..=2_200).flat_map(|n: u64| {
        let time = now - n * 5_000 * MS;
        let line = |ms: u64, service: &str, level: &str, text: &str| {
            json!({"ts": time + ms * MS, "service": service, "level": level, "msg": text,
                "request_id": format!("request-{n:06}"), "env": "production"})
        };
        let stock = match n <= 120 && n.is_multiple_of(3) {
            true => line(10, "stock", "error", "no space left"),
            false => line(10, "stock", "info", "reserved"),
        };
        [line(0, "shop", "info", "order received"), stock]
    });
    server.send_lines(&Vec::from_iter(lines));
}

/// Leaves one alert of the rule `sold-out` firing, and another one in the history.
fn raise_alerts(server: &Server) {
    let wait_for = |path: &str, count: usize| {
        let alerts = || server.get(path, &[]).expect(200)["alerts"].as_array().unwrap().len();
        poll(path, || (alerts() == count).then_some(()));
    };
    let failure =
        |id: &str| json!({"level": "error", "msg": "sold out", "request_id": id, "shelf": id});
    server.send_lines(&[failure("shelf-000001"), failure("shelf-000002")]);
    wait_for("/api/v1/alerts", 2);
    request("DELETE", &format!("{}/api/v1/records?id=shelf-000002", server.url())).expect(200);
    wait_for("/api/v1/alerts/history", 1);
}

/// Programs that the examples use and that a machine may not have, and files that they read.
fn prepare(folder: &Path, server: &Server) {
    let write = |name: &str, text: &str| {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        path
    };
    for (program, script) in [
        ("kubectl", "echo 2026-12-23T10:00:00Z ERROR request_id=a1 declined"),
        ("my-service", "test -n \"$OTEL_EXPORTER_OTLP_ENDPOINT\""),
        ("app", "echo started"),
        ("jq", "cat"),
        ("dot", "cat"),
    ] {
        let path = write(&format!("bin/{program}"), &format!("#!/bin/sh\n{script}\n"));
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    std::os::unix::fs::symlink(program(), folder.join("bin/needle")).unwrap();
    write("app.log", "2026-12-23 10:00:00 INFO started\n");
    write("logs/app.log", "2026-12-23 10:00:00 ERROR failed\n");
    write("report.sql", "SELECT count(*) FROM logs\n");
    write("var/log/nova/api.log.1.gz", "2026-12-23 10:00:00 INFO started\n");
    write("etc/needle/needle.toml", "retention = \"7d\"\n");
    write("etc/bash_completion.d/.keep", "");
    let url = server.url();
    write(
        "config/needle/profiles.toml",
        &format!("[prod]\nurl = {url:?}\n[staging]\nurl = {url:?}\n"),
    );
}

fn run_example(example: &str, folder: &Path, server: &Server) -> Output {
    let place = folder.display();
    // These run until they are stopped.
    let is_endless =
        ["needle tail", "--follow", "open --file"].iter().any(|it| example.contains(it));
    let is_endless = is_endless && !example.contains("--timeout");
    let script = example
        .replace("./app ", "app ")
        .replace(" /etc/", &format!(" {place}/etc/"))
        .replace(" /var/", &format!(" {place}/var/"))
        + if is_endless { " --timeout 3s" } else { "" };
    let path = format!("{place}/bin:{}", std::env::var("PATH").unwrap());
    let mut command = Command::new("bash");
    command.args(["-o", "pipefail", "-ec", &script]).current_dir(folder);
    command.env("PATH", path).env("XDG_CONFIG_HOME", folder.join("config"));
    command.env("XDG_STATE_HOME", folder.join("state")).env("XDG_DATA_HOME", folder.join("data"));
    // An address from the environment would win over a profile.
    let (name, value) = match example.contains("--profile") {
        true => ("NEEDLE_PROFILE", "prod".to_owned()),
        false => ("NEEDLE_URL", server.url()),
    };
    command.env(name, value);
    run(&mut command)
}

#[test]
fn every_example_of_the_help_runs() {
    let folder = tempfile::tempdir().unwrap();
    let server = server(folder.path());
    prepare(folder.path(), &server);
    let mut count = 0;
    for command in commands() {
        // Deleting comes last, so that the others have something to find.
        for example in examples(&command) {
            let output = run_example(&example, folder.path(), &server);
            assert!(output.status.success(), "{command}: {example}\n{output:?}");
            let finding = match command.as_str() {
                "why" => "no space left",
                "alerts" => "sold-out",
                _ => "",
            };
            let printed = String::from_utf8_lossy(&output.stdout);
            assert!(printed.contains(finding), "{example}\n{output:?}");
            count += 1;
        }
    }
    assert!(count > 30, "only {count} examples were found");
}
