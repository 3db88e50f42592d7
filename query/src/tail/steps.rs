//! Runs the steps of a query on the events of a tail.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use needle_sql::MemoryCharge;
use needle_storage::DerivedRow;
use needle_storage::model::{Record, RecordId};
use tokio::time::Instant;

use super::cursor_of;
use crate::error::QueryError;
use crate::limits::TAIL_BATCH_RECORDS;
use crate::response::{TailCursor, TailEvent};

/// Makes the rows of some records, and charges their memory. Blocks.
pub(crate) type RowMaker =
    dyn Fn(&[Record]) -> Result<(Vec<DerivedRow>, MemoryCharge), QueryError> + Send + Sync;

/// Events that are made when they are sent, because each row gets a copy of its record.
type Derived = Box<dyn Iterator<Item = TailEvent> + Send>;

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
        let heartbeat =
            (last_event.elapsed() >= heartbeat).then_some(TailEvent::Heartbeat { cursor });
        let first = events.next().or(heartbeat);
        if first.is_some() {
            last_event = Instant::now();
        }
        futures::stream::iter(first.into_iter().chain(events))
    })
}

/// Records on which the steps fail, as they do without memory, are reported as a gap.
fn derive(events: Vec<TailEvent>, steps: &RowMaker) -> Derived {
    let records = events.iter().filter_map(|event| match event {
        TailEvent::Record { record, .. } => Some(record.record().clone()),
        TailEvent::Gap { .. } | TailEvent::Heartbeat { .. } => None,
    });
    let records: Vec<Record> = records.collect();
    if records.is_empty() {
        return Box::new(events.into_iter());
    }
    let (rows, charge) = match steps(&records) {
        Ok(rows) => rows,
        Err(error) => {
            tracing::warn!(%error, "a tail skipped records: its steps failed");
            return Box::new(gap(&events).into_iter());
        }
    };
    let mut by_record: HashMap<RecordId, Vec<DerivedRow>> = HashMap::new();
    rows.into_iter().for_each(|row| by_record.entry(row.record_id).or_default().push(row));
    Box::new(events.into_iter().flat_map(move |event| -> Derived {
        let _held = &charge;
        let TailEvent::Record { record, cursor } = event else {
            return Box::new(std::iter::once(event));
        };
        let record_id = record.record().common().record_id;
        let rows = by_record.remove(&record_id).unwrap_or_default();
        let count = rows.len();
        Box::new(rows.into_iter().enumerate().map(move |(at, row)| {
            let between = TailCursor { rows_sent: at + 1, ..record_id.into() };
            let cursor = if at + 1 == count { cursor } else { between };
            let record = Arc::new(row.applied_to(record.record().clone()).into());
            TailEvent::Record { record, cursor }
        }))
    }))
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
