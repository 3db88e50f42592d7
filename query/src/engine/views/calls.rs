//! Answers what services call.

use needle_storage::model::Tenant;

use crate::engine::QueryEngine;
use crate::engine::deadline::AskedRange;
use crate::error::QueryError;
use crate::limits::CALL_ENTRIES_MAX;
use crate::response::{CallsAnswer, CallsRequest, Scope};
use crate::rollups::reader::Reader;
use crate::search::histogram::at_most;
use crate::services::calls;

impl QueryEngine {
    /// The calls among the spans of a scope, by their total time.
    pub async fn calls(
        &self,
        tenant: &Tenant,
        request: CallsRequest,
    ) -> Result<CallsAnswer, QueryError> {
        request.limit.map(|limit| at_most("limit", limit, CALL_ENTRIES_MAX)).transpose()?;
        let Scope { query, start, end } = request.scope.clone();
        let range = AskedRange::of(&query, start, end);
        self.answer_in_time("calls", tenant, range, move |context, start| {
            let predicate = context.select(&query, start, end)?.noting_skipped().stored()?;
            let cancelled = context.cancelled();
            let reader = Reader::new(&context.snapshot, &cancelled, (start, end));
            let mut answer = calls::answer(reader, &predicate, &request)?;
            // The query of a call begins with its service, which is often the whole scope.
            let scope = format!("{} ", query.records_text().trim());
            for call in answer.calls.iter_mut().filter(|call| !call.query.starts_with(&scope)) {
                call.query = request.scope.narrowed(&call.query)?.query.records_text().to_owned();
            }
            Ok(answer)
        })
        .await
    }
}
