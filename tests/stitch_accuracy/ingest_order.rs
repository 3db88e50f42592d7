//! The same records arrive in any order, in any batches, flushed and merged at any time: the
//! journeys are the same.

use needle_query::Journey;
use needle_storage::model::{ORIGINAL_KEY, Record, RecordId, Value};

use crate::random::Random;
use crate::scenarios::requests;
use crate::services::Fleet;
use crate::test_store::Town;
use crate::wire::{self, Sent};

const REQUESTS: u64 = 60;
const CLOCK_ERROR_NS: u64 = 100_000_000;

/// Asks for the same journeys after the same records arrived otherwise, so many times.
pub(crate) fn hold(seed: u64, rounds: u64) {
    let fleet = Fleet::of(seed, CLOCK_ERROR_NS);
    let mut requests = requests(&fleet, seed, REQUESTS);
    let mut sent: Vec<Sent> =
        requests.iter_mut().flat_map(|(_, graph)| wire::records(graph)).collect();
    sent.sort_by_key(|sent| sent.at);
    let ids: Vec<String> = requests
        .iter()
        .map(|(_, graph)| crate::conventions::spellings(&graph.passed_to(0)).swap_remove(0))
        .collect();
    let in_order = Town::new();
    wire::bodies(&fleet, &sent).into_iter().for_each(|body| in_order.take(body));
    for round in 0..rounds {
        let mut random = Random::of(seed, round);
        let otherwise = settle(&fleet, sent.clone(), &mut random);
        for id in &ids {
            for inferred in [true, false] {
                let (expected, told) =
                    (in_order.journey_with(id, inferred), otherwise.journey_with(id, inferred));
                assert_eq!(
                    canonical(told),
                    canonical(expected),
                    "SEED={seed}, round {round}, {id}, inferred: {inferred}"
                );
            }
        }
    }
}

/// Shuffled, in batches of any size, flushed and merged now and then.
fn settle(fleet: &Fleet, mut sent: Vec<Sent>, random: &mut Random) -> Town {
    for last in (1..sent.len()).rev() {
        sent.swap(last, random.below(last as u64 + 1) as usize);
    }
    let town = Town::new();
    let mut rest = sent.as_slice();
    while !rest.is_empty() {
        let (batch, others) = rest.split_at(random.between(1, 200).min(rest.len() as u64) as usize);
        wire::bodies(fleet, batch).into_iter().for_each(|body| town.take(body));
        rest = others;
        match random.below(12) {
            0..3 => town.flush(),
            3 => {
                town.flush();
                town.merge();
            }
            _ => {}
        }
    }
    town
}

/// All of a journey but what arrival gives: the numbers of records, how many shards were read, and
/// the order of lines of one node that were written at the same time, which stand as they arrived.
fn canonical(journey: Option<Journey>) -> String {
    let mut journey = journey.expect("the id is carried");
    journey.head.completeness.shards_searched = 0;
    for node in &mut journey.nodes {
        node.span.iter_mut().for_each(|span| span.common.record_id = RecordId(0));
        for log in &mut node.logs {
            forget_number(&mut log.record);
            forget_layout(&mut log.record);
        }
        node.logs.sort_by_cached_key(|log| (log.record.common().time, format!("{log:?}")));
    }
    format!("{journey:#?}")
}

/// Each batch here learns a layout of its own, which decides where the head of a plain line ends.
/// The line, its time, its level, its ids and its place in the tree must not depend on that.
fn forget_layout(record: &mut Record) {
    let Record::Log(log) = record else { return };
    let is_plain_line =
        |(key, line): &(String, Value)| key == ORIGINAL_KEY && line.text().contains(" INFO ");
    if log.common.attributes.iter().any(is_plain_line) {
        log.common.attributes.retain(is_plain_line);
        (log.body, log.message_place) = (None, None);
    }
}

fn forget_number(record: &mut Record) {
    match record {
        Record::Log(log) => log.common.record_id = RecordId(0),
        Record::Span(span) => span.common.record_id = RecordId(0),
    }
}
