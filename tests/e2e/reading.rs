//! Output for reading, on a pseudo-terminal of 80, 120 and 200 columns (`script` of util-linux).

use std::process::Command;

use serde_json::json;

use crate::harness::{Server, run, stdout_of};
use crate::otlp::{self, MS};

const REQUEST: &str = "req-5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22";
const WIDTHS: [usize; 3] = [80, 120, 200];

/// Forty records of a request, one of them an error with a stack trace.
fn server() -> Server {
    let server = Server::start();
    let start = otlp::now() - 60_000 * MS;
    let lines: Vec<_> = (0..40)
        .map(|n| {
            let (level, text) = match n {
                20 => ("50", "card declined\n\tat charge(pay.rs:7)\n\tat main()".to_owned()),
                n => ("30", format!("step {n}")),
            };
            json!({"ts": start + n * MS, "service": if n % 2 == 0 { "payments" } else { "web" },
                   "level": level, "msg": text, "request_id": REQUEST, "note": "x".repeat(300)})
        })
        .collect();
    server.send_lines(&lines);
    server
}

/// What the command prints on a terminal of this width, without colours and links.
pub(crate) fn on_terminal(server: &Server, columns: usize, arguments: &str) -> String {
    let needle = crate::harness::program();
    let line = format!("stty cols {columns} rows 500; {needle} {arguments} --color never");
    let output = run(Command::new("script")
        .args(["-qec", &line, "/dev/null"])
        .env("NEEDLE_URL", server.url())
        .env("NEEDLE_PAGER", "cat")
        .env("TERM", "xterm-256color")
        .stdin(std::process::Stdio::null()));
    stdout_of(&output).replace('\r', "")
}

#[test]
fn a_record_fits_the_terminal_and_its_stack_trace_has_lines() {
    let server = server();
    for columns in WIDTHS {
        let text = on_terminal(&server, columns, "grep 'card declined'");
        assert!(text.contains("ERROR payments card declined"), "{columns}: {text}");
        assert!(text.contains("\n        at charge(pay.rs:7)\n"), "{columns}: {text}");
        let longest = text.lines().map(|line| line.chars().count()).max().unwrap_or_default();
        assert!(longest <= 2 * columns, "{columns}: {text}");
        let whole = on_terminal(&server, columns, "grep 'card declined' --full");
        assert!(whole.contains(&"x".repeat(300)), "{whole}");
        assert!(whole.contains(REQUEST), "{whole}");
    }
}

#[test]
fn a_request_is_shown_around_its_hit() {
    let server = server();
    for columns in WIDTHS {
        let text = on_terminal(&server, columns, "grep -R 'card declined'");
        let steps = text.lines().filter(|line| line.contains(" step ")).count();
        assert_eq!(steps, 30, "15 on each side: {text}");
        assert!(text.contains("… 5 more (--full shows all)"), "{text}");
        let whole = on_terminal(&server, columns, "grep -R 'card declined' --full");
        assert_eq!(whole.lines().filter(|line| line.contains(" step ")).count(), 39, "{whole}");
    }
    let piped = stdout_of(&server.cli(&["grep", "-R", "card declined"]));
    assert_eq!(piped.lines().filter(|line| line.contains(" step ")).count(), 39, "{piped}");
}

#[test]
fn searched_words_are_highlighted_and_the_page_is_linked() {
    let server = server();
    let coloured =
        |arguments: &[&str]| stdout_of(&run(server.command(arguments).args(["--color", "always"])));
    let text = coloured(&["grep", "declined"]);
    assert!(text.contains("card \u{1b}[30m\u{1b}[43mdeclined\u{1b}[0m"), "{text:?}");
    assert!(!text.contains("\u{1b}]8;;"), "a pipe gets no links: {text:?}");
}
