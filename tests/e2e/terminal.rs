//! Tests what commands print on a terminal, with the pseudo-terminal of `script`.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use serde_json::json;

use crate::harness::{Server, finish, program, run};
use crate::otlp::{self, MS};

const REQUEST: &str = "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22";
const WIDTHS: [usize; 3] = [80, 120, 200];

/// A command in a terminal with this size. `keys` are typed at its beginning.
fn in_terminal(
    server: &Server,
    (columns, rows): (usize, usize),
    command: &str,
    variables: &[(&str, &str)],
    keys: &str,
) -> Output {
    let line = format!("stty cols {columns} rows {rows}; exec {} {command}", program());
    let mut script = Command::new("script");
    script.args(["--quiet", "--return", "--command", &line, "/dev/null"]);
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("NEEDLE_")) {
        script.env_remove(name);
    }
    script.env_remove("NO_COLOR").env_remove("LESS").env_remove("PAGER");
    script.env("NEEDLE_URL", server.url()).env("TERM", "xterm-256color").env("LC_ALL", "C.UTF-8");
    script.envs(variables.iter().copied());
    let mut child =
        script.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().expect("stdin is piped");
    stdin.write_all(keys.as_bytes()).unwrap();
    let output = finish(&mut child, command);
    drop(stdin);
    output
}

/// What a command prints in a terminal without a pager.
fn screen(server: &Server, columns: usize, command: &str) -> String {
    let output = in_terminal(server, (columns, 50), command, &[("NEEDLE_PAGER", "cat")], "");
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8(output.stdout).unwrap().replace("\r\n", "\n")
}

/// The text without colours (CSI) and links (OSC).
fn without_escapes(text: &str) -> String {
    let mut plain = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\u{1b}' {
            plain.push(character);
            continue;
        }
        match characters.next() {
            Some('[') => {
                let _ = characters.find(char::is_ascii_alphabetic);
            }
            Some(']') => {
                // Up to ESC and a backslash.
                let _ = characters.find(|character| *character == '\u{1b}');
                characters.next();
            }
            // A single character, as less sends them.
            _ => {}
        }
    }
    plain
}

/// Two services with long attributes, an error with a stack trace, and a request across both.
fn with_records() -> Server {
    let server = Server::start();
    let time = otlp::now() - 60_000 * MS;
    let long = "x".repeat(300);
    let trace = otlp::unique(16);
    let mut span = otlp::span(&trace, "POST /checkout", time, time + 900 * MS);
    span.attributes =
        vec![otlp::text_attribute("request_id", REQUEST), otlp::text_attribute("detail", &long)];
    let request = otlp::traces(vec![otlp::spans_of("gateway", vec![span])]);
    server
        .post("/v1/traces", "application/json", serde_json::to_vec(&request).unwrap())
        .expect(200);
    server.send_lines(&[
        json!({"ts": time + MS, "service": "till", "level": "error", "request_id": REQUEST,
            "msg": "card declined\n\tat charge()\n\tat main()", "detail": long}),
        json!({"ts": time + 2 * MS, "service": "till", "level": 50, "msg": "closed", "detail": long}),
    ]);
    server
}

#[test]
fn lines_fit_into_the_terminal() {
    let server = with_records();
    for columns in WIDTHS {
        for command in [
            "grep --since 1h",
            "grep -R declined",
            "grep declined -C 1",
            &format!("trace {REQUEST}"),
            "services",
            "patterns",
            "fields",
        ] {
            let text = without_escapes(&screen(&server, columns, command));
            assert!(text.lines().count() > 1, "{command}: {text}");
            for line in text.lines() {
                let width = line.chars().count();
                assert!(width <= columns, "{command}: {width} of {columns} columns:\n{line}");
            }
        }
    }
}

#[test]
fn records_are_shown_for_reading() {
    let server = with_records();
    let text = screen(&server, 120, "grep declined");
    assert!(text.contains("\u{1b}["), "colours: {text:?}");
    let plain = without_escapes(&text);
    assert!(plain.contains("\n        at charge()\n"), "a stack trace has its lines: {plain}");
    assert!(plain.contains('…'), "long attributes are cut: {plain}");
    let whole = without_escapes(&screen(&server, 120, "grep declined --full"));
    assert!(whole.contains(&"x".repeat(300)), "--full shows them: {whole}");
    assert!(without_escapes(&screen(&server, 120, "grep closed")).contains("ERROR"), "not 50");
}

#[test]
fn journeys_link_to_their_page() {
    let server = with_records();
    let link = format!("\u{1b}]8;;{}/journey/{REQUEST}\u{1b}\\", server.url());
    for command in [&format!("trace {REQUEST}"), "grep -R declined"] {
        let text = screen(&server, 120, command);
        assert!(text.contains(&link), "{command}: {text:?}");
        let piped =
            run(server.command(&command.split(' ').collect::<Vec<_>>()).env("CLICOLOR_FORCE", "1"));
        assert!(!String::from_utf8_lossy(&piped.stdout).contains("\u{1b}]8"), "no link in a pipe");
    }
}

#[test]
fn long_output_goes_through_the_pager() {
    let server = Server::start();
    let lines: Vec<_> =
        (0..60).map(|n| json!({"service": "long", "msg": format!("line {n:02}")})).collect();
    server.send_lines(&lines);
    let paged = |pager: &str, rows: usize, keys: &str| {
        let variables = [("NEEDLE_PAGER", pager)];
        let output = in_terminal(&server, (80, rows), "grep service:long", &variables, keys);
        assert!(output.status.success(), "{output:?}");
        without_escapes(&String::from_utf8(output.stdout).unwrap())
    };
    let numbered = paged("grep -c line", 10, "");
    assert!(numbered.lines().any(|line| line.trim() == "60"), "{numbered}");
    let screen = paged("less", 10, "q");
    assert!(screen.contains("line 00") && !screen.contains("line 59"), "one screen: {screen}");
    let whole = paged("less", 100, "");
    assert!(whole.contains("line 59"), "it ends by itself if all fits: {whole}");
}
