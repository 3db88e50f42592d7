//! Finds the zone of lines that name none, by the moment at which one of them was written.
//!
//! That moment is the arrival of a live line, the modification time of a file, or the time of the
//! same request in another file. It shows only an offset. If the machine of the sender has that
//! offset too, its zone also gives the offsets before and after a change of clocks.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use needle_storage::model::UnixNanos;

use crate::line_formats::{KnownSource, zone_of};
use crate::timestamps::zone_offset;

/// A live line arrives within so many seconds, or seems to be a little early by a fast clock.
const LIVE_DELAYS: std::ops::RangeInclusive<i64> = -5..=10;
/// The same where nothing else can explain the difference. Programs buffer their output.
const LIKELY_DELAYS: std::ops::RangeInclusive<i64> = -300..=300;
/// A file gets its modification time within so many seconds after its last line was stamped.
const WRITE_DELAYS: std::ops::RangeInclusive<i64> = -2..=5;
/// Two services log one request within so many seconds.
const REQUEST_DELAYS: std::ops::RangeInclusive<i64> = -60..=60;
/// Fewer requests show a zone only if the services log them this close together.
const REQUESTS_MIN: usize = 3;
const CLOSE_DELAYS: std::ops::RangeInclusive<i64> = -2..=2;
/// The lines of a backlog pass the offset of each zone on their way to the present. So for this
/// long after a late line, a delay shows no zone.
const BACKLOG_NS: i64 = 600_000_000_000;

/// When the last line of a file was written.
#[derive(Clone, Copy, Debug)]
pub struct FileTime<'z> {
    /// The modification time of the file.
    pub modified: UnixNanos,
    /// Whether the file was created at that time too.
    pub may_be_copy: bool,
    /// The zone of this machine. It counts if it has the offset that the file shows.
    pub machine_zone: Option<&'z str>,
}

/// Checks the zone of a source by the clock of its latest line, which has just arrived.
pub(crate) fn check_live(
    source: &mut KnownSource,
    clock: UnixNanos,
    arrival: UnixNanos,
    machine_zone: Option<&str>,
) {
    let known = source.learned.format.timezone.as_deref().and_then(zone_of);
    let known = known.map(|zone| offset_at(&zone, arrival));
    let Some(offset) = zone_offset(clock, arrival, LIKELY_DELAYS) else {
        source.late_until = arrival.saturating_add_signed(BACKLOG_NS);
        // A zone that puts a line into the future came from a late line.
        let ahead_seconds = |offset: i32| clock.since(arrival) / 1_000_000_000 - i64::from(offset);
        if known.is_some_and(|it| it < 0 && ahead_seconds(it) > *LIKELY_DELAYS.end()) {
            source.set_zone(None);
        }
        return;
    };
    if known == Some(offset) {
        return;
    }

    // No delay puts a line ahead of its arrival.
    let is_ahead = offset > known.unwrap_or(0);
    let is_prompt = zone_offset(clock, arrival, LIVE_DELAYS).is_some();
    let is_of_machine = has_offset(machine_zone, offset, arrival);
    if is_ahead || (is_prompt || is_of_machine) && arrival >= source.late_until {
        source.set_zone(Some(zone_name(offset, machine_zone, arrival)));
    }
}

/// The zone of a file, by the clock of its last line, and whether that is only a guess.
pub(crate) fn of_file(
    clock: UnixNanos,
    FileTime { modified, may_be_copy, machine_zone }: FileTime<'_>,
) -> Option<(String, bool)> {
    const HOUR_NS: i64 = 3_600_000_000_000;
    if let Some(offset) = zone_offset(clock, modified, WRITE_DELAYS) {
        // A copy may be made whole hours after the last line.
        let is_shown = offset >= 0 || !may_be_copy || has_offset(machine_zone, offset, modified);
        return is_shown.then(|| (zone_name(offset, machine_zone, modified), false));
    }

    // A copy is younger than its lines. If they seem younger still, their zone lies further east.
    let ahead = clock.since(modified) - LIKELY_DELAYS.end() * 1_000_000_000;
    let hours = ahead.div_euclid(HOUR_NS) + 1;
    (1..=14).contains(&hours).then(|| (zone_name(3_600 * hours as i32, None, modified), true))
}

/// The zone that most requests show. Each has its clock, and its time in another file.
pub(crate) fn of_shared_ids(
    requests: &[(UnixNanos, UnixNanos)],
    machine_zone: Option<&str>,
) -> Option<String> {
    // Any two times are near each other in some zone, so a few must agree closely.
    let delays = if requests.len() < REQUESTS_MIN { CLOSE_DELAYS } else { REQUEST_DELAYS };
    let offset =
        |(clock, time): &(_, _)| Some((zone_offset(*clock, *time, delays.clone())?, *time));
    let mut offsets = Vec::from_iter(requests.iter().filter_map(offset));
    offsets.sort_unstable();
    let (usual, time) = *offsets.get(offsets.len() / 2)?;
    let count = |zone: &TimeZone| offsets.iter().filter(|it| offset_at(zone, it.1) == it.0).count();
    let mut name = zone_name(usual, machine_zone, time);
    let mut fitting = count(&zone_of(&name)?);

    // The clocks may have changed within the file. Any zone with that change will do.
    if fitting < offsets.len() {
        let cities = jiff::tz::db().available().map(|name| name.to_string());
        let mut cities = Vec::from_iter(cities.filter(|name| name.contains('/')));
        cities.sort_by_cached_key(|name| (!name.starts_with("Europe/"), name.clone()));
        for city in machine_zone.map(str::to_owned).into_iter().chain(cities) {
            let own = zone_of(&city).map_or(0, |zone| count(&zone));
            if own > fitting {
                (name, fitting) = (city, own);
            }
        }
    }
    (4 * fitting >= 3 * requests.len()).then_some(name)
}

fn offset_at(zone: &TimeZone, time: UnixNanos) -> i32 {
    Timestamp::from_nanosecond(time.0.into()).map_or(0, |time| zone.to_offset(time).seconds())
}

fn has_offset(zone: Option<&str>, offset: i32, time: UnixNanos) -> bool {
    zone.and_then(zone_of).is_some_and(|zone| offset_at(&zone, time) == offset)
}

/// Many programs write UTC, also on a machine in London.
fn zone_name(offset: i32, machine_zone: Option<&str>, time: UnixNanos) -> String {
    let (sign, minutes) = (if offset < 0 { '-' } else { '+' }, offset.abs() / 60);
    match machine_zone {
        _ if offset == 0 => "UTC".to_owned(),
        Some(name) if has_offset(machine_zone, offset, time) => name.to_owned(),
        _ => format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60),
    }
}
