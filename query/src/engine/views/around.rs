//! Finds a record, and the records around it that come from the same file, pod or host.

use std::sync::Arc;

use needle_storage::Search;
use needle_storage::model::{Attributes, Record, RecordId, Tenant, conventions};
use needle_storage::predicate::Predicate;

use super::field_values::first_text;
use crate::engine::QueryEngine;
use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::language::{Query, listed};
use crate::output::completeness::completeness;
use crate::response::{ContextAnswer, ContextRequest, RecordSource};

/// The fields of a source. Except for a file, they are names of conventions.
type Names = &'static [&'static str];

const FILE: Names = &["log.file.path", "log.file.name"];
const POD: Names = &["pod"];
const NAMESPACE: Names = &["namespace"];
const INSTANCE: Names = &["instance"];
const HOST: Names = &[conventions::HOST.standard[0], "hostname"];
const SERVICE: Names = &["service"];

/// Each source, the narrowest first: its field, and the fields within which its name is unique.
const SOURCES: [(&str, Names, &[Names]); 5] = [
    ("file", FILE, &[POD, HOST]),
    ("pod", POD, &[NAMESPACE]),
    ("instance", INSTANCE, &[SERVICE]),
    ("host", HOST, &[]),
    ("service", SERVICE, &[]),
];

impl QueryEngine {
    /// A record with those around it; `None` if it does not exist.
    pub async fn context(
        &self,
        tenant: &Tenant,
        request: ContextRequest,
    ) -> Result<Option<ContextAnswer>, QueryError> {
        self.run("context", tenant, move |context| around(&context, &request)).await
    }
}

fn around(
    context: &QueryContext,
    request: &ContextRequest,
) -> Result<Option<ContextAnswer>, QueryError> {
    let (record_id, time) = (RecordId(request.record_id), request.time);
    let predicate = Predicate::Among(Arc::new([(record_id, time)].into_iter().collect()));
    let itself =
        Search { predicate, start: None, end: None, ascending: true, after: None, limit: 1 };
    let mut found = context.snapshot.search(&itself, &context.cancelled())?;
    let Some(record) = found.records.pop().filter(|record| record.common().time == time) else {
        let reasons = found.coverage.failures;
        let unread =
            QueryError::IdNotSearched { id: record_id.0.to_string(), reasons: reasons.clone() };
        return if reasons.is_empty() { Ok(None) } else { Err(unread) };
    };
    let names = [FILE, POD, NAMESPACE, INSTANCE, HOST, SERVICE].concat();
    let fields = context.fields_of(std::slice::from_ref(&record), &names)?.concat();
    let sources = sources(&record, &fields);
    let is_wanted =
        |source: &&RecordSource| request.same.as_ref().is_none_or(|it| *it == source.same);
    let Some(RecordSource { same, query, .. }) = sources.iter().find(is_wanted).cloned() else {
        let known = Vec::from_iter(sources.iter().map(|source| source.same.as_str())).join(", ");
        let same = request.same.as_deref().unwrap_or_default();
        return Err(QueryError::Parameter(format!("same is {same:?}: this record has {known}")));
    };

    let mut filter = Query::parse(&query)?.filter;
    if let Some(within) = &request.within {
        let within = Query::parse_filter(within)
            .map_err(|problem| QueryError::Parameter(format!("within is invalid: {problem}")))?;
        filter = Predicate::And(vec![filter, within.predicate().clone()]);
    }

    // All records share one page. So that a client gets on, it has at least one beside this one.
    let page_bytes_max = context.snapshot.page_bytes_max();
    let wanted = usize::from(request.before > 0) + usize::from(request.after > 0);
    let side_bytes_max = page_bytes_max.saturating_sub(record.page_bytes()) / wanted.max(1);
    let sides = context.snapshot.with_smaller_pages(side_bytes_max);
    let (mut bytes, mut has_others) = (record.page_bytes(), false);
    let mut side = |ascending, count: usize| -> Result<_, QueryError> {
        let (predicate, after, limit) = (filter.clone(), Some((time, record_id)), count.max(1));
        let search = Search { predicate, start: None, end: None, ascending, after, limit };
        let page = sides.search(&search, &context.cancelled())?;
        found.coverage.include(page.coverage);
        let own_bytes: usize = page.records.iter().map(Record::page_bytes).sum();
        if count == 0 || (has_others && bytes + own_bytes > page_bytes_max) {
            return Ok((Vec::new(), page.more || !page.records.is_empty()));
        }
        (bytes, has_others) = (bytes + own_bytes, has_others || !page.records.is_empty());
        context.snapshot.hold_records(bytes)?;
        Ok((page.records, page.more))
    };
    let (mut before, more_before) = side(false, request.before)?;
    let (after, more_after) = side(true, request.after)?;
    before.reverse();
    let completeness = completeness(&found.coverage);
    Ok(Some(ContextAnswer {
        record,
        before,
        after,
        more_before,
        more_after,
        same,
        sources,
        completeness,
    }))
}

fn sources(record: &Record, fields: &Attributes) -> Vec<RecordSource> {
    let kind = if matches!(record, Record::Log(_)) { "kind:log" } else { "kind:span" };
    let condition = |names: &Names| match first_text(fields, names) {
        Some((name, value)) => Some(format!("{name}:{}", listed(&value))),
        None => (*names == SERVICE).then(|| "-service:*".to_owned()),
    };
    let source = |(same, names, within): (&'static str, Names, &[Names])| {
        let own = condition(&names)?;
        let all = [kind.to_owned(), own].into_iter().chain(within.iter().filter_map(condition));
        let value = first_text(fields, names).unwrap_or_default().1;
        let within = within.iter().filter_map(|names| Some(first_text(fields, names)?.1)).collect();
        Some(RecordSource {
            same: same.to_owned(),
            value,
            within,
            query: Vec::from_iter(all).join(" "),
        })
    };
    // A record without an instance of its own has its pod or its host as that.
    let places = [POD, HOST].map(|names| first_text(fields, names).map(|(_, value)| value));
    let is_new =
        |it: &RecordSource| it.same != "instance" || !places.contains(&Some(it.value.clone()));
    SOURCES.into_iter().filter_map(source).filter(is_new).collect()
}
