//! Validates records by size and age, and collects the reasons of rejections.

use needle_storage::Retention;
use needle_storage::model::origin::other_services_of_staged;
use needle_storage::model::{LogsBuilder, Signal, UnixNanos};

use crate::settings::IngestSettings;

/// The number of rejections that are kept with a reason. Further ones are only counted.
const REASONS_MAX: usize = 1000;

/// A record that was rejected while other records of its request were stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rejection {
    /// The position of the record in the request: from 0 for OTLP; for JSON and text logs the line
    /// or element, from 1.
    pub(crate) place: usize,
    /// Why it was rejected, and what to change.
    pub(crate) reason: String,
}

/// The rejected records of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rejections {
    /// The number of all rejected records.
    pub(crate) count: usize,
    /// The first of them.
    pub(crate) first: Vec<Rejection>,
    /// The places of all.
    pub(crate) places: Vec<usize>,
}

impl Rejections {
    pub(crate) fn add(&mut self, place: usize, reason: impl Into<String>) {
        self.count += 1;
        self.places.push(place);
        if self.first.len() < REASONS_MAX {
            self.first.push(Rejection { place, reason: reason.into() });
        }
    }

    /// Sorts them by their places.
    pub(crate) fn sort(&mut self) {
        self.places.sort_unstable();
        self.first.sort_by_key(|rejection| rejection.place);
    }
}

/// The properties of a record that are validated.
#[derive(Clone, Copy)]
pub(crate) struct RecordToValidate<'a> {
    pub(crate) signal: Signal,
    pub(crate) service: &'a str,
    /// The builder in which a log is staged, if its other names for a service count.
    pub(crate) staged: Option<&'a LogsBuilder>,
    /// The size of the record in the request.
    pub(crate) bytes: usize,
    pub(crate) time: UnixNanos,
    pub(crate) arrival: UnixNanos,
}

/// Checks the size and age of a record. Returns the reason if it is rejected.
pub(crate) fn validate_record(
    settings: &IngestSettings,
    retention: &Retention,
    candidate: &RecordToValidate<'_>,
) -> Result<(), String> {
    let RecordToValidate { signal, service, staged, bytes, time, arrival } = *candidate;
    if bytes > settings.record_bytes_max {
        let limit = settings.record_bytes_max;
        return Err(format!(
            "it has {bytes} bytes, more than the limit of {limit}: send less, or raise \
             record_bytes_max"
        ));
    }

    // Only a record that is too old for its service pays for finding its other names.
    let age_ms = arrival.0.saturating_sub(time.0) / 1_000_000;
    let kept_for = |name: &str| retention.kept_ms(signal, name).unwrap_or(Retention::FOREVER_MS);
    let mut kept_ms = kept_for(service);
    if let Some(staged) = staged.filter(|_| age_ms > kept_ms) {
        kept_ms =
            other_services_of_staged(staged).map(|name| kept_for(&name)).fold(kept_ms, u64::max);
    }
    if age_ms > kept_ms {
        return Err(format!(
            "it is {} old, past the retention of {}: correct its time, or raise the retention",
            format_duration(age_ms),
            format_duration(kept_ms)
        ));
    }
    Ok(())
}

fn format_duration(ms: u64) -> String {
    match ms / 1000 {
        s if s >= 2 * 86_400 => format!("{} days", s / 86_400),
        s if s >= 2 * 3600 => format!("{} hours", s / 3600),
        s if s >= 120 => format!("{} minutes", s / 60),
        s => format!("{s} seconds"),
    }
}

/// The largest number of reasons in an OTLP message.
pub(crate) const REASONS_SHOWN_MAX: usize = 10;
/// The largest length of a reason in characters.
pub(crate) const REASON_CHARS_MAX: usize = 300;

/// Returns the name of the records of a signal.
pub(crate) fn records_name(signal: Signal) -> &'static str {
    match signal {
        Signal::Logs => "log records",
        Signal::Spans => "spans",
    }
}

/// Returns the first reasons, with the position of each record.
pub(crate) fn describe_reasons(place: &str, rejections: &Rejections) -> String {
    let shown: Vec<String> = rejections
        .first
        .iter()
        .take(REASONS_SHOWN_MAX)
        .map(|rejection| {
            format!(
                "{place} {}: {}",
                rejection.place,
                rejection.reason.chars().take(REASON_CHARS_MAX).collect::<String>()
            )
        })
        .collect();
    let more_count = rejections.count - shown.len();
    let more = if more_count > 0 { format!("; and {more_count} more") } else { String::new() };
    format!("{}{more}", shown.join("; "))
}

#[cfg(test)]
mod tests {
    use needle_storage::ServiceRetention;

    use super::*;

    const DAY_NS: u64 = 86_400_000_000_000;

    fn validate_record(all: &IngestSettings, record: &RecordToValidate<'_>) -> Result<(), String> {
        super::validate_record(all, &all.retention, record)
    }

    fn candidate(service: &str, time: u64, arrival: u64) -> RecordToValidate<'_> {
        RecordToValidate {
            signal: Signal::Logs,
            service,
            staged: None,
            bytes: 10,
            time: UnixNanos(time),
            arrival: UnixNanos(arrival),
        }
    }

    #[test]
    fn without_a_retention_records_of_any_age_are_accepted() {
        assert_eq!(
            validate_record(&IngestSettings::default(), &candidate("web", 1, u64::MAX)),
            Ok(())
        );
    }

    #[test]
    fn a_record_past_the_retention_is_rejected() {
        let audit = ServiceRetention {
            service: "audit".into(),
            logs_ms: Some(4 * 86_400_000),
            spans_ms: None,
        };
        let retention =
            Retention { logs_ms: Some(86_400_000), services: vec![audit], ..Retention::default() };
        let settings = IngestSettings { retention, ..IngestSettings::default() };
        assert_eq!(validate_record(&settings, &candidate("web", 9 * DAY_NS, 10 * DAY_NS)), Ok(()));
        assert_eq!(
            validate_record(&settings, &candidate("audit", 7 * DAY_NS, 10 * DAY_NS)),
            Ok(()),
            "it has its own retention"
        );
        assert_eq!(
            validate_record(
                &settings,
                &RecordToValidate {
                    signal: Signal::Spans,
                    ..candidate("web", 7 * DAY_NS, 10 * DAY_NS)
                }
            ),
            Ok(())
        );
        let reason =
            validate_record(&settings, &candidate("web", 7 * DAY_NS, 10 * DAY_NS)).unwrap_err();
        assert!(reason.starts_with("it is 3 days old, past the retention of 24 hours"), "{reason}");
    }

    #[test]
    fn the_number_of_reasons_is_limited_but_not_the_count() {
        let mut rejections = Rejections::default();
        (0..5000).for_each(|place| rejections.add(place, "no"));
        assert_eq!((rejections.count, rejections.first.len()), (5000, REASONS_MAX));
    }
}
