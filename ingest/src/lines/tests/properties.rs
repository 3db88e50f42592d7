//! What holds for any lines of any logger in any envelope.

use needle_storage::RequestDecoder as _;
use needle_storage::model::{Log, Record, RecordsView, Severity, Signal, UnixNanos};
use proptest::prelude::*;
use proptest::sample::select;

use super::{DECODER, logs, request, shown, text};
use crate::lines::LineCutter;

/// 2026-12-01T10:00:00Z
const TIME: UnixNanos = UnixNanos(1_796_119_200_000_000_000);

/// The layouts of loggers. `{L}` is the level, `{L<}` and `{L>}` the level with padding, `{M}` the
/// message and `{J}` the message as JSON.
pub(crate) const LAYOUTS: [&str; 16] = [
    "2026-12-01 10:00:00,000 {L<} {M}",
    "2026-12-01 10:00:00,000 {L>} {M}",
    "2026-12-01 10:00:00 {L<} shop.cart: {M}",
    "2026-12-01 10:00:00,000 - shop.cart - {L} - {M}",
    "{L>} [main] 2026-12-01 10:00:00,000 {M}",
    "2026-12-01T10:00:00.000Z {L>} 1 --- [           main] com.shop.Cart              : {M}",
    "2026-12-01 10:00:00.000 [main] {L<} com.shop.Cart - {M}",
    "2026-12-01 10:00:00.0000|{L}|Shop.Cart|{M}",
    "2026-12-01T10:00:00.000Z\t{L}\tcart/cart.go:12\t{M}",
    "[2026-12-01 10:00:00] shop.{L}: {M}",
    "2026/12/01 10:00:00 [{L}] 29#29: {M}",
    "2026-12-01 10:00:00.000 UTC [77] {L}:  {M}",
    "[2026-12-01T10:00:00Z {L<} shop::cart] {M}",
    "time=2026-12-01T10:00:00Z level={L} msg={J}",
    r#"{"time":"2026-12-01T10:00:00Z","level":"{L}","msg":{J}}"#,
    r#"{"ts":1796119200,"level":"{L}","container_id":"7f3a","stream":"stdout","message":{J}}"#,
];

/// Envelopes, and the service that they name.
const WRAPPERS: [(&str, &str); 6] = [
    ("{M}", "fallback"),
    ("2026-12-01T10:00:00.000000000Z stdout F {M}", "fallback"),
    (r#"{"log":{J},"stream":"stdout","time":"2026-12-01T10:00:00Z"}"#, "fallback"),
    ("cart-1  | {M}", "cart"),
    ("<14>Dec  1 10:00:00 web1 cart[7]: {M}", "cart"),
    ("[pod/cart-0/app] {M}", "cart"),
];

/// What messages hold that looks like a part of a head, an envelope or a stack trace.
const TRAPS: [&str; 34] = [
    "2019-05-06 08:00:00",
    "2019-05-06T08:00:00.123456789Z stderr F",
    "1500023417",
    "Dec 24 18:00:00 host other[9]:",
    "<11>",
    "00:15:42:aa:0b:c1",
    "FATAL",
    "[DEBUG]",
    "debug:",
    "level=debug",
    "time=2019-05-06T08:00:00Z",
    "service=haircut",
    r#"{"service":"haircut","level":"fatal","time":"2019-05-06T08:00:00Z"}"#,
    "web-1 |",
    "backup-20261201.tar.gz",
    "payments-7d9f8b6c4-x2x8q app",
    "java.lang.IllegalStateException:",
    "Caused by:",
    "goroutine 7",
    "panic:",
    "#1",
    "#Fields:",
    "...",
    "}",
    "{",
    "\"",
    "-",
    "  ",
    "\t",
    "[main]",
    "main.go:40:",
    "a,b,c",
    "支付失败",
    "=",
];

pub(crate) fn fill(template: &str, level: &str, message: &str, json: &str) -> String {
    let (before, after) = template.split_once("{M}").or(template.split_once("{J}")).unwrap();
    let before =
        before.replace("{L<}", &format!("{level:<8}")).replace("{L>}", &format!("{level:>5}"));
    let message =
        if template.contains("{J}") { &serde_json::json!(json).to_string() } else { message };
    format!("{}{message}{after}", before.replace("{L}", level))
}

fn wrap(wrapper: &str, line: &str) -> String {
    fill(wrapper, "", line, &format!("{line}\n")) + "\n"
}

/// A message of traps and plain words, in which `@` stands for a word that no other message has.
fn message() -> impl Strategy<Value = String> {
    let word = prop_oneof![3 => select(&TRAPS[..]), 2 => select(&["@", "cart", "is", "7"][..])];
    prop::collection::vec(word, 1..6).prop_map(|words| words.join(" "))
}

/// Gives each `@` its own word, and returns how many there are.
fn with_unique_words(body: &str) -> (String, usize) {
    let mut parts = body.split('@');
    let mut unique = parts.next().unwrap_or_default().to_owned();
    let mut count = 0;
    for part in parts {
        unique += &format!("w{count}z{part}");
        count += 1;
    }
    (unique, count)
}

fn all_text(logs: &[Log]) -> String {
    let of = |log: &Log| {
        format!(
            "{:?} {} {:?} {:?}",
            log.body, log.common.service, log.common.attributes, log.app_line
        )
    };
    logs.iter().map(of).collect()
}

/// Lines of loggers, of stack traces and of nothing at all, in any envelopes.
fn any_body() -> impl Strategy<Value = String> {
    const OTHERS: [&str; 12] = [
        "{M}",
        "  {M}",
        "\tat shop.Cart.load(Cart.java:4) {M}",
        "#{M}",
        "#path {M}",
        "ERROR {M}",
        r#"{"msg":"a"}{"msg":"{M}"#,
        r#"{"Records":[{"a":{J}},{"b":1}]}"#,
        "2026-12-01T10:00:00.000000000Z stdout P {M}",
        "time,level,message\n2026-12-01T10:00:00Z,info,{M}",
        "#Fields: date time a\n2026-12-01 10:00:00 {M}",
        "__CURSOR=1\nMESSAGE=a\n{M}",
    ];
    let layout = prop_oneof![select(&LAYOUTS[..]), select(&OTHERS[..])];
    let wrapper = prop_oneof![Just(WRAPPERS[0]), select(&WRAPPERS[..])];
    let line = (layout, wrapper, message()).prop_map(|(layout, (wrapper, _), message)| {
        // A directive of a header is no part of any record.
        let message = if layout.starts_with('#') { format!("x {message}") } else { message };
        wrap(wrapper, &fill(layout, "INFO", &message.replace("#Fields:", "#"), &message))
    });
    prop::collection::vec(line, 1..12).prop_map(|lines| lines.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn n_lines_of_a_logger_are_n_records_whatever_their_messages_say(
        layout in select(&LAYOUTS[..]),
        (wrapper, service) in select(&WRAPPERS[..]),
        lines in prop::collection::vec((select(&["INFO", "WARN", "ERROR"][..]), message()), 1..8),
    ) {
        // A service that most lines end with is a part of their form.
        let naming = lines.iter().filter(|(_, message)| message.contains("haircut")).count();
        prop_assume!(naming < 2);
        let line = |(level, message): &(&str, String)| wrap(wrapper, &fill(layout, level, message, message));
        let body: String = lines.iter().map(line).collect();
        let found: Vec<_> = logs(&body)
            .into_iter()
            .map(|log| (log.common.time, log.severity, log.common.service))
            .collect();
        let expected = |(level, _): &(&str, String)| {
            (TIME, Severity::from_name(level).unwrap(), service.to_owned())
        };
        prop_assert_eq!(found, lines.iter().map(expected).collect::<Vec<_>>(), "{}", body);
    }

    #[test]
    fn every_word_of_a_body_is_in_some_record(body in any_body()) {
        let (body, words) = with_unique_words(&body);
        let stored = all_text(&logs(&body));
        let is_directive = |word: &str| {
            body.contains("#Fields:")
                && body.lines().any(|line| line.starts_with("#path") && line.contains(word))
        };
        for word in (0..words).map(|number| format!("w{number}z")) {
            prop_assert!(stored.contains(&word) || is_directive(&word), "{} of\n{}", word, body);
        }
    }

    #[test]
    fn replay_keeps_every_word_in_as_many_records_as_there_are_ids(
        body in any_body(),
        ids in 1..6_usize,
    ) {
        let (body, words) = with_unique_words(&body);
        let arrived = logs(&body);
        let mut logged = request(body.as_bytes());
        DECODER.note_arrival(&mut logged);
        let formats = DECODER.decode(&request(body.as_bytes())).unwrap().formats;
        crate::notes::note_result(&mut logged, &[], &formats);
        let decoded = DECODER.decode_numbered(&logged, ids).unwrap();
        let view = RecordsView::new(Signal::Logs, &decoded.records);
        let log = |row| if let Record::Log(log) = view.record(row) { Some(log) } else { None };
        let replayed: Vec<Log> = (0..view.len()).filter_map(log).collect();
        prop_assert_eq!(replayed.len(), arrived.len().min(ids));
        prop_assert!(arrived.len() > ids || replayed == arrived);
        let (before, after) = (all_text(&arrived), all_text(&replayed));
        for word in (0..words).map(|number| format!("w{number}z")) {
            prop_assert_eq!(after.contains(&word), before.contains(&word), "{} of\n{}", word, body);
        }
    }

    #[test]
    fn a_client_cuts_no_stack_trace_off_its_record(
        layout in select(&LAYOUTS[..13]),
        (wrapper, _) in select(&WRAPPERS[..]),
        traces in prop::collection::vec(select(&[
            "",
            "\njava.lang.Error: no\n\tat a.b(C.java:1)\nCaused by: x\n\t... 3 more",
            "\nTraceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 1",
        ][..]), 2..6),
    ) {
        let record = |trace: &&str| fill(layout, "ERROR", "boom now", "") + trace + "\n";
        let plain: String = traces.iter().map(record).collect();
        let body: String = plain.lines().map(|line| wrap(wrapper, line)).collect();
        let found = logs(&body);
        prop_assert_eq!(found.len(), traces.len(), "{:#?}", found.iter().map(shown).collect::<Vec<_>>());
        prop_assert!(found.iter().zip(&traces).all(|(log, trace)| text(log).ends_with(trace)));
        let mut cutter = LineCutter::new();
        let starts = body.lines().filter(|line| cutter.next(line.as_bytes(), b"").begins_record);
        prop_assert_eq!(starts.collect::<Vec<_>>(), body.lines().filter(|line| line.contains("boom")).collect::<Vec<_>>());
    }
}
