//! Looks up the producer of each consumer that only links to it. The producer is in another
//! journey, which a sample or the query of the client may lack.

use std::collections::HashMap;

use needle_storage::model::labels::{Derived, LabelSourceReader, target_keys};
use needle_storage::model::{IdTerm, SpanId, SpanKind, UnixNanos, column};
use needle_storage::{Coverage, IdScan, ReadError};

use super::causes::{Call, Name, Names, Request};
use crate::journey::bulk::BulkReader;
use crate::response::TargetKind;

const COLUMNS: [&str; 6] = [
    column::RECORD_ID,
    column::SERVICE_NAME,
    column::SPAN_ID,
    column::KIND,
    column::NAME,
    column::DURATION,
];

/// Gives these consumers the messages that they have received.
pub(super) fn add_linked(
    reader: &impl BulkReader,
    names: &mut Names,
    requests: &mut [Request],
) -> Result<Coverage, ReadError> {
    let visits = requests.iter_mut().flat_map(|request| &mut request.visits);
    let consumers = Vec::from_iter(visits.filter(|it| it.link.is_some() && it.call.is_none()));
    if consumers.is_empty() {
        return Ok(Coverage::default());
    }
    let mut messages: HashMap<SpanId, Option<Call>, ahash::RandomState> =
        consumers.iter().filter_map(|consumer| Some((consumer.link?, None))).collect();
    let scan = IdScan {
        terms: &Vec::from_iter(messages.keys().copied().map(IdTerm::of_span)),
        except: UnixNanos::MIN..UnixNanos::MIN,
        columns: &COLUMNS,
        attributes: &Vec::from_iter(target_keys()),
    };
    let cancelled = || reader.is_cancelled();
    let coverage = reader.snapshot().scan_by_ids(&scan, &cancelled, &mut |view, rows, _| {
        let sources = LabelSourceReader::new(view);
        for row in rows.iter().map(|row| *row as usize) {
            let id = view.span_id(row).filter(|_| view.kind(row) == Some(SpanKind::PRODUCER));
            let Some(message) = id.and_then(|id| messages.get_mut(&id)) else { continue };
            let target = sources.get(row).get(Derived::Target);
            *message = Some(Call {
                service: names.of(view.service(row)),
                target: target.map_or(Name::NONE, |target| names.target(&target)),
                target_kind: Some(TargetKind::Queue),
                record: (view.record_id(row), view.time(row)),
                is_message: true,
                duration_ns: view.duration_ns(row).unwrap_or(0),
                ..Call::default()
            });
        }
    })?;
    for consumer in consumers {
        consumer.call = consumer.link.and_then(|id| messages[&id]).map(|call| {
            let gap_ns = consumer.record.1.since(call.record.1).saturating_sub(call.duration_ns);
            Call { gap_ns: gap_ns.max(0), ..call }
        });
    }
    Ok(coverage)
}
