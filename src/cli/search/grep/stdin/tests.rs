use std::io::{BufReader, Cursor};
use std::sync::mpsc;

use clap::Parser;

use super::*;
use crate::terminal::Output;

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    grep: GrepCommand,
}

const LOG: &str = "\
10:00:00 gateway INFO request_id=a1 POST /checkout
10:00:01 orders INFO request_id=b2 GET /orders
10:00:02 payments ERROR request_id=a1 card declined
  at charge()
10:00:03 audit INFO nothing to see
10:00:04 gateway ERROR request_id=\"A1\" 502
10:00:05 gateway INFO request_id=a1 answered
";

fn try_grep(arguments: &[&str], input: Reader) -> anyhow::Result<(bool, String)> {
    let command = Arguments::parse_from([&["needle", "--stdin"], arguments].concat()).grep;
    let written = command.selecting.whole(None, true)?;
    let (output, printed) = Output::memory();
    let mut printer = Printer::to(output, &command.output);
    let found = search(&command, &written, input, &mut printer)?;
    Ok((found, printed.text()))
}

fn grep(arguments: &[&str], input: &str) -> (bool, String) {
    try_grep(arguments, Box::new(Cursor::new(input.to_owned().into_bytes()))).unwrap()
}

#[test]
fn records_that_match_are_printed_as_their_lines() {
    assert_eq!(
        grep(&["declined"], LOG).1,
        "10:00:02 payments ERROR request_id=a1 card declined\n  at charge()\n"
    );
    assert_eq!(grep(&["-v", "gateway"], LOG).1.lines().count(), 4);
    assert_eq!(grep(&["-e", "b\\d"], LOG).1, "10:00:01 orders INFO request_id=b2 GET /orders\n");
    assert_eq!(grep(&["-c", "gateway"], LOG), (true, "3\n".to_owned()));
    assert_eq!(grep(&["-c", "mailer"], LOG), (false, "0\n".to_owned()));
    assert_eq!(grep(&["-q", "gateway"], LOG), (true, String::new()));
    assert_eq!(grep(&["--limit", "1", "gateway"], LOG).1.lines().count(), 1);
}

#[test]
fn the_query_language_knows_the_fields_of_lines() {
    let lines = concat!(
        "{\"level\":\"error\",\"service\":\"shop\",\"msg\":\"no stock\",\"took\":\"1500ms\"}\n",
        "{\"level\":30,\"service\":\"web\",\"msg\":\"fine\",\"http\":{\"status\":200}}\n",
        "10.0.0.7 - - [18/Dec/2026:01:12:03 +0000] \"GET /pay HTTP/1.1\" 502 12 \"-\" \"curl\"\n",
    );
    let count = |query: &str| grep(&["-c", query], lines).1.trim().parse::<usize>().unwrap();
    for (query, matches) in [
        ("level>=error", 1),
        ("service:shop OR service:web", 2),
        ("(service:shop stock) OR fine", 2),
        ("took>1s", 1),
        ("status>=500", 1),
        ("url.path:/pay", 1),
        // A value is also a word of its line.
        ("shop", 1),
        ("NOT shop", 2),
        ("502", 1),
    ] {
        assert_eq!(count(query), matches, "{query}");
    }
    assert_eq!(grep(&["-c", "--level", "warn"], lines).1, "1\n");
    assert_eq!(grep(&["-c", "--until", "2026-12-19", "GET"], lines).1, "1\n");
    let json = grep(&["--json", "stock"], lines).1;
    let record: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!((&record["service"], &record["body"]), (&"shop".into(), &"no stock".into()));
    assert_eq!(grep(&["--fields", "service,took", "stock"], lines).1, "shop  1500ms\n");
    let error = try_grep(&["level>="], Box::new(Cursor::new(""))).unwrap_err().to_string();
    assert!(error.contains('^'), "{error}");
}

#[test]
fn context_is_marked_and_separated() {
    let text = grep(&["-B1", "-A1", "orders OR 502"], LOG).1;
    insta::assert_snapshot!(text, @r#"
      10:00:00 gateway INFO request_id=a1 POST /checkout
    > 10:00:01 orders INFO request_id=b2 GET /orders
      10:00:02 payments ERROR request_id=a1 card declined
        at charge()
      10:00:03 audit INFO nothing to see
    > 10:00:04 gateway ERROR request_id="A1" 502
      10:00:05 gateway INFO request_id=a1 answered
    "#);
}

#[test]
fn a_gap_between_matches_is_marked() {
    assert_eq!(grep(&["-A1", "POST OR answered"], LOG).1.lines().nth(2), Some("--"));
}

#[test]
fn ids_are_printed_once_in_every_spelling() {
    let uuid = "x request_id=7f3a9c1e-0000-4000-8000-000000000001\ny \
        request_id=7F3A9C1E000040008000000000000001\nz request_id=b\n";
    assert_eq!(grep(&["-l"], uuid).1, "7f3a9c1e-0000-4000-8000-000000000001\nb\n");
}

#[test]
fn a_request_is_all_records_with_its_id() {
    let (found, text) = grep(&["-R", "declined"], LOG);
    assert!(found);
    insta::assert_snapshot!(text, @r#"
    ── a1 ──
      10:00:00 gateway INFO request_id=a1 POST /checkout
    > 10:00:02 payments ERROR request_id=a1 card declined
        at charge()
      10:00:05 gateway INFO request_id=a1 answered
    "#);
}

/// A pipe that stays open until everything that was written to it has been read.
struct OpenPipe(mpsc::Receiver<&'static str>);

impl std::io::Read for OpenPipe {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let text = self.0.recv().unwrap_or_default();
        buffer[..text.len()].copy_from_slice(text.as_bytes());
        Ok(text.len())
    }
}

#[test]
fn a_match_is_printed_while_the_pipe_is_open() {
    let (sender, receiver) = mpsc::channel();
    sender.send("ERROR no stock\n").unwrap();
    // With one match wanted the search ends, although the pipe does not.
    let input = Box::new(BufReader::new(OpenPipe(receiver)));
    assert_eq!(try_grep(&["-m1", "error"], input).unwrap().1, "ERROR no stock\n");
    drop(sender);
}

#[test]
fn steps_set_fields_behind_the_lines_and_decide_their_order() {
    let lines = "read took 7 ms\nidle\nwrite took 90 ms\nread took 3 ms\n";
    let printed = |steps: &str, flags: &[&str]| {
        let query = format!("| parse 'took <ms> ms' | {steps}");
        grep(&[&[query.as_str()], flags].concat(), lines).1
    };
    assert_eq!(printed("where ms>5", &[]), "read took 7 ms  ms=7\nwrite took 90 ms  ms=90\n");
    assert_eq!(printed("where ms>5", &["-c"]), "2\n");
    assert_eq!(printed("where ms>9", &["-B", "1"]), "  idle\n> write took 90 ms  ms=90\n");
    assert_eq!(printed("where ms>9 | set body = 'slow'", &[]), "slow  ms=90\n");
    assert_eq!(printed("where ms>0 | sort ms", &["-o", "csv", "--fields", "ms"]), "ms\n3\n7\n90\n");
}

#[test]
fn relations_see_the_lines_that_the_filter_does_not_match() {
    let lines = "level=info request_id=order-4711 msg=placed\n\
        level=info request_id=order-4712 msg=placed\n\
        level=error request_id=order-4712 msg=declined\n";
    let printed = grep(&["placed | where journey(declined)"], lines).1;
    assert_eq!(printed, "level=info request_id=order-4712 msg=placed\n");
}
