//! Answers requests for journeys and for lists of them, page by page.
//!
//! A cursor names the records of the first page: those below a record id. Any node stitches them to
//! the same tree. If some of them are gone or unreadable, the tree has another digest than the
//! cursor, and the node refuses the page.

use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::{RecordId, Tenant, UnixNanos};
use needle_storage::predicate::{IdKind, Predicate, pasted_ids};

use super::QueryEngine;
use super::context::QueryContext;
use super::visible::note_filter;
use crate::error::QueryError;
use crate::journey::background::{self, KindFilter};
use crate::journey::cache::{CacheKey, CachedJourney, JourneyCache};
use crate::journey::{JourneyOutline, JourneyPage};
use crate::journey::{first_error, list, mentions, neighbor_clocks, slowest};
use crate::limits::{JOURNEY_WHOLE_MAX, MENTIONS_PAGE_SHARE};
use crate::response::cursor::{self, CursorTree, JourneySnapshot};
use crate::response::{
    Journey, JourneyCounts, JourneyRequest, JourneysAnswer, Order, Scope, SearchRequest,
};
use crate::rollups::reader::Reader;
use crate::search;
use crate::services::requests::{has_id, served_by_spans};
use crate::stitch::StitchOptions;

impl QueryEngine {
    /// A page of the journey of an id, or `None` if no record carries the id.
    pub async fn journey(
        &self,
        tenant: &Tenant,
        request: JourneyRequest,
    ) -> Result<Option<Journey>, QueryError> {
        let (cache, limit) = (self.journey_cache.clone(), self.journey_limit());
        let key = CacheKey::of(tenant, &request, &limit, &self.stated_calls);
        let late = self.late_id_keys.of(tenant);
        self.run("journey", tenant, move |context| {
            page_of(&context.for_journey(&limit, &late), &cache, &key, &request)
        })
        .await
    }

    /// The same, with the records that mention the journey on its first page.
    pub async fn journey_with_mentions(
        &self,
        tenant: &Tenant,
        request: JourneyRequest,
    ) -> Result<Option<Journey>, QueryError> {
        let (cache, limit) = (self.journey_cache.clone(), self.journey_limit());
        let key = CacheKey::of(tenant, &request, &limit, &self.stated_calls);
        let late = self.late_id_keys.of(tenant);
        self.run("journey", tenant, move |context| {
            // They are not cached with the tree, because a deletion of them leaves it intact.
            let mut journey = page_of(&context.for_journey(&limit, &late), &cache, &key, &request)?;
            if let Some(journey) = journey.as_mut().filter(|_| request.cursor.is_none()) {
                let bytes_max = context.snapshot.page_bytes_max() / MENTIONS_PAGE_SHARE;
                let snapshot = context.snapshot.with_smaller_pages(bytes_max);
                journey.head.mentions =
                    mentions::find(&snapshot, journey, &late, &context.cancelled())?;
            }
            Ok(journey)
        })
        .await
    }

    /// The whole tree of a journey without the contents of its records, and the name of its
    /// snapshot for cursors; `None` if no record carries the id.
    pub async fn journey_outline(
        &self,
        tenant: &Tenant,
        request: JourneyRequest,
    ) -> Result<Option<(Journey, String)>, QueryError> {
        let (cache, limit) = (self.journey_cache.clone(), self.journey_limit());
        let key = CacheKey::of(tenant, &request, &limit, &self.stated_calls);
        let late = self.late_id_keys.of(tenant);
        self.run("journey", tenant, move |context| {
            let context = context.for_journey(&limit, &late);
            if let Some(same) = cache.get_fresh(&key, &context.snapshot) {
                return Ok(Some((same.outline.journey.clone(), same.name.to_string())));
            }
            let Some((outline, name)) = stitch_present(&context, &request, 0)? else {
                return Ok(None);
            };
            let journey = outline.journey.clone();
            // A client that draws a large journey requests the records of some of its nodes next.
            if journey.nodes_total > JOURNEY_WHOLE_MAX {
                let (outline, snapshot) = (Arc::new(outline), context.snapshot.clone());
                cache.insert(key.clone(), CachedJourney { name, outline, snapshot });
            }
            Ok(Some((journey, name.to_string())))
        })
        .await
    }

    /// Finds journeys with a matching record, newest match first.
    pub async fn journeys(
        &self,
        tenant: &Tenant,
        request: SearchRequest,
    ) -> Result<JourneysAnswer, QueryError> {
        self.list(tenant, request, |context, request, predicate, kinds| {
            let request = SearchRequest { order: Order::Descending, ..request };
            let wanted = search::plan(&request, predicate)?;
            Ok(list::find(context, &wanted, kinds, UnixNanos::now())?)
        })
        .await
    }

    /// Finds journeys with a matching record, the slowest first.
    pub async fn slowest_journeys(
        &self,
        tenant: &Tenant,
        request: SearchRequest,
    ) -> Result<JourneysAnswer, QueryError> {
        self.list(tenant, request, |context, mut request, predicate, kinds| {
            let after = request.cursor.take();
            let wanted = search::plan(&request, predicate)?;
            slowest::find(context, &wanted, kinds, after.as_deref(), UnixNanos::now())
        })
        .await
    }

    /// Counts the journeys with a matching record.
    pub async fn journey_counts(
        &self,
        tenant: &Tenant,
        Scope { query, start, end }: Scope,
    ) -> Result<JourneyCounts, QueryError> {
        self.answer("journeys", tenant, move |context| {
            let predicate = context.select(&query, start, end)?.noting_skipped().stored()?;
            let lacks_id =
                Predicate::And(vec![predicate.clone(), Predicate::Not(Box::new(has_id()))]);
            let (without_id, _) =
                context.snapshot.count(&lacks_id, start, end, &context.cancelled())?;

            // This reads the same shards, and reports those that fail.
            let counts =
                background::count(context, &Seeds { predicate, start, end }, served_by_spans)?;
            Ok(JourneyCounts { without_id, ..counts })
        })
        .await
    }

    /// A page of a list of journeys, from the records that its first page saw.
    async fn list(
        &self,
        tenant: &Tenant,
        request: SearchRequest,
        find: FindPage,
    ) -> Result<JourneysAnswer, QueryError> {
        self.answer("journeys", tenant, move |context| {
            let (until, position) = request.cursor.as_deref().map(cursor::to_list).unzip();
            let until = until.flatten().unwrap_or(context.snapshot.next_record_id());
            let cursor = position.map(str::to_owned);
            let context = context.before(until);
            let selection = context.select(&request.query, request.start, request.end)?;
            let predicate = selection.noting_skipped().stored()?;
            let cancelled = context.cancelled();
            let reader = Reader::new(&context.snapshot, &cancelled, (request.start, request.end));
            let kinds = KindFilter::new(request.only, reader, served_by_spans);
            let mut answer =
                find(&context, SearchRequest { cursor, ..request.clone() }, predicate, kinds)?;
            note_filter(context.snapshot.filter(), &mut answer.completeness.reasons);
            answer.next_cursor = answer.next_cursor.map(|next| cursor::of_list(until, &next));
            Ok(answer)
        })
        .await
    }
}

/// A page of a journey, from the cache if that has its tree.
fn page_of(
    context: &QueryContext,
    cache: &JourneyCache,
    key: &CacheKey,
    request: &JourneyRequest,
) -> Result<Option<Journey>, QueryError> {
    let page = JourneyPage::of(request)?;
    let cached = match page.tree {
        CursorTree::Of(name) => cache.get(key, Some(name), &context.snapshot),
        _ if page.is_first() => cache.get_fresh(key, &context.snapshot),
        _ => cache.get(key, None, &context.snapshot),
    };
    if let Some(CachedJourney { name, outline, snapshot }) = cached {
        return Ok(Some(page.of_cached(&context.on(snapshot), &outline, name)?));
    }
    let stitched = match page.tree {
        CursorTree::Of(name) => stitch_again(context, request, name)?,
        _ => stitch_present(context, request, JOURNEY_WHOLE_MAX)?,
    };
    let Some((outline, name)) = stitched else { return Ok(None) };
    if !page.leaves_some(&outline) {
        return Ok(Some(page.with_all(context, outline, name)?));
    }
    let (outline, snapshot) = (Arc::new(outline), context.snapshot.clone());
    cache.insert(key.clone(), CachedJourney { name, outline: outline.clone(), snapshot });
    Ok(Some(page.of_cached(context, &outline, name)?))
}

/// Finds a page of journeys in some order.
type FindPage = fn(
    &QueryContext,
    SearchRequest,
    Predicate,
    KindFilter<'_>,
) -> Result<JourneysAnswer, QueryError>;

/// A stitched journey with its name; `None` if no record carries the id.
type Stitched = Option<(JourneyOutline, JourneySnapshot)>;

fn stitch_present(
    context: &QueryContext,
    request: &JourneyRequest,
    whole_max: usize,
) -> Result<Stitched, QueryError> {
    match stitch(
        context,
        request,
        (context.snapshot.next_record_id(), UnixNanos::now()),
        whole_max,
    )? {
        Err(reasons) if !reasons.is_empty() => {
            Err(QueryError::IdNotSearched { id: request.id.clone(), reasons })
        }
        stitched => Ok(stitched.ok()),
    }
}

/// The tree of an earlier page, or an error if the records no longer give that tree.
fn stitch_again(
    context: &QueryContext,
    request: &JourneyRequest,
    name: JourneySnapshot,
) -> Result<Stitched, QueryError> {
    let failures = match stitch(context, request, (name.until, name.now), JOURNEY_WHOLE_MAX)? {
        Ok((outline, same)) if same == name => return Ok(Some((outline, name))),
        Ok((outline, _)) => outline.failures,
        Err(_) => {
            let terms = pasted_ids::test_of(IdKind::Any, &request.id).map(|test| test.terms());
            let present = context.snapshot.next_record_id();
            let (records, coverage) =
                context.snapshot.count_with(&terms.unwrap_or_default(), present);
            if records == 0 && coverage.failures.is_empty() {
                return Ok(None);
            }
            coverage.failures
        }
    };
    let cause = if failures.is_empty() {
        "records were deleted, have expired or were restored, or the parameters differ".to_owned()
    } else {
        failures.join("; ")
    };
    Err(QueryError::StaleCursor(format!(
        "the journey is no longer that of the first page ({cause}): load it again"
    )))
}

/// The journey of the records before `until`, as it was at the time `now`. If there is none, what
/// was not searched.
fn stitch(
    context: &QueryContext,
    request: &JourneyRequest,
    (until, now): (RecordId, UnixNanos),
    whole_max: usize,
) -> Result<Result<(JourneyOutline, JourneySnapshot), Vec<String>>, QueryError> {
    let options = StitchOptions { inferred: request.inferred, corrected: request.corrected, now };
    let earlier = context.before(until);
    let mut outline = match neighbor_clocks::outline(&earlier, &request.id, options, whole_max)? {
        Ok(outline) => outline,
        Err(not_searched) => return Ok(Err(not_searched)),
    };
    let summary = list::summary_without_error(&outline.journey);
    outline.journey.head.first_error =
        first_error::of_journey(&earlier, &outline.journey, summary)?;
    note_filter(context.snapshot.filter(), &mut outline.journey.head.completeness.reasons);
    let name = JourneySnapshot { until, now, digest: outline.digest() };
    Ok(Ok((outline, name)))
}

#[cfg(test)]
mod tests;
