//! Lets a command read its input one batch at a time, in constant space.

use std::ops::{ControlFlow, Range};

use jiff::Timestamp;
use needle_ingest::BodyFilter;

use super::{Files, Loaded, TemporaryServer, Wanted};
use crate::cli::client::Client;
use crate::cli::send::{Import, Imported};

/// Asks a server that has only the records of one batch. It gets their ids.
type ReadBatch<'r> = dyn FnMut(&Client, Range<u64>) -> anyhow::Result<ControlFlow<()>> + 'r;

#[derive(Debug, thiserror::Error)]
#[error("the command needs no further batch")]
struct NoFurtherBatch;

impl Files {
    /// Calls `read` for each batch as it arrives. Call it before the first client, whose server
    /// then has the last batch.
    pub(crate) fn for_each_batch(&self, read: &mut ReadBatch<'_>) -> anyhow::Result<()> {
        let begun = Timestamp::now();
        let import = Import::new(&self.arguments, self.flags.zone.clone(), self.flags.is_quiet)?;
        let filter = match self.wanted.get() {
            Some(Wanted::Matches(predicate)) => BodyFilter::of(predicate),
            _ => None,
        };
        let server = TemporaryServer::start(self.purpose)?;
        let client = server.client(None);

        let mut batches = 0;
        let outcome = import.read_arriving(&client, filter.as_ref(), &mut |send| {
            batches += 1;
            server.clear()?;
            let first = server.retention().next_record();
            send()?;
            let record_ids = first..server.retention().next_record();
            let is_done = !record_ids.is_empty() && read(&client, record_ids)?.is_break();
            if is_done { Err(NoFurtherBatch.into()) } else { Ok(()) }
        });
        let mut imported = match outcome {
            Err(error) if error.is::<NoFurtherBatch>() => Imported::default(),
            outcome => outcome?,
        };

        imported.has_skipped |= batches > 1;
        let period = begun..Timestamp::now();
        self.loaded.get_or_init(|| Ok(Loaded { server, import, imported, period }));
        Ok(())
    }
}
