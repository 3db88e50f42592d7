//! Tests `needle grep --stdin`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Output, Stdio};

use serde_json::{Value, json};

use crate::harness::{finish, needle, stdout_of};

const LOG: &str = "\
10:00:00 gateway INFO request_id=a1 POST /checkout
10:00:01 orders INFO request_id=b2 GET /orders
10:00:02 payments ERROR request_id=a1 card declined
  at charge()
10:00:03 audit INFO nothing to see
10:00:04 gateway ERROR request_id=\"A1\" 502
10:00:05 gateway INFO request_id=a1 answered
";

fn start(arguments: &[&str], input: impl Into<Stdio>) -> Child {
    let mut grep = needle(&[&["grep", "--stdin"], arguments].concat());
    grep.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

fn run(arguments: &[&str], input: impl AsRef<[u8]>) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, input).unwrap();
    finish(&mut start(arguments, file.reopen().unwrap()), "the end of grep")
}

fn stderr_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn grep(arguments: &[&str], input: &str) -> String {
    stdout_of(&run(arguments, input))
}

#[test]
fn records_that_match_are_printed_as_their_lines() {
    assert_eq!(
        grep(&["declined"], LOG),
        "10:00:02 payments ERROR request_id=a1 card declined\n  at charge()\n"
    );
    assert_eq!(grep(&["-v", "gateway"], LOG).lines().count(), 4);
    assert_eq!(grep(&["-e", "b\\d"], LOG), "10:00:01 orders INFO request_id=b2 GET /orders\n");
    assert_eq!(grep(&["-c", "gateway"], LOG), "3\n");
    assert_eq!(grep(&["-q", "gateway"], LOG), "");
    let none = run(&["-c", "mailer"], LOG);
    assert_eq!((none.status.code(), &none.stdout[..]), (Some(1), &b"0\n"[..]));
}

#[test]
fn a_limit_takes_the_newest_matches() {
    let last = "10:00:05 gateway INFO request_id=a1 answered\n";
    assert_eq!(grep(&["--tail", "1", "gateway"], LOG), last);
}

#[test]
fn lines_keep_their_envelope_and_need_no_temporary_folder() {
    let line = r#"{"log":"paid\n","stream":"stdout","time":"2026-01-01T00:00:00Z"}"#;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, line).unwrap();
    for (word, code, printed) in [("paid", 0, format!("{line}\n")), ("other", 1, String::new())] {
        let mut grep = needle(&["grep", "--stdin", word]);
        grep.env("TMPDIR", file.path().join("none")).stdin(file.reopen().unwrap());
        let output = finish(&mut grep.stdout(Stdio::piped()).spawn().unwrap(), "the end of grep");
        assert_eq!((output.status.code(), output.stdout), (Some(code), printed.into_bytes()));
    }
}

#[test]
fn sorted_limited_and_related_lines_keep_their_envelope() {
    let [a, b, c] = [("a", 30), ("b", 10), ("c", 20)].map(|(name, ms)| {
        let log = format!("msg={name} ms={ms} request_id=order-471{}\n", u8::from(name == "a"));
        json!({"log": log, "stream": "stdout", "time": "2026-01-01T00:00:00Z"}).to_string() + "\n"
    });
    let lines = [a.as_str(), &b, &c].concat();
    assert_eq!(grep(&["| sort ms"], &lines), [b.as_str(), &c, &a].concat());
    assert_eq!(grep(&["-m1", "| sort -ms"], &lines), a);
    assert_eq!(grep(&["| sort ms | limit 1"], &lines), b);
    assert_eq!(grep(&["ms:10 | where journey(ms:20)"], &lines), b);
    assert_eq!(grep(&["-m1", "-B1"], &lines), format!("  {b}> {c}"));
}

#[test]
fn the_newest_matches_have_their_context() {
    let lines = "hit 1\na\nhit 2\nb\nc\nd\ne\nf\nhit 3\ng\nh\ni\nj\n";
    let printed = "  hit 1\n  a\n> hit 2\n  b\n--\n  e\n  f\n> hit 3\n  g\n";
    assert_eq!(grep(&["-m2", "-B2", "-A1", "hit"], lines), printed);
}

#[test]
fn the_flags_for_files_apply() {
    let line = "2026-01-09 06:05:00 INFO hi\n";
    let zone = ["-Z", "Europe/Berlin", "-s", "2026-01-09 06:00", "-u", "2026-01-09 06:10"];
    assert_eq!(grep(&zone, line), line);
    assert_eq!(grep(&["service:shop", "--file-service", "shop"], line), line);
    assert_eq!(grep(&["-c", "--file-format", "raw"], LOG), "7\n");
}

#[test]
fn a_file_of_another_kind_is_refused_and_lines_with_binary_frames_are_not() {
    let packed = run(&["-c", "--allow-partial", "found"], b"BZh91AY&SY\x01\x02\nfound\n");
    assert_eq!(packed.status.code(), Some(2), "{packed:?}");
    assert!(stderr_of(&packed).contains("is compressed with bzip2"), "{packed:?}");
    assert_eq!(grep(&["-c", "found"], "\x01\0\0\0\0\0\0\x06 found\n"), "1\n");
}

#[test]
fn otlp_is_read_as_its_records() {
    let log = |body, severity| json!({"body": {"stringValue": body}, "severityNumber": severity});
    let logs = [log("declined", 17), log("paid", 9)];
    let request = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": logs}]}]});
    for input in [format!("{request}\n"), format!("{request:#}")] {
        assert_eq!(grep(&["level:error"], &input), "declined\n");
    }

    let mut child = start(&["-q", "level:error"], Stdio::piped());
    let mut input = child.stdin.take().unwrap();
    writeln!(input, "{request}").unwrap();
    assert_eq!(finish(&mut child, "the end of grep").status.code(), Some(0));
}

#[test]
fn matches_without_an_id_list_nothing() {
    let listed = run(&["-l", "audit"], LOG);
    assert_eq!(listed.status.code(), Some(1), "{listed:?}");
    assert!(stderr_of(&listed).contains("1 of 1 matches have no id"), "{listed:?}");
}

#[test]
fn a_search_without_matches_gets_hints() {
    let hints = stderr_of(&run(&["decline"], LOG));
    assert!(hints.contains("decline*") || hints.contains("*decline"), "{hints}");
    let hints = stderr_of(&run(&["reqest_id:a1"], LOG));
    assert!(hints.contains("no record has the field `reqest_id`"), "{hints}");
}

#[test]
fn the_query_language_knows_the_fields_of_lines() {
    let lines = concat!(
        "{\"level\":\"error\",\"service\":\"shop\",\"msg\":\"no stock\",\"took\":\"1500ms\"}\n",
        "{\"level\":30,\"service\":\"web\",\"msg\":\"fine\",\"http\":{\"status\":200}}\n",
        "10.0.0.7 - - [18/Dec/2026:01:12:03 +0000] \"GET /pay HTTP/1.1\" 502 12 \"-\" \"curl\"\n",
    );
    assert_eq!(grep(&[], lines), lines, "the order is that of the input");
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
        assert_eq!(grep(&["-c", query], lines), format!("{matches}\n"), "{query}");
    }
    assert_eq!(grep(&["-c", "--level", "warn"], lines), "1\n");
    assert_eq!(grep(&["-c", "--until", "2026-12-19", "GET"], lines), "1\n");
    let record: Value = serde_json::from_str(&grep(&["--json", "stock"], lines)).unwrap();
    assert_eq!((&record["service"], &record["body"]), (&"shop".into(), &"no stock".into()));
    assert_eq!(grep(&["--fields", "service,took", "stock"], lines), "shop  1500ms\n");
    assert!(stderr_of(&run(&["level>="], "")).contains('^'));
}

#[test]
fn context_is_marked_and_separated() {
    let marked = LOG
        .lines()
        .enumerate()
        .map(|(at, line)| format!("{}{line}\n", if [1, 5].contains(&at) { "> " } else { "  " }));
    assert_eq!(grep(&["-B1", "-A1", "orders OR 502"], LOG), marked.collect::<String>());
    assert_eq!(grep(&["-A1", "POST OR answered"], LOG).lines().nth(2), Some("--"));
}

#[test]
fn ids_are_printed_once_in_every_spelling() {
    let uuid = "x request_id=7f3a9c1e-0000-4000-8000-000000000001\ny \
        request_id=7F3A9C1E000040008000000000000001\nz request_id=b\n";
    assert_eq!(grep(&["-l"], uuid), "7f3a9c1e-0000-4000-8000-000000000001\nb\n");
}

#[test]
fn a_request_is_all_records_with_its_id() {
    let text = grep(&["-R", "declined"], LOG);
    assert!(
        ["POST /checkout", "declined", "answered"].iter().all(|it| text.contains(it)),
        "{text}"
    );
    assert!(!text.contains("GET /orders"), "{text}");
}

#[test]
fn each_match_of_many_batches_is_printed_once() {
    let line = |number: usize| {
        let word = if number % 9_000 == 7 { "zebra" } else { "horse" };
        format!("{{\"msg\":\"{word} {number}\",\"pad\":\"{}\"}}\n", "x".repeat(200))
    };
    let lines: String = (0..20_000).map(line).collect();
    assert_eq!(grep(&["zebra"], &lines), [7, 9_007, 18_007].map(line).concat());
    assert_eq!(grep(&["-c", "horse"], &lines), "19997\n");
}

#[test]
fn a_stack_trace_and_context_that_arrive_after_a_pause_are_printed() {
    let error = "2026-12-18 01:12:04 ERROR card declined\n";
    let next = "2026-12-18 01:12:05 INFO next\n";
    let (marked_error, marked_next) = (format!("> {error}"), format!("  {next}"));
    for (flags, exchanges) in [
        (&[][..], [(error, error), ("\tat pay()\n", "\tat pay()\n")]),
        (&["-A1"], [(error, &marked_error), (next, &marked_next)]),
    ] {
        let mut child = start(&[flags, &["declined"]].concat(), Stdio::piped());
        let mut input = child.stdin.take().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        for (written, printed) in exchanges {
            input.write_all(written.as_bytes()).unwrap();
            let mut line = String::new();
            output.read_line(&mut line).unwrap();
            assert_eq!(line, printed);
        }
        drop(input);
        assert_eq!(finish(&mut child, "the end of grep").status.code(), Some(0));
    }
}

#[test]
fn a_quiet_search_ends_at_its_match_while_the_pipe_is_open() {
    let mut child = start(&["-q", "stock"], Stdio::piped());
    let mut input = child.stdin.take().unwrap();
    input.write_all(b"[\n  \"a\"\n]\nERROR no stock\n").unwrap();
    assert_eq!(finish(&mut child, "the end of grep").status.code(), Some(0));
}

#[test]
fn steps_set_fields_behind_the_lines_and_decide_their_order() {
    let lines = "read took 7 ms\nidle\nwrite took 90 ms\nread took 3 ms\n";
    let printed = |steps: &str, flags: &[&str]| {
        let query = format!("| parse 'took <ms> ms' | {steps}");
        grep(&[&[query.as_str()], flags].concat(), lines)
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
    let printed = grep(&["placed | where journey(declined)"], lines);
    assert_eq!(printed, "level=info request_id=order-4712 msg=placed\n");
}
