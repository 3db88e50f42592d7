//! Holds two laws for all sample logs and for generated lines: each line can be had back, and a
//! file gives the same records by every way in. Each message has its keys in another order.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;

use needle_storage::model::colours::without_colours;
use needle_storage::model::templates::{short_message, template_of};
use needle_storage::model::{
    CONTINUES_KEY, CommonFields, Log, ORIGINAL_KEY, Record, RecordsView, Signal, UnixNanos,
    record_batches, words_lowercase,
};
use needle_storage::predicate::for_each_text;
use needle_storage::{BodyFormat, RawRequest, RequestDecoder as _};
use proptest::prelude::*;
use proptest::sample::select;

use super::properties::{LAYOUTS, fill};
use super::ways::{Sent, WAYS, Way};
use super::{ARRIVAL, DECODER, attribute, log_files, logs_of, request};
use crate::decode::Decoder;
use crate::lines::message_of_body;
use crate::lines::split::charset::text_of;
use crate::notes::note_result;
use crate::parse_warnings::ParseWarnings;
use crate::settings::IngestSettings;
use crate::severity::severity_of_word;
use crate::sources::SOURCES;

/// What all ways must agree on.
#[derive(Debug, PartialEq)]
struct Reading {
    line: String,
    /// None if the line of the file has no message.
    message: Option<ShownMessage>,
    /// The words of the file's message and fields that a search finds.
    words: BTreeSet<String>,
    time: Option<UnixNanos>,
    level: &'static str,
    ids: String,
    /// Those that the record of the file has.
    fields: Vec<(String, Option<String>)>,
}

/// The texts that people get for a log.
#[derive(Debug, PartialEq)]
struct ShownMessage {
    message: String,
    row: String,
    pattern: String,
}

impl ShownMessage {
    fn of(log: &Log, of_file: &Log) -> ShownMessage {
        let message = without_blank_lines(&log.message().unwrap_or_default());
        let common = CommonFields { time: of_file.common.time, ..log.common.clone() };
        ShownMessage {
            row: short_message(&common, &message),
            pattern: template_of(&message),
            message,
        }
    }
}

/// Some ways drop empty lines, and the blanks at the end of a line.
fn without_blank_lines(text: &str) -> String {
    Vec::from_iter(text.lines().map(str::trim_end).filter(|line| !line.is_empty())).join("\n")
}

/// The words of the message and the fields of `of_file` by which a search finds a log.
fn found_words(log: &Log, of_file: &Log) -> BTreeSet<String> {
    let fields = of_file.common.attributes.iter().filter(|(key, _)| key != ORIGINAL_KEY);
    let mut wanted = BTreeSet::new();
    for text in fields.map(|(_, value)| value).chain(&of_file.body).filter_map(|it| it.as_str()) {
        words_lowercase(text, |word| _ = wanted.insert(word.to_owned()));
    }
    let batches = record_batches(&[Record::Log(of_file.clone()), Record::Log(log.clone())]);
    let view = RecordsView::new(Signal::Logs, &batches[0].1);
    for row in 0..view.len() {
        let mut found = BTreeSet::new();
        for_each_text(&view, row, |text| {
            words_lowercase(text, |word| found.extend(wanted.take(word)));
        });
        wanted = found;
    }
    wanted
}

impl Reading {
    fn of(log: &Log, of_file: &Log, way: &Way, takes_stamp: bool) -> Reading {
        let common = &log.common;
        let keys =
            of_file.common.attributes.iter().map(|(key, _)| key).filter(|it| *it != ORIGINAL_KEY);
        // The client of Loki gets the line that it pushed, also if that has an envelope.
        let has_envelope = way.name.starts_with("Alloy") && of_file.app_line.is_some();
        let line = if has_envelope { of_file.line() } else { log.line() }.unwrap_or_default();
        let field = |key: &String| attribute(log, key).map(|it| it.trim_end().to_owned());
        let has_time = of_file.common.original_time.is_none() && (way.is_live || !takes_stamp);
        Reading {
            line: Vec::from_iter(line.lines().filter(|it| !it.trim().is_empty())).join("\n"),
            message: of_file.body.is_some().then(|| ShownMessage::of(log, of_file)),
            words: found_words(log, of_file),
            time: has_time.then_some(common.time),
            // syslog gives each line a level.
            level: if way.name == "syslog" && of_file.severity.0 == 0 {
                ""
            } else {
                log.severity.level()
            },
            ids: format!("{:?} {:?} {:?}", common.request_ids, common.trace_id, common.span_id),
            fields: keys.map(|key| (key.clone(), field(key))).collect(),
        }
    }
}

/// A file, and the records that it gives when it is posted whole.
struct File {
    text: String,
    logs: Vec<Log>,
    /// The first line of each record, and when it was written.
    times: Vec<(String, UnixNanos)>,
    /// Whether it is what an application wrote, and not what a runtime or a shipper made of that.
    is_of_application: bool,
    /// Whether it is a table.
    has_header: bool,
    /// Whether an object of it has several lines.
    is_indented: bool,
}

impl File {
    fn read(bytes: &[u8]) -> File {
        let decoder = Decoder { keeps_lines: true, ..Decoder::new(IngestSettings::default()) };
        let posted = request(bytes);
        let outcome = decoder.decode(&posted).unwrap();
        let logs = logs_of(&outcome);
        let mut times = Vec::new();
        for (log, lines) in logs.iter().zip(&outcome.lines) {
            times.extend(lines.lines().next().map(|first| (first.to_owned(), log.common.time)));
        }
        let forms = outcome.warnings.line_forms.take();
        let text = text_of(&posted, &ParseWarnings::default()).unwrap().into_owned();
        let is_one_on_a_line = outcome.lines.iter().all(|lines| {
            let first = lines.lines().next();
            first.is_some_and(|first| without_colours(&text).lines().any(|it| it == first))
        });
        let is_of_application =
            forms.iter().all(|((envelope, _), _)| envelope.is_empty()) && is_one_on_a_line;
        let has_header = forms.iter().any(|((_, form), _)| form.starts_with("columns"));
        let is_indented = outcome.lines.iter().any(|lines| lines.starts_with("{\n"));
        File { text, logs, times, is_of_application, has_header, is_indented }
    }

    fn sent<'s>(&'s self, source: &'s str, way: &Way) -> Vec<Sent<'s>> {
        let mut written = self.logs[0].common.time;
        let mut times = self.times.iter().peekable();
        let sent = |(number, text): (usize, &'s str)| {
            if let Some((_, time)) = times.next_if(|(first, _)| *first == without_colours(text)) {
                written = *time;
            }
            let read = UnixNanos(ARRIVAL.0 - 500_000_000 + 1_000 * number as u64);
            let stamp = if way.is_live { written } else { read };
            Sent { source, number, text, stamp, order: (31 * number + text.len()) as u64 }
        };
        self.text.lines().enumerate().map(sent).collect()
    }

    /// The first difference between its records and those by a way.
    fn difference(&self, way: &Way) -> Option<String> {
        // Behind an envelope of text, each line is read alone. No line of an indented object shows
        // that Loki's times are those of a backlog.
        let has_envelopes = ["pod file", "syslog"].contains(&way.name);
        if has_envelopes && self.has_header
            || self.is_indented && (has_envelopes || way.name.starts_with("Alloy"))
        {
            return None;
        }
        let mut found = logs_of(&DECODER.decode(&way.request(&self.sent("a", way))).unwrap());
        // Each message is kept, also the header of a table.
        let is_of_file = |line: &str| self.logs.iter().any(|log| log.line().unwrap() == line);
        found.retain(|log| !self.has_header || is_of_file(&log.line().unwrap()));
        let banner = self.logs.iter().take_while(|log| log.message() == log.line()).count();
        let mut pairs = found.iter().zip(&self.logs).enumerate();
        let difference = pairs.find_map(|(at, (log, of_file))| {
            // One line cannot show a backlog, and a banner has no time. That of a protocol counts.
            let takes_stamp = self.logs.len() == 1 || at < banner;
            let found = Reading::of(log, of_file, way, takes_stamp);
            let expected = Reading::of(of_file, of_file, way, takes_stamp);
            (found != expected).then(|| format!("{found:?}\n    in place of {expected:?}"))
        });
        let count = || format!("{} records in place of {}", found.len(), self.logs.len());
        difference.or_else(|| (found.len() != self.logs.len()).then(count))
    }

    /// The first line that no record has. The header of a table is no record.
    fn lost_line(&self) -> Option<&str> {
        let kept = String::from_iter(self.logs.iter().map(|log| log.line().unwrap() + "\n"));
        let is_lost = |line: &&str| !line.trim().is_empty() && !kept.contains(*line);
        let is_header =
            |(at, line): &(usize, &str)| self.has_header && (*at == 0 || line.starts_with('#'));
        self.text.lines().enumerate().filter(|it| !is_header(it)).map(|it| it.1).find(is_lost)
    }
}

type WayFilter = fn(&Way) -> bool;

/// The public files that some ways read otherwise, with the reason.
const EXCEPTIONS: [(&str, WayFilter); 6] = [
    // A line without a time gets the whole second of its envelope.
    ("logfile_mixed_json2.json", |way| way.name == "Docker's fluentd driver"),
    ("logfile_invalid_json2.json", |way| way.name == "Docker's fluentd driver"),
    ("logfile_mysql_gen.0", |way| way.name == "Docker's fluentd driver"),
    // A clock behind a number is too weak to overrule the time of a protocol.
    ("logfile_strace_log.2", |way| !way.is_live),
    // One line cannot show a backlog. Its time is not that of the record, so its message keeps it.
    ("logfile_ansi.0", |way| !way.is_live),
    // A message of syslog is complete, unless the heads of its source have a level.
    ("logfile_block.1", |way| way.name == "syslog"),
];

/// Returns how many of the files in a folder applications wrote.
fn assert_laws(folder: &Path) -> usize {
    let mut wrong = Vec::new();
    let mut count = 0;
    for path in log_files(folder).iter().filter(|path| !path.ends_with("expected.json")) {
        let file = File::read(&std::fs::read(path).unwrap());
        if file.logs.is_empty() || !file.is_of_application {
            continue;
        }
        count += 1;
        let name = path.file_name().unwrap().display();
        wrong.extend(file.lost_line().map(|line| format!("{name} loses {line:?}")));
        let is_exception =
            |way| EXCEPTIONS.iter().any(|(own, is_it)| path.ends_with(own) && is_it(way));
        for way in WAYS.iter().filter(|way| !is_exception(way)) {
            wrong.extend(
                file.difference(way).map(|it| format!("{name} by {}:\n    {it}", way.name)),
            );
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    count
}

#[test]
fn each_sample_comes_back_and_gives_the_same_records_by_every_way_in() {
    assert!(assert_laws(Path::new("../tests/samples/log_forms")) > 60);
}

#[test]
#[ignore = "needs public data"]
fn each_public_log_comes_back_and_gives_the_same_records_by_every_way_in() {
    let data = needle_test_support::public_data("");
    for folder in ["log_forms", "lnav_logs"] {
        assert!(assert_laws(&data.join(folder)) > 20, "{folder}");
    }
}

#[test]
fn a_body_without_a_place_has_the_message_of_a_new_log() {
    // A row needs the header of its table. A name before a colon may be a logger. The others need
    // the format of their source.
    const NEED_OTHER_LINES: [&str; 9] = [
        "csv.csv",
        "iis.log",
        "zeek.log",
        "ids-in-text.log",
        "loguru.jsonl",
        "dotnet-console.log",
        "colours-dotnet.log",
        "java-util-logging.log",
        "expected.json",
    ];
    let way = Way::named("Collector, JSON");
    let mut wrong = Vec::new();
    let mut count = 0;
    for path in log_files(Path::new("../tests/samples/log_forms")) {
        if NEED_OTHER_LINES.iter().any(|name| path.ends_with(name)) {
            continue;
        }
        let file = File::read(&std::fs::read(&path).unwrap());
        if file.logs.is_empty() {
            continue;
        }
        for log in logs_of(&DECODER.decode(&way.request(&file.sent("a", way))).unwrap()) {
            let body = log.body.as_ref().unwrap().text();
            let found = without_blank_lines(&message_of_body(&body));
            let expected = without_blank_lines(&log.message().unwrap());
            count += 1;

            // A message may begin with a level.
            let kept = found.strip_suffix(&expected).map(|it| it.trim_end_matches([':', ' ']));
            if kept.is_none_or(|kept| !kept.is_empty() && severity_of_word(kept).is_none()) {
                let name = path.file_name().unwrap().display();
                wrong.push(format!("{name}: {found:.150?} for {expected:.100?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(count > 200, "{count}");
}

#[test]
fn each_format_of_logs_has_a_way() {
    let line = [Sent { source: "a", number: 0, text: "paid", stamp: ARRIVAL, order: 0 }];
    let mut tried = Vec::from_iter(WAYS.iter().map(|way| way.request(&line).format));
    // It has one document of a bulk request.
    tried.push(BodyFormat::ElasticsearchDocument);
    for (format, _) in SOURCES.iter().flat_map(|source| source.formats) {
        assert!(format.signal() == Signal::Spans || tried.contains(format), "{format:?}");
    }
}

const TRACES: [&str; 5] = [
    "",
    "\njava.lang.Error: no\n\tat a.b(C.java:1)\nCaused by: x.GoneException: y\n\t... 3 more",
    "\nTraceback (most recent call last):\n  File \"a.py\", line 1\n    go()\nKeyError: 1",
    "\n    at pay (/app/a.js:3:9)\n    at run (/app/b.js:4:2)",
    "\nTypeError: x is not a function\n    at pay (/app/a.js:3:9)",
];

/// A file of one logger whose errors have stack traces. Each record has an id with this word.
fn any_file(word: &'static str) -> impl Strategy<Value = String> {
    let traces = prop::collection::vec(select(&TRACES[..]), 2..5);
    (select(&LAYOUTS[..]), traces).prop_map(move |(layout, traces)| {
        let record = |(number, trace): (usize, &str)| {
            // A line without any mark belongs only to a record with a head.
            let trace = if layout.contains("{J}") && trace == TRACES[4] { "" } else { trace };
            let message = format!("not paid request_id={word}-7f3a9c{number}");
            fill(layout, "ERROR", &message, &message) + trace + "\n"
        };
        traces.into_iter().enumerate().map(record).collect()
    })
}

/// Decodes a request as a server does on arrival. Returns its logs, which replay must find too.
pub(crate) fn accept(decoder: &Decoder, mut request: RawRequest) -> Vec<Log> {
    decoder.note_arrival(&mut request);
    let outcome = decoder.decode(&request).unwrap();
    note_result(&mut request, &outcome.continued, &outcome.formats);
    decoder.open_records.remember(&outcome.open_rows, Some(&outcome.decoded.records), ARRIVAL);
    let records = &outcome.decoded.records;
    let replayed = DECODER.decode_numbered(&request, records.num_rows()).unwrap();
    assert_eq!(replayed.records, *records);
    logs_of(&outcome)
}

proptest! {
    #[test]
    fn a_generated_file_gives_the_same_records_by_every_way_in(
        text in any_file("a"),
        way in 0..WAYS.len(),
    ) {
        let file = File::read(text.as_bytes());
        prop_assert_eq!(file.lost_line(), None);
        prop_assert_eq!(file.difference(&WAYS[way]), None, "{}", WAYS[way].name);
    }

    #[test]
    fn each_line_has_the_id_of_its_error_however_requests_cut_two_sources(
        texts in (any_file("a"), any_file("b")),
        way in 0..WAYS.len(),
        turns in prop::collection::vec(any::<bool>(), 50),
        cuts in prop::collection::vec(prop::bool::weighted(0.3), 50),
        orders in prop::collection::vec(any::<u64>(), 50),
        next_second_from in prop::option::of(0..20_usize),
    ) {
        let way = &WAYS[way];
        let files = [File::read(texts.0.as_bytes()), File::read(texts.1.as_bytes())];
        let mut sources = [files[0].sent("a", way), files[1].sent("b", way)].map(Vec::into_iter);
        let mut all = Vec::from_iter(turns.iter().filter_map(|it| sources[usize::from(*it)].next()));
        all.extend(sources.into_iter().flatten());

        // With stamps in whole seconds, the next second may begin within a record.
        for (line, order) in all.iter_mut().zip(orders) {
            line.order = order;
            if let Some(first) = next_second_from {
                let second = line.stamp.0 / 1_000_000_000 + u64::from(line.number >= first);
                line.stamp = UnixNanos(second * 1_000_000_000);
            }
        }
        let mut cuts = cuts.into_iter();
        let batches = all.split_inclusive(|_| cuts.next().unwrap_or_default());

        let decoder = Decoder::new(IngestSettings::default());
        let found = batches.flat_map(|lines| accept(&decoder, way.request(lines)));
        let mut lines: HashMap<String, Vec<String>> = HashMap::new();
        for log in found {
            let known = lines.entry(log.common.request_ids.concat()).or_default();
            prop_assert_eq!(attribute(&log, CONTINUES_KEY).is_some(), !known.is_empty(), "{}", way.name);
            prop_assert_eq!(log.severity.level() == "error", known.is_empty());
            known.push(log.line().unwrap().into_owned());
        }
        for log in files.iter().flat_map(|file| &file.logs) {
            let found = lines[&log.common.request_ids.concat()].join("\n");
            prop_assert_eq!(found, log.line().unwrap(), "{}", way.name);
        }
    }
}

#[test]
fn replay_makes_one_record_of_each_message_that_an_earlier_version_accepted() {
    let file = File::read(format!("2026-12-01 10:00:00,000 ERROR no{}", TRACES[2]).as_bytes());
    // That version joined the lines of a container's stream.
    let is_of_container = |way: &&Way| {
        ["pod file", "Docker's file"].contains(&way.name) || way.name.ends_with("Kubernetes")
    };
    for way in WAYS.iter().filter(|way| !is_of_container(way)) {
        let replayed = DECODER.decode_numbered(&way.request(&file.sent("a", way)), 5).unwrap();
        assert_eq!(replayed.records.num_rows(), 5, "{}", way.name);
    }
}
