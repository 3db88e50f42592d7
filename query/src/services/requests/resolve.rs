//! Replaces `is:request` and `is:failed` by conditions that storage can test record by record.

use std::sync::Arc;

use needle_storage::predicate::{Field, Predicate};

use super::sources::find;
use super::{Batch, census};
use crate::error::QueryError;
use crate::limits::REQUESTS_LISTED_MAX;
use crate::rollups::reader::Reader;

/// The requests in a time range.
#[derive(Debug)]
pub(crate) struct Resolved {
    all: Predicate,
    failed: Predicate,
    /// On access lines that differ from them.
    pub(crate) note: Option<String>,
}

/// Finds the requests among the records that `filter` may match.
pub(crate) fn resolve(reader: &Reader<'_>, filter: &Predicate) -> Result<Resolved, QueryError> {
    let census = census(reader, &services_of(filter))?;
    let mut listed = Vec::new();
    let sources = find(reader, &census, &mut |batch: Batch| {
        let requests = batch.into_iter().flat_map(|(_, requests)| requests);
        listed.extend(requests.map(|request| (request.record_id, request.time, request.failed)));
        if listed.len() > REQUESTS_LISTED_MAX {
            return Err(QueryError::TooLarge(format!(
                "is:request finds more than {REQUESTS_LISTED_MAX} requests of services without \
                 server spans or access lines: use a shorter time range, or name a service"
            )));
        }
        Ok(())
    })?;
    let requests = |only_failed: bool| {
        let lines = sources.access_lines().map(|lines| {
            let failed = only_failed.then_some(Predicate::HasFailedResponse);
            Predicate::And(std::iter::once(lines).chain(failed).collect())
        });
        let wanted = listed.iter().filter(|(_, _, failed)| *failed || !only_failed);
        let records = wanted.map(|(record_id, time, _)| (*record_id, *time));
        let among = (!listed.is_empty()).then(|| Predicate::Among(Arc::new(records.collect())));
        // The first alternative matches nothing. It tells that no user wrote the others.
        let known =
            [Predicate::IsRequest { failed: only_failed }, sources.server_spans(only_failed)];
        Predicate::Or(known.into_iter().chain(lines).chain(among).collect())
    };
    Ok(Resolved { all: requests(false), failed: requests(true), note: sources.note })
}

impl Resolved {
    /// Replaces each `is:request` and `is:failed`.
    pub(crate) fn apply(&self, predicate: &mut Predicate) {
        match predicate {
            _ if is_resolved(predicate) => {}
            Predicate::And(all) | Predicate::Or(all) => {
                all.iter_mut().for_each(|inner| self.apply(inner));
            }
            Predicate::Not(inner) => self.apply(inner),
            Predicate::IsRequest { failed: false } => *predicate = self.all.clone(),
            Predicate::IsRequest { failed: true } => *predicate = self.failed.clone(),
            _ => {}
        }
    }
}

/// Whether a condition of a resolved query stands for `is:request` or `is:failed`.
pub(crate) fn is_resolved(predicate: &Predicate) -> bool {
    matches!(predicate, Predicate::Or(any)
        if matches!(any.as_slice(), [Predicate::IsRequest { .. }, ..]))
}

/// The conditions of a filter that select whole services.
fn services_of(filter: &Predicate) -> Predicate {
    match filter {
        _ if is_on_service(filter) => filter.clone(),
        Predicate::And(all) => Predicate::And(all.iter().map(services_of).collect()),
        Predicate::Or(any) => Predicate::Or(any.iter().map(services_of).collect()),
        _ => Predicate::All,
    }
}

/// Whether a filter tests nothing but the service.
pub(super) fn is_on_service(predicate: &Predicate) -> bool {
    !predicate.has_test(|test| {
        !matches!(test, Predicate::All | Predicate::Field { field: Field::Service, .. })
    })
}
