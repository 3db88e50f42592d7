//! Tests `--file`: a command answers as a server to which the files were sent, and leaves nothing.

mod archives;
mod settings;

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use needle_test_support::text_lines::Form;
use rustix::process::Signal;
use serde_json::Value;

use crate::harness::{
    Process, Server, finish, needle, poll, repository, request, request_with, run, stdout_of,
};

/// A failed request of the sample shop.
const FAILED: &str = "3414c2dce9f8f71f";
const WHOLE_DAY: [&str; 4] = ["--since", "2026-12-01T00:00Z", "--until", "2026-12-02T00:00Z"];

fn samples() -> String {
    repository().join("docs/samples/logs").display().to_string()
}

/// A user's machine: a folder to work in, one for temporary files, and a configured server.
struct Machine {
    work: tempfile::TempDir,
    temporary: tempfile::TempDir,
    server: TcpListener,
}

impl Machine {
    fn new() -> Machine {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        server.set_nonblocking(true).unwrap();
        let [work, temporary] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        Machine { work, temporary, server }
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
        let path = self.work.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, bytes).unwrap();
        path
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = needle(arguments);
        command.current_dir(self.work.path()).env("TMPDIR", self.temporary.path());
        command.env("NEEDLE_URL", format!("http://{}", self.server.local_addr().unwrap()));
        command
    }

    fn run(&self, arguments: &[&str]) -> Output {
        let output = run(&mut self.command(arguments));
        self.assert_untouched();
        output
    }

    fn piped(&self, arguments: &[&str], input: Vec<u8>) -> Output {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut stdin = child.stdin.take().unwrap();
        std::thread::spawn(move || stdin.write_all(&input));
        let output = finish(&mut child, "the end of the pipe");
        self.assert_untouched();
        output
    }

    fn temporary_folders(&self) -> Vec<PathBuf> {
        fs::read_dir(self.temporary.path()).unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    #[track_caller]
    fn assert_untouched(&self) {
        assert_eq!(self.temporary_folders(), [] as [PathBuf; 0]);
        assert!(self.server.accept().is_err(), "the configured server was contacted");
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn lines(form: Form, numbers: std::ops::Range<u64>) -> String {
    numbers.map(|number| form.line(1, number) + "\n").collect()
}

fn append(path: &Path, text: &str) {
    File::options().append(true).open(path).unwrap().write_all(text.as_bytes()).unwrap();
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(text.as_bytes()).unwrap();
    encoder.finish().unwrap()
}

/// Asserts that a command prints the same for files as for a server that has them.
#[track_caller]
fn assert_same(machine: &Machine, server: &Server, arguments: &[&str], files: &[&str]) -> String {
    let expected = server.cli(arguments);
    let found = machine.run(&[arguments, files].concat());
    assert_eq!(text(&found.stdout), text(&expected.stdout), "{arguments:?}\n{found:?}");
    assert_eq!(found.status.code(), expected.status.code(), "{arguments:?}\n{found:?}");
    text(&found.stdout)
}

#[test]
fn each_command_answers_as_a_server_to_which_the_files_were_sent() {
    let machine = Machine::new();
    let server = Server::start();
    stdout_of(&server.cli(&["send", &samples()]));
    let files = ["--file", &samples()];
    machine.write("rules.toml", "[[rule]]\nname = 'r'\nquery = 'level:error | count() by service'");
    let rules = machine.work.path().join("rules.toml").display().to_string();

    for (arguments, expected) in [
        (&["grep", "--level", "error"][..], "pool exhausted"),
        (&["grep", "exhausted", "-R", "-m", "2"], "order received"),
        (&["grep", "exhausted", "-C", "1", "-m", "2"], "reserving"),
        (&["grep", "status:502 | count() by service"], "nginx"),
        (&["grep", "-c", "absent"], "0"),
        (&["errors"], "44 errors"),
        (&["why"], "root cause stock"),
        (&["services"], "orders"),
        (&["services", "--graph"], "orders"),
        (&["patterns"], "order placed"),
        (&["fields", "service"], "stock"),
        (&["compare", "level:error"], "service"),
        (&["export", "-o", "csv", "--fields", "time,service,body"], "reserved item"),
        (&["alerts", "test", &rules, "-o", "csv", "--fields", "rule,fired,labels"], "stock"),
    ] {
        let printed = assert_same(&machine, &server, &[arguments, &WHOLE_DAY].concat(), &files);
        assert!(printed.contains(expected), "{arguments:?}: {printed}");
    }
    let tree = assert_same(&machine, &server, &["trace", FAILED], &files);
    assert!(tree.contains("  └ stock"), "{tree}");
    let counts = ["sql", "SELECT service, count(*) FROM logs GROUP BY 1 ORDER BY 1"];
    assert!(assert_same(&machine, &server, &counts, &files).contains("nginx"));
}

#[test]
fn without_a_time_range_all_records_count() {
    let machine = Machine::new();
    let printed = |arguments: &[&str]| {
        let output = machine.run(&[arguments, &["--file", &samples()]].concat());
        assert!(!text(&output.stderr).contains("last hour"), "{output:?}");
        stdout_of(&output)
    };
    assert_eq!(printed(&["grep", "-c", "exhausted"]), "44\n");
    assert!(printed(&["errors"]).starts_with("stock  44 errors"));
    assert!(printed(&["errors", "--until", "2026-12-02"]).starts_with("stock  44 errors"));
    for range in [&[][..], &["--since", "2026-12-01T10:10Z"]] {
        let causes = printed(&[&["why", "-o", "csv", "--fields", "service,kind"], range].concat());
        assert_eq!(causes, "service,kind\nstock,errors\n");
    }
}

#[test]
fn a_line_without_a_time_or_from_the_future_makes_no_silence() {
    let machine = Machine::new();
    machine.write("README.txt", "ERROR reports are in logs/\n");
    machine.write("clock.log", "2099-01-01T00:00:00Z INFO tick\n");
    let files = ["--file", &samples(), "--file", "README.txt", "--file", "clock.log"];
    let why = ["why", "-o", "csv", "--fields", "service,kind"];
    assert_eq!(
        stdout_of(&machine.run(&[&why[..], &files].concat())),
        "service,kind\nstock,errors\n"
    );
    assert!(stdout_of(&machine.run(&[&["errors"][..], &files].concat())).contains("README"));

    for arguments in [serde_json::json!({}), serde_json::json!({"since": "2026-12-01T10:10:00Z"})] {
        let call = serde_json::json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call",
            "params": {"name": "why", "arguments": arguments}});
        let answer = machine.piped(&[&["mcp"][..], &files].concat(), call.to_string().into());
        let answer = stdout_of(&answer);
        assert!(answer.contains("pool exhausted") && !answer.contains("silen"), "{answer}");
    }

    // The Overview asks without a range.
    let open = Process::spawn(&mut machine.command(&[&["open"][..], &files].concat()));
    let link = poll("the link", || open.stdout().strip_suffix('\n').map(str::to_owned));
    let (base, parameters) = link.split_once("/enter?token=").unwrap();
    let bearer = format!("Bearer {}", parameters.split('&').next().unwrap());
    let address = format!("{base}/api/v1/why");
    let answer = request_with("GET", &address, &[("authorization", &bearer)]).expect(200);
    let answer = answer["causes"].to_string();
    assert!(answer.contains("pool exhausted") && !answer.contains("silen"), "{answer}");
    assert!(open.stderr().contains("README.txt has no time"), "{}", open.stderr());
}

#[test]
fn a_small_rate_is_not_shown_as_zero() {
    let machine = Machine::new();
    let line = |hour| format!("time=2026-01-01T0{hour}:00:00Z method=GET path=/ status=200\n");
    machine.write("web.log", [0, 1].map(line).concat());
    let table = stdout_of(&machine.run(&["services", "--file", "web.log"]));
    assert!(table.contains(" <0.01 "), "{table}");
}

#[test]
fn an_assistant_gets_all_records_and_no_link() {
    let machine = Machine::new();
    let call = r#"{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"why"}}"#;
    let answer = stdout_of(&machine.piped(&["mcp", "--file", &samples()], call.into()));
    assert!(answer.contains("pool exhausted") && !answer.contains("link:"), "{answer}");
}

#[test]
fn patterns_pipes_and_the_options_of_send_apply() {
    let machine = Machine::new();
    machine.write("worker.log.1.gz", gzip("2026-07-01 06:05:00 INFO second\n"));
    machine.write("worker.log.2.gz", gzip("2026-07-01 06:01:00 INFO first\n"));
    let piped = b"2026-07-01 06:03:00 INFO between\n".to_vec();
    let arguments = ["export", "-q", "-o", "csv", "--fields", "time,service,message"];
    let files = ["--file", "worker.log.*.gz", "--file", "-", "--timezone", "Europe/Berlin"];
    insta::assert_snapshot!(stdout_of(&machine.piped(&[&arguments[..], &files].concat(), piped)), @r"
    time,service,message
    2026-07-01T04:01:00.000000000Z,worker,first
    2026-07-01T04:03:00.000000000Z,unknown_service,between
    2026-07-01T04:05:00.000000000Z,worker,second
    ");

    let named = ["grep", "-c", "service:w", "--file", "worker.log.1.gz", "--file-service", "w"];
    assert_eq!(stdout_of(&machine.run(&named)), "1\n");
}

#[test]
fn what_cannot_be_read_is_named() {
    let machine = Machine::new();
    machine.write("logs/app.log", "2026-07-01T06:05:00Z INFO started\n");
    machine.write("logs/core", b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x02\0");
    let whole = gzip(&"2026-07-01T06:05:00Z INFO started\n".repeat(50_000));
    machine.write("cut.gz", &whole[..whole.len() / 2]);
    for (arguments, code, message) in [
        (&["--file", "cut.gz", "--allow-partial"][..], 0, "cut.gz: "),
        (&["--file", "logs/app.log", "--since", "5m"], 1, "from 2026-07-01T06:05:00Z to"),
        (&["--file", "logs"], 2, "logs/core: is "),
        (&["--file", "logs", "--allow-partial"], 0, "logs/core: is "),
        (&["--file", "logs/core"], 2, "no file could be read"),
        (&["--file", "none.log"], 2, "none.log cannot be read"),
        (&["--file", "none*.log"], 2, "no file matches none*.log"),
        (&["logs/app.log", "--file", "logs/app.log"], 1, "write --file logs/app.log"),
    ] {
        let output = machine.run(&[&["grep", "started"], arguments].concat());
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(text(&output.stderr).contains(message), "{output:?}");
    }

    let counted = machine.piped(&["grep", "--stdin", "| count()"], whole[..whole.len() / 2].into());
    assert_eq!(counted.status.code(), Some(2), "{counted:?}");
    assert!(text(&counted.stderr).contains("stdin: incomplete"), "{counted:?}");

    let mut command = machine.command(&["errors", "--file", "logs/app.log"]);
    let output = run(command.env("TMPDIR", machine.work.path().join("none")));
    assert!(text(&output.stderr).contains("TMPDIR names another folder"), "{output:?}");
}

#[test]
fn a_search_that_skips_lines_finds_what_a_server_finds() {
    let machine = Machine::new();
    let line = |text: &str| format!("{{\"time\":\"2026-06-01T12:10:00Z\",{text}}}\n");
    let parts = [
        lines(Form::WideJson, 0..10_000),
        line(r#""msg":"a ze\u0062ra","request_id":"4BF92F35-77B3-4DA6-A3CE-929D0E0E4736""#),
        lines(Form::WideJson, 10_000..15_000),
        line(r#""msg":"one ZEBRA more""#),
    ];
    let path = machine.write("app.log", parts.concat());
    let server = Server::start();
    stdout_of(&server.cli(&["send", path.to_str().unwrap()]));

    for (query, matches) in [("zebra", 2), ("4bf92f3577b34da6a3ce929d0e0e4736", 1), ("okapi", 0)] {
        let arguments = ["grep", query, "--since", "2026-01-01"];
        let printed = assert_same(&machine, &server, &arguments, &["--file", "app.log"]);
        assert_eq!(printed.lines().count(), matches, "{printed}");
    }
}

#[test]
fn a_journey_from_parts_of_large_files_is_that_of_a_server() {
    let machine = Machine::new();
    let line = |ms: u32, service: &str, ids: &str| {
        format!(
            "{{\"time\":{},\"service\":\"{service}\",\"msg\":\"step\",{ids}}}\n",
            1_780_315_300_000 + u64::from(ms)
        )
    };
    let request = r#""request_id":"4bf92f35-77b3-4da6-a3ce-929d0e0e4736""#;
    let trace = r#""trace_id":"0af7651916cd43dd8448eb211c80319c""#;
    let other = |number: u32| format!(r#""request_id":"7c1e00aa55ff4b2d9e{number:014}""#);

    // The lines of one request, a mention of it, and requests that show who calls whom lie apart.
    let of_three = |number: u32| {
        let id = other(number);
        let access =
            format!(r#""request":"GET /a HTTP/1.1","status":200,"request_time":0.054,{id}"#);
        let steps = [(2, "a", "begun"), (10, "b", "begun"), (40, "b", "done"), (50, "a", "done")];
        let steps = steps
            .map(|(ms, service, text)| line(100 * number + ms, service, &id).replace("step", text));
        steps.concat() + &line(100 * number + 54, "proxy", &access)
    };
    let parts = [
        line(0, "front", request)
            + &line(50, "front", &format!("{request},{trace}"))
                .replace("step", "GET /a 200 in 50ms"),
        line(10, "back", trace) + &line(40, "back", trace).replace("step", "GET /b 200 in 30ms"),
        String::from_iter((1..20).map(of_three)),
        of_three(20),
        line(60, "audit", r#""rid":"0af7651916cd43dd8448eb211c80319c""#),
    ];
    let apart = (0..)
        .zip(parts)
        .map(|(at, part)| part + &lines(Form::WideJson, 3_500 * at..3_500 * (at + 1)));
    let path = machine.write("app.log", String::from_iter(apart));
    let server = Server::start();
    stdout_of(&server.cli(&["send", path.to_str().unwrap()]));

    let files = ["--file", "app.log"];
    let tree = |id: &str| assert_same(&machine, &server, &["trace", id], &files);
    let joined = tree("4bf92f3577b34da6a3ce929d0e0e4736");
    assert!(joined.contains("back") && joined.contains("audit"), "{joined}");
    assert!(tree("7c1e00aa55ff4b2d9e00000000000020").contains("while a was at work"));
    assert_eq!(tree("0af76519").lines().count(), joined.lines().count());

    // A record has a lower number if lines before it were skipped.
    let last_number = |output: Output| {
        let journey: Value = serde_json::from_str(&stdout_of(&output)).unwrap();
        journey["mentions"]["records"][0]["record_id"].as_str().unwrap().parse::<u64>().unwrap()
    };
    let arguments = ["trace", "4bf92f3577b34da6a3ce929d0e0e4736", "--json"];
    let of_files = last_number(machine.run(&[&arguments[..], &files].concat()));
    assert!(of_files < last_number(server.cli(&arguments)));
}

#[test]
fn a_tail_follows_a_file_through_a_rotation() {
    let machine = Machine::new();
    let line = |number: u32| format!("2026-07-01T06:00:0{number}Z INFO line {number}\n");
    machine.write("logs/app.log.1.gz", gzip(&(line(0) + &line(1))));
    let path = machine.write("logs/app.log", line(2) + &line(3));
    let arguments = ["tail", "-n", "3", "--fields", "message", "--file", "logs"];
    let mut tail = Process::spawn(&mut machine.command(&arguments));
    let wait_for = |last: u32| {
        let expected = String::from_iter((1..=last).map(|number| format!("line {number}\n")));
        poll(&expected, || (tail.stdout() == expected).then_some(()));
    };

    wait_for(3);
    append(&path, &line(4));
    wait_for(4);
    fs::rename(&path, path.with_extension("log.1")).unwrap();
    fs::write(&path, line(5)).unwrap();
    wait_for(5);

    tail.signal(Signal::INT);
    assert_eq!(tail.wait(), Some(130));
    machine.assert_untouched();
}

#[test]
fn a_tail_of_a_pattern_reads_the_file_of_the_next_day() {
    let machine = Machine::new();
    let line = |day: u32| format!("2026-07-0{day}T06:00:00Z INFO day {day}\n");
    let first = machine.write("logs/app-2026-07-01.log", line(1));
    let arguments = ["tail", "--fields", "message", "--file", "logs/app-*.log"];
    let mut tail = Process::spawn(&mut machine.command(&arguments));
    poll("the first day", || (tail.stdout() == "day 1\n").then_some(()));

    machine.write("logs/other.log", line(9));
    machine.write("logs/app-2026-07-02.log", line(2));
    fs::remove_file(first).unwrap();
    poll("the second day", || (tail.stdout() == "day 1\nday 2\n").then_some(()));

    tail.signal(Signal::INT);
    assert_eq!(tail.wait(), Some(130), "{}", tail.stderr());
}

#[test]
fn a_tail_reads_new_documents_at_once_and_not_its_own_output() {
    let machine = Machine::new();
    let span = serde_json::json!([{"traceId": FAILED, "id": FAILED, "name": "pay",
        "timestamp": 1_782_885_600_000_000_u64, "duration": 9, "localEndpoint": {"serviceName": "a"}}]);
    machine.write("logs/trace.json", serde_json::to_string_pretty(&span).unwrap());
    machine.write("logs/app.log", r#"{"time":"2026-07-01T06:00:01Z","msg":"paid"}"#);
    let output = machine.write("logs/out.txt", "2026-07-01T06:00:02Z INFO earlier\n");
    let mut command = machine.command(&[
        "tail",
        "-n",
        "5",
        "--fields",
        "service",
        "--file",
        "logs",
        "--timeout",
        "2m",
    ]);
    command.stdout(File::options().append(true).open(&output).unwrap()).stderr(Stdio::piped());
    let mut tail = command.spawn().unwrap();

    let printed = poll("two records", || {
        Some(fs::read_to_string(&output).unwrap()).filter(|text| text.lines().count() > 2)
    });
    assert!(printed.ends_with("earlier\na\napp\n"), "{printed}");

    // A later document is read too, even if its writer pauses and renames it.
    let later = span.to_string().replace("\"a\"", "\"b\"");
    let (begin, rest) = later.split_at(later.len() - 1);
    let unfinished = machine.write("logs/later.json.tmp", begin);
    let mut notes = std::io::BufReader::new(tail.stderr.take().unwrap());
    let mut note = String::new();
    std::io::BufRead::read_line(&mut notes, &mut note).unwrap();
    assert!(note.ends_with("waiting for the rest\n"), "{note}");
    append(&unfinished, rest);
    fs::rename(&unfinished, unfinished.with_extension("")).unwrap();
    let printed = poll("the later span", || {
        Some(fs::read_to_string(&output).unwrap()).filter(|text| text.lines().count() > 3)
    });
    tail.kill().unwrap();
    assert!(printed.ends_with("earlier\na\napp\nb\n"), "{printed}");
    tail.wait().unwrap();
    assert_eq!(std::io::read_to_string(notes).unwrap(), "");
}

#[test]
fn a_tail_reads_each_archive_once_under_any_name() {
    let machine = Machine::new();
    let line = |text: &str| format!("2026-07-01T06:00:00Z INFO {text}\n");
    let newer = machine.write("logs/app.log.1", line("one"));
    let older = machine.write("logs/app.log.2.gz", gzip(&line("two")));
    let outside = machine.write("app.log.9.gz", gzip(&line("nine")));
    machine.write("logs/app.log", line("zero"));
    let tail = ["tail", "-n", "9", "--fields", "message", "--file", "logs"];
    let tail = Process::spawn(&mut machine.command(&tail));
    poll("the first lines", || (tail.stdout().lines().count() >= 3).then_some(()));

    let logs = machine.work.path().join("logs");
    fs::rename(older, logs.join("app.log.3.gz")).unwrap();
    fs::rename(newer, logs.join("app.log.2")).unwrap();
    fs::rename(outside, logs.join("app.log.9.gz")).unwrap();
    poll("the old archive", || tail.stdout().contains("nine").then_some(()));
    append(&logs.join("app.log"), &line("last"));
    let printed = poll("the last line", || Some(tail.stdout()).filter(|it| it.contains("last")));
    let mut messages = Vec::from_iter(printed.lines());
    messages.sort_unstable();
    assert_eq!(messages, ["last", "nine", "one", "two", "zero"]);
}

#[test]
fn a_tail_prints_each_line_of_a_pipe_and_ends_with_it() {
    let machine = Machine::new();
    let input = lines(Form::Json, 0..15_000);
    let output = machine.piped(&["tail", "-o", "line", "--file", "-"], input.clone().into());
    assert!(stdout_of(&output) == input, "{}", text(&output.stderr));
    let output = machine.piped(&["tail", "zebra", "--file", "-"], lines(Form::Json, 0..9).into());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

/// Returns the bytes of all files below a folder.
fn folder_bytes(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let bytes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => folder_bytes(&entry.path()),
        metadata => metadata.map_or(0, |metadata| metadata.len()),
    });
    bytes.sum()
}

/// A line of 4 KiB that does not compress, with the time of its number.
fn large_line(number: u64) -> String {
    let noise = String::from_iter((0..128).map(|_| format!("{:032x}", rand::random::<u128>())));
    let (minute, second) = (number / 6000, number % 6000 / 100);
    let level = if number.is_multiple_of(1000) { "error" } else { "info" };
    format!(
        "{{\"time\":\"2026-07-01T06:{minute:02}:{second:02}.{:02}Z\",\"level\":\"{level}\",\
         \"msg\":\"{number}\",\"noise\":\"{noise}\"}}\n",
        number % 100
    )
}

#[test]
fn a_tail_of_large_files_keeps_only_the_matches_that_it_prints() {
    let machine = Machine::new();
    for (name, parity) in [("logs/even.log", 0), ("logs/odd.log", 1)] {
        let numbers = (0..14_000).filter(|number| number / 1000 % 2 == parity);
        machine.write(name, String::from_iter(numbers.map(large_line)));
    }
    let errors = |first: u64| String::from_iter((first..14).map(|it| format!("{}\n", it * 1000)));
    for (flags, expected) in [(["-n", "5"], errors(9)), (["--since", "2026-06-01"], errors(0))] {
        let arguments = ["tail", "level:error", "--fields", "message", "--file", "logs"];
        let tail = Process::spawn(machine.command(&arguments).args(flags));
        poll("the matches", || {
            assert!(folder_bytes(machine.temporary.path()) < 4 << 20);
            (tail.stdout().len() >= expected.len()).then_some(())
        });
        assert_eq!(tail.stdout(), expected);
        tail.signal(Signal::TERM);
        poll("its end", || machine.temporary_folders().is_empty().then_some(()));
    }
}

#[test]
fn a_tail_of_a_pipe_keeps_nothing_that_it_has_printed() {
    let machine = Machine::new();
    let mut command = machine.command(&["tail", "--fields", "message", "--file", "-"]);
    let mut tail = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut stdin = tail.stdin.take().unwrap();
    std::thread::spawn(move || {
        (0..14_000).try_for_each(|it| stdin.write_all(large_line(it).as_ref()))
    });

    let mut printed = 0;
    for line in BufReader::new(tail.stdout.take().unwrap()).lines() {
        assert_eq!(line.unwrap(), printed.to_string());
        printed += 1;
        assert!(printed % 500 > 0 || folder_bytes(machine.temporary.path()) < 4 << 20);
    }
    assert_eq!((printed, tail.wait().unwrap().code()), (14_000, Some(0)));
}

#[test]
fn a_tail_of_a_log_reads_no_archive_beside_it() {
    let machine = Machine::new();
    let line = |number: u32| format!("2026-07-01T06:00:0{number}Z INFO line {number}\n");
    machine.write("app.log.2.gz", gzip(&line(0)));
    machine.write("app.log.1", line(1));
    let path = machine.write("app.log", line(2));
    let arguments = ["tail", "--fields", "message", "--file", "app.log"];
    let tail = Process::spawn(&mut machine.command(&arguments));
    poll("the first line", || tail.stdout().contains("line 2").then_some(()));
    append(&path, &line(3));
    poll("the new line", || tail.stdout().contains("line 3").then_some(()));
    assert_eq!(tail.stdout(), "line 2\nline 3\n");
}

#[test]
fn a_rejected_line_gives_exit_code_2_however_a_command_reads_and_ends() {
    let machine = Machine::new();
    let line = |rest: &str| format!("{{\"msg\":\"paid\",\"request_id\":\"r-4711abcd\"{rest}}}\n");
    let too_deep = line(&format!(",\"a\":{}{}", "[".repeat(40), "]".repeat(40)));
    let text_with_rejection = line("") + &too_deep;
    machine.write("app.log", &text_with_rejection);
    for arguments in [&["grep"][..], &["trace", "r-4711abcd"], &["tail"], &["grep", "-f"]] {
        for (flags, code) in [(&["--file", "-"][..], 2), (&["--file", "-", "--allow-partial"], 0)] {
            let input = text_with_rejection.clone().into();
            let output = machine.piped(&[arguments, flags].concat(), input);
            assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
        }
    }
    let output = machine.piped(&["grep", "--stdin", "paid"], text_with_rejection.into());
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    for arguments in [&["tail", "-q", "--file", "app.log"][..], &["send", "--dry-run", "app.log"]] {
        assert_eq!(machine.run(arguments).status.code(), Some(2), "{arguments:?}");
    }

    let server = Server::start();
    let url = server.url();
    let follow = ["send", "--follow", "later.log", "--state", "state", "--url", &url];
    let (tail, open) = (["tail", "--file", "later.log"], ["open", "--file", "later.log"]);
    for signal in [Signal::INT, Signal::TERM] {
        for arguments in [&tail[..], &open, &follow] {
            let path = machine.write("later.log", line(""));
            drop(fs::remove_file(machine.work.path().join("state")));
            let mut process = Process::spawn(&mut machine.command(arguments));
            let has_begun =
                || !process.stdout().is_empty() || process.stderr().contains("following");
            poll("the start", || has_begun().then_some(()));
            append(&path, &too_deep);
            process.wait_for_text("nested more than");
            process.signal(signal);
            assert_eq!(process.wait(), Some(2), "{arguments:?} {signal:?}");
        }
    }
}

/// Returns the command with the default action for SIGHUP. Under `nohup make test` it would inherit
/// that the signal is ignored, and a shell cannot undo that (`trap` in POSIX).
fn with_default_sighup(command: &Command) -> Command {
    let mut wrapper = Command::new("perl");
    wrapper.args(["-e", "$SIG{HUP} = 'DEFAULT'; exec @ARGV"]);
    wrapper.arg(command.get_program()).args(command.get_args());
    wrapper.current_dir(command.get_current_dir().unwrap());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => wrapper.env(name, value),
            None => wrapper.env_remove(name),
        };
    }
    wrapper
}

/// Starts `needle open`, and returns it with the link that it prints.
fn open(machine: &Machine, file: &str) -> (Process, String) {
    let command = machine.command(&["open", "--file", file]);
    let open = Process::spawn(&mut with_default_sighup(&command));
    let link = poll("the link", || open.stdout().strip_suffix('\n').map(str::to_owned));
    (open, link)
}

#[test]
fn only_the_link_of_open_leads_to_the_records() {
    let machine = Machine::new();
    let path = machine.write("app.log", lines(Form::Json, 0..5));
    let (mut open, link) = open(&machine, "app.log");
    let (base, _) = link.split_once("/enter").unwrap();
    let count = format!("{base}/api/v1/count");
    for address in [&count, &format!("{base}/metrics"), &link.replace("token=", "token=0")] {
        assert_eq!(request("GET", address).status, 401, "{address}");
    }
    let [folder] = &machine.temporary_folders()[..] else { panic!("not one folder") };
    assert_eq!(folder.metadata().unwrap().permissions().mode() & 0o777, 0o700);

    let settings = ureq::Agent::config_builder().max_redirects(0).proxy(None).build();
    let entered = settings.new_agent().get(&link).call().unwrap();
    let header = |name: &str| entered.headers()[name].to_str().unwrap();
    assert!(format!("{base}/explore").ends_with(header("location")), "{entered:?}");
    let cookie = [("cookie", header("set-cookie").split(';').next().unwrap())];
    let counted = || -> Value { request_with("GET", &count, &cookie).expect(200)["count"].clone() };
    assert_eq!(counted(), 5);
    append(&path, &lines(Form::Json, 5..8));
    poll("the new lines", || (counted() == 8).then_some(()));

    open.signal(Signal::INT);
    assert_eq!(open.wait(), Some(0));
    machine.assert_untouched();

    // A server takes no token in an address.
    let server = Server::start();
    assert!(request("GET", &format!("{}/enter?token=x", server.url())).status != 303);
}

#[test]
fn a_signal_or_the_next_run_removes_the_records() {
    let machine = Machine::new();
    machine.write("app.log", lines(Form::Json, 0..5));
    for (signal, code) in [(Signal::TERM, 143), (Signal::HUP, 129)] {
        let (mut open, _) = open(&machine, "app.log");
        open.signal(signal);
        assert_eq!(open.wait(), Some(code));
        machine.assert_untouched();
    }

    let (mut killed, _) = open(&machine, "app.log");
    let left = machine.temporary_folders();
    let (_running, _) = open(&machine, "app.log");
    killed.kill();
    assert_eq!(machine.temporary_folders().len(), 2);
    stdout_of(&run(&mut machine.command(&["grep", "--file", "app.log"])));
    let remaining = machine.temporary_folders();
    assert!(remaining.len() == 1 && remaining != left, "{remaining:?}");
}

#[test]
fn a_silent_pipe_ends_at_the_timeout() {
    let machine = Machine::new();
    let mut command = machine.command(&["why", "--file", "-", "--timeout", "300ms"]);
    let mut child = command.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let _silent = child.stdin.take();
    assert_eq!(finish(&mut child, "the timeout").status.code(), Some(3));
    machine.assert_untouched();
}
