//! Tests which lines make a record, and the years and tables of such lines.

use needle_storage::model::{Log, UnixNanos};
use needle_storage::{BodyFormat, RawRequest};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::laws::accept;
use super::ways::{Sent, WAYS, Way};
use super::{ARRIVAL, DECODER, attribute, logs, logs_of, one, request, shown, text};
use crate::decode::Decoder;
use crate::settings::IngestSettings;

const ID: &str = "7f3a9c1e-5d0a-4e55-9a54-0f1f0a3b9c11";
pub(crate) const PAID: &str = "2026-12-18 23:59:00 INFO paid";
pub(crate) const FAILED: &str = "2026-12-18 23:59:00 ERROR failed";
pub(crate) const THROWN: &str = "java.net.ConnectException: refused";
pub(crate) const FRAME: &str = "\tat a.Pay.run(Pay.java:3)";

pub(crate) fn rails(has_heads: bool) -> String {
    let head = |level: &str| match has_heads {
        true => format!("{}, [2026-12-18T23:59:00.000000 #7] {level:>5} -- : ", &level[..1]),
        false => String::new(),
    };
    [
        format!("{}[{ID}] Completed 500 Internal Server Error in 1ms", head("INFO")),
        format!("{}[{ID}]   ", head("FATAL")),
        format!("[{ID}] Cart::Empty (no items):"),
        format!("[{ID}]   "),
        format!("[{ID}] app/models/cart.rb:3:in `pay'"),
        format!("[{ID}] rack (3.0.8) lib/rack.rb:9:in 'Rack#call'"),
        format!("{}[{ID}] Processing by ErrorsController#show", head("INFO")),
    ]
    .join("\n")
}

pub(crate) const MONOLOG: &str = r#"[2026-12-18T23:59:00+00:00] shop.ERROR: no {"exception":"Gone
[stacktrace]
#0 /app/index.php(12): pay()
#1 {main}
"} {"request_id":"7f3a9c1e-5d0a-4e55-9a54-0f1f0a3b9c11"}"#;

const GO: &str = "2026/12/18 23:59:00 http: panic serving 10.0.0.1:51: nil map
goroutine 7 [running]:
net/http.(*conn).serve.func1()
\t/opt/go/net/http/server.go:1868 +0xb9
panic({0x6a, 0x7b})
\t/opt/go/runtime/panic.go:920 +0x270
created by net/http.(*Server).Serve in goroutine 1
\t/opt/go/net/http/server.go:3086 +0x5cb";

/// Stamps lines so many milliseconds after 23:59.
pub(crate) fn sent<'s>(lines: impl IntoIterator<Item = (u64, &'s str)>) -> Vec<Sent<'s>> {
    let line = |(number, (ms, text)): (usize, (u64, &'s str))| {
        let stamp = UnixNanos(ARRIVAL.0 - 60_000_000_000 + ms * 1_000_000);
        Sent { source: "a", number, text, stamp, order: 0 }
    };
    lines.into_iter().enumerate().map(line).collect()
}

fn otlp(records: impl Iterator<Item = Value>) -> RawRequest {
    let body = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": Vec::from_iter(records)}]}]});
    RawRequest { format: BodyFormat::OtlpLogsJson, ..request(body.to_string().as_bytes()) }
}

/// Makes records of OTLP that name no file and no stream.
pub(crate) fn events(lines: &[&str]) -> RawRequest {
    otlp(lines.iter().map(|line| json!({"body": {"stringValue": line}})))
}

/// Counts the lines of each record, with those of its continuations.
fn lengths(requests: impl IntoIterator<Item = RawRequest>) -> Vec<usize> {
    let decoder = Decoder::new(IngestSettings::default());
    let mut lengths = Vec::new();
    for log in requests.into_iter().flat_map(|request| accept(&decoder, request)) {
        let earlier = attribute(&log, "needle.continues").and_then(|_| lengths.pop());
        lengths.push(earlier.unwrap_or(0) + log.line().unwrap().lines().count());
    }
    lengths
}

#[test]
fn the_frames_of_rails_join_although_each_has_a_head() {
    let messages = [
        "  ",
        "Cart::Empty (no items):",
        "  ",
        "app/cart.rb:3:in `pay'",
        "lib/rack.rb:9:in `call'",
    ];
    for ids in [[format!("[{ID}] "), format!("[{}] ", ID.replace('7', "8"))], Default::default()] {
        let lines = ids.iter().flat_map(|id| messages.map(|message| format!("{id}{message}")));
        let with_head =
            |(line, at)| format!("F, [2026-12-18T23:59:00.0001{at} #7] FATAL -- : {line}\n");
        let found = logs(&String::from_iter(lines.zip(10..).map(with_head)));
        assert_eq!(found.len(), 2, "{found:#?}");
        assert_eq!(attribute(&found[1], "exception.type").unwrap(), "Cart::Empty");
    }
}

#[test]
fn a_message_of_several_lines_goes_on_in_the_next_batch() {
    let lines = sent([(1, PAID), (2, FAILED), (3, "[SQL: select 1]"), (4, "no row"), (900, "bye")]);
    for size in [1, lines.len()] {
        let batches = lines.chunks(size).map(|batch| Way::named("pod file").request(batch));
        assert_eq!(lengths(batches), [1, 3, 1], "{size}");
    }
}

#[test]
fn events_are_joined_only_within_a_stack_trace() {
    for lines in [
        [FAILED, "cache warmed"],
        ["user paid", THROWN],
        [FAILED, "  2 left"],
        [FAILED, " {\"a\":1}"],
    ] {
        assert_eq!(lengths([events(&lines)]), [1, 1], "{lines:?}");
        assert_eq!(lengths(lines.chunks(1).map(events)), [1, 1], "{lines:?}");
    }
    let trace = [FAILED, THROWN, FRAME, "Caused by: x", FRAME, THROWN, "cache warmed"];
    assert_eq!(lengths([events(&trace)]), [5, 1, 1]);
    assert_eq!(lengths([events(&[PAID, &format!("{THROWN}\n{FRAME}")])]), [1, 2]);
}

#[test]
fn five_seconds_apply_only_inside_a_stack_trace() {
    let lines = sent([
        (1, PAID),
        (3_001, THROWN),
        (6_001, FRAME),
        (9_001, "Caused by: x"),
        (12_001, THROWN),
        (19_001, FRAME),
    ]);
    for way in WAYS.iter().filter(|way| way.is_live) {
        for size in [1, lines.len()] {
            let batches = lines.chunks(size).map(|batch| way.request(batch));
            assert_eq!(lengths(batches), [1, 3, 1, 1], "{} by {size}", way.name);
        }
    }
}

#[test]
fn a_stamp_in_whole_seconds_means_any_moment_of_that_second() {
    let lines = sent([(999, FAILED), (1_001, THROWN), (2_001, "cache warmed")]);
    assert_eq!(lengths([Way::named("Docker's fluentd driver").request(&lines)]), [2, 1]);
}

#[test]
fn the_frames_below_an_event_show_that_it_is_of_a_stack_trace() {
    assert_eq!(lengths([events(&[FAILED, THROWN, "  Detail: Key exists.", FRAME])]), [4]);
    assert_eq!(lengths([events(&[FAILED, THROWN, "second line", FRAME])]), [4]);
    let group = "  + Exception Group Traceback (most recent call last):";
    assert_eq!(lengths([events(&[FAILED, group, "  |   File \"a.py\", line 1"])]), [3]);
    let members = "  +-+---------------- 1 ----------------";
    let unraised = [FAILED, "  | ExceptionGroup: two", members, "    | KeyError: 'k'"];
    assert_eq!(lengths([events(&unraised)]), [4]);
    let remote = [FAILED, "multiprocessing.pool.RemoteTraceback: ", "\"\"\"", group];
    assert_eq!(lengths([events(&remote)]), [4]);
    assert_eq!(lengths([events(&[FAILED, "shop/pay.Charge", "\t/app/pay/pay.go:40"])]), [3]);
}

#[test]
fn a_stack_trace_joins_no_other_one_and_no_object_that_reports_no_problem() {
    let python = "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 4\n";
    assert_eq!(logs(&python.repeat(2)).len(), 2);
    one(&format!(
        "{python}\nDuring handling of the above exception, another occurred:\n\n{python}"
    ));

    let lines = [r#"{"level":"info","msg":"ok"}"#, THROWN, FRAME, THROWN, FRAME];
    for way in &WAYS {
        assert_eq!(
            lengths([way.request(&sent(lines.map(|line| (1, line))))]),
            [1, 2, 2],
            "{}",
            way.name
        );
    }
}

#[test]
fn a_further_stack_trace_is_another_record_by_every_way_in() {
    const PANIC: [&str; 5] = [
        "panic: nil map",
        "goroutine 1 [running]:",
        "main.main()",
        "\t/app/main.go:5 +0x1d",
        "exit status 2",
    ];
    let node = ["TypeError: no x", "    at pay (/app/a.js:3:9)"];
    let with_code = ["TypeError: one", "    at pay (/app/a.js:1:1) {", "  code: 'X'", "}"];
    let of_node = ["TypeError [ERR_INVALID_URL]: no", node[1]];
    let python = ["Traceback (most recent call last):", "  File \"a.py\", line 1", "KeyError: 4"];
    let group = [
        "  + Exception Group Traceback (most recent call last):",
        "  |   File \"a.py\", line 5, in <module>",
        "  | ExceptionGroup: many (1 sub-exception)",
        "  +-+---------------- 1 ----------------",
        "    | KeyError: 4",
        "    +------------------------------------",
    ];
    let cases: [(Vec<&str>, &[usize]); 12] = [
        ([&[FAILED][..], &group, &python].concat(), &[7, 3]),
        ([&[FAILED][..], &python, &group].concat(), &[4, 6]),
        ([&[FAILED][..], &group, &group].concat(), &[7, 6]),
        ([&[FAILED][..], &python, &python].concat(), &[4, 3]),
        ([&PANIC[..4], &node].concat(), &[4, 2]),
        ([python, python].concat(), &[3, 3]),
        ([&[FAILED][..], &node, &of_node].concat(), &[3, 2]),
        ([&[FAILED][..], &with_code, &node].concat(), &[5, 2]),
        ([PANIC, PANIC].concat(), &[5, 5]),
        ([&PANIC[..], &["ready"]].concat(), &[5, 1]),
        (vec![FAILED, THROWN, FRAME, THROWN, FRAME], &[3, 2]),
        ([&[FAILED, THROWN, FRAME][..], &node].concat(), &[3, 2]),
    ];
    for (file, expected) in cases {
        let lines = sent(file.iter().map(|line| (1, *line)));
        for way in &WAYS {
            for size in [1, 2, lines.len()] {
                let batches = lines.chunks(size).map(|batch| way.request(batch));
                assert_eq!(lengths(batches), expected, "{} by {size}: {file:?}", way.name);
            }
        }
    }

    // A message announces a trace that it quotes.
    one(&[FAILED, THROWN, FRAME, "Root cause:", THROWN, FRAME].join("\n"));
    one(&[&[FAILED][..], &python[..2], &["RuntimeError: in worker:"], &python].concat().join("\n"));
}

#[test]
fn the_parts_of_a_database_error_stay_with_their_exception() {
    let lines = [
        FAILED,
        "Traceback (most recent call last):",
        "  File \"a.py\", line 1, in pay",
        "psycopg.errors.UndefinedColumn: column \"x\" does not exist",
        "LINE 1: select x from cart",
        "               ^",
        "HINT:  Perhaps you meant y.",
        "cache warmed",
    ];
    assert_eq!(lengths([events(&lines)]), [7, 1]);
    assert_eq!(lengths([events(&[PAID, lines[4]])]), [1, 1]);
    let error = one(&lines[..7].join("\n"));
    assert_eq!(attribute(&error, "exception.type").unwrap(), "psycopg.errors.UndefinedColumn");
}

#[test]
fn the_last_part_of_an_error_has_its_whole_message_wherever_batches_are_cut() {
    let long_message = rails(true).replace("no items", "no items\nin this cart");
    let of_rails = Vec::from_iter(long_message.lines().skip(1).take(6)).join("\n");
    let java = [FAILED, THROWN, FRAME, "Caused by: x", FRAME].join("\n");
    let traceback = "Traceback (most recent call last):\n  File \"a.py\", line 1";
    let chained = "During handling of the above exception, another exception occurred:";
    let python =
        format!("{FAILED}\n{traceback}\nKeyError: 4\n\n{chained}\n\n{traceback}\nshop.Gone: no");
    for file in [&of_rails, MONOLOG, GO, &java, &python] {
        let whole = one(file);
        let lines = sent(file.lines().map(|line| (1, line)));

        // Each bit is a cut behind a line. Three cuts give every part every neighbour.
        let everywhere = (1_u32 << (lines.len() - 1)) - 1;
        for cuts in (1..everywhere).filter(|cuts| cuts.count_ones() <= 3).chain([everywhere]) {
            for way in ["Collector, pod", "Alloy, JSON"] {
                let decoder = Decoder::new(IngestSettings::default());
                let batches = lines.split_inclusive(|line| cuts >> line.number & 1 == 1);
                let requests = batches.map(|batch| Way::named(way).request(batch));
                let parts = Vec::from_iter(requests.flat_map(|request| accept(&decoder, request)));
                assert_parts_of(&whole, &parts, &format!("{way}, {cuts:b}: {file}"));
            }
        }
    }
}

/// Asserts that the last part says all about an error, and that one part has its exception.
fn assert_parts_of(whole: &Log, parts: &[Log], case: &str) {
    let last = parts.last().unwrap();
    let stack_trace = attribute(last, "error.stack_trace");
    assert_eq!(stack_trace.as_deref(), Some(text(whole)), "{case}");
    assert_eq!(last.common.request_ids, whole.common.request_ids, "{case}");

    let expected = attribute(whole, "exception.type");
    let of_last = attribute(last, "exception.type").or_else(|| attribute(last, "error.type"));
    assert_eq!(of_last, expected, "{case}");

    // An earlier part may name an earlier exception of a chain.
    let named = Vec::from_iter(parts.iter().filter_map(|part| attribute(part, "exception.type")));
    assert_eq!(named.last(), expected.as_ref(), "{case}");
    assert!(named.windows(2).all(|pair| pair[0] != pair[1]), "{case}");
}

#[test]
fn further_tags_change_no_exception_and_no_status() {
    let found = logs(&rails(true).replace(&format!("[{ID}]"), &format!("[{ID}] [127.0.0.1]")));
    assert_eq!(attribute(&found[0], "http.response.status_code").unwrap(), "500");
    assert_eq!(text(&found[1]), text(&logs(&rails(true))[1]));
}

#[test]
fn a_sentence_about_a_panic_is_no_error() {
    assert_eq!(one("2026/12/18 23:59:00 ui: panic button pressed: room 4").severity.0, 0);
}

#[test]
fn the_order_of_many_and_of_nested_attributes_means_nothing() {
    let record = |(at, (line, value)): (usize, (&str, &str))| {
        let label = |number| json!({"key": format!("k{number}"), "value": {"stringValue": value}});
        let mut labels = Vec::from_iter((0..70).map(label));
        labels.rotate_left(at);
        labels.push(json!({"key": "labels", "value": {"kvlistValue": {"values": labels}}}));
        json!({"body": {"stringValue": line}, "attributes": labels})
    };
    let lines = [(THROWN, "a"), (FRAME, "a"), (FRAME, "b")];
    assert_eq!(lengths([otlp(lines.into_iter().enumerate().map(record))]), [2, 1]);
}

#[test]
fn an_error_keeps_its_lines_by_every_way_in_one_batch_or_in_many() {
    let cases: [(&str, &[usize]); 4] =
        [(&rails(true), &[1, 5, 1]), (&rails(false), &[1, 5, 1]), (MONOLOG, &[5]), (GO, &[8])];
    for (file, expected) in cases {
        let lines = sent(file.lines().map(|line| (1, line)));
        for way in &WAYS {
            for size in [1, lines.len()] {
                let batches = lines.chunks(size).map(|batch| way.request(batch));
                assert_eq!(lengths(batches), expected, "{} by {size}: {file}", way.name);
            }
        }
    }
}

#[test]
fn an_exception_behind_tags_has_its_text_and_its_type() {
    for has_heads in [true, false] {
        let found = logs(&rails(has_heads));
        assert_eq!(attribute(&found[0], "http.response.status_code").unwrap(), "500");
        assert_eq!(found[0].severity.level(), if has_heads { "info" } else { "error" });
        assert!(text(&found[1]).starts_with("Cart::Empty (no items):\napp/models/cart.rb:3"));
        assert_eq!(attribute(&found[1], "exception.type").unwrap(), "Cart::Empty");
        assert_eq!(found[1].common.request_ids, [ID]);

        let long_message = rails(has_heads).replace("no items", "no items\nin this cart\n");
        assert_eq!(logs(&long_message).len(), 3);
        let other_request = rails(has_heads).replace("11] rack", "22] rack");
        assert_eq!(logs(&other_request).len(), 4);
    }
}

#[test]
fn a_panic_is_an_error_and_a_closing_line_gives_its_id() {
    assert_eq!(one(GO).severity.level(), "error");
    assert_eq!(one(MONOLOG).common.request_ids, [ID]);
    for line in ["Completed 500 orders in 1ms", "Completed 200 OK in 1ms", "ui: panic button shown"]
    {
        assert_eq!(one(line).severity.level(), "", "{line}");
    }
}

pub(crate) const TABLE: &str = r#"timestamp,message
1797638340000,"{""level"":""error"",""msg"":""not paid"",""order"":7}
"
1797638341000,"said ""no"", twice"
"#;

#[test]
fn a_time_and_a_message_are_a_table() {
    let found = logs(TABLE);
    assert_eq!(
        Vec::from_iter(found.iter().map(shown)),
        ["2026-12-18T23:59:00Z error - not paid", "2026-12-18T23:59:01Z - - said \"no\", twice"]
    );
    assert_eq!(attribute(&found[0], "order").unwrap(), "7");
    assert_eq!(logs("error, message\nlost, again").len(), 2);
}

/// Reads lines without a year. Each has a time in seconds, and the number of its layout.
fn without_years(lines: &[(i64, usize)], zone: Option<&str>) -> Vec<Log> {
    const LAYOUTS: [&str; 4] = [
        "%b %e %T h cron[8]: a\n",
        "%b %e %T h last message repeated 2 times\n",
        "{\"a\":1,\"b\":2,\"c\":3,\"msg\":\"a\",\"time\":\"%b %e %T\"}\n",
        "{\"date\":\"2026-12-18T23:59:00Z\",\"log\":\"%b %e %T ERROR a\"}\n",
    ];
    let line = |(second, layout): &(i64, usize)| {
        jiff::Timestamp::from_second(*second).unwrap().strftime(LAYOUTS[*layout]).to_string()
    };
    let body = String::from_iter(lines.iter().map(line));
    let request = RawRequest { timezone: zone.map(str::to_owned), ..request(body.as_bytes()) };
    logs_of(&DECODER.decode(&request).unwrap())
}

const NOW: i64 = (ARRIVAL.0 / 1_000_000_000) as i64;
const DAY: i64 = 86_400;

proptest! {
    #[test]
    fn a_date_without_a_year_is_never_in_the_future(
        lines in prop::collection::vec(
            (prop_oneof![0..NOW, NOW - DAY..NOW + DAY], 0..4_usize),
            1..9,
        ),
        zone in prop::option::of(Just("America/Chicago")),
    ) {
        for log in without_years(&lines, zone) {
            // A clock may be five minutes fast. With a stated zone, it may also show another one,
            // and the other lines of its date have the same year.
            let ahead_seconds_max = if zone.is_some() { 15 * 3_600 + DAY } else { 300 };
            let ahead_seconds = log.common.time.since(ARRIVAL) / 1_000_000_000;
            prop_assert!(ahead_seconds <= ahead_seconds_max, "{}", shown(&log));
        }
    }

    #[test]
    fn an_odd_date_moves_no_other_line(
        odd in prop_oneof![NOW - 365 * DAY..NOW, NOW..NOW + DAY],
        place in 1..4_usize,
    ) {
        let others = [NOW - 3 * DAY, NOW - 2 * DAY, NOW - 2 * DAY + 1, NOW - 60];
        let mut lines = Vec::from(others.map(|second| (second, 0)));
        lines.insert(place, (odd, 0));
        let mut found = without_years(&lines, None);
        found.remove(place);
        let found = Vec::from_iter(found.iter().map(|log| log.common.time.0 / 1_000_000_000));
        prop_assert_eq!(found, others.map(|second| second as u64));
    }

    #[test]
    fn lines_in_order_get_their_years_with_and_without_envelopes(
        steps in prop::collection::vec((0..300 * DAY, 0..2_usize), 1..9),
    ) {
        // A line between two lines of about the same date counts as one with an odd date.
        let is_a_year = |pair: &[(i64, usize)]| (pair[0].0 + pair[1].0 - 365 * DAY).abs() < 9 * DAY;
        prop_assume!(!steps.windows(2).any(is_a_year));

        let mut second = NOW;
        let mut lines = Vec::new();
        for (step, layout) in steps {
            second -= step;
            lines.insert(0, (second, layout));
        }
        let found = without_years(&lines, None);
        let found = Vec::from_iter(found.iter().map(|log| log.common.time.0 / 1_000_000_000));
        prop_assert_eq!(found, Vec::from_iter(lines.iter().map(|(second, _)| *second as u64)));
    }
}
