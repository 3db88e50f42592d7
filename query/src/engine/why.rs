//! Finds the root causes of incidents.

use std::ops::Range;

use needle_storage::model::{Tenant, UnixNanos};

use super::QueryEngine;
use super::context::QueryContext;
use super::report::Answer;
use crate::analysis::{self, Budget, Diagnosis, Source};
use crate::error::{QueryError, in_order};
use crate::language::Query;
use crate::limits::WHY_RECORDS_MAX;
use crate::response::{WhyAnswer, WhyRequest};

impl QueryEngine {
    /// The root causes of the incidents of a time range.
    pub async fn why(&self, tenant: &Tenant, request: WhyRequest) -> Result<WhyAnswer, QueryError> {
        self.why_within(tenant, request, Budget(WHY_RECORDS_MAX)).await
    }

    pub(crate) async fn why_within(
        &self,
        tenant: &Tenant,
        request: WhyRequest,
        budget: Budget,
    ) -> Result<WhyAnswer, QueryError> {
        self.answer("why", tenant, move |context| {
            Ok(diagnose(context, request.clone(), budget)?.answer)
        })
        .await
    }

    /// The causes with their hurt requests.
    pub(crate) async fn diagnose(
        &self,
        tenant: &Tenant,
        request: WhyRequest,
    ) -> Result<Diagnosis, QueryError> {
        let budget = Budget(WHY_RECORDS_MAX);
        self.answer("why", tenant, move |context| diagnose(context, request.clone(), budget)).await
    }
}

impl Answer for Diagnosis {
    fn annotations(&mut self) -> super::report::Annotations<'_> {
        self.answer.annotations()
    }
}

fn diagnose(
    context: &QueryContext,
    mut request: WhyRequest,
    budget: Budget,
) -> Result<Diagnosis, QueryError> {
    in_order(request.start, request.end)?;
    let scope = analysis::scope_of(&request.query);
    if let Some((filter, note)) = analysis::without_outcomes(&request.query.filter) {
        context.report.add_notes(vec![note.to_owned()]);
        request.query.filter = filter;
    }
    let now = UnixNanos::now();
    let periods = analysis::periods(&request, context.snapshot.time_bounds(), now)?;
    let all = || periods.others.iter().chain([&periods.range]);
    let (start, end) = (all().map(|it| it.start).min(), all().map(|it| it.end).max());
    let predicate = context.select(&request.query, start, end)?.noting_skipped().stored()?;
    let select = &|query: &Query, time: &Range<UnixNanos>| {
        context.unreported().select(query, Some(time.start), Some(time.end))?.stored()
    };
    let source = Source {
        reader: context,
        predicate,
        scope,
        select,
        budget,
        now,
        is_late: &|| context.is_late(),
    };
    let mut diagnosis = analysis::why(&source, periods)?;
    let answer = &mut diagnosis.answer;
    if answer.requests == 0 {
        answer.notes.extend(context.notes(&request.query, &source.predicate, (start, end), true));
    }
    Ok(diagnosis)
}
