//! Tests what is learned from lines, and the laws that hold for a learned format.

use needle_storage::RawRequest;
use needle_storage::model::{Log, UnixNanos};
use proptest::prelude::*;
use proptest::sample::select;

use crate::decode::Decoder;
use crate::learned_file::LearnedFile;
use crate::line_formats::{LearnedFormat, LineFormat};
use crate::lines::FileTime;
use crate::lines::tests::laws::accept;
use crate::lines::tests::properties::{LAYOUTS, fill};
use crate::lines::tests::{ARRIVAL, attribute, logs, request, shown};
use crate::notes::{MACHINE_ZONE, SEEDS, STREAM};
use crate::settings::IngestSettings;

const HOUR_NS: i64 = 3_600_000_000_000;

/// Twelve lines, in which `#` is a number and `%` a random id that two lines share.
fn lines(template: &str) -> String {
    let line = |number: u64| {
        let id = format!("{:016x}", (number / 2 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        template.replace('#', &(10 + number).to_string()).replace('%', &id) + "\n"
    };
    (0..12).map(line).collect()
}

fn learn_file(body: &str, time: Option<FileTime<'_>>) -> LearnedFile {
    LearnedFile::of(&[request(body.as_bytes())], time, false)
}

fn formats_of(file: &LearnedFile) -> Vec<LearnedFormat> {
    serde_json::from_str(&file.to_json()).unwrap()
}

fn learned(body: &str) -> LearnedFormat {
    formats_of(&learn_file(body, None)).remove(0)
}

fn with_options(body: &str, options: &[(&str, &str)]) -> RawRequest {
    let mut request = request(body.as_bytes());
    request.options.extend(options.iter().map(|(name, it)| ((*name).into(), (*it).into())));
    request
}

fn new_decoder() -> Decoder {
    Decoder::new(IngestSettings::default())
}

#[test]
fn what_all_lines_have_before_one_separator_is_their_head() {
    let body = lines("2026-12-01 10:00:# ERROR [task-#] traceId= spanId= c.s.Mail : not sent");
    assert!(logs(&body).iter().all(|log| log.message().unwrap() == "not sent"), "{body}");
}

#[test]
fn a_head_has_the_rest_of_its_brackets_and_the_module_behind_its_level() {
    for template in [
        "[ 2026-12-01 10:00:#.5451 6034/7f36c8 core/Main.cpp:# ]: not sent",
        "ERROR 2026-12-01 10:00:#,874 log 82080 134235174204992 not sent",
        "[2026-12-01 10:00:#,762] ERROR in app: not sent",
    ] {
        assert_eq!(logs(&lines(template))[0].message().unwrap(), "not sent", "{template}");
    }
}

#[test]
fn a_message_may_begin_with_the_word_in() {
    let all = logs(&lines("2026-12-01 10:00:# INFO in transit: a\n2026-12-01 10:00:# INFO paid"));
    assert_eq!(all[0].message().unwrap(), "in transit: a");
}

#[test]
fn a_time_in_brackets_may_end_a_head() {
    let all = logs(&lines("[INFO] - 127.0.0.1 - [2026-12-01 10:00:#] started"));
    assert_eq!(shown(&all[0]), "2026-12-01T10:00:10Z info - started");
}

#[test]
fn a_code_and_the_label_of_an_id_are_no_loggers() {
    let all = logs(&lines("[2026-12-01 10:00:#] [core:notice] [pid 1] AH00169: caught SIGTERM"));
    assert_eq!(all[0].message().unwrap(), "AH00169: caught SIGTERM");

    let calls =
        "2026-12-01T10:00:#Z START RequestId: % up\n2026-12-01T10:00:#Z END RequestId: % down";
    assert!(logs(&lines(calls))[0].message().unwrap().starts_with("START RequestId: "));
}

#[test]
fn a_line_that_fits_a_layout_is_no_part_of_the_record_before_it() {
    let body = lines("[GIN-debug] [WARNING] slow") + &lines("2026-12-01T10:00:#Z started");
    assert_eq!(logs(&body).len(), 24);
    assert_eq!(logs(&(lines("2026-12-01T10:00:#Z started") + "[GIN] [WARNING] slow")).len(), 13);
}

#[test]
fn plain_lines_continue_a_record_that_begins_with_a_level_in_brackets() {
    assert_eq!(logs(&lines("[debug] QUERY OK db=#ms\nSELECT id FROM carts")).len(), 12);
}

#[test]
fn a_sentence_keeps_the_pairs_that_it_ends_with() {
    let all = logs(&lines("2026-12-01T10:00:#Z INFO listening on port=80 fd=#"));
    assert_eq!(all[0].message().unwrap(), "listening on port=80 fd=10");
}

#[test]
fn a_banner_has_the_time_of_the_first_record_behind_it() {
    let all = logs(&format!("Version: 1.17\n{}", lines("2026-12-01T10:00:#Z INFO started")));
    assert_eq!((all.len(), all[0].common.time), (13, all[1].common.time));
}

#[test]
fn a_column_gets_its_role_by_its_words_and_its_values() {
    for (template, expected) in [
        (
            r#"{"timestamp":"2026-12-01T10:00:#Z","httpRequest":{"requestMethod":"GET","status":500,"latency":"2s"}}"#,
            ["GET", "500", "2000"],
        ),
        ("at=info method=GET path=/ connect=1ms service=4#ms status=200", ["GET", "200", "410"]),
        ("[10:00:# ERR] HTTP POST /orders responded 500 in 12.5 ms", ["POST", "500", "12.5"]),
        (" GET /cart 200 in #ms", ["GET", "200", "10"]),
    ] {
        let all = logs(&lines(template));
        let value = |keys: &[&str]| keys.iter().find_map(|key| attribute(&all[0], key)).unwrap();
        let method = value(&["http.request.method", "method"]);
        let status = value(&["http.response.status_code", "httpRequest.status", "status"]);
        let duration = value(&["duration_ms"]).parse::<f64>().unwrap().to_string();
        assert_eq!([method, status, duration], expected, "{template}");
        assert!(all.len() == 12 && all.iter().all(|log| log.common.service == "fallback"));
    }
}

#[test]
fn a_record_is_read_within_what_most_lines_have_around_it() {
    for template in [
        r#"/ecs/shop ecs/web/5d1c {"time":"2026-12-01T10:00:#Z","level":"error","msg":"declined"}"#,
        r#"2026-12-01 07:00:#: {"time":"2026-12-01T10:00:#Z","level":"error","msg":"declined"}"#,
    ] {
        assert_eq!(shown(&logs(&lines(template))[0]), "2026-12-01T10:00:10Z error - declined");
    }
}

#[test]
fn a_head_whose_level_the_messages_repeat_is_no_prefix() {
    assert_eq!(learned(&lines("2026-12-01 10:00:# INFO INFO keystone up")).format.prefix, None);
}

#[test]
fn of_two_times_the_finer_counts() {
    let line = r#"{"TimeUTC":"2026-12-01 10:00:#","timestampInMs":17961192#250,"message":"up"}"#;
    assert_eq!(shown(&logs(&lines(line))[0]), "2026-12-01T10:00:10.25Z - - up");
}

#[test]
fn a_table_is_found_by_the_words_of_its_names() {
    let body = "\"timestamp [UTC]\",message,severityLevel\n\
                \"3/21/2026, 11:40:00.703 AM\",\"fetch failed\",3\n";
    let found = Vec::from_iter(logs(body).iter().map(shown));
    assert_eq!(found, ["2026-03-21T11:40:00.703Z error - fetch failed"]);
}

#[test]
fn an_id_without_a_telling_key_is_a_guess_and_one_that_lasts_is_none() {
    let brief = lines(r#"{"time":"2026-12-01T10:00:#Z","msg":"paid","txn":"%"}"#);
    assert_eq!(logs(&brief)[0].common.request_ids, ["9e3779b97f4a7c15"]);
    assert!(learned(&brief).guesses[0].starts_with("id_key: "));

    let lasting = lines(r#"{"time":"2026-12-01T#:00:00Z","msg":"paid","txn":"%"}"#);
    assert!(logs(&lasting).iter().all(|log| log.common.request_ids.is_empty()));
}

#[test]
fn access_lines_and_jobs_have_their_request_ids_in_places_of_their_own() {
    let own = r#"{"time":"2026-12-01T10:00:#Z","msg":"paid","request_id":"%"}"#;
    for template in [
        r#"10.0.0.1 - - [01/Dec/2026:10:00:# +0000] "GET /a HTTP/1.1" 200 9 "-" "node" %"#,
        r#"{"time":"2026-12-01T10:00:#Z","id":"%","method":"GET","uri":"/a","status":200}"#,
    ] {
        let logs = logs(&lines(&format!("{own}\n{template}")));
        assert_eq!(logs[1].common.request_ids, ["9e3779b97f4a7c15"], "{template}");
    }

    let job = "2026-12-01T10:00:#.511Z pid=7 tid=5ca class=Job jid=ff%00 tags=% INFO: start";
    assert!(logs(&lines(job))[0].common.request_ids.contains(&"9e3779b97f4a7c15".to_owned()));
}

#[test]
fn a_line_that_frames_of_ruby_follow_is_an_exception() {
    let body = "app.rb:9:in `load': no database (ConfigError)\n\tfrom bin/web:3:in `<main>'";
    assert_eq!(attribute(&logs(body)[0], "exception.type").as_deref(), Some("ConfigError"));
}

#[test]
fn a_file_has_the_zone_in_which_its_last_line_was_just_written() {
    let zone = |later: i64, may_be_copy, machine_zone| {
        let time =
            FileTime { modified: ARRIVAL.saturating_add_signed(later), may_be_copy, machine_zone };
        let file = learn_file("2026-12-18 19:00:00,120 ERROR card declined\n", Some(time));
        formats_of(&file).remove(0).format.timezone
    };
    assert_eq!(zone(0, false, None).as_deref(), Some("-05:00"));
    assert_eq!(zone(0, true, Some("America/New_York")).as_deref(), Some("America/New_York"));
    assert_eq!(zone(0, false, Some("Europe/Berlin")).as_deref(), Some("-05:00"));
    // A copy is younger than its lines by any time.
    assert_eq!(zone(0, true, Some("Europe/Berlin")), None);
    assert_eq!(zone(HOUR_NS / 7, false, Some("America/New_York")), None);
}

#[test]
fn live_lines_show_their_zone_also_after_the_clocks_have_changed() {
    let decoder = new_decoder();
    let age_seconds = |clock: &str, hours_later: i64| {
        let line = format!("2026-12-18 {clock},000 ERROR card declined");
        let mut sent = with_options(&line, &[(STREAM, "a"), (MACHINE_ZONE, "Europe/Berlin")]);
        sent.arrival = ARRIVAL.saturating_add_signed(hours_later * HOUR_NS);
        sent.arrival.since(accept(&decoder, sent)[0].common.time) / 1_000_000_000
    };
    assert_eq!(age_seconds("18:59:58", 0), 2);
    assert_eq!(age_seconds("20:59:59", 1), 1);
    assert_eq!(age_seconds("21:59:57", 3), 3);
    // That zone would put this line into the future.
    assert_eq!(age_seconds("23:50:00", 3), 3 * 3_600 + 600);
}

#[test]
fn an_imported_line_shows_no_zone_by_its_arrival() {
    let sent = with_options("2026-12-18 19:00:00,000 ERROR card declined", &[(SEEDS, "[]")]);
    assert_eq!(ARRIVAL.since(accept(&new_decoder(), sent)[0].common.time), 5 * HOUR_NS);
}

#[test]
fn a_file_takes_the_order_of_dates_that_another_file_proves() {
    let file = |date: &str| learn_file(&lines(&format!("{date} 10:00:# INFO paid")), None);
    for (proof, order) in [("06/21/2026", "mdy"), ("21/06/2026", "dmy")] {
        let mut doubtful = file("01/06/2026");
        assert!(doubtful.guesses_date_order() && !file(proof).guesses_date_order());
        doubtful.take_date_order(&file(proof));
        assert!(doubtful.to_json().contains(&format!(r#""date_order":"{order}""#)));
    }
}

#[test]
fn a_source_learns_the_keys_of_a_new_release() {
    let decoder = new_decoder();
    let before = lines(r#"{"time":"2026-12-01T10:00:#Z","msg":"paid"}"#).repeat(10);
    accept(&decoder, request(before.as_bytes()));
    let after = lines(r#"{"time":"2026-12-01T10:01:#Z","msg":"paid","verb":"GET","code":503}"#);
    let log = accept(&decoder, request(after.as_bytes())).remove(0);
    assert_eq!(attribute(&log, "http.response.status_code").as_deref(), Some("503"));
}

#[test]
fn an_earlier_logger_of_a_source_hides_no_error_of_a_later_one() {
    let decoder = new_decoder();
    accept(&decoder, request(lines("2026-12-01 10:00:# INFO paid").repeat(9).as_bytes()));
    let later = accept(&decoder, request(b"info: hello\nerror: bad\n"));
    assert_eq!(Vec::from_iter(later.iter().map(shown)), ["- info - hello", "- error - bad"]);
}

#[test]
fn a_place_in_a_program_is_one_column() {
    let body = lines("2026-12-01 10:00:#.616 | INFO     | __main__:<module>:# - order # is paid");
    let log = logs(&body).remove(0);
    assert_eq!(attribute(&log, "logger").as_deref(), Some("__main__:<module>:10"));
    assert_eq!(log.message().unwrap(), "order 10 is paid");
}

#[test]
fn a_rare_logger_with_signs_has_the_layout_of_the_others() {
    let line =
        |logger| format!("2026-12-01T10:00:#.176Z  INFO 76 --- [shop] [exec-#] {logger} : up");
    let rare = line("o.a.c.c.C.[Tomcat].[localhost].[/]").replace('#', "59");
    let all = logs(&(lines(&line("c.s.Cart")) + &rare));
    assert_eq!(shown(&all[12]), "2026-12-01T10:00:59.176Z info shop up");
}

#[test]
fn only_the_stated_values_of_a_key_name_a_service() {
    let format = r#"{"service":"*","service_key":"unit","service_values":["api"]}"#;
    let line_formats = vec![serde_json::from_str(format).unwrap()];
    let decoder = Decoder::new(IngestSettings { line_formats, ..IngestSettings::default() });
    let body = "{\"unit\":\"api\",\"msg\":\"a\"}\n{\"unit\":\"other\",\"msg\":\"b\"}";
    let all = accept(&decoder, request(body.as_bytes()));
    assert_eq!(Vec::from_iter(all.iter().map(|log| &log.common.service)), ["api", "fallback"]);
}

#[test]
fn a_source_whose_lines_have_request_ids_gets_no_guessed_one() {
    let line = "2026-12-01 10:00:# INFO [req-7f3a9c1e-5b2d-4e8f-9a6c-0d1e2f3a4b#] port is up id=%";
    assert_eq!(learned(&lines(line)).format.id_key, None);
}

#[test]
fn a_long_stack_trace_does_not_hide_that_plain_lines_continue_a_record() {
    let frames = "#12 /app/index.php(12): pay()\n".repeat(90);
    let trace = format!("CONTEXT: no row\n[stacktrace]\n#0 /app/a.php(1): a()\n{frames}");
    assert_eq!(logs(&format!("[2026-12-01 10:00:00] local.ERROR: no\n{trace}")).len(), 1);

    let trace = "a.BadStateException: errors: \nERROR in a.B - no\n\tat a.b(C.java:1)\n";
    assert_eq!(logs(&format!("2026-12-01 10:00:00 ERROR no\n{trace}").repeat(2)).len(), 2);
}

#[test]
fn two_lines_show_a_head_with_empty_pairs() {
    let body = "2026-11-03 10:00:00 ERROR [main] traceId= spanId= c.s.Mail : not sent\n\
        2026-11-03 10:00:01 ERROR [task-1] traceId= spanId= c.s.Mail : not sent";
    let log = logs(body).remove(1);
    assert_eq!(log.message().unwrap(), "not sent");
    let names = ["thread.name", "logger"].map(|key| attribute(&log, key).unwrap());
    assert_eq!(names, ["task-1", "c.s.Mail"]);
}

#[test]
fn a_message_keeps_the_stack_trace_of_the_printed_line() {
    let line = r#"{"text":"10:00:# | ERROR | no\nTraceback\n","record":{"message":"no"}}"#;
    assert_eq!(logs(&lines(line))[0].message().unwrap(), "no\nTraceback");
}

#[test]
fn a_planned_time_is_no_duration() {
    for text in ["cached GET /a with 5 rows for 60s", "GET /a failed, retrying 3 items in 500ms"] {
        assert_eq!(attribute(&logs(text)[0], "duration_ms"), None, "{text}");
    }
    let guesses = learned(&lines("2026-12-01 10:00:# INFO GET /a took #ms")).guesses;
    assert!(guesses[0].starts_with("finds_requests"), "{guesses:?}");
}

#[test]
fn ids_under_any_key_show_a_zone_across_a_change_of_clocks() {
    let part = |lines: [&str; 2]| [request(self::lines(&lines.join("\n")).as_bytes())];
    let zoned = part(["2026-10-24T10:#:00Z INFO a x=%a", "2026-10-26T10:#:00Z INFO a x=%b"]);
    let local = part(["2026-10-24 12:#:00 INFO b y=%a", "2026-10-26 11:#:00 INFO b y=%b"]);
    let known = LearnedFile::zoned_id_times(&zoned);
    let mut file = LearnedFile::of(&local, None, false);
    file.take_zone(&local, &known, None);
    assert_eq!(formats_of(&file)[0].format.timezone.as_deref(), Some("Europe/Amsterdam"));
}

#[test]
fn a_signal_of_redis_is_a_record() {
    let body = lines("1:M 25 Apr 2024 05:32:#.019 * Server initialized")
        + "1:signal-handler (1714024483) Received SIGTERM scheduling shutdown...";
    assert_eq!(logs(&body)[12].common.time, UnixNanos(1_714_024_483_000_000_000));
}

const MESSAGES: [&str; 6] = [
    "paid",
    "cache: warmed in 5ms",
    "GET /cart 200 12ms",
    "[cart] is empty",
    "not paid request_id=a-7f3a9c1",
    "failed\njava.lang.Error: no\n\tat a.b(C.java:1)",
];

/// The records of a file of one logger.
fn any_records() -> impl Strategy<Value = Vec<String>> {
    let record = (select(&["INFO", "WARN", "ERROR"][..]), select(&MESSAGES[..]));
    (select(&LAYOUTS[..]), prop::collection::vec(record, 3..30)).prop_map(|(layout, records)| {
        let record = |(level, text): (&str, &str)| {
            let (message, trace) = text.split_at(text.find('\n').unwrap_or(text.len()));
            fill(layout, level, message, message) + trace + "\n"
        };
        records.into_iter().map(record).collect()
    })
}

/// What a record says, whichever request has brought it.
fn content(log: &Log) -> (String, UnixNanos, String) {
    let common = &log.common;
    (shown(log), common.time, format!("{:?} {:?}", common.request_ids, common.attributes))
}

proptest! {
    #[test]
    fn the_records_of_a_file_do_not_depend_on_where_its_batches_are_cut(
        records in any_records(),
        cuts in prop::collection::vec(any::<bool>(), 30),
    ) {
        let learned = learn_file(&records.concat(), None).to_json();
        let read = |batches: Vec<String>| {
            let decoder = new_decoder();
            let read = |it: &String| accept(&decoder, with_options(it, &[(SEEDS, &learned)]));
            Vec::from_iter(batches.iter().flat_map(read).map(|log| content(&log)))
        };
        let mut cuts = cuts.into_iter();
        let batches = records.split_inclusive(|_| cuts.next().unwrap_or_default());
        prop_assert_eq!(read(batches.map(<[String]>::concat).collect()), read(vec![records.concat()]));
    }

    #[test]
    fn a_learned_format_gives_the_same_records_when_it_is_stated(records in any_records()) {
        let body = records.concat();
        let formats = formats_of(&learn_file(&body, None)).into_iter().map(|it| it.format);
        let line_formats: Vec<LineFormat> = formats.collect();
        let stating = Decoder::new(IngestSettings { line_formats, ..IngestSettings::default() });
        let read = |decoder: &Decoder| {
            Vec::from_iter(accept(decoder, request(body.as_bytes())).iter().map(content))
        };
        prop_assert_eq!(read(&stating), read(&new_decoder()));
    }
}
