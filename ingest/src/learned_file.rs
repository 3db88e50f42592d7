//! Learns the formats of a file on the machine of its sender.
//!
//! Only the sender sees the end of a file before its first batch is stored, and knows when the file
//! was written. It sends the result with each batch.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use needle_storage::RawRequest;
use needle_storage::model::{RecordsView, Signal, UnixNanos};
use needle_storage::predicate::for_each_text;

use crate::decode::{DecodeResult, Decoder};
use crate::line_formats::{LearnedFormat, LineFormat, SETTLING_LINES, SourceCounts, SourceName};
use crate::lines::{FileTime, Learner, REQUEST_NS_MAX, is_random, zones};
use crate::notes;
use crate::settings::IngestSettings;
use crate::timestamps::TimestampParser;

/// The formats travel in an address, where they take up to three times as much. nginx refuses a
/// request line of more than 8 KiB (`large_client_header_buffers`). The server learns the others.
const JSON_BYTES_MAX: usize = 2_400;

const GUESSED_ORDER: &str = "date_order: ";
const GUESSED_ZONE: &str =
    "timezone: in a zone further west, its lines would be later than the file";
/// A shorter id may be a counter, which any other file has too.
const ID_BYTES_MIN: usize = 8;
/// A word needs so many bytes to count as an id.
const WORD_BYTES_MIN: usize = 16;

static DECODER: LazyLock<Decoder> = LazyLock::new(|| Decoder::new(IngestSettings::default()));
static SAMPLER: LazyLock<Decoder> =
    LazyLock::new(|| Decoder { only_samples: true, ..Decoder::new(IngestSettings::default()) });

/// The formats of the sources in one file.
#[derive(Clone, Debug, Default)]
pub struct LearnedFile {
    formats: Vec<LearnedFormat>,
    /// Whether its last lines have times that name no zone.
    lacks_zone: bool,
}

/// The time of the first line with each id.
pub type IdTimes = HashMap<String, UnixNanos>;

impl LearnedFile {
    /// Learns from some parts of a file. With a `time`, the last of them is its end. A file that
    /// `is_growing` gives no format for a source with few lines.
    pub fn of(parts: &[RawRequest], time: Option<FileTime<'_>>, is_growing: bool) -> LearnedFile {
        let Some((last, Ok(times))) = parts.last().map(|it| (it, TimestampParser::of(it))) else {
            return LearnedFile::default();
        };
        let mut results = Vec::from_iter(parts.iter().flat_map(|part| SAMPLER.read(part)));
        let mut samples: BTreeMap<SourceName, Vec<_>> = BTreeMap::new();
        for source in results.iter_mut().flat_map(|result| &mut result.sources) {
            samples.entry(source.name.clone()).or_default().append(&mut source.sample);
        }

        let learner = Learner { decoder: &DECODER, times: &times, is_final: !is_growing };
        samples.retain(|_, sample| !is_growing || sample.len() >= SETTLING_LINES);
        let learn = |(SourceName { service, file }, sample): (_, Vec<_>)| {
            let learned = learner.learn(&sample);
            LearnedFormat { format: LineFormat { service, file, ..learned.format }, ..learned }
        };
        let mut file =
            LearnedFile { formats: samples.into_iter().map(learn).collect(), lacks_zone: false };

        // The general rules have read the times of the last lines already, if they know their form.
        let has_order = file.formats.iter().any(|learned| learned.format.date_order.is_some());
        let sampled = results.pop().filter(|end| has_times(end) && !has_order);
        let Some(end) = sampled.or_else(|| file.read(last)) else { return file };
        file.lacks_zone = counts_of(&end).without_zone > 0;
        let clock = end.sources.iter().filter_map(|source| source.latest_clock).max();
        if let Some((zone, is_guess)) = clock.zip(time).and_then(|it| zones::of_file(it.0, it.1)) {
            file.set_zone(&zone, is_guess);
        }
        file
    }

    /// Reads a part with these formats. A time that names no zone is read as UTC.
    fn read(&self, part: &RawRequest) -> Option<DecodeResult> {
        let without_zone = |it: &LearnedFormat| LineFormat { timezone: None, ..it.format.clone() };
        let json = self.formats.iter().flat_map(|it| serde_json::to_string(&without_zone(it)));
        DECODER.read(&notes::with_formats(part, &Vec::from_iter(json).join(","))).ok()
    }

    fn set_zone(&mut self, zone: &str, is_guess: bool) {
        for learned in &mut self.formats {
            learned.format.timezone = Some(zone.to_owned());
            learned.guesses.retain(|guess| guess != GUESSED_ZONE);
            learned.guesses.extend(is_guess.then(|| GUESSED_ZONE.to_owned()));
        }
    }

    /// Whether some times in a part of a file name no zone.
    pub fn lacks_zone_in(part: &RawRequest) -> bool {
        SAMPLER.read(part).is_ok_and(|result| counts_of(&result).without_zone > 0)
    }

    /// Whether its times name no zone, and at most an offset is known.
    pub fn wants_zone(&self) -> bool {
        let is_open = |learned: &LearnedFormat| {
            learned.format.timezone.as_ref().is_none_or(|zone| !zone.contains('/'))
        };
        self.lacks_zone && self.formats.iter().all(is_open)
    }

    /// The times of the ids in those parts of a file whose lines name their zone. The general rules
    /// read such times, so the file is not learned for that.
    pub fn zoned_id_times(parts: &[RawRequest]) -> IdTimes {
        LearnedFile::default().id_times(parts, |counts| counts.without_zone == 0)
    }

    /// Takes the zone in which the ids in its parts have these times.
    pub fn take_zone(&mut self, parts: &[RawRequest], known: &IdTimes, machine_zone: Option<&str>) {
        if known.is_empty() {
            return;
        }
        let own = self.id_times(parts, |counts| 10 * counts.without_zone >= 9 * counts.with_time);
        let pairs = own.iter().filter_map(|(id, clock)| Some((*clock, *known.get(id)?)));
        if let Some(zone) = zones::of_shared_ids(&Vec::from_iter(pairs), machine_zone) {
            self.set_zone(&zone, false);
        }
    }

    /// Each random word that recurs only briefly counts as an id, whatever key it has.
    fn id_times(&self, parts: &[RawRequest], is_wanted: fn(SourceCounts) -> bool) -> IdTimes {
        let mut spans: HashMap<String, [UnixNanos; 2]> = HashMap::new();
        let results = parts.iter().filter_map(|part| self.read(part));
        for result in results.filter(|result| has_times(result) && is_wanted(counts_of(result))) {
            let view = RecordsView::new(Signal::Logs, &result.decoded.records);
            for row in 0..view.len() {
                let time = view.time(row);
                let mut note = |id: &str| {
                    let [first, last] = spans.entry(id.to_owned()).or_insert([time; 2]);
                    (*first, *last) = (time.min(*first), time.max(*last));
                };
                view.request_ids(row).filter(|id| id.len() >= ID_BYTES_MIN).for_each(&mut note);
                for_each_text(&view, row, |text| {
                    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
                    words
                        .filter(|it| it.len() >= WORD_BYTES_MIN && is_random(it))
                        .for_each(&mut note);
                });
            }
        }
        spans.retain(|_, [first, last]| last.since(*first) <= REQUEST_NS_MAX);
        spans.into_iter().map(|(id, [first, _])| (id, first)).collect()
    }

    /// Whether its dates allow two orders of day and month.
    pub fn guesses_date_order(&self) -> bool {
        self.formats.iter().any(guesses_date_order)
    }

    /// Takes the order that the dates of another file prove, if its lines look the same.
    pub fn take_date_order(&mut self, other: &LearnedFile) {
        let look = |it: &LineFormat| {
            let before_time = |layout: &String| layout.split("{time}").next().map(str::to_owned);
            (it.layouts.iter().flatten().next().and_then(before_time), it.time_key.clone())
        };
        let is_proof =
            |it: &&LearnedFormat| it.format.date_order.is_some() && !guesses_date_order(it);
        for own in self.formats.iter_mut().filter(|own| guesses_date_order(own)) {
            let mut proofs = other.formats.iter().filter(is_proof);
            if let Some(proof) = proofs.find(|it| look(&it.format) == look(&own.format)) {
                own.format.date_order = proof.format.date_order;
            }
        }
    }

    /// The value of the parameter `learned` of `POST /api/v1/logs`.
    pub fn to_json(&self) -> String {
        let mut room = JSON_BYTES_MAX;
        let all = self.formats.iter().flat_map(serde_json::to_string);
        let fitting = all.filter(|it| room.checked_sub(it.len()).map(|rest| room = rest).is_some());
        format!("[{}]", Vec::from_iter(fitting).join(","))
    }
}

fn guesses_date_order(learned: &LearnedFormat) -> bool {
    learned.guesses.iter().any(|guess| guess.starts_with(GUESSED_ORDER))
}

fn counts_of(result: &DecodeResult) -> SourceCounts {
    let mut counts = SourceCounts::default();
    for source in &result.sources {
        counts.add(source.counts);
    }
    counts
}

/// Whether most of its records have a time.
fn has_times(result: &DecodeResult) -> bool {
    let counts = counts_of(result);
    2 * counts.with_time > counts.records
}
