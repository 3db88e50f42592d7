//! Tells whether a shipper has read its lines long after they were written.
//!
//! The time of a prompt shipper shows the zone and the date of a line. That of a backlog shows
//! nothing, and only fills a gap.

use needle_storage::model::UnixNanos;

use super::input::Input;
use crate::lines::envelope::{Sign, opening};
use crate::lines::fields::entry::Entry;
use crate::lines::fields::evidence::Evidence;
use crate::lines::format::text::TextReader;
use crate::timestamps::TimestampParser;

/// So many lines at each end of an input are searched for one with a time.
const SEARCHED_MAX: usize = 16;
/// A prompt shipper has a line within this time: programs buffer their output.
const DELAY_MAX_NS: i64 = 300_000_000_000;
const DAY_NS: i64 = 86_400_000_000_000;

/// A line with a time of its own.
struct Sample {
    index: usize,
    /// From its time in the assumed zone to that of its envelope.
    delay_ns: i64,
    /// Whether no zone puts it near its envelope.
    is_late: bool,
    /// Whether its time is more than a guess.
    is_sure: bool,
}

/// Compares the first and the last line that have a time with their envelopes.
pub(crate) fn is_backlog(input: &Input<'_>, texts: &mut TextReader<'_>) -> bool {
    let is_collector = input.messages[0].entry.grounds.time == Evidence::Default;
    let count = input.ends.len();
    if count < 2 && !is_collector {
        return false;
    }
    let mut sample = |index| sample(input, index, texts);
    let Some(first) = (0..count).take(SEARCHED_MAX).find_map(&mut sample) else { return false };
    let Some(last) = (first.index + 1..count).rev().take(SEARCHED_MAX).find_map(&mut sample) else {
        return first.is_late && is_collector;
    };
    // A clock without a date may be read on another day.
    let drift = (first.delay_ns - last.delay_ns).rem_euclid(DAY_NS);
    let has_drift = drift.min(DAY_NS - drift) > DELAY_MAX_NS;
    first.is_late && last.is_late
        || first.is_sure && last.is_sure && (has_drift || first.is_late || last.is_late)
}

fn sample(input: &Input<'_>, index: usize, texts: &mut TextReader<'_>) -> Option<Sample> {
    let message = &input.messages[index];
    let stamp = message.entry.time.filter(|_| message.may_be_late)?;
    let (alone, evidence) = time_of(input.line(index), None, texts)?;
    let (within, _) = time_of(input.line(index), Some(stamp), texts)?;
    Some(Sample {
        index,
        delay_ns: stamp.since(alone) % DAY_NS,
        is_late: stamp.since(within).unsigned_abs() > DELAY_MAX_NS.unsigned_abs(),
        is_sure: evidence >= Evidence::Form,
    })
}

/// Reads the time of a line, without an effect on the lines that are read later.
fn time_of(
    line: &str,
    stamp: Option<UnixNanos>,
    texts: &mut TextReader<'_>,
) -> Option<(UnixNanos, Evidence)> {
    let times: TimestampParser<'_> = texts.times.clone().with_lines("");
    let mut texts =
        TextReader { times: &times, budget: &mut *texts.budget, last_access: &mut 0, ..*texts };
    let mut entry = Entry::default();
    times.within(stamp, || {
        let opened = opening::open(line, |it| it.sign >= Sign::Likely, &mut entry, &times);
        texts.read(&line[opened.inner..], &mut entry).ok()
    })?;
    Some((entry.time?, entry.grounds.time))
}
