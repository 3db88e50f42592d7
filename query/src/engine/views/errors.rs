//! Puts errors into groups.
//!
//! The function `error_group()` gives each error a text. The errors of one service with one text
//! have one *shape*. Shapes without a stack are merged like patterns, if they differ only in words
//! that vary.

use std::collections::{BTreeMap, HashMap};

use needle_sql::steps::{RecordPage, RecordRow};
use needle_sql::{ErrorText, FRAME_START, MemoryCharge};
use needle_storage::model::{Record, RecordId, Tenant, UnixNanos};
use needle_storage::{DerivedRow, LogTemplate, TemplateStats, TimeBuckets, VariableKind, readable};
use regex::Regex;
use twox_hash::XxHash3_64;

use super::field_values::first_text;
use crate::engine::QueryEngine;
use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::histogram::{self, at_most};
use crate::language::{listed, regex_text};
use crate::limits::{ERROR_EXAMPLES, ERROR_GROUPS, ERROR_GROUPS_MAX, ERROR_HISTORY_NS};
use crate::limits::{PATTERN_BUCKETS, PATTERN_BUCKETS_MAX};
use crate::patterns::templates::templates;
use crate::plain_text::journey_id;
use crate::response::{ErrorGroup, ErrorsAnswer, HistogramRequest, Scope};
use crate::search::completeness;

const IS_ERROR: &str = "has:error OR has:exception";

impl QueryEngine {
    /// The `limit` most frequent groups among the errors of a scope, with so many buckets of time.
    pub async fn errors(
        &self,
        tenant: &Tenant,
        scope: Scope,
        limit: Option<usize>,
        buckets: Option<usize>,
    ) -> Result<ErrorsAnswer, QueryError> {
        let limit = at_most("limit", limit.unwrap_or(ERROR_GROUPS), ERROR_GROUPS_MAX)?;
        let buckets = at_most("buckets", buckets.unwrap_or(PATTERN_BUCKETS), PATTERN_BUCKETS_MAX)?;
        let (start, end) = (scope.start, scope.end);
        let layout = HistogramRequest { start, end, buckets: Some(buckets), ..Default::default() };
        self.answer_in_time("errors", tenant, (start, end), move |context, start| {
            let buckets = histogram::buckets(&layout, context.snapshot.time_bounds())?;
            let errors = Scope { start, ..scope.narrowed(IS_ERROR)? };
            let mut groups = merged(shapes(context, &errors, buckets.unwrap_or(TimeBuckets::ONE))?);
            let (total_groups, total) =
                (groups.len(), groups.iter().map(|it| it.tally.count).sum());
            groups.truncate(limit);
            add_history(context, &errors, &mut groups)?;
            Ok(ErrorsAnswer {
                groups: described(context, &errors, groups)?,
                total_groups,
                total,
                start: buckets.map(|buckets| buckets.first),
                interval_ns: buckets.map_or(0, |buckets| buckets.width_ns),
                notes: context.notes(&scope.query, &scope.query.filter, false),
                completeness: completeness(&context.snapshot.coverage_of_parts()),
            })
        })
        .await
    }
}

/// Counts errors.
#[derive(Clone, Debug, Default)]
struct Tally {
    count: u64,
    trend: BTreeMap<usize, u64>,
    first: Option<UnixNanos>,
    /// The newest first.
    newest: Vec<(UnixNanos, RecordId)>,
}

impl Tally {
    fn add(&mut self, place: (UnixNanos, RecordId), bucket: usize) {
        self.count += 1;
        *self.trend.entry(bucket).or_default() += 1;
        self.see(place);
    }

    fn include(&mut self, other: &Tally) {
        self.count += other.count;
        other.trend.iter().for_each(|(at, count)| *self.trend.entry(*at).or_default() += count);
        other.newest.iter().for_each(|place| self.see(*place));
        self.first = self.first.into_iter().chain(other.first).min();
    }

    fn see(&mut self, place: (UnixNanos, RecordId)) {
        self.first = self.first.into_iter().chain([place.0]).min();
        self.newest.insert(self.newest.partition_point(|known| *known > place), place);
        self.newest.truncate(ERROR_EXAMPLES);
    }
}

/// The tallies by service and text.
struct Shapes(HashMap<String, HashMap<String, Tally>>, usize);

struct Group {
    service: String,
    /// The text of its shapes, with a mask for each word in which they differ.
    text: String,
    tally: Tally,
    buckets: usize,
    first_version: Option<(UnixNanos, String)>,
}

impl Group {
    /// The regular expression for the texts of its shapes.
    fn pattern(&self) -> String {
        let parts = self.text.split(VariableKind::Any.character()).map(regex::escape);
        format!("^{}$", Vec::from_iter(parts).join("[^ ]+").replace('\n', "\\n"))
    }

    fn is_merged(&self) -> bool {
        self.text.contains(VariableKind::Any.character())
    }
}

fn shapes(
    context: &QueryContext,
    errors: &Scope,
    buckets: TimeBuckets,
) -> Result<Shapes, QueryError> {
    /// Of a shape beside its text, with the entries of some buckets.
    const SHAPE_BYTES: usize = 512;
    let query = errors.table("set __group = error_group(), __service = service")?.query;
    let (mut shapes, charge) =
        (Shapes(HashMap::new(), buckets.count), MemoryCharge::new(&context.executor));
    let text = |row: &RecordRow, name| first_text(&row.fields, &[name]).unwrap_or_default().1;
    context.select(&query, errors.start, errors.end)?.run(RecordPage::All, &mut |rows| {
        for row in rows {
            let group = text(&row, "__group");
            let bytes = SHAPE_BYTES + 2 * group.len();
            let tally =
                shapes.0.entry(text(&row, "__service")).or_default().entry(group).or_default();
            if tally.count == 0 {
                charge.grow(bytes)?;
            }
            tally.add((row.time, row.record_id), buckets.of(row.time));
        }
        Ok(())
    })?;
    Ok(shapes)
}

/// The groups, the most frequent first.
fn merged(Shapes(by_service, buckets): Shapes) -> Vec<Group> {
    let mut groups = Vec::new();
    for (service, shapes) in by_service {
        let group = |text, tally| Group {
            service: service.clone(),
            text,
            tally,
            buckets,
            first_version: None,
        };
        let (stacks, messages): (Vec<_>, Vec<_>) =
            shapes.into_iter().partition(|(text, _)| text.contains(FRAME_START) || text.is_empty());
        groups.extend(stacks.into_iter().map(|(text, tally)| group(text, tally)));
        let line = |(text, _): &(String, Tally)| LogTemplate {
            text: text.clone(),
            merged_tokens: Vec::new(),
            counts: TemplateStats::default(),
        };
        for template in templates(&Vec::from_iter(messages.iter().map(line))) {
            let mut tally = Tally::default();
            template.shapes.iter().for_each(|shape| tally.include(&messages[*shape].1));
            groups.push(group(template.text, tally));
        }
    }
    groups.sort_by(|one, other| {
        let by_name = || (&one.service, &one.text).cmp(&(&other.service, &other.text));
        other.tally.count.cmp(&one.tally.count).then_with(by_name)
    });
    groups
}

/// Looks for the first error of each group, also before the time range.
fn add_history(
    context: &QueryContext,
    errors: &Scope,
    groups: &mut [Group],
) -> Result<(), QueryError> {
    if groups.is_empty() {
        return Ok(());
    }
    let start = errors.start.map(|start| start.saturating_add_signed(-ERROR_HISTORY_NS));
    let steps = "min(timestamp), first(service.version) by service, error_group()";
    let table = context.table(&Scope { start, ..errors.clone() }.table(steps)?)?;
    context.report.add_failures(table.completeness.reasons.clone());
    let mut by_service: HashMap<String, Vec<(&mut Group, Option<Regex>)>> = HashMap::new();
    for group in groups {
        let pattern = group.is_merged().then(|| Regex::new(&group.pattern()).ok()).flatten();
        by_service.entry(group.service.clone()).or_default().push((group, pattern));
    }
    for row in table.rows() {
        let [service, text, first, version] = row.as_slice() else { continue };
        let (text, Some(first)) = (text.text().unwrap_or_default(), first.time()) else { continue };
        for (group, pattern) in
            by_service.get_mut(&service.text().unwrap_or_default()).into_iter().flatten()
        {
            if pattern.as_ref().map_or(group.text == text, |pattern| pattern.is_match(&text)) {
                group.tally.first = group.tally.first.into_iter().chain([first]).min();
                let version = version.text().map(|version| (first, version));
                group.first_version = group.first_version.take().into_iter().chain(version).min();
            }
        }
    }
    Ok(())
}

/// The groups with their examples. A group whose records cannot be read is left out, and the
/// report names the shard.
fn described(
    context: &QueryContext,
    errors: &Scope,
    groups: Vec<Group>,
) -> Result<Vec<ErrorGroup>, QueryError> {
    let records = newest_records(context, &groups)?;
    let examples = |group: &Group| {
        Vec::from_iter(group.tally.newest.iter().filter_map(|(_, id)| records.get(id)))
    };
    let groups = Vec::from_iter(groups.into_iter().filter(|group| !examples(group).is_empty()));
    let newest = Vec::from_iter(groups.iter().map(|group| examples(group)[0].clone()));
    let fields = context.fields_of(&newest, &ErrorText::FIELDS.concat())?;
    // Where the stored records begin, every error is seen for the first time.
    let has_past = errors
        .start
        .zip(context.snapshot.time_bounds())
        .is_some_and(|(start, (first, _))| first < start);
    let mut described = Vec::new();
    for ((group, example), fields) in groups.into_iter().zip(newest).zip(fields) {
        let parts = ErrorText::FIELDS.map(|names| first_text(&fields, names).unwrap_or_default().1);
        let text = ErrorText::of([&parts[0], &parts[1], &parts[2], &parts[3]]);
        let mut journeys = Vec::new();
        for id in examples(&group).into_iter().filter_map(journey_id) {
            if !journeys.contains(&id) {
                journeys.push(id);
            }
        }
        let (last_seen, location) = (example.common().time, text.frames().into_iter().next());
        let first_seen = group.tally.first.unwrap_or(last_seen);
        described.push(ErrorGroup {
            id: format!(
                "{:016x}",
                XxHash3_64::oneshot(format!("{}\n{}", group.service, group.text).as_bytes())
            ),
            kind: text.exception_type().map(str::to_owned),
            message: if location.is_some() {
                text.first_line().to_owned()
            } else {
                readable(&group.text)
            },
            location,
            stack: text.trace().map(str::to_owned),
            count: group.tally.count,
            trend: (0..group.buckets)
                .map(|at| group.tally.trend.get(&at).copied().unwrap_or(0))
                .collect(),
            first_seen,
            last_seen,
            is_new: has_past && errors.start.is_some_and(|start| first_seen >= start),
            query: query_of(errors, &group)?,
            first_version: group.first_version.map(|(_, version)| version),
            service: group.service,
            example,
            journeys,
        });
    }
    Ok(described)
}

fn newest_records(
    context: &QueryContext,
    groups: &[Group],
) -> Result<HashMap<RecordId, Record>, QueryError> {
    let row = |&(time, record_id): &(UnixNanos, RecordId)| DerivedRow {
        record_id,
        time,
        fields: Vec::new(),
    };
    let mut rows = Vec::from_iter(groups.iter().flat_map(|group| &group.tally.newest).map(row));
    rows.dedup();
    let (mut records, mut rest) = (HashMap::new(), rows.as_slice());
    while !rest.is_empty() {
        let (found, taken) = context.snapshot.records_of_rows(rest, &context.cancelled())?;
        context.report.add_failures(found.coverage.failures);
        records.extend(found.records.into_iter().map(|record| (record.common().record_id, record)));
        rest = &rest[taken.max(1)..];
    }
    Ok(records)
}

fn query_of(errors: &Scope, group: &Group) -> Result<String, QueryError> {
    let service = match group.service.as_str() {
        "" => "(service:\"\" OR -service:*)".to_owned(),
        service => format!("service:{}", listed(service)),
    };
    let text = match group.is_merged() || group.text.contains('\n') {
        true => regex_text(&group.pattern()),
        false => listed(&group.text),
    };
    Ok(format!("{} | where error_group():{text}", errors.narrowed(&service)?.query.records_text()))
}
