//! Reads how long a record took: the duration of a span, or the one that a log states.

use super::attributes::{AttributeReader, attribute_of};
use super::literal::{duration_ns, number};
use crate::conventions::DURATIONS;
use crate::{ColumnValue, RecordsView, Signal, Value, ValueKind};

/// Reads the durations of many rows of one view.
pub struct DurationReader<'q, 'v> {
    view: &'q RecordsView<'v>,
    stated: Vec<StatedDuration<'q, 'v>>,
}

/// A key of [`DURATIONS`] that occurs in a view.
struct StatedDuration<'q, 'v> {
    values: AttributeReader<'q, 'v>,
    unit_ns: Option<i64>,
    beside: Option<AttributeReader<'q, 'v>>,
}

impl<'q, 'v> DurationReader<'q, 'v> {
    /// A reader for a view that has the columns of [`Field::Duration`](super::Field::Duration).
    pub fn new(view: &'q RecordsView<'v>) -> DurationReader<'q, 'v> {
        let occurs = |key: &&str| view.signal == Signal::Logs && view.has_attribute(key);
        let mut stated = Vec::new();
        for row in
            DURATIONS.iter().filter(|it| it.beside.is_empty() || it.beside.iter().any(occurs))
        {
            let beside = || AttributeReader::new(row.beside.iter().copied(), view);
            stated.extend(row.keys.iter().copied().filter(occurs).map(|key| StatedDuration {
                values: AttributeReader::new([key], view),
                unit_ns: row.unit_ns,
                beside: (!row.beside.is_empty()).then(beside),
            }));
        }
        DurationReader { view, stated }
    }

    /// The duration of a row in nanoseconds.
    #[inline]
    pub fn get(&self, row: usize) -> Option<i64> {
        let read = |stated: &StatedDuration<'_, '_>| {
            let nanos = nanos(stated.values.get(row)?, stated.unit_ns)?;
            stated.beside.as_ref().is_none_or(|it| it.get(row).is_some()).then_some(nanos)
        };
        self.view.duration_ns(row).or_else(|| self.stated.iter().find_map(read))
    }

    /// Whether a row of the view may have a duration.
    pub(super) fn may_have_values(&self) -> bool {
        self.view.signal == Signal::Spans || !self.stated.is_empty()
    }
}

/// The duration of a single row in nanoseconds.
pub(super) fn duration_of(view: &RecordsView<'_>, row: usize) -> Option<i64> {
    view.duration_ns(row).or_else(|| first_stated(|key| attribute_of(key, view, row)))
}

/// The duration that the attributes of a log state, in nanoseconds.
pub fn stated_duration(attributes: &[(String, Value)]) -> Option<i64> {
    first_stated(|key| {
        Some(match &attributes.iter().find(|(name, _)| name == key)?.1 {
            Value::Int(number) => ColumnValue::Int(*number),
            Value::Double(number) => ColumnValue::Double(*number),
            other => ColumnValue::Text(ValueKind::String, other.as_str().unwrap_or_default()),
        })
    })
}

fn first_stated<'v>(value_of: impl Fn(&str) -> Option<ColumnValue<'v>>) -> Option<i64> {
    DURATIONS.iter().find_map(|row| {
        let nanos = row.keys.iter().find_map(|key| nanos(value_of(key)?, row.unit_ns))?;
        let is_meant =
            row.beside.is_empty() || row.beside.iter().any(|key| value_of(key).is_some());
        is_meant.then_some(nanos)
    })
}

fn nanos(value: ColumnValue<'_>, unit_ns: Option<i64>) -> Option<i64> {
    let in_unit = |count: f64| Some(count * unit_ns? as f64);
    let nanos = match value.kind() {
        ValueKind::Int => return value.integer()?.checked_mul(unit_ns?),
        ValueKind::Double => in_unit(value.number()?),
        ValueKind::String => {
            let text = value.text();
            number(&text).and_then(in_unit).or_else(|| duration_ns(&text))
        }
        _ => None,
    };
    nanos.filter(|nanos| nanos.abs() < i64::MAX as f64).map(|nanos| nanos.round() as i64)
}
