//! Learns the formats of a file on the machine of its sender.
//!
//! Only the sender sees the end of a file before its first batch is stored, and knows when the file
//! was written. It sends the result with each batch.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use needle_storage::RawRequest;
use needle_storage::model::{RecordsView, Signal, UnixNanos};

use crate::decode::{DecodeResult, Decoder};
use crate::line_formats::{LearnedFormat, LineFormat, SETTLING_LINES, SourceCounts, SourceName};
use crate::lines::{FileTime, Learner, zones};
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

static DECODER: LazyLock<Decoder> = LazyLock::new(|| Decoder::new(IngestSettings::default()));

/// The formats of the sources in one file.
#[derive(Clone, Debug, Default)]
pub struct LearnedFile {
    formats: Vec<LearnedFormat>,
    /// The time of the first line with each id. Without a zone, it is read as UTC.
    id_times: HashMap<String, UnixNanos>,
    names_zone: bool,
}

impl LearnedFile {
    /// Learns from some parts of a file. With a `time`, the last of them is its end. A file that
    /// `is_growing` gives no format for a source with few lines.
    pub fn of(parts: &[RawRequest], time: Option<FileTime<'_>>, is_growing: bool) -> LearnedFile {
        let Some(Ok(times)) = parts.last().map(TimestampParser::of) else {
            return LearnedFile::default();
        };
        let mut results = Vec::from_iter(parts.iter().flat_map(|part| DECODER.read(part)));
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
        let formats = Vec::from_iter(samples.into_iter().map(learn));

        // The general rules have found most times and ids already.
        let counts = counts_of(&results);
        let may_add = |learned: &LearnedFormat| {
            let format = &learned.format;
            let has_ids = format.id_key.is_some()
                || format.layouts.iter().flatten().any(|layout| layout.contains("{id}"));
            has_ids && counts.with_id == 0
                || 2 * counts.with_time < counts.records
                || format.date_order.is_some()
        };
        if formats.iter().any(may_add) {
            let json = formats.iter().flat_map(|learned| serde_json::to_string(&learned.format));
            let json = Vec::from_iter(json).join(",");
            let read = |part| DECODER.read(&notes::with_formats(part, &json));
            results = parts.iter().flat_map(read).collect();
        }

        let mut file = LearnedFile { formats, ..LearnedFile::default() };
        file.note_ids(&results);
        let end = results.last().into_iter().flat_map(|result| &result.sources);
        let clock = end.filter_map(|source| source.latest_clock).max();
        if let Some((zone, is_guess)) = clock.zip(time).and_then(|it| zones::of_file(it.0, it.1)) {
            file.set_zone(&zone, is_guess);
        }
        file
    }

    /// Whether the times of some lines lack their zone.
    pub fn lack_zone(lines: &RawRequest) -> bool {
        DECODER.read(lines).is_ok_and(|result| counts_of(&[result]).without_zone > 0)
    }

    /// Notes the times of the ids, if all lines name their zone or none does.
    fn note_ids(&mut self, results: &[DecodeResult]) {
        let SourceCounts { records, with_time, without_zone, .. } = counts_of(results);
        self.names_zone = without_zone == 0;
        if 2 * with_time < records || !self.names_zone && 10 * without_zone < 9 * with_time {
            return;
        }
        for result in results {
            let view = RecordsView::new(Signal::Logs, &result.decoded.records);
            for row in 0..view.len() {
                let request_id = view.request_ids(row).next().map(str::to_owned);
                let ids = request_id.into_iter().chain(view.trace_id(row).map(|id| id.to_string()));
                for id in ids.filter(|id| id.len() >= ID_BYTES_MIN) {
                    self.id_times.entry(id).or_insert(view.time(row));
                }
            }
        }
    }

    fn set_zone(&mut self, zone: &str, is_guess: bool) {
        for learned in &mut self.formats {
            learned.format.timezone = Some(zone.to_owned());
            learned.guesses.retain(|guess| guess != GUESSED_ZONE);
            learned.guesses.extend(is_guess.then(|| GUESSED_ZONE.to_owned()));
        }
    }

    /// Whether nothing has proved its zone, and the ids of another file may do so.
    pub fn wants_zone(&self) -> bool {
        let is_open = |learned: &LearnedFormat| {
            learned.format.timezone.is_none() || learned.guesses.iter().any(|it| it == GUESSED_ZONE)
        };
        !self.names_zone && !self.id_times.is_empty() && self.formats.iter().all(is_open)
    }

    /// Takes the zone in which its ids have the times that they have in files with a zone.
    pub fn take_zone(&mut self, others: &[LearnedFile], machine_zone: Option<&str>) {
        let others = others.iter().filter(|other| other.names_zone);
        let pairs = others.flat_map(|other| {
            self.id_times.iter().filter_map(|(id, clock)| Some((*clock, *other.id_times.get(id)?)))
        });
        if let Some(zone) = zones::of_shared_ids(&Vec::from_iter(pairs), machine_zone) {
            self.set_zone(&zone, false);
        }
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

fn counts_of(results: &[DecodeResult]) -> SourceCounts {
    let mut counts = SourceCounts::default();
    for source in results.iter().flat_map(|result| &result.sources) {
        counts.add(source.counts);
    }
    counts
}
