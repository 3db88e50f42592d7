//! Finds the records whose journey may contain one of a few seeds.
//!
//! Ids are followed from the seeds as for their own journeys, and also backwards: to the ids that
//! may be read as one of theirs. A hub is not followed, but it opens a journey of all its records,
//! so a seed that has a hub may be in the journey of any of these.

use std::collections::{BTreeSet, HashSet};

use needle_sql::steps::Seeds;
use needle_storage::model::{CanonicalId, SpanId};
use needle_storage::predicate::RecordSet;
use needle_storage::{Coverage, ReadError};

use super::groups::{Verdicts, judge};
use super::id_graph::{IdGraph, Key};
use super::load::{Loader, Rows};
use super::reader::{BulkReader, Reading};
use crate::limits::{BULK_SEEDS_FEW, CLOSE_ROUNDS_MAX};
use crate::stitch::RecordBits;

/// At least the records whose journey contains a seed; `None` if no index finds them all.
pub(crate) fn reaching(
    reader: &impl BulkReader,
    wanted: &Seeds,
) -> Result<Option<(RecordSet, Coverage)>, ReadError> {
    let (read, mut seeds) = (Reading::new(reader), RecordBits::default());
    let mut loader = Loader::new(&read, &mut seeds, reader.graph_bytes_max(), false);
    if !loader.scan(wanted, Rows::Seeds, BULK_SEEDS_FEW)? {
        return Ok(None);
    }
    let graph = &mut loader.graph;
    // A list joins nothing, but it is in the journey of each of its ids.
    let of_seeds = 0..graph.keys.len() as u32;
    let of_seeds: Vec<u32> = of_seeds.filter(|key| graph.key(*key).1.is_carried).collect();
    of_seeds.iter().for_each(|key| graph.follow(*key));
    for _ in 0..CLOSE_ROUNDS_MAX {
        if !loader.close()? {
            return Ok(None);
        }
        follow_backwards(&mut loader.graph);
        if loader.graph.is_closed() {
            break;
        }
    }
    let (graph, mut verdicts) = (loader.graph, Verdicts::default());
    judge(&read, &graph, &mut verdicts)?;
    let has_hub = of_seeds.iter().any(|key| graph.key(*key).1.is_crowded());
    if has_hub
        || !graph.is_closed()
        || verdicts.values().any(|is_hub| !is_hub)
        || may_be_cut(&graph)
    {
        return Ok(None);
    }
    let records = graph.records.iter().map(|record| (record.record_id, record.time)).collect();
    Ok(Some((records, read.finish())))
}

/// Follows the ids that may be read as an id or a span id of the reached records.
fn follow_backwards(graph: &mut IdGraph) {
    let is_reached = |set: u32| graph.sets[set as usize].is_reached;
    let records = graph.records.iter().filter(|record| is_reached(record.set));
    let spans = records.filter_map(|record| SpanId::from_bytes(&record.span_id.0));
    let sets = (0..graph.sets.len() as u32).filter(|set| is_reached(*set));
    let own = sets.flat_map(|set| graph.raw(set).texts());
    let texts: BTreeSet<String> = spans.map(|id| id.to_string()).chain(own).collect();
    for other in texts.iter().flat_map(|text| CanonicalId::read_as(text)) {
        let key = graph.intern(Key::Id(other));
        graph.want(key);
    }
}

/// Whether an id of 64 bits may be the low half of a request id. No index finds such a one.
fn may_be_cut(graph: &IdGraph) -> bool {
    let whole = graph.variants.iter().filter(|(id, _)| graph.key(*id).1.is_carried);
    let halves: HashSet<u32> = whole.map(|(_, half)| *half).collect();
    (0..).zip(&graph.keys).any(|(number, (key, state))| {
        let is_random = matches!(key, Key::Id(CanonicalId::Short(bytes)) if bytes[..2] != [0; 2]);
        is_random && state.is_carried && !halves.contains(&number)
    })
}
