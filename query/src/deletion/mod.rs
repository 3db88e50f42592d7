//! Removes data: the records of an id or a condition, and those that a new retention lets expire.
//!
//! A preview and its removal select their records with the same function.
//!
//! Alerts and span metrics *quote* records: they keep some of their texts. A deletion erases the
//! quotes that only the deleted records have.

mod marks;
mod quotes;

use needle_storage::model::{RecordId, Tenant};
use needle_storage::{Coverage, DeadLetter, ExpiringRecords, RetentionChange, Search};

use crate::engine::deletion::{DeleteRequest, FoundDeletion};
use crate::engine::{QueryEngine, blocking};
use crate::error::QueryError;
use crate::output::completeness::completeness;
use crate::response::{DOCTOR_SERVICE, DeleteAnswer, RecordsOfService, RetentionAnswer};
pub use marks::{DeletionMark, RetentionMark};
use quotes::QuoteEraser;

impl QueryEngine {
    /// Counts the records that a deletion would delete.
    pub async fn preview_deletion(
        &self,
        tenant: &Tenant,
        request: DeleteRequest,
        mark: Option<DeletionMark>,
    ) -> Result<DeleteAnswer, QueryError> {
        request.check()?;
        let until = mark.map_or(RecordId(u64::MAX), |mark| mark.until);
        let mut found = self.find_deletion(tenant, request, until, true).await?;
        self.complete_plan(tenant, &mut found, mark).await?;
        if found.answer.dead_letters > 0 {
            found.answer.notes.push(format!(
                "{} of the dead letters would be deleted too: the server cannot search them",
                found.answer.dead_letters
            ));
        }
        Ok(found.answer)
    }

    /// Deletes the records of a request that are accepted by now, or that a dry run has counted.
    pub async fn delete(
        &self,
        tenant: &Tenant,
        request: DeleteRequest,
        mark: Option<DeletionMark>,
    ) -> Result<DeleteAnswer, QueryError> {
        request.check()?;
        let is_by_id = matches!(request, DeleteRequest::Id(_));
        let mut until = mark.map_or(RecordId(u64::MAX), |mark| mark.until);
        if !is_by_id {
            until = until.min(self.store.prepare_list().await.map_err(QueryError::Storage)?);
        }
        // The texts may be the secret, so only a dry run shows them.
        let mut found = self.find_deletion(tenant, request.clone(), until, false).await?;
        if found.by_id.is_some() {
            until = until.min(self.store.prepare_list().await.map_err(QueryError::Storage)?);
            found = self.find_deletion(tenant, request, until, false).await?;
        }
        let letters = self.complete_plan(tenant, &mut found, mark).await?;

        let mut answer = found.answer.clone();
        let targets = [Some(found.records.clone()), found.by_id.clone()];
        let ranges = found.ranges.clone();
        let mut eraser = QuoteEraser::new(self.store.metadata(), tenant.clone(), found);
        // First, because a call that is repeated after a failure no longer finds the records.
        let store = self.store.clone();
        let mut erase = move || store.with_reserve(|| eraser.erase());
        let erase = blocking(move || erase().map(|()| erase)).await?;
        self.store.note_deletion(tenant, ranges).await;
        for records in targets.into_iter().flatten() {
            let deleted = self.store.delete(tenant, records).await.map_err(QueryError::Storage)?;
            answer.deleted += deleted.records;
            if is_by_id {
                answer.completeness = completeness(&deleted.coverage);
            }
        }
        self.journey_cache.clear();
        // Rules and scrapes may have quoted the records meanwhile.
        blocking(erase).await?;
        // Last, so that a refused deletion leaves them.
        self.store.delete_dead_letters(letters).await.map_err(QueryError::Storage)?;
        Ok(answer)
    }

    /// Checks the mark, selects the dead letters that go with the records, and completes the
    /// answer. Any letter of the tenant and the time range may have the deleted text.
    async fn complete_plan(
        &self,
        tenant: &Tenant,
        found: &mut FoundDeletion,
        mark: Option<DeletionMark>,
    ) -> Result<Vec<DeadLetter>, QueryError> {
        // A client may take `before` for a time, which as a record id would limit nothing.
        if mark.is_some_and(|mark| mark.until > found.snapshot.next_record_id()) {
            let hint = "nothing was deleted: no dry run gave this `before`: a time goes in `end`";
            return Err(QueryError::Parameter(hint.to_owned()));
        }

        let mut letters = Vec::new();
        if found.answer.services.iter().any(|it| it.service != DOCTOR_SERVICE) {
            let Search { start, end, .. } = found.search;
            letters = self.store.dead_letters(tenant).await.map_err(QueryError::Storage)?;
            letters.retain(|it| start <= Some(it.time) && end.is_none_or(|end| it.time < end));
        }

        if let Some(mark) = mark.filter(|_| !letters.is_empty()) {
            let changed = "nothing was deleted: the dead letters have changed: repeat the dry run";
            let counted = mark.counted(&letters);
            letters.truncate(counted.ok_or_else(|| QueryError::Parameter(changed.to_owned()))?);
        }

        found.answer.dead_letters = letters.len() as u64;
        found.answer.before = Some(DeletionMark::new(found.until, &letters).to_string());
        Ok(letters)
    }

    /// A number that changes when this node learns of a deletion.
    pub fn deletion_epoch(&self) -> u64 {
        self.store.deletion_epoch()
    }

    /// What the retention of the settings would delete, if it waits for a confirmation.
    pub async fn retention_change(&self) -> Result<RetentionAnswer, QueryError> {
        let change = self.store.retention_change(None).await.map_err(QueryError::Storage)?;
        Ok(change.map(retention_answer).unwrap_or_default())
    }

    /// Confirms the change of the retention that has this id, and returns what it deletes.
    pub async fn confirm_retention(
        &self,
        id: &str,
        mark: Option<RetentionMark>,
    ) -> Result<RetentionAnswer, QueryError> {
        let change = self.store.retention_change(mark.map(|mark| mark.time)).await;
        let Some(change) = change.map_err(QueryError::Storage)?.filter(|it| it.id == id) else {
            return Err(QueryError::Parameter(format!(
                "no change of the retention with the id {id:?} waits: read the present one again"
            )));
        };

        // While a change waits, the server accepts records of any age.
        if let Some(mark) = mark.filter(|mark| change.count() > mark.count) {
            return Err(QueryError::Parameter(format!(
                "nothing was confirmed: late records have raised the count from {} to {}: repeat \
                 the preview, or accept any count with `--yes` (in the API: without `preview`)",
                mark.count,
                change.count()
            )));
        }

        self.store.confirm_retention(&change).await.map_err(QueryError::Storage)?;
        Ok(retention_answer(change))
    }
}

fn retention_answer(change: RetentionChange) -> RetentionAnswer {
    let mark = RetentionMark { time: change.time, count: change.count() };
    let shown = |ExpiringRecords { tenant, service, count }| RecordsOfService {
        tenant: tenant.as_str().to_owned(),
        service,
        records: count,
    };
    RetentionAnswer {
        change: Some(change.id),
        preview: Some(mark.to_string()),
        matched: mark.count,
        services: change.records.into_iter().map(shown).collect(),
        oldest: change.oldest,
        newest: change.newest,
        notes: change.warnings,
        completeness: completeness(&Coverage { failures: change.failures, ..Coverage::default() }),
    }
}
