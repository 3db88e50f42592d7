//! Learns the formats of a file on the machine of its sender.
//!
//! Only the sender sees the end of a file before its first batch is stored, and knows when the file
//! was written. It sends the result with each batch.

use std::collections::BTreeMap;

use needle_storage::RawRequest;

use crate::decode::Decoder;
use crate::line_formats::{LearnedFormat, LineFormat, SETTLING_LINES, SourceName};
use crate::lines::{FileTime, Learner, zones};
use crate::notes;
use crate::settings::IngestSettings;
use crate::timestamps::TimestampParser;

/// The formats travel in an address, where they take up to three times as much. nginx refuses a
/// request line of more than 8 KiB (`large_client_header_buffers`). The server learns the others.
const JSON_BYTES_MAX: usize = 2_400;

const GUESSED_ORDER: &str = "date_order: ";

/// The formats of the sources in one file.
#[derive(Clone, Debug, Default)]
pub struct LearnedFile(Vec<LearnedFormat>);

impl LearnedFile {
    /// Learns from some parts of a file. With a `time`, the last of them is its end. A file that
    /// `is_growing` gives no format for a source with few lines.
    pub fn of(parts: &[RawRequest], time: Option<FileTime<'_>>, is_growing: bool) -> LearnedFile {
        let decoder = Decoder::new(IngestSettings::default());
        let Some((last, Ok(times))) = parts.last().map(|it| (it, TimestampParser::of(it))) else {
            return LearnedFile::default();
        };
        let mut samples: BTreeMap<SourceName, Vec<_>> = BTreeMap::new();
        for source in parts.iter().flat_map(|part| decoder.read(part)).flat_map(|it| it.sources) {
            samples.entry(source.name).or_default().extend(source.sample);
        }

        let learner = Learner { decoder: &decoder, times: &times, is_final: !is_growing };
        samples.retain(|_, sample| !is_growing || sample.len() >= SETTLING_LINES);
        let learn = |(SourceName { service, file }, sample): (_, Vec<_>)| {
            let learned = learner.learn(&sample);
            LearnedFormat { format: LineFormat { service, file, ..learned.format }, ..learned }
        };
        let mut file = LearnedFile(samples.into_iter().map(learn).collect());
        if let Some(time) = time {
            file.learn_zone(&decoder, last, time);
        }
        file
    }

    /// Compares the clock of the last line with the time of the file.
    fn learn_zone(&mut self, decoder: &Decoder, end: &RawRequest, time: FileTime<'_>) {
        let json = |it: &LearnedFormat| serde_json::to_string(&it.format);
        let formats = Vec::from_iter(self.0.iter().flat_map(json)).join(",");
        let Ok(read) = decoder.read(&notes::with_formats(end, &formats)) else { return };
        let clock = read.sources.iter().filter_map(|source| source.latest_clock).max();
        let zone = clock.and_then(|it| zones::of_file(it, time));
        let Some((zone, is_guess)) = zone else { return };
        for learned in &mut self.0 {
            learned.format.timezone = Some(zone.clone());
            let guess = "timezone: in a zone further west, its lines would be later than the file";
            learned.guesses.extend(is_guess.then(|| guess.to_owned()));
        }
    }

    /// Whether its dates allow two orders of day and month.
    pub fn guesses_date_order(&self) -> bool {
        self.0.iter().any(guesses_date_order)
    }

    /// Takes the order that the dates of another file prove, if its lines look the same.
    pub fn take_date_order(&mut self, other: &LearnedFile) {
        let look = |it: &LineFormat| {
            let before_time = |layout: &String| layout.split("{time}").next().map(str::to_owned);
            (it.layouts.iter().flatten().next().and_then(before_time), it.time_key.clone())
        };
        let is_proof =
            |it: &&LearnedFormat| it.format.date_order.is_some() && !guesses_date_order(it);
        for own in self.0.iter_mut().filter(|own| guesses_date_order(own)) {
            let mut proofs = other.0.iter().filter(is_proof);
            if let Some(proof) = proofs.find(|it| look(&it.format) == look(&own.format)) {
                own.format.date_order = proof.format.date_order;
            }
        }
    }

    /// The value of the parameter `learned` of `POST /api/v1/logs`.
    pub fn to_json(&self) -> String {
        let mut room = JSON_BYTES_MAX;
        let all = self.0.iter().flat_map(serde_json::to_string);
        let fitting = all.filter(|it| room.checked_sub(it.len()).map(|rest| room = rest).is_some());
        format!("[{}]", Vec::from_iter(fitting).join(","))
    }
}

fn guesses_date_order(learned: &LearnedFormat) -> bool {
    learned.guesses.iter().any(|guess| guess.starts_with(GUESSED_ORDER))
}
