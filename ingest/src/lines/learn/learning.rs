//! Learns the formats of the sources in a request, and reads it again if one has changed.
//!
//! A source is new only once, so nearly every request is read once.

use needle_storage::RawRequest;

use super::{Learner, zones};
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::line_formats::{ObservedSource, SharedSource, SourceName};
use crate::notes::{self, MACHINE_ZONE};
use crate::timestamps::TimestampParser;

type Read<'r> = &'r dyn Fn(&RawRequest) -> Result<DecodeResult, DecodeError>;

/// Reads a request with `read`. The result has what is known of each source.
pub(crate) fn read_learning(
    decoder: &Decoder,
    request: &RawRequest,
    read: Read<'_>,
) -> Result<DecodeResult, DecodeError> {
    let mut result = read(request)?;
    let shared = |it: &ObservedSource| Some((it.name.clone(), it.known.clone()?));
    let known = Vec::from_iter(result.sources.iter().filter_map(shared));
    if known.is_empty() {
        return Ok(result);
    }
    result.formats =
        Vec::from_iter(result.sources.iter().filter_map(|it| it.json.as_deref())).join(",");

    if result.sources.iter().any(|source| !source.sample.is_empty()) {
        let learner = Learner { decoder, times: &TimestampParser::of(request)?, is_final: false };
        for (observed, (_, source)) in result.sources.iter_mut().zip(&known) {
            let sample = std::mem::take(&mut observed.sample);
            source.lock().add_sample(sample, |sample| learner.learn(sample));
        }
        result = read_again(result, request, &known, read)?;
    }

    // Only a line whose time was read shows a zone.
    let clock = |it: &ObservedSource| it.known.clone().zip(it.latest_clock);
    let clocks = Vec::from_iter(result.sources.iter().filter_map(clock));
    if !clocks.is_empty() && notes::may_be_live(request) {
        for (source, clock) in clocks {
            zones::check_live(
                &mut source.lock(),
                clock,
                request.arrival,
                request.option(MACHINE_ZONE),
            );
        }
        result = read_again(result, request, &known, read)?;
    }

    for observed in &result.sources {
        observed.known.iter().for_each(|it| it.lock().count(observed.counts, request.arrival));
    }
    Ok(result)
}

/// Reads a request with the present formats of its sources, unless the result has them.
fn read_again(
    result: DecodeResult,
    request: &RawRequest,
    known: &[(SourceName, SharedSource)],
    read: Read<'_>,
) -> Result<DecodeResult, DecodeError> {
    let formats =
        Vec::from_iter(known.iter().filter_map(|(_, source)| source.lock().lookup().json));
    let formats = formats.join(",");
    if formats == result.formats {
        return Ok(result);
    }
    drop(result);
    let mut result = read(&notes::with_formats(request, &formats))?;
    for observed in &mut result.sources {
        let at = known.binary_search_by_key(&&observed.name, |(name, _)| name);
        observed.known = at.ok().map(|at| known[at].1.clone());
    }
    Ok(DecodeResult { formats, ..result })
}
