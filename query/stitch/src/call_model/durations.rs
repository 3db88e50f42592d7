//! Finds the number of a statement that is a duration, and its unit.
//!
//! A duration leads back from its line to a moment that keeps a steady distance to some other event
//! of the request. It also fits into the longest request around it. Words such as "elapsed" are
//! only a hint.

use std::collections::BTreeMap;

use super::lines::{Line, ProcessLines};
use super::statements::{LineRole, Statements};
use super::tables::{TokenMap, map_bytes, quantile};
use crate::collect::{LoggedNumber, Token};

/// Units in milliseconds, each with the least number that a request takes in it.
const UNITS: [(f64, f64); 4] = [(1e3, 0.0), (1.0, 0.05), (1e-3, 50.0), (1e-6, 1e4)];
/// So many lines of a statement are compared with the events of their requests.
const COMPARED_MAX: usize = 64;
/// So many events of a request count.
const EVENTS_MAX: usize = 64;
/// A number needs this score to count as a duration.
const SCORE_MIN: f64 = 0.35;

/// The slot and the unit in milliseconds of each statement with a duration.
#[derive(Debug, Default)]
pub(super) struct DurationSlots(TokenMap<(Token, f64)>);

/// A line with a number that may be its duration.
struct Reading<'a> {
    line: &'a Line<'a>,
    number: LoggedNumber,
    request: &'a [ProcessLines<'a>],
}

impl DurationSlots {
    pub(super) fn learn(
        requests: &[Vec<ProcessLines<'_>>],
        statements: &Statements,
    ) -> DurationSlots {
        let mut by_slot: BTreeMap<(Token, Token), Vec<Reading<'_>>> = BTreeMap::new();
        for (request, group) in requests.iter().flat_map(|it| it.iter().map(move |own| (it, own))) {
            for (line, role) in group.lines.iter().zip(statements.roles(&group.lines)) {
                let is_end = role != LineRole::Step || statements.ends(line) >= 0.6;
                if line.duration.is_some() || !is_end || role == LineRole::Request {
                    continue;
                }
                for number in &line.text.numbers {
                    let readings = by_slot.entry((line.statement, number.slot)).or_default();
                    if readings.len() < COMPARED_MAX {
                        readings.push(Reading { line, number: *number, request });
                    }
                }
            }
        }

        let mut best: TokenMap<(f64, Token, f64)> = TokenMap::default();
        for ((statement, slot), readings) in by_slot {
            let Some((score, unit_ms)) = best_unit(&readings) else { continue };
            if score > best.get(&statement).map_or(SCORE_MIN, |known| known.0) {
                best.insert(statement, (score, slot, unit_ms));
            }
        }
        DurationSlots(best.into_iter().map(|(key, (_, slot, unit))| (key, (slot, unit))).collect())
    }

    pub(super) fn bytes(&self) -> usize {
        map_bytes(&self.0)
    }

    /// Gives their durations to the lines that state none under a known key.
    pub(super) fn apply(&self, request: &mut [ProcessLines<'_>]) {
        let lines = request.iter_mut().flat_map(|group| &mut group.lines);
        for line in lines.filter(|line| line.duration.is_none()) {
            let Some((slot, unit_ms)) = self.0.get(&line.statement) else { continue };
            let number = line.text.numbers.iter().find(|number| number.slot == *slot);
            line.duration = number.map(|it| it.value * it.unit_ms.unwrap_or(*unit_ms));
        }
    }
}

/// The likeliest unit of some numbers, with the evidence that they are durations.
fn best_unit(readings: &[Reading<'_>]) -> Option<(f64, f64)> {
    let values = Vec::from_iter(readings.iter().map(|it| it.number.value));
    let first = readings[0].number;

    // A timeout is constant. An uptime or a counter grows from request to request.
    let rising = values.iter().zip(values.iter().skip(4)).filter(|(early, late)| early < late);
    let is_rising = values.len() >= 24 && rising.count() * 10 > (values.len() - 4) * 9;
    let is_constant = values.len() >= 8 && values.iter().all(|value| *value == first.value);
    if is_rising || is_constant && first.unit_ms.is_none_or(|unit| first.value * unit > 5.0) {
        return None;
    }
    if first.unit_ms.is_some() {
        // The largest of several times is the whole: `in 25ms (Views: 3ms)`.
        let total: f64 = readings.iter().map(|it| it.milliseconds(1.0)).sum();
        return Some((0.8 + 0.01 * (total / values.len() as f64).ln_1p(), 1.0));
    }

    let has_fractions = values.iter().filter(|it| it.fract() > 0.0).count() * 2 > values.len();
    let hint = if first.is_named { 0.6 } else { 0.3 * f64::from(u8::from(has_fractions)) };
    let median = quantile(&mut values.clone(), 0.5);
    let bounds = Vec::from_iter(readings.iter().map(Reading::longest_ms));

    // A program whose times have nanoseconds counts no microseconds: the JSON handler of Go's
    // `log/slog` writes both so (`appendJSONValue` in its source).
    let has_nanoseconds = readings.iter().any(|it| !it.line.header.time.0.is_multiple_of(1_000));
    let scored = UNITS.into_iter().filter_map(|(unit_ms, least)| {
        let too_long =
            |(value, bound): (&f64, &Option<f64>)| value * unit_ms > bound.unwrap_or(3e5);
        let misfits = values.iter().zip(&bounds).filter(|pair| too_long(*pair)).count();
        if median < least || misfits * 5 > values.len() || has_nanoseconds && unit_ms == 1e-3 {
            return None;
        }

        // Without other evidence, a request takes about 20 ms, or as long as the one around it.
        let fills = |(value, bound): (&f64, &Option<f64>)| {
            bound.is_some_and(|it| value * unit_ms > 0.4 * it)
        };
        let filling = values.iter().zip(&bounds).filter(|pair| fills(*pair)).count();
        let surprise = if 2 * filling > values.len() {
            0.0
        } else {
            (median * unit_ms / 20.0 + 1e-4).ln().abs()
        };
        Some((hint - 0.03 * surprise + steadying(readings, unit_ms), unit_ms))
    });
    let mut scored = Vec::from_iter(scored);
    scored.sort_by(|one, other| other.0.total_cmp(&one.0));

    // A wrong duration is worse than none.
    let is_clear =
        scored.get(1).is_none_or(|second| values.len() >= 8 || scored[0].0 - second.0 > 0.08);
    scored.first().copied().filter(|_| is_clear)
}

impl Reading<'_> {
    fn milliseconds(&self, unit_ms: f64) -> f64 {
        self.number.value * self.number.unit_ms.unwrap_or(unit_ms)
    }

    fn other_lines(&self) -> impl Iterator<Item = &Line<'_>> {
        let all = self.request.iter().flat_map(|group| &group.lines);
        all.filter(|line| line.number != self.line.number).take(EVENTS_MAX)
    }

    /// About the longest time that its request can have taken. A busy process logs late.
    fn longest_ms(&self) -> Option<f64> {
        let responses = self.other_lines().filter(|line| line.text.status.is_some());
        let around = responses.filter_map(|line| {
            let slack = if line.is_coarse || self.line.is_coarse { 1_000.0 } else { 25.0 };
            let duration = line.duration?;
            let time = line.time - duration - slack..line.time + slack;
            time.contains(&self.line.time).then_some(duration)
        });
        around.max_by(f64::total_cmp).map(|duration| 2.0 * duration + 25.0)
    }
}

/// How much steadier the distance to some event gets if the numbers are taken for durations.
fn steadying(readings: &[Reading<'_>], unit_ms: f64) -> f64 {
    let mut by_event: BTreeMap<(Token, bool), [Vec<f64>; 2]> = BTreeMap::new();
    for reading in readings.iter().filter(|reading| !reading.line.is_coarse) {
        let start = reading.line.time - reading.milliseconds(unit_ms);
        let mut nearest: BTreeMap<(Token, bool), f64> = BTreeMap::new();
        for line in reading.other_lines().filter(|line| !line.is_coarse) {
            let events = [(false, Some(line.time)), (true, line.duration.map(|it| line.time - it))];
            for (is_start, time) in events {
                let Some(time) = time else { continue };
                nearest.entry((line.statement, is_start)).or_insert(time);
            }
        }
        for (event, time) in nearest {
            let [from_end, from_start] = by_event.entry(event).or_default();
            from_end.push(reading.line.time - time);
            from_start.push(start - time);
        }
    }

    let spread = |gaps: &mut Vec<f64>| {
        let median = quantile(gaps, 0.5);
        gaps.iter().map(|gap| (0.5 + (gap - median).abs()).ln()).sum::<f64>() / gaps.len() as f64
    };
    let gains = by_event.into_values().filter(|[gaps, _]| gaps.len() >= 8).map(|mut both| {
        let chance = 2.5 / (both[0].len() as f64).sqrt();
        spread(&mut both[0]) - spread(&mut both[1]) - chance
    });
    gains.fold(0.0, f64::max)
}
