//! Replays a request that the reader of an earlier release has accepted.
//!
//! The log has the number of its records, but not where each begins. Replay reads it with today's
//! reader, and then joins or separates lines until there is a record for each id.

mod folding;

use std::collections::HashSet;

use needle_storage::{DecodedRequest, RawRequest, Retention};

pub(crate) use self::folding::fold;
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::line_formats::{LineFormat, STATED_OPTION};
use crate::settings::IngestSettings;

/// Reads a request that has so many record ids. The result may have more records.
pub(crate) fn replay(
    decoder: &Decoder,
    request: &RawRequest,
    ids: usize,
) -> Result<DecodedRequest, DecodeError> {
    let count = |result: &DecodeResult| result.decoded.records.num_rows();
    let limited = decoder.read_learning(request)?;
    if count(&limited) == ids && limited.rejections.count == 0 {
        return Ok(limited.decoded);
    }

    // The earlier reader may have found another time or size for a record. So the limits apply
    // only if nothing else explains the number of ids.
    let settings = IngestSettings {
        record_bytes_max: usize::MAX,
        retention: Retention::default(),
        ..decoder.settings.clone()
    };
    let unlimited = Decoder { keeps_lines: true, ..Decoder::new(settings) };
    let joined = unlimited.read_learning(request)?;
    if count(&joined) != ids && count(&limited) == ids {
        return Ok(limited.decoded);
    }
    if count(&joined) >= ids {
        return Ok(joined.decoded);
    }

    let mut separate = unlimited.read_learning(&without_joining(request))?;
    if count(&separate) <= count(&joined) {
        return Ok(joined.decoded);
    }
    let starts: HashSet<_> = joined.lines.iter().map(|lines| lines.lines().next()).collect();
    fold(&mut separate.decoded, ids, |row| starts.contains(&separate.lines[row].lines().next()));
    Ok(separate.decoded)
}

/// Copies a request, and states that each of its lines begins a record.
fn without_joining(request: &RawRequest) -> RawRequest {
    let stated = request.option(STATED_OPTION).and_then(|json| serde_json::from_str(json).ok());
    let mut formats: Vec<LineFormat> = stated.unwrap_or_default();
    formats.push(LineFormat { service: "*".to_owned(), ..LineFormat::default() });
    for format in &mut formats {
        format.first_line = Some(String::new());
    }

    let mut request = request.clone();
    let json = serde_json::to_string(&formats).expect("a format is a plain struct");
    request.options.retain(|(name, _)| name != STATED_OPTION);
    request.options.push((STATED_OPTION.to_owned(), json));
    request
}

#[cfg(test)]
mod tests;
