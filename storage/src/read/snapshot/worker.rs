//! Runs the part of a [shared scan](super::shared) that another node has sent.

use std::time::Instant;

use super::counts::fields::FieldScan;
use super::counts::known_fields::KnownFields;
use super::shared::row_transfer::RowRequest;
use super::shared::{Request, Response, SharedScan};
use super::{Histogram, RecordSets, Search, Snapshot, TemplateScan};

impl Snapshot {
    /// The response to the request of a scan with this name. It reads the records of the request
    /// with the caches of this snapshot.
    pub fn scan_for_peer(
        &self,
        name: &str,
        request: &[u8],
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, String> {
        match name {
            Search::NAME => self.respond::<Search>(request, cancelled),
            Histogram::NAME => self.respond::<Histogram>(request, cancelled),
            FieldScan::NAME => self.respond::<FieldScan>(request, cancelled),
            TemplateScan::NAME => self.respond::<TemplateScan>(request, cancelled),
            RecordSets::NAME => self.respond::<RecordSets>(request, cancelled),
            KnownFields::NAME => self.respond::<KnownFields>(request, cancelled),
            RowRequest::NAME => {
                let request = serde_json::from_slice::<RowRequest<'_>>(request);
                request.map_err(|error| error.to_string())?.respond(self, cancelled)
            }
            _ => Err(format!("this version has no scan {name:?}")),
        }
    }

    fn respond<S: SharedScan>(
        &self,
        request: &[u8],
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, String> {
        let Request::<S> { scan, part, timeout } =
            serde_json::from_slice(request).map_err(|error| error.to_string())?;
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        let part = self.with_part(part, false).until(deadline);
        let (answer, coverage) = scan.answer(&part, cancelled).map_err(|it| it.to_string())?;
        // The caller may be able to read what this node cannot, and otherwise reports it.
        let answer = answer.filter(|_| coverage.shards_failed() == 0);
        let unread_objects = part.unread_objects.lock().clone();
        let response = Response { answer, covered: coverage.covered, unread_objects };
        Ok(serde_json::to_vec(&response).expect("its maps have text keys"))
    }
}
