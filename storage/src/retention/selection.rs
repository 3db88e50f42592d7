//! Turns a retention into conditions on records. The preview counts with them, from indexes and
//! summaries where it can, and the purge tests rows with them.

use std::collections::BTreeSet;

use super::{Retention, RetentionInForce, RuleName, later};
use crate::model::origin::other_services;
use crate::model::{RecordsView, Signal, UnixNanos};
use crate::predicate::{
    Field, FieldTest, Predicate, RequiredColumns, TIME_COLUMNS, Wildcard, without,
};

/// The expired records of one signal whose age lies between two durations of a retention.
#[derive(Clone, Debug)]
pub(crate) struct AgeBand {
    pub(crate) predicate: Predicate,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: UnixNanos,
    signal: Signal,
    age_ms_min: u64,
}

impl RetentionInForce {
    /// When each record of a batch expires.
    pub(crate) fn ends(&self, view: &RecordsView<'_>) -> Vec<UnixNanos> {
        let mut ends = vec![UnixNanos::MIN; view.len()];
        for rules in &self.rules {
            let mut longer = Vec::from_iter(0..view.len() as u32);
            for ms in BTreeSet::from_iter(rules.durations_ms(view.signal)) {
                let rows = rules.kept_at_most(view.signal, ms).select(view, &longer);
                for row in rows.iter().map(|row| *row as usize) {
                    ends[row] = ends[row].max(later(view.time(row), ms));
                }
                longer = without(longer, &rows);
            }

            // No duration applies to the rest.
            for row in longer {
                ends[row as usize] = UnixNanos::MAX;
            }
        }
        ends
    }

    /// The columns that [`RetentionInForce::ends`] reads.
    pub(crate) fn columns(&self, signal: Signal) -> RequiredColumns {
        let mut columns = RequiredColumns::default().with(&TIME_COLUMNS);
        for rules in &self.rules {
            for ms in BTreeSet::from_iter(rules.durations_ms(signal)) {
                columns = columns.with_predicate(&rules.kept_at_most(signal, ms));
            }
        }
        columns
    }
}

impl Retention {
    /// Selects the records that are expired at a time. No record is in two bands.
    pub(crate) fn expired_at(&self, now: UnixNanos) -> Vec<AgeBand> {
        let mut bands = Vec::new();
        for signal in Signal::ALL {
            let mut start = None;
            for age_ms_min in BTreeSet::from_iter(self.durations_ms(signal)).into_iter().rev() {
                let Some(last) = now.0.checked_sub(age_ms_min.saturating_mul(1_000_000)) else {
                    continue;
                };
                let end = UnixNanos(last.saturating_add(1));
                let predicate = self.kept_at_most(signal, age_ms_min);
                bands.push(AgeBand { predicate, start, end, signal, age_ms_min });
                start = Some(end);
            }
        }
        bands
    }

    /// Selects the records that are expired at a time, and for which an earlier retention has a
    /// longer duration. A record may be in several bands.
    pub(crate) fn shortened_at(&self, earlier: &Retention, now: UnixNanos) -> Vec<AgeBand> {
        let mut bands = self.expired_at(now);
        bands.retain(|band| !earlier.keeps_all_at_most(band.signal, band.age_ms_min));
        for band in &mut bands {
            let was_longer = not(earlier.kept_at_most(band.signal, band.age_ms_min));
            band.predicate = Predicate::And(vec![band.predicate.clone(), was_longer]);
            band.start = None;
        }
        bands
    }

    fn keeps_all_at_most(&self, signal: Signal, ms: u64) -> bool {
        self.all(signal).all(|kept| kept.is_some_and(|kept| kept <= ms))
    }

    /// Selects the records of a signal that are kept for at most this duration.
    fn kept_at_most(&self, signal: Signal, ms: u64) -> Predicate {
        if self.keeps_all_at_most(signal, ms) {
            return Predicate::Signal(signal);
        }
        let mut all =
            vec![Predicate::Signal(signal), self.name_kept_at_most(&Field::Service, signal, ms)];
        if signal == Signal::Logs {
            for field in other_services() {
                let is_short = self.name_kept_at_most(&field, signal, ms);
                let is_absent = not(Predicate::Field { field, test: FieldTest::Exists });
                all.push(Predicate::Or(vec![is_absent, is_short]));
            }
        }
        Predicate::And(all)
    }

    /// Tests whether the first rule for the name in a field has at most this duration.
    fn name_kept_at_most(&self, field: &Field, signal: Signal, ms: u64) -> Predicate {
        let mut not_longer = Vec::new();
        let mut alternatives = Vec::new();
        for rule in &self.services {
            let Some(kept) = rule.of(signal) else { continue };
            let is_named = rule.service.test_of(field.clone());
            if kept <= ms {
                alternatives.push(Predicate::And([&[is_named], &not_longer[..]].concat()));
            } else {
                not_longer.push(not(is_named));
            }
        }
        if self.of(signal).is_some_and(|kept| kept <= ms) {
            alternatives.push(Predicate::And(not_longer));
        }
        Predicate::Or(alternatives)
    }
}

impl RuleName {
    /// Selects the records that have this name for a service.
    pub(crate) fn named_records(&self) -> Predicate {
        let fields = [Field::Service].into_iter().chain(other_services());
        Predicate::Or(fields.map(|field| self.test_of(field)).collect())
    }

    fn test_of(&self, field: Field) -> Predicate {
        let pattern = match self {
            RuleName::Pattern(pattern) => pattern.clone(),
            RuleName::Exact(name) => Wildcard::exact(name),
        };
        Predicate::Field { field, test: FieldTest::Wildcard(pattern) }
    }
}

fn not(inner: Predicate) -> Predicate {
    Predicate::Not(Box::new(inner))
}
