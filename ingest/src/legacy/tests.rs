//! Tests the replay of requests in which version 0.2.0 found other records.

use needle_storage::model::{Record, RecordsView, Signal};
use needle_storage::{RawRequest, RequestDecoder as _, Retention};
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;

use crate::decode::Decoder;
use crate::lines::tests::joining::{
    FAILED, FRAME, MONOLOG, PAID, TABLE, THROWN, events, rails, sent,
};
use crate::lines::tests::ways::WAYS;
use crate::lines::tests::{ARRIVAL, DECODER, request};
use crate::settings::IngestSettings;

/// Replays a request of 0.2.0, and returns the lines of each record.
fn replayed(decoder: &Decoder, mut request: RawRequest, ids: usize) -> Vec<String> {
    request.options.push(("note.reader".to_owned(), "3".to_owned()));
    let decoded = decoder.decode_numbered(&request, ids).unwrap();
    let view = RecordsView::new(Signal::Logs, &decoded.records);
    let line = |row| match view.record(row) {
        Record::Log(log) => log.line().unwrap().into_owned(),
        Record::Span(_) => panic!("a span among logs"),
    };
    (0..view.len()).map(line).collect()
}

/// `lengths` has the number of lines in each record that the released program stored.
#[track_caller]
fn check(request: RawRequest, lengths: &[usize]) {
    let found = replayed(&DECODER, request, lengths.len());
    assert_eq!(Vec::from_iter(found.iter().map(|it| it.lines().count())), lengths, "{found:#?}");
}

#[test]
fn each_id_keeps_its_lines() {
    check(request(rails(true).as_bytes()), &[1; 7]);
    check(
        request(format!("{FAILED}\n{THROWN}\n{FRAME}\n{MONOLOG}\n{PAID}").as_bytes()),
        &[3, 4, 1, 1],
    );
    check(events(&[PAID, PAID, FAILED, "cache warmed", PAID]), &[1, 1, 2, 1]);
    check(events(&["started", "user paid", THROWN, "stopped"]), &[1, 2, 1]);
    check(events(&[FAILED, "no card", "cache warmed", PAID, PAID]), &[3, 1, 1]);
    check(request(TABLE.as_bytes()), &[1, 2, 1]);
}

#[test]
fn an_old_note_continues_its_record_also_within_a_source() {
    let tail = json!({"is_indented": false, "is_trace": false, "takes_next": false});
    let part = json!({
        "time": ARRIVAL.0, "service": "shop", "trace_id": null, "span_id": null,
        "request_ids": ["r-1"], "text": "failed", "arrival": ARRIVAL.0,
        "end": {"tail": tail, "stamp": null, "envelope_severity": 0, "takes_plain": true},
    });
    let mut request = events(&[FRAME; 3]);
    request.options.push(("note.continued".to_owned(), json!([[0, part], [2, part]]).to_string()));
    check(request, &[2, 1]);
}

#[test]
fn limits_reject_only_what_has_no_id() {
    let retention = Retention { logs_ms: Some(7 * 86_400_000), ..Retention::default() };
    let decoder = Decoder::new(IngestSettings {
        retention,
        record_bytes_max: 99,
        ..IngestSettings::default()
    });

    // Version 0.2.0 put the second line a year ahead, and rejected the first.
    let lines = [
        "Dec  1 10:00:00 h cron[8]: a",
        "Dec  2 10:00:00 h last message repeated 2 times",
        "Dec 18 10:00:00 h cron[8]: b",
    ];
    let found = replayed(&decoder, request(lines.join("\n").as_bytes()), 2);
    assert!(found[0].ends_with("repeated 2 times"), "{found:?}");
    assert_eq!(found[1], "b");

    let body = format!("2020-01-01 10:00:00 INFO old\n{PAID} {}\n{PAID}", "x".repeat(99));
    assert_eq!(replayed(&decoder, request(body.as_bytes()), 1), [PAID]);
    assert_eq!(replayed(&decoder, request(body.as_bytes()), 3).join("\n"), body);
}

proptest! {
    #[test]
    fn any_number_of_ids_gets_as_many_records_with_all_lines(
        texts in prop::collection::vec(select(&[PAID, FAILED, THROWN, FRAME, "no card"][..]), 9),
        step_ms in select(&[1, 3_001_u64][..]),
        way in 0..WAYS.len(),
        ids in 1..=9_usize,
    ) {
        let mut lines = sent((0..).map(|at| at * step_ms).zip(texts.iter().copied()));
        for line in &mut lines {
            line.order = line.number as u64 % 3;
        }
        let found = replayed(&DECODER, WAYS[way].request(&lines), ids);
        prop_assert_eq!(found.len(), ids);
        prop_assert_eq!(found.join("\n"), texts.join("\n"));
    }
}
