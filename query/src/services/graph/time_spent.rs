//! Where the time of many journeys goes: the self time of every operation, added up over a sample
//! of them. The steps add up to the durations of the journeys.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use needle_storage::ReadError;

use super::GraphScope;
use super::sample::{JourneySample, Population};
use crate::journey::neighbors::NeighborReader;
use crate::output::completeness::completeness;
use crate::response::{Journey, Notes, TimeSpentAnswer, TimeSpentStep};
use crate::rollups::reader::Reader;
use crate::stitch::StitchOptions;

/// The step, without a service, for the time in which no node ran: a message waited in a queue.
const BETWEEN_STEPS: &str = "between steps";

/// The steps of the journeys that contain a match, the most self time first.
pub(crate) fn answer(
    reader: Reader<'_>,
    read: &impl NeighborReader,
    wanted: &GraphScope,
    limit: Option<usize>,
    options: StitchOptions,
) -> Result<TimeSpentAnswer, ReadError> {
    let population = Population { predicate: &wanted.predicate, services: None, step: 1 };
    let sample = JourneySample::read(&reader, population)?;
    let limit = limit.unwrap_or(usize::MAX).min(wanted.journeys_max());
    // Self times are by the corrected clocks, so the durations must be, too.
    let options = StitchOptions { corrected: true, ..options };
    let (mut steps, mut total_ns) = (Steps::default(), 0);
    let journeys = sample.stitch_each(read, limit, options, |journey| {
        total_ns = steps.add(journey).saturating_add(total_ns);
    })?;
    Ok(TimeSpentAnswer {
        steps: steps.into_answer(),
        journeys,
        total_ns,
        notes: Notes::default(),
        completeness: completeness(&reader.coverage()),
    })
}

/// What the nodes of one step have in common.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct StepKey {
    service: Arc<str>,
    label: Arc<str>,
    target: Option<Arc<str>>,
    /// Whether the service only logs.
    inferred: bool,
}

#[derive(Default)]
struct Steps(HashMap<StepKey, TimeSpentStep, ahash::RandomState>);

impl Steps {
    /// Adds the steps of a journey, and returns the sum of their times: the journey's duration.
    fn add(&mut self, journey: &Journey) -> i64 {
        let mut met = HashSet::new();
        let mut add =
            |key: StepKey, name: &str, calls: u64, [self_time_ns, exclusive_time_ns]: [i64; 2]| {
                let step = self.0.entry(key.clone()).or_default();
                if step.journeys == 0 || *name < *step.name {
                    name.clone_into(&mut step.name);
                }
                step.calls += calls;
                step.journeys += u64::from(met.insert(key));
                step.self_time_ns = step.self_time_ns.saturating_add(self_time_ns);
                step.exclusive_time_ns = step.exclusive_time_ns.saturating_add(exclusive_time_ns);
            };
        let mut busy_ns: i64 = 0;
        for node in journey.nodes.iter().filter(|node| !node.missing) {
            let key = StepKey {
                service: node.service.clone(),
                label: node.label.clone(),
                target: node.target.clone(),
                inferred: !node.is_span,
            };
            let calls = u64::from(!node.is_duplicate());
            add(key, &node.name, calls, [node.self_time_ns, node.exclusive_time_ns]);
            busy_ns = busy_ns.saturating_add(node.self_time_ns);
        }
        let idle_ns = journey.end.since(journey.start).saturating_sub(busy_ns).max(0);
        if idle_ns > 0 {
            let key = StepKey { label: BETWEEN_STEPS.into(), inferred: true, ..StepKey::default() };
            add(key, BETWEEN_STEPS, 1, [idle_ns, 0]);
        }
        busy_ns + idle_ns
    }

    fn into_answer(self) -> Vec<TimeSpentStep> {
        let mut steps = Vec::from_iter(self.0);
        steps.sort_by_cached_key(|(key, step)| (Reverse(step.self_time_ns), key.clone()));
        let named = |(key, step): (StepKey, TimeSpentStep)| TimeSpentStep {
            service: key.service.to_string(),
            label: key.label.to_string(),
            target: key.target.as_deref().map(str::to_owned),
            inferred: key.inferred,
            ..step
        };
        steps.into_iter().map(named).collect()
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::model::SpanKind;
    use proptest::prelude::*;

    use super::*;
    use crate::stitch::test_records::{ODD_ROW_RANGES, Shop, odd_records, options, stitched_as};

    fn times_ms(shop: &Shop) -> Vec<(String, i64)> {
        let mut steps = Steps::default();
        steps.add(&shop.stitched());
        let steps = steps.into_answer().into_iter();
        steps.map(|step| (step.name, step.self_time_ns / 1_000_000)).collect()
    }

    #[track_caller]
    fn check(shop: &Shop, expected: &[(&str, i64)]) {
        let expected: Vec<_> =
            expected.iter().map(|(name, ms)| ((*name).to_owned(), *ms)).collect();
        assert_eq!(times_ms(shop), expected);
    }

    #[test]
    fn waiting_for_a_call_beside_a_span_is_no_time_of_that_span() {
        let mut shop = Shop::default();
        shop.span("gateway", SpanKind::SERVER, 1, 0, 0, 1_000);
        shop.span("gateway", SpanKind::INTERNAL, 2, 1, 1, 998);
        shop.span("gateway", SpanKind::CLIENT, 3, 1, 2, 999);
        shop.span("shop", SpanKind::SERVER, 4, 3, 5, 995);
        check(&shop, &[("shop 4", 990), ("gateway 3", 7), ("gateway 1", 2), ("gateway 2", 1)]);
    }

    #[test]
    fn parallel_calls_share_their_time_and_a_queue_is_a_step() {
        let mut shop = Shop::default();
        shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
        shop.span("web", SpanKind::CLIENT, 2, 1, 0, 100).span("web", SpanKind::CLIENT, 3, 1, 0, 40);
        shop.span("mail", SpanKind::CONSUMER, 4, 1, 300, 310);
        let busy = [("web 2", 80), ("web 3", 20), ("mail 4", 10), ("web 1", 0)];
        check(&shop, &[&[(BETWEEN_STEPS, 200)], &busy[..]].concat());
    }

    proptest! {
        #[test]
        fn the_steps_add_up_to_the_whole(rows in prop::collection::vec(ODD_ROW_RANGES, 1..40)) {
            let options = StitchOptions { corrected: true, ..options() };
            let journey = stitched_as(&odd_records(rows), options, Vec::new());
            let mut steps = Steps::default();
            let total_ns = steps.add(&journey);
            let parts_ns: i64 = steps.into_answer().iter().map(|step| step.self_time_ns).sum();
            prop_assert_eq!(parts_ns, total_ns);
            prop_assert_eq!(total_ns, journey.end.since(journey.start));
        }
    }
}
