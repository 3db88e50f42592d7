//! Decides whether a batch may be sent before the previous one is answered.
//!
//! Records with the same time, and those without one, are shown in the order in which the server
//! has accepted them. So two batches of lines overlap only if the times at their border differ.

use needle_ingest::{IngestSettings, Previewer};
use needle_storage::model::{RecordsView, UnixNanos};

use super::super::client::Parameters;
use super::{Batch, Target};

/// So many bytes at each end of a batch are decoded, in whole lines.
const BORDER_BYTES: usize = 8 << 10;

pub(super) struct BatchOrder {
    previewer: Previewer,
    /// The time of the last record of the previous batch, if it has one.
    last_time: Option<UnixNanos>,
}

impl BatchOrder {
    pub(super) fn new() -> BatchOrder {
        BatchOrder { previewer: Previewer::new(IngestSettings::default()), last_time: None }
    }

    /// Whether the records of the next batch have their order also if it overtakes the one before.
    pub(super) fn may_overtake(&mut self, batch: &Batch, parameters: &Parameters) -> bool {
        // OTLP has times in nanoseconds, and exporters send it in no order.
        if batch.target != Target::Lines {
            return true;
        }
        let lines = || batch.body.split_inclusive(|byte| *byte == b'\n');
        let head_bytes = lines().take(batch.head_lines as usize).map(<[u8]>::len).sum();
        let (head, rest) = batch.body.split_at(head_bytes);
        let lines = || rest.split_inclusive(|byte| *byte == b'\n');
        let (first, last) = (border_bytes(lines()), border_bytes(lines().rev()));
        let times = |lines: &[u8]| self.times_of([head, lines].concat(), parameters);
        let (first, last) = (times(&rest[..first]).0, times(&rest[rest.len() - last..]).1);
        std::mem::replace(&mut self.last_time, last).zip(first).is_some_and(|(a, b)| a != b)
    }

    /// The own times of the first and the last record in some lines.
    fn times_of(
        &self,
        lines: Vec<u8>,
        parameters: &Parameters,
    ) -> (Option<UnixNanos>, Option<UnixNanos>) {
        let request = Target::Lines.request(lines, parameters);
        let Ok(preview) = self.previewer.preview(request) else { return (None, None) };
        let view = RecordsView::new(preview.decoded.signal, &preview.decoded.records);
        let time = |row: usize| {
            let common = view.record(row).common().clone();
            common.original_time.is_none().then_some(common.time)
        };
        view.len().checked_sub(1).map_or((None, None), |last| (time(0), time(last)))
    }
}

fn border_bytes<'a>(lines: impl Iterator<Item = &'a [u8]>) -> usize {
    let mut bytes = 0;
    for line in lines {
        bytes += line.len();
        if bytes >= BORDER_BYTES {
            break;
        }
    }
    bytes
}
