//! Counts the requests among the journeys of some errors. The others are background journeys, as in
//! the list of journeys: jobs, polls, and logs beside them.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::ReadError;
use needle_storage::model::{CanonicalId, IdHash, RecordId, Signal, UnixNanos};
use needle_storage::predicate::{Comparison, Field, Predicate};

use super::error_tally::JourneyError;
use crate::engine::context::QueryContext;
use crate::journey::background::KindFilter;
use crate::journey::bulk::JourneysById;
use crate::response::JourneyKind;
use crate::rollups::reader::Reader;
use crate::search::error_records::{COLUMNS, Occurrence, hash_of};
use crate::services::requests::{of_services, served_by_spans, served_spans};

/// So many journeys are looked up at once. More are first narrowed.
const LOOKUPS_FEW: usize = 128;
/// A job that began so long before the time range is found by its duration.
const LONG_JOB_NS: i64 = 3_600_000_000_000;

type Hashes = HashSet<u64, ahash::RandomState>;
type TimeRange = (Option<UnixNanos>, Option<UnixNanos>);

pub(super) struct AffectedRequests {
    /// The number of all requests with an error.
    pub(super) total: u64,
    /// For each id that was looked up, the hash of the id of its journey.
    journeys: HashMap<u64, u64, ahash::RandomState>,
    /// Those of the journeys that are no requests.
    background: Hashes,
}

/// An error in a journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct JourneyFailure {
    /// The hash of the id of the journey.
    pub(super) journey: u64,
    /// The time of the log, or the start of the span.
    pub(super) time: UnixNanos,
}

/// The errors with one id.
struct Candidate<'g> {
    service: &'g str,
    error: &'g JourneyError,
    /// Whether all are of that service, as in a background journey.
    is_local: bool,
}

impl AffectedRequests {
    /// Judges the errors of some groups, each with its service.
    pub(super) fn of<'g>(
        context: &QueryContext,
        groups: impl Iterator<Item = (&'g str, &'g [JourneyError])>,
        range: TimeRange,
    ) -> Result<AffectedRequests, ReadError> {
        let mut errors = Vec::new();
        for (service, own) in groups {
            errors.extend(own.iter().map(|error| (service, error)));
        }
        // The errors of each group are sorted, which this sort uses.
        errors.sort_by_key(|(_, error)| error.hash);
        let by_id = errors.chunk_by(|one, other| one.1.hash == other.1.hash);
        let mut candidates = Vec::from_iter(by_id.clone().map(|errors| {
            let (service, error) = errors[0];
            Candidate { service, error, is_local: errors.iter().all(|it| it.0 == service) }
        }));
        let mut found = AffectedRequests {
            total: 0,
            journeys: HashMap::default(),
            background: Hashes::default(),
        };
        let cancelled = context.cancelled();
        let reader = Reader::new(&context.snapshot, &cancelled, range);
        let mut filter = KindFilter::new(None, reader, served_by_spans);
        if candidates.len() > LOOKUPS_FEW {
            found.join(context, &mut candidates, &mut filter, range)?;
        }
        if candidates.len() > LOOKUPS_FEW {
            narrow_traces(context, &mut candidates, range)?;
        }
        if !candidates.is_empty() {
            found.look_up(context, &candidates, filter)?;
        }
        found.total = found.requests_among(&found.failures_of(by_id.map(|errors| errors[0].1)));
        Ok(found)
    }

    /// Judges the errors whose journeys the id groups of segments tell, and removes them.
    fn join(
        &mut self,
        context: &QueryContext,
        candidates: &mut Vec<Candidate<'_>>,
        filter: &mut KindFilter<'_>,
        range: TimeRange,
    ) -> Result<(), ReadError> {
        // A scan of root spans is quicker for traces alone.
        let seeds = candidates.iter().filter(|it| !it.error.has_trace).count() as u64;
        let Some(mut journeys) = JourneysById::around(context, range, seeds)? else {
            return Ok(());
        };

        // The first id of a journey stands for it.
        let mut firsts: HashMap<u32, u64, ahash::RandomState> = HashMap::default();
        let mut unserved = Vec::new();
        candidates.retain(|Candidate { error, .. }| {
            let Some(journey) = journeys.of(IdHash(error.hash)) else { return true };
            let first = *firsts.entry(journey.number).or_insert(error.hash);
            if first == error.hash {
                unserved.extend(journey.unserved.map(|it| (first, it)));
            } else {
                self.journeys.insert(error.hash, first);
            }
            false
        });

        filter.read_sources(unserved.iter().map(|(_, it)| it))?;
        unserved.retain(|(_, it)| filter.kind_of(Some(it)) == JourneyKind::Background);
        self.background.extend(unserved.into_iter().map(|(journey, _)| journey));
        context.report.add_failures(journeys.coverage.failures);
        Ok(())
    }

    fn look_up(
        &mut self,
        context: &QueryContext,
        candidates: &[Candidate<'_>],
        filter: KindFilter<'_>,
    ) -> Result<(), ReadError> {
        let hashes: HashMap<RecordId, u64, ahash::RandomState> =
            candidates.iter().map(|it| (it.error.record.0, it.error.hash)).collect();
        let records = candidates.iter().map(|it| it.error.record).collect();
        let seeds =
            Seeds { predicate: Predicate::Among(Arc::new(records)), start: None, end: None };
        let coverage = filter.for_each(context, &seeds, &mut |journey, kind| {
            let Some(own) = CanonicalId::of(&journey.id).map(hash_of) else { return };
            let seeds = journey.members.iter().filter(|member| member.is_seed);
            let ids = seeds.filter_map(|seed| hashes.get(&seed.record_id));
            self.journeys.extend(ids.map(|id| (*id, own)));
            self.background.extend((kind == JourneyKind::Background).then_some(own));
        })?;
        context.report.add_failures(coverage.failures);
        Ok(())
    }

    /// The first of some errors in each of their journeys, ascending by the journey.
    pub(super) fn failures_of<'e>(
        &self,
        errors: impl Iterator<Item = &'e JourneyError>,
    ) -> Vec<JourneyFailure> {
        let mut all = Vec::from_iter(errors.map(|error| JourneyFailure {
            journey: *self.journeys.get(&error.hash).unwrap_or(&error.hash),
            time: error.record.1,
        }));
        // They are nearly sorted, which this sort uses.
        all.sort();
        all.dedup_by_key(|failure| failure.journey);
        all
    }

    /// The number of requests among the journeys of some failures.
    pub(super) fn requests_among(&self, failures: &[JourneyFailure]) -> u64 {
        failures.iter().filter(|it| !self.background.contains(&it.journey)).count() as u64
    }
}

/// Keeps the traces that may be background journeys: their root serves no request.
fn narrow_traces(
    context: &QueryContext,
    candidates: &mut Vec<Candidate<'_>>,
    (start, end): TimeRange,
) -> Result<(), ReadError> {
    let mut roots = Hashes::default();
    let local = candidates.iter().filter(|it| it.is_local && it.error.has_trace);
    let services = BTreeSet::from_iter(local.map(|it| it.service));
    let services = services.into_iter().map(str::to_owned).collect::<BTreeSet<_>>();
    if !services.is_empty() {
        let is_unserved_root = Predicate::And(vec![
            Predicate::Signal(Signal::Spans),
            of_services(&services),
            Predicate::Not(Box::new(served_spans(false))),
            Predicate::IsRoot,
        ]);
        let wanted: Hashes = candidates.iter().map(|it| it.error.hash).collect();
        let cancelled = context.cancelled();
        let earlier = start.map(|start| start.saturating_add_signed(-LONG_JOB_NS));
        let length = format!("{LONG_JOB_NS}ns");
        let is_long = Predicate::compare(Field::Duration, Comparison::GreaterOrEqual, &length);
        let is_long_root = Predicate::And(vec![is_long, is_unserved_root.clone()]);
        let long_jobs = earlier.map(|_| (is_long_root, (None, earlier)));
        for (predicate, range) in long_jobs.into_iter().chain([(is_unserved_root, (earlier, end))])
        {
            let reader = Reader::new(&context.snapshot, &cancelled, range);
            reader.scan(&predicate, &COLUMNS, None, &mut |view, rows| {
                let own = rows.iter().filter_map(|row| Occurrence::of(view, *row as usize).request);
                roots.extend(own.filter(|hash| wanted.contains(hash)));
            })?;
            context.report.add_failures(reader.coverage().failures);
        }
    }
    candidates.retain(|it| !it.error.has_trace || it.is_local && roots.contains(&it.error.hash));
    Ok(())
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{Severity, SpanKind, Tenant};

    use crate::language::Query;
    use crate::response::Scope;
    use crate::stitch::test_records::Shop;
    use crate::tests::test_store::TestStore;

    #[test]
    fn many_errors_count_neither_long_jobs_nor_a_second_id_of_a_request() {
        const HOUR_MS: i64 = 3_600_000;
        let (mut jobs, mut lines) = (Shop::default(), Shop::default());
        for trace in 1..=130 {
            jobs.span("cron", SpanKind::INTERNAL, 1, 0, 0, 4 * HOUR_MS).of_trace(trace);
            jobs.log("cron", 3 * HOUR_MS, "broke").of_trace(trace).severity(Severity::ERROR);
            let [outer, inner] = ["edge", "app"].map(|it| format!("{it}-7f3a9c1e-{trace}"));
            lines.log("edge", 1, "refused").request(&outer).severity(Severity::ERROR);
            lines.log("app", 2, "called").request(&inner).request(&outer);
            lines.log("app", 3, "broke").request(&inner).severity(Severity::ERROR);
        }
        jobs.span("cron", SpanKind::SERVER, 1, 0, 3 * HOUR_MS, 4 * HOUR_MS).of_trace(200);
        for (shop, first, requests) in [(jobs, 1, 0), (lines, 0, 130)] {
            let store = TestStore::joining(true);
            store.append_records(&shop.records, 0);
            let scope =
                Scope { start: Some(shop.records[first].common().time), ..Scope::default() };
            let (engine, tenant) = (store.engine(), Tenant::default());
            let errors = store.runtime.block_on(engine.errors(&tenant, scope, None, None)).unwrap();
            assert!(!errors.groups.is_empty());
            assert_eq!(errors.total_requests, requests);
        }
    }

    /// With 60 of each kind, the scan of root spans runs.
    #[test]
    fn errors_and_the_list_of_journeys_count_the_same_requests() {
        for (each, has_rollups) in [(1, false), (60, false), (60, true)] {
            let mut shop = Shop::default();
            for trace in (0..each).map(|at| 1 + 4 * at) {
                let request = format!("req-7f3a9c1e-{trace}");
                shop.span("web", SpanKind::SERVER, 1, 0, 0, 9).of_trace(trace).request(&request);
                shop.log("mail", 2, "not sent").request(&request).severity(Severity::ERROR);
                shop.log("web", 1, "no stock").of_trace(trace).severity(Severity::ERROR);
                shop.span("cron", SpanKind::INTERNAL, 2, 0, 0, 9).of_trace(trace + 1).failed();

                shop.span("web", SpanKind::INTERNAL, 3, 0, 0, 9).of_trace(trace + 2).failed();
                shop.log("web", 1, "job broke").of_trace(trace + 2).severity(Severity::ERROR);
                shop.span("web", SpanKind::CLIENT, 4, 0, 0, 9).of_trace(trace + 3);
                shop.span("web", SpanKind::CLIENT, 5, 4, 1, 8).of_trace(trace + 3).failed();
                shop.log("web", 1, "lost").request(&format!("job-7f3a9c1e-{trace}"));
                shop.severity(Severity::ERROR);
            }
            let store = TestStore::joining(has_rollups);
            for (part, records) in (0..).zip(shop.records.chunks(100)) {
                store.append_records(records, part);
                store.flush();
            }
            store.merge();
            let engine = store.engine();
            let tenant = Tenant::default();
            let scope = Scope { query: Query::parse("has:error").unwrap(), ..Scope::default() };
            let errors = engine.errors(&tenant, Scope::default(), None, None);
            let errors = store.runtime.block_on(errors).unwrap();
            let listed = store.runtime.block_on(engine.journey_counts(&tenant, scope)).unwrap();
            assert_eq!([errors.total_requests, listed.requests], [2 * u64::from(each); 2]);
            let of_groups: u64 = errors.groups.iter().map(|group| group.requests).sum();
            assert_eq!(of_groups, 3 * u64::from(each), "{errors:#?}");
            assert!(errors.groups.iter().any(|it| it.requests == 0 && it.folded_into.is_some()));
        }
    }
}
