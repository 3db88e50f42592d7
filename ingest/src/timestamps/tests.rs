use bytes::Bytes;
use jiff::Timestamp;
use needle_storage::BodyFormat;
use needle_storage::model::Tenant;

use super::*;

/// 2026-11-20T12:00:00Z
const ARRIVAL: UnixNanos = UnixNanos(1_795_176_000_000_000_000);

fn reader(
    timezone: Option<&str>,
    arrival: UnixNanos,
) -> Result<TimestampParser<'static>, DecodeError> {
    TimestampParser::of(&RawRequest {
        tenant: Tenant::default(),
        format: BodyFormat::TextLogs,
        arrival,
        service: None,
        timezone: timezone.map(str::to_owned),
        options: Vec::new(),
        body: Bytes::new(),
    })
}

/// The first time in a line.
fn leading(line: &str, arrival: UnixNanos) -> Option<LeadingTimestamp> {
    let reader = reader(None, arrival).unwrap();
    (0..line.len()).find_map(|at| reader.leading(&line[at..]))
}

fn shown(time: UnixNanos) -> String {
    Timestamp::from_nanosecond(i128::from(time.0)).unwrap().to_string()
}

#[test]
fn times_whose_zone_is_assumed_are_told() {
    let assumed = |timezone: Option<&str>, line: &str| {
        let times = reader(timezone, ARRIVAL).unwrap();
        let time = times.leading(line).unwrap().time;
        times.take_assumed().is_some_and(|it| it.time == time)
    };
    assert!(assumed(None, "2018-06-27 06:39:57.993 1900 DEBUG nova"));
    assert!(!assumed(Some("UTC"), "2018-06-27 06:39:57.993 1900 DEBUG nova"));
    assert!(!assumed(None, "2015-04-24T21:08:10.313913+00:00 err rbd"));
    assert!(!assumed(None, "1795176000.25 x"));
}

#[test]
fn the_usual_forms_at_the_begin_of_a_line_are_read() {
    let cases = [
        ("2018-06-27 06:39:57.993 1900 DEBUG nova", "2018-06-27T06:39:57.993Z"),
        ("2012-07-02 10:22:40,672:DEBUG:foo", "2012-07-02T10:22:40.672Z"),
        ("2015-04-24T21:08:10.313913+00:00 err rbd", "2015-04-24T21:08:10.313913Z"),
        ("2022-08-27T17:22:01.694554+03:00 space01", "2022-08-27T14:22:01.694554Z"),
        ("2025-04-12 00:14:12.837 CEST [1329108] ERROR:", "2025-04-11T22:14:12.837Z"),
        ("2025-01-01 00:00:00.123456789:INFO:nano", "2025-01-01T00:00:00.123456789Z"),
        ("[2023-05-15 18:19:32] local.ERROR: x", "2023-05-15T18:19:32Z"),
        ("\"2014-06-15 01:04:52\"\t\"x\"", "2014-06-15T01:04:52Z"),
        ("web-1  | 2024-04-25T05:32:35.584725130Z  * Serving", "2024-04-25T05:32:35.58472513Z"),
        ("MainThread::INFO::2011-12-05 07:04:56,101::vdsm", "2011-12-05T07:04:56.101Z"),
        ("time=\"2020-01-02T03:04:05Z\" level=info", "2020-01-02T03:04:05Z"),
        ("INFO  2020-01-02 03:04:05 x", "2020-01-02T03:04:05Z"),
        ("<34>1 2003-10-11T22:14:15.003Z host su", "2003-10-11T22:14:15.003Z"),
        ("17/06/09 20:10:40 INFO executor", "2017-06-09T20:10:40Z"),
        ("[18-Dec-2025 01:12:03 Europe/Berlin] PHP", "2025-12-18T00:12:03Z"),
        ("Dec 18, 2025, 1:12:03\u{202f}PM org", "2025-12-18T13:12:03Z"),
        ("[GIN] 2025/12/18 - 01:12:03 | 502 |", "2025-12-18T01:12:03Z"),
        ("18-Dec-2025::01:12:03 ===", "2025-12-18T01:12:03Z"),
        ("1:12AM ERR x", "2026-11-20T01:12:00Z"),
        ("Nov  3 09:23:38 veridian automount[7998]: x", "2026-11-03T09:23:38Z"),
        ("20250826\t19:24:18\tx", "2025-08-26T19:24:18Z"),
        ("2025-08-26 19-24-18 x", "2025-08-26T19:24:18Z"),
        ("Dec  3 09:23:38 veridian automount[7998]: x", "2025-12-03T09:23:38Z"),
        ("Wed May 19 08:00:01 EST 2021 line 1", "2021-05-19T13:00:01Z"),
        ("20-Jul-2009 22:59:27.123 INFO [main]", "2009-07-20T22:59:27.123Z"),
        ("10.112.81.15 - - [15/Feb/2013:06:00:31 +0100] \"-\" 400", "2013-02-15T05:00:31Z"),
        ("E0517 15:04:22.619632 1952452992 x.cc:253]", "2026-05-17T15:04:22.619632Z"),
        ("10:51:24.967 INFO  u.c.UserController#48", "2026-11-20T10:51:24.967Z"),
        ("1761019822.315 hello", "2025-10-21T04:10:22.315Z"),
        ("20180627T063957Z hello", "2018-06-27T06:39:57Z"),
    ];
    for (line, time) in cases {
        assert_eq!(
            leading(line, ARRIVAL).map(|found| shown(found.time)).as_deref(),
            Some(time),
            "{line}"
        );
    }
}

#[test]
fn lines_without_a_time_have_none() {
    for line in [
        "hello",
        "Traceback (most recent call last):",
        "at 10:22",
        "2018-13-45 06:39:57 x",
        "{\"time\":1}",
        "",
        "1234 x",
        "  File \"a\"",
    ] {
        assert_eq!(reader(None, ARRIVAL).unwrap().leading(line), None, "{line}");
    }
}

#[test]
fn numbers_are_told_apart_by_their_size_and_keep_their_fraction() {
    let cases = [
        ("1761019822", 1_761_019_822_000_000_000),
        ("1761019822.3152757", 1_761_019_822_315_275_700),
        ("1490385986240", 1_490_385_986_240_000_000),
        ("1490385986240.25", 1_490_385_986_240_250_000),
        ("1490385986240123", 1_490_385_986_240_123_000),
        ("1490385986240123456", 1_490_385_986_240_123_456),
        ("1.761019822e9", 1_761_019_822_000_000_000),
    ];
    for (number, nanos) in cases {
        assert_eq!(of_number(number), Some(UnixNanos(nanos)), "{number}");
    }
    for number in ["0", "-5", "x", "", ".5", "99999999999999999999"] {
        assert_eq!(of_number(number), None, "{number}");
    }
}

#[test]
fn a_zone_is_that_of_times_that_carry_none() {
    let cases = [
        ("2018-06-27 06:39:57.993 x", "2018-06-27T04:39:57.993Z"),
        ("2018-01-27 06:39:57.993 x", "2018-01-27T05:39:57.993Z"),
        ("2018-06-27T06:39:57Z x", "2018-06-27T06:39:57Z"),
        ("2018-06-27 06:39:57 EST [7] x", "2018-06-27T11:39:57Z"),
        ("Jun  3 09:23:38 host x", "2026-06-03T07:23:38Z"),
        ("1761019822.315 x", "2025-10-21T04:10:22.315Z"),
        // Put back at three, put forward at two.
        ("2018-10-28 02:30:00 x", "2018-10-28T00:30:00Z"),
        ("2018-10-28 03:00:00 x", "2018-10-28T02:00:00Z"),
        ("2018-03-25 02:30:00 x", "2018-03-25T01:30:00Z"),
        // The arrival is at 13:00 there.
        ("12:51:24.967 x", "2026-11-20T11:51:24.967Z"),
    ];
    let berlin = reader(Some("Europe/Berlin"), ARRIVAL).unwrap();
    for (line, time) in cases {
        assert_eq!(
            berlin.leading(line).map(|found| shown(found.time)).as_deref(),
            Some(time),
            "{line}"
        );
    }
}

#[test]
fn a_time_without_a_year_is_ahead_only_by_a_fast_clock() {
    let cases = [
        // Written just now in Berlin, in Kathmandu, and in Los Angeles.
        ("Nov 20 12:59:58 host x", "2026-11-20T11:59:58Z"),
        ("Nov 20 17:44:59 host x", "2026-11-20T11:59:59Z"),
        ("Nov 20 03:59:58 host x", "2026-11-20T03:59:58Z"),
        ("Nov 21 03:00:00 host x", "2025-11-21T03:00:00Z"),
        // A fast clock is more likely than a line that is a year old.
        ("Nov 20 12:07:00 UTC host x", "2026-11-20T12:07:00Z"),
    ];
    for (line, time) in cases {
        assert_eq!(leading(line, ARRIVAL).map(|found| shown(found.time)).unwrap(), time);
    }
    let told = reader(Some("UTC"), ARRIVAL).unwrap().leading("Nov 20 12:07:00 x").unwrap();
    assert_eq!(shown(told.time), "2026-11-20T12:07:00Z");
}

#[test]
fn the_day_of_a_time_without_a_date_is_that_of_its_zone() {
    // 2026-11-20T23:30:00Z, when it is the 21st in Berlin and five in the morning in Calcutta.
    let arrival = UnixNanos(1_795_217_400_000_000_000);
    let cases = [
        (Some("Europe/Berlin"), "00:29:59.000 x", "2026-11-20T23:29:59Z"),
        (Some("Europe/Berlin"), "23:59:59.000 x", "2026-11-20T22:59:59Z"),
        (Some("+05:30"), "04:59:00.000 x", "2026-11-20T23:29:00Z"),
        (Some("-08"), "15:29:00.000 x", "2026-11-20T23:29:00Z"),
        (None, "23:29:00.000 x", "2026-11-20T23:29:00Z"),
    ];
    for (zone, line, time) in cases {
        let found = reader(zone, arrival).unwrap().leading(line).map(|found| shown(found.time));
        assert_eq!(found.as_deref(), Some(time), "{zone:?} {line}");
    }
}

#[test]
fn a_zone_that_is_none_is_refused_with_what_would_be_one() {
    for name in ["Europe/Atlantis", "", "+1", "+99:99", "+01:00 x", "berlin", "CEST"] {
        let error = reader(Some(name), ARRIVAL).unwrap_err().to_string();
        assert!(error.contains(&format!("{name:?}")) && error.contains("Europe/Berlin"), "{error}");
    }
    for name in ["UTC", "utc", "europe/berlin", "+01:00", " 01:00", "-0330", "+14"] {
        assert!(reader(Some(name), ARRIVAL).is_ok(), "{name}");
    }
}

#[test]
fn a_text_is_a_time_only_as_a_whole() {
    let of_text = |text: &str, arrival| reader(None, arrival).unwrap().of_text(text);
    assert_eq!(
        of_text("2013-09-06T20:00:48.124817Z", ARRIVAL).map(shown).as_deref(),
        Some("2013-09-06T20:00:48.124817Z")
    );
    assert_eq!(
        of_text("2007-11-03 06:24:38.000", ARRIVAL).map(shown).as_deref(),
        Some("2007-11-03T06:24:38Z")
    );
    assert_eq!(of_text("2013-09-06T20:00:48Z and more", ARRIVAL), None);
}

/// The time and the rest of each line, if the lines are one request.
fn read_lines(timezone: Option<&str>, lines: &str) -> Vec<String> {
    read_lines_at(timezone, ARRIVAL, lines)
}

fn read_lines_at(timezone: Option<&str>, arrival: UnixNanos, lines: &str) -> Vec<String> {
    let times = reader(timezone, arrival).unwrap().with_lines(lines);
    let read = |line: &str| {
        let found = line.char_indices().find_map(|(at, _)| {
            let begins = !line[..at].ends_with(char::is_alphanumeric);
            begins.then(|| Some((at, times.leading(&line[at..])?))).flatten()
        });
        found.map_or("none".to_owned(), |(at, found)| {
            assert_eq!(times.end_of_time(&line[at..]), Some(found.end), "{line}");
            format!("{}{}", shown(found.time), &line[at + found.end..])
        })
    };
    lines.lines().map(read).collect()
}

fn instant(text: &str) -> UnixNanos {
    UnixNanos(text.parse::<Timestamp>().unwrap().as_nanosecond() as u64)
}

/// The times of texts in envelopes of these times, and how many had their zone assumed.
fn read_within(timezone: Option<&str>, lines: &[(&str, &str)]) -> (Vec<String>, usize) {
    let times = reader(timezone, ARRIVAL).unwrap();
    let mut assumed = 0;
    let read = lines.iter().map(|(envelope, text)| {
        let time = times.within(Some(instant(envelope)), || times.leading(text)).unwrap().time;
        assumed += usize::from(times.take_assumed().is_some());
        shown(time)
    });
    (read.collect(), assumed)
}

#[test]
fn an_envelope_shows_the_zone_of_a_local_time() {
    for zone in [None, Some("Europe/Berlin")] {
        for text in [
            "2026-11-01 18:00:00.123 INFO x",
            "2026-11-01 15:45:00.123 INFO x",
            "2026-11-01 10:00:00.123 INFO x",
            "2026-11-01 06:30:00.123 INFO x",
            "2026-10-31 23:00:00.123 INFO x",
            "2026-11-02 00:00:00.123 INFO x",
            "2026-11-01 18:00:00.123 CST [91] LOG:  x",
            "Nov  1 05:00:00.123 x",
            "19:00:00.123 INFO x",
            "02:00:00.123 INFO x",
        ] {
            let read = read_within(zone, &[("2026-11-01T10:00:00.9Z", text)]);
            assert_eq!(read, (vec!["2026-11-01T10:00:00.123Z".to_owned()], 0), "{zone:?} {text}");
        }
    }
}

#[test]
fn an_envelope_at_the_start_of_1970_gives_no_earlier_time() {
    for text in ["Jan  1 00:07:00 x", "Jan  1 05:20:00 x"] {
        let (times, _) = read_within(None, &[("1970-01-01T00:00:01Z", text)]);
        assert!(times[0].starts_with("1970-01-01T00:"), "{text}: {times:?}");
    }
}

#[test]
fn a_line_that_was_shipped_late_is_not_of_another_zone() {
    let envelope = "2026-11-01T10:00:00Z";
    for (text, time) in [
        ("2026-11-01 07:12:31 x", "2026-11-01T07:12:31Z"),
        ("2026-11-01 09:45:00 x", "2026-11-01T09:45:00Z"),
        ("2026-11-01 08:59:00 x", "2026-11-01T08:59:00Z"),
        ("2026-10-30 10:00:00 x", "2026-10-30T10:00:00Z"),
        ("2026-11-01 09:00:00Z x", "2026-11-01T09:00:00Z"),
    ] {
        assert_eq!(read_within(None, &[(envelope, text)]).0, [time]);
    }
    let backlog = [(envelope, "2026-11-01 08:59:00 x"), (envelope, "2026-11-01 09:00:00 x")];
    let times = ["2026-11-01T08:59:00Z", "2026-11-01T09:00:00Z"].map(str::to_owned);
    assert_eq!(read_within(None, &backlog), (times.to_vec(), 2));
}

#[test]
fn buffered_lines_keep_the_zone_of_the_lines_before_them() {
    let lines = [
        ("2026-11-01T10:00:00Z", "2026-11-01 05:00:00 x"),
        ("2026-11-01T10:03:00Z", "2026-11-01 05:00:07 x"),
    ];
    assert_eq!(read_within(None, &lines).0, ["2026-11-01T10:00:00Z", "2026-11-01T10:00:07Z"]);
}

#[test]
fn a_name_of_several_zones_means_that_of_the_sender() {
    for (zone, name, time) in [
        (Some("Asia/Shanghai"), "CST", "10:00"),
        (Some("+08:00"), "CST", "10:00"),
        (Some("Asia/Manila"), "PST", "10:00"),
        (Some("Europe/Dublin"), "IST", "17:00"),
        (Some("Asia/Riyadh"), "AST", "15:00"),
        (Some("America/Havana"), "CDT", "22:00"),
        (Some("America/Chicago"), "CDT", "23:00"),
        (Some("Asia/Shanghai"), "IST", "12:30"),
        (None, "IST", "12:30"),
    ] {
        let read = read_lines(zone, &format!("2026-07-01 18:00:00 {name} [91] LOG:  x"));
        assert_eq!(read, [format!("2026-07-01T{time}:00Z [91] LOG:  x")], "{zone:?} {name}");
    }
}

#[test]
fn the_first_word_of_a_message_is_no_zone() {
    let messages = [
        "GST invoice 41 created",
        "GST Invoice created",
        "GST: rate changed",
        "EST delivery on Monday",
        "CAT scan done",
        "CAT-5 cable",
        "WEST region down",
        "Z axis moved",
        "+1 retry",
        "+10 points",
        "-05.2 degrees",
        "-0512 balance",
    ];
    let line = |message: &str| format!("2026-07-01 10:00:00 {message}\n");
    let read = |message: &str| format!("2026-07-01T10:00:00Z {message}");
    for message in messages {
        assert_eq!(read_lines(None, &line(message)), [read(message)]);
    }
    assert_eq!(read_lines(None, &messages.map(line).concat()), messages.map(read));
    for messages in [
        ["-0500 balance", "paid", "paid"],
        ["PST file imported", "done", "done"],
        ["CET exam booked", "done", "done"],
        ["GST invoice 1", "GST invoice 2", "GST refund 3"],
    ] {
        assert_eq!(read_lines(None, &messages.map(line).concat()), messages.map(read));
    }
    let behind_zone = read_lines(None, "2026-07-01T10:00:00Z WET paint");
    assert_eq!(behind_zone, [read("WET paint")]);
    let enveloped = [("2026-07-01T10:00:00Z", "2026-07-01 10:00:00 -0500 balance")];
    assert_eq!(read_within(None, &enveloped).0, ["2026-07-01T10:00:00Z"]);
}

#[test]
fn a_zone_at_its_place_is_one() {
    for (zone, rest) in [
        ("EST", ""),
        ("EST", " [91] LOG:  x"),
        ("EST", " user=bob,db=shop LOG:  x"),
        ("EST", ":10.0.0.1(5):bob@shop:[91]:LOG:  x"),
        ("EST", ",\"bob\",\"shop\""),
        ("EST", "] x"),
        ("EST", " INFO x"),
        ("EST", " - x"),
        ("EST", " Starting backup"),
        ("CDT", " backup started"),
        ("-05", " [91] LOG:  x"),
        ("-0500", " backup started"),
        ("-0500 EST", " backup started"),
        ("-0500 -05", " backup started"),
    ] {
        let read = read_lines(None, &format!("2026-01-01 10:00:00 {zone}{rest}"));
        assert_eq!(read, [format!("2026-01-01T15:00:00Z{rest}")]);
    }
    assert_eq!(read_lines(None, "Thu Jan  1 10:00:00 CAT 2026 x"), ["2026-01-01T08:00:00Z x"]);
    let told = read_lines(Some("America/New_York"), "2026-01-01 10:00:00 EST backup");
    assert_eq!(told, ["2026-01-01T15:00:00Z backup"]);
    let words = ["backup", "upload", "done"];
    let lines = words.map(|word| format!("2026-01-01 10:00:00 EST {word}\n")).concat();
    assert_eq!(read_lines(None, &lines), words.map(|word| format!("2026-01-01T15:00:00Z {word}")));
}

#[test]
fn the_order_of_the_lines_tells_the_hour_that_comes_twice() {
    let check = |arrival: UnixNanos, clocks: &[&str], expected: &[&str]| {
        for date in ["2026-10-25", "Oct 25"] {
            let lines: String = clocks.iter().map(|clock| format!("{date} {clock}\n")).collect();
            let expected = expected.iter().map(|clock| format!("2026-10-25T{clock}Z"));
            let read = read_lines_at(Some("Europe/Berlin"), arrival, &lines);
            assert_eq!(read, expected.collect::<Vec<_>>(), "{lines}");
        }
    };
    check(
        ARRIVAL,
        &["02:00:00", "02:30:01", "02:30:00", "02:59:58", "02:00:01", "02:40:00", "03:00:00"],
        &["00:00:00", "00:30:01", "00:30:00", "00:59:58", "01:00:01", "01:40:00", "02:00:00"],
    );
    check(ARRIVAL, &["02:59:58", "02:00:01"], &["00:59:58", "01:00:01"]);
    // Parts of a file that begin in the second pass, and in the first.
    check(ARRIVAL, &["02:50:00", "02:59:00", "03:00:01"], &["01:50:00", "01:59:00", "02:00:01"]);
    check(instant("2026-10-25T01:10:01Z"), &["02:10:00"], &["01:10:00"]);
    check(instant("2026-10-25T00:10:01Z"), &["02:10:00"], &["00:10:00"]);
}

#[test]
fn addresses_versions_and_lists_are_no_clocks() {
    for line in [
        "from 00:15:42:aa:0b:c1 via eth0",
        "00:15:42:10:20:30",
        "52:54:00:12:34:56 up",
        "aa:0b:c1:00:15:42",
        "peer fe80::10:15:42",
        "peer 2001:db8:10:15:42::1",
        "ports 22:25:53:80",
        "ports 21:22:25:110:143",
        "libfoo 3:12:1",
        "firmware 10:15:42.1.2",
        "2026-07-01 1.20.30 released",
        "2026-07-01 10.20.30.40 connected",
    ] {
        assert_eq!(read_lines(None, line), ["none"], "{line}");
    }
    for rest in [":INFO:x", ":1234:INFO:x", ": x", "::INFO::x", " x"] {
        let read = read_lines(None, &format!("web 10:15:42{rest}"));
        assert_eq!(read, [format!("2026-11-20T10:15:42Z{rest}")]);
    }
}

#[test]
fn a_clock_may_lack_its_leading_zeros() {
    for (line, read) in [
        ("20261101-10:16:0:119|Cart", "2026-11-01T10:16:00.119Z|Cart"),
        ("20261101-9:6:5:7|Cart", "2026-11-01T09:06:05.007Z|Cart"),
        ("2026-11-1 9:6:5 x", "2026-11-01T09:06:05Z x"),
        ("9:6:5.120 x", "2026-11-20T09:06:05.12Z x"),
        ("2026-11-01 3:1 won", "none"),
    ] {
        assert_eq!(read_lines(None, line), [read]);
    }
}

#[test]
fn times_in_other_languages_are_read() {
    for time in [
        "15-Okt-2026 18:04:02",
        "15-oct.-2026 18:04:02",
        "15-10月-2026 18:04:02",
        "15-十月-2026 18:04:02",
        "15/paź/2026:18:04:02 +0000",
        "Okt. 15, 2026 6:04:02 PM",
        "oct 15, 2026 6:04:02 P.\u{a0}M.",
        "okt. 15, 2026 6:04:02 EM",
        "Eki 15, 2026 6:04:02 ÖS",
        "10月 15, 2026 6:04:02 下午",
        "10월 15, 2026 6:04:02 오후",
        "окт 15 18:04:02",
        "10月 15 18:04:02",
        "Do 15. Okt 20:04:02 CEST 2026",
        "Thu 15 Oct 18:04:02 UTC 2026",
        "jeu. 15 oct. 2026 18:04:02",
        "czw, 15 paź 2026, 18:04:02",
        "to. 15. okt. 18:04:02 +0000 2026",
        "quinta-feira, 15 de outubro de 2026 18:04:02",
        "15 ottobre 2026, 18:04:02",
        "15 oktober 2026 18:04:02",
        "15 октября 2026 г., 18:04:02",
        "15 Ekim 2026 Perşembe 18:04:02",
        "15.10.2026 klo 18.04.02",
        "15. lokakuuta 2026 18.04.02",
        "2026-10-15 18 h 04 min 02 s",
        "2026年10月15日 星期四 18时04分02秒",
        "2026年 10月 15日 木曜日 18:04:02",
        "2026/10/15 下午6:04:02",
        "2026-10-15 오후 6:04:02",
        "2026. 10. 15. (목) 18:04:02",
        "2026년 10월 15일 (목) 오후 06시 04분 02초",
        "2026-10-15 | 18:04:02",
    ] {
        assert_eq!(read_lines(None, &format!("{time} X")), ["2026-10-15T18:04:02Z X"], "{time}");
    }
    assert_eq!(read_lines(None, "Mar 15, 2026 6:04:02 ÖS"), ["2026-03-15T18:04:02Z"]);
    assert_eq!(read_lines(None, "mar mar 17 18:04:02 UTC 2020"), ["2020-03-17T18:04:02Z"]);
    assert_eq!(read_lines(None, " 1月 09 10:08:14 web1"), ["2026-01-09T10:08:14Z web1"]);
    for sentence in ["set 5 10:20", "out 15 2025", "15 mai"] {
        assert_eq!(read_lines(None, sentence), ["none"]);
    }
}

#[test]
fn the_clock_of_a_date_that_cannot_be_read_is_no_time() {
    for line in [
        "15-Μαρ-2026 18:54:42.585 x",
        "15 márc. 2026 18:54:42 x",
        "márc. 15, 2026 6:54:42 x",
        "[2026-13-45 06:39:57] x",
        "1404/07/23 06:39:57 x",
        "Μαρ 09 10:08:14 web1 shop[82]: x",
        "Agu  9 10:08:14 web1 shop[82]: x",
    ] {
        assert_eq!(read_lines(None, &format!("first\n{line}")), ["none", "none"], "{line}");
    }
    for before in ["worker 12", "INFO 12", "[2026]", "10.0.0.1", "pid 2026"] {
        assert_eq!(read_lines(None, &format!("{before} 10:08:14")), ["2026-11-20T10:08:14Z"]);
    }
    let times = reader(None, ARRIVAL).unwrap();
    assert_eq!(times.leading_behind("15-Μαρ-2026 ", "18:54:42 x"), None);
}

proptest::proptest! {
    #[test]
    fn a_time_ends_between_two_characters_of_any_text(
        parts in proptest::collection::vec(
            "[0-9]{1,4}|2026|18:04:02|[ .,:/+-]| |Okt|mar|EST|下午|ÖS|月|年|日|时|é|\u{a0}|\n",
            0..14,
        ),
    ) {
        let lines = parts.concat();
        let times = reader(Some("Europe/Berlin"), ARRIVAL).unwrap().with_lines(&lines);
        for (at, _) in lines.char_indices() {
            let end = times.leading(&lines[at..]).map_or(0, |found| found.end);
            proptest::prop_assert!(lines.is_char_boundary(at + end));
        }
    }
}
