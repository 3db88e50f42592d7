//! Divides a time range into windows that bound the memory for grouping records into requests.

use std::ops::RangeInclusive;

use needle_storage::ReadError;
use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;

use crate::limits::REQUEST_WINDOW_RECORDS;
use crate::rollups::reader::Reader;

/// How far the records of one request may lie outside of a window. Also the shortest window.
pub(super) const MARGIN_NS: i64 = 60_000_000_000;

/// A part of the time range.
pub(super) type Window = RangeInclusive<UnixNanos>;

/// Divides the time range so that few matching records lie in each window. `records_max` is an
/// upper bound for all of them.
pub(super) fn windows(
    reader: &Reader<'_>,
    predicate: &Predicate,
    records_max: u64,
) -> Result<Vec<Window>, ReadError> {
    let mut starts = vec![reader.start.unwrap_or(UnixNanos::MIN)];
    if records_max == 0 {
        return Ok(Vec::new());
    } else if records_max > REQUEST_WINDOW_RECORDS {
        let mut held = 0;
        for (minute, records) in reader.count_by_minute(predicate)? {
            if held > 0 && held + records > REQUEST_WINDOW_RECORDS {
                starts.push(minute);
                held = 0;
            }
            held += records;
        }
    }
    let lasts = starts[1..].iter().map(|next| next.saturating_add_signed(-1));
    let lasts = lasts.chain([UnixNanos(u64::MAX)]);
    Ok(starts.iter().zip(lasts).map(|(first, last)| *first..=last).collect())
}

/// The end of a scan that goes beyond a window by `margin_ns`, but not beyond the time range.
pub(super) fn end_after(reader: &Reader<'_>, window: &Window, margin_ns: i64) -> Option<UnixNanos> {
    let end = window.end().0.checked_add_signed(margin_ns + 1).map(UnixNanos);
    end.into_iter().chain(reader.end).min()
}
