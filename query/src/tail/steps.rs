//! Runs the steps of a query on the events of a tail.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use needle_storage::DerivedRow;
use needle_storage::model::{Record, RecordId};
use tokio::time::Instant;

use super::cursor_of;
use crate::error::QueryError;
use crate::limits::TAIL_BATCH_RECORDS;
use crate::response::TailEvent;

/// Makes the rows of some records. Blocks.
pub(crate) type RowMaker = dyn Fn(&[Record]) -> Result<Vec<DerivedRow>, QueryError> + Send + Sync;

/// The events with the rows of each record instead of the record.
pub(crate) fn with_steps(
    events: impl Stream<Item = TailEvent> + Send + 'static,
    steps: Arc<RowMaker>,
    heartbeat: Duration,
) -> impl Stream<Item = TailEvent> + Send + 'static {
    let mut last_event = Instant::now();
    let derived = events.ready_chunks(TAIL_BATCH_RECORDS).then(move |events| {
        let (steps, cursor) = (steps.clone(), events.last().map(cursor_of));
        let derived = tokio::task::spawn_blocking(move || derive(events, steps.as_ref()));
        async move {
            let failed = |error: &_| tracing::error!(%error, "a tail ended: its steps failed");
            Some((derived.await.inspect_err(failed).ok()?, cursor?))
        }
    });
    let derived = derived.take_while(|chunk| std::future::ready(chunk.is_some()));
    derived.filter_map(std::future::ready).flat_map(move |(mut events, cursor)| {
        // While the steps drop every record, the tail before them sends no heartbeats.
        if events.is_empty() && last_event.elapsed() >= heartbeat {
            events.push(TailEvent::Heartbeat { cursor });
        }
        if !events.is_empty() {
            last_event = Instant::now();
        }
        futures::stream::iter(events)
    })
}

/// Records on which the steps fail, as they do without memory, are reported as a gap.
fn derive(events: Vec<TailEvent>, steps: &RowMaker) -> Vec<TailEvent> {
    let records = events.iter().filter_map(|event| match event {
        TailEvent::Record { record, .. } => Some(record.record().clone()),
        TailEvent::Gap { .. } | TailEvent::Heartbeat { .. } => None,
    });
    let records: Vec<Record> = records.collect();
    if records.is_empty() {
        return events;
    }
    let rows = match steps(&records) {
        Ok(rows) => rows,
        Err(error) => {
            tracing::warn!(%error, "a tail skipped records: its steps failed");
            return Vec::from_iter(gap(&events));
        }
    };
    let mut by_record: HashMap<RecordId, Vec<DerivedRow>> = HashMap::new();
    rows.into_iter().for_each(|row| by_record.entry(row.record_id).or_default().push(row));
    let mut derived = Vec::new();
    for event in events {
        let TailEvent::Record { record, cursor } = event else {
            derived.push(event);
            continue;
        };
        let record_id = record.record().common().record_id;
        let rows = by_record.remove(&record_id).unwrap_or_default();
        for (at, row) in rows.iter().enumerate() {
            // A client that resumes between the rows of a record gets all of them again.
            let cursor = if at + 1 == rows.len() { cursor } else { record_id };
            let record = Arc::new(row.applied_to(record.record().clone()).into());
            derived.push(TailEvent::Record { record, cursor });
        }
    }
    derived
}

/// One gap for all of these events.
fn gap(events: &[TailEvent]) -> Option<TailEvent> {
    let skipped = events.iter().map(|event| match event {
        TailEvent::Record { .. } => 1,
        TailEvent::Gap { skipped, .. } => *skipped,
        TailEvent::Heartbeat { .. } => 0,
    });
    Some(TailEvent::Gap { skipped: skipped.sum(), cursor: cursor_of(events.last()?) })
}
