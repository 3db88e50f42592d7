//! Puts errors into groups.
//!
//! The function `error_group()` gives each error a text. The errors of one service with one text
//! have one *shape*. Shapes with the same frames, or with none, are merged like patterns if they
//! differ only in words that vary. Those of earlier errors take part, so that a group is the same
//! in a short time range.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};

use needle_sql::{ErrorText, FRAME_START, MemoryCharge, SqlError};
use needle_storage::model::{Record, RecordId, Tenant};
use needle_storage::{
    DerivedRow, LogTemplate, TemplateStats, TimeBuckets, VariableKind, operation_of, readable,
};
use regex::Regex;
use twox_hash::XxHash3_64;

use super::affected_requests::AffectedRequests;
use super::continued::ContinuedErrors;
use super::error_tally::Tally;
use super::explained_errors::{WaitingErrors, unexplained};
use super::field_values::first_text;
use super::shared_requests::fold_by_requests;
use crate::engine::QueryEngine;
use crate::engine::context::QueryContext;
use crate::engine::deadline::AskedRange;
use crate::engine::sql::query_error;
use crate::error::QueryError;
use crate::language::{listed, regex_text};
use crate::limits::{ERROR_GROUPS, ERROR_GROUPS_MAX, FIRST_SEEN_HISTORY_NS};
use crate::limits::{PATTERN_BUCKETS, PATTERN_BUCKETS_MAX};
use crate::output::completeness::completeness;
use crate::output::plain_text::journey_id;
use crate::response::{ErrorGroup, ErrorsAnswer, HistogramRequest, Scope};
use crate::rollups::reader::Reader;
use crate::search::error_records::{self, IS_ERROR, Occurrence, Shape, may_be_error};
use crate::search::histogram::{self, at_most};
use crate::search::patterns::templates::templates;
use crate::search::samples::SampleReader;

/// The memory for the request of an error, while the groups are compared.
const REQUEST_BYTES: usize = 80;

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
        let range = AskedRange::of(&scope.query, start, end);
        self.answer_in_time("errors", tenant, range, move |context, start| {
            let buckets = histogram::buckets(&layout, context.snapshot.time_bounds())?;
            let all = Scope { start, ..scope.clone() };
            let of_parts = context.with_later_parts();
            let continued = ContinuedErrors::of(&of_parts, &all)?;
            let has_parts = !continued.is_empty();
            let context = if has_parts { &of_parts } else { context };
            let errors = all.narrowed(&if has_parts { may_be_error() } else { IS_ERROR.into() })?;
            context.select(&errors.query, start, end)?.noting_skipped();
            let mut shapes = ShapeCounter::new(context, has_parts);
            shapes.count(context, &all, continued, buckets.unwrap_or(TimeBuckets::ONE))?;
            shapes.add_history(context, &all)?;
            let mut groups = merged(shapes.finish());
            let (total_groups, total) =
                (groups.len(), groups.iter().map(|it| it.tally.count).sum());
            let journeys = groups.iter().map(|it| (it.service.as_str(), &it.tally.journeys[..]));
            let requests = AffectedRequests::of(context, journeys, (start, end))?;
            // A line without an id may be of a request that another service names by its id.
            let lines = groups.iter().map(|it| it.tally.lines_without_id).sum();
            let total_requests = requests.total.max(lines);
            groups.truncate(limit);
            let mut notes = context.notes(&scope.query, &scope.query.filter, (start, end), false);
            if requests.total > 0 && lines > 0 {
                let most = requests.total + lines;
                notes.push(format!(
                    "some access lines have no id, so between {total_requests} and {most} requests \
                     are affected"
                ));
            }
            Ok(ErrorsAnswer {
                groups: described(context, &errors, groups, &requests, buckets)?,
                total_groups,
                total,
                total_requests,
                start: buckets.map(|buckets| buckets.first),
                interval_ns: buckets.map_or(0, |buckets| buckets.width_ns),
                notes: notes.into(),
                completeness: completeness(&context.snapshot.coverage_of_parts()),
            })
        })
        .await
    }
}

/// The tallies by service and text.
type Shapes = HashMap<String, HashMap<String, Tally>>;

struct Group {
    service: String,
    /// The text of its shapes, with a mask for each word in which they differ.
    text: String,
    tally: Tally,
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

    /// Whether it says more than `<*> failed`, which would hide different errors.
    fn is_specific(&self) -> bool {
        let head = self.text.split(FRAME_START).next().unwrap_or_default();
        let variables = head.matches(VariableKind::Any.character()).count();
        let is_word = |word: &&str| word.contains(char::is_alphabetic) && !word.starts_with('<');
        head.split(' ').filter(is_word).count() > variables
    }
}

/// Counts the errors of each shape.
struct ShapeCounter {
    shapes: Shapes,
    charge: MemoryCharge,
    /// Whether records count that are no errors, but continue one.
    has_parts: bool,
}

impl ShapeCounter {
    fn new(context: &QueryContext, has_parts: bool) -> ShapeCounter {
        let charge = MemoryCharge::new(&context.executor);
        ShapeCounter { shapes: Shapes::new(), charge, has_parts }
    }

    /// Counts the errors of a scope.
    fn count(
        &mut self,
        context: &QueryContext,
        scope: &Scope,
        mut continued: ContinuedErrors,
        buckets: TimeBuckets,
    ) -> Result<(), QueryError> {
        let mut waiting = WaitingErrors::default();
        self.read(context, scope, &mut |tally, service, shape, records| {
            let records = records.filter(|record| !continued.keep(service, shape, *record));
            waiting.add(service, shape, records, |it| tally.add(shape, it, buckets.of(it.time)));
        })?;
        continued.read_first_parts(context, scope)?;
        continued.for_each_counted(|service, shape, record| {
            let tally = self.shapes.get_mut(service).and_then(|it| it.get_mut(&shape.text));
            let tally = tally.expect("its record was read");
            let count = |it: Occurrence| tally.add(shape, it, buckets.of(it.time));
            waiting.add(service, shape, std::iter::once(record), count);
        });

        for (service, errors) in waiting.into_services() {
            let tallies = self.shapes.get_mut(&service).expect("its records were read");
            let counted = tallies.values().flat_map(|tally| &tally.journeys);
            errors.for_each(counted.map(|it| it.hash).collect(), |shape, record, is_explained| {
                let tally = tallies.get_mut(&shape.text).expect("its record was read");
                tally.has_explained |= is_explained;
                if !is_explained {
                    tally.add(shape, record, buckets.of(record.time));
                }
            });
        }
        Ok(())
    }

    /// Adds the first error of each shape before the time range of a scope.
    fn add_history(&mut self, context: &QueryContext, scope: &Scope) -> Result<(), QueryError> {
        let Some(end) = scope.start.filter(|_| !self.shapes.is_empty()) else { return Ok(()) };
        let start = Some(end.saturating_add_signed(-FIRST_SEEN_HISTORY_NS));
        let before = Scope { start, end: Some(end), ..scope.clone() };
        let unreported = context.unreported();
        let read = self.read(&unreported, &before, &mut |_, _, _, _| {});
        context.report.add_problems_of(&unreported.report);
        read
    }

    /// Notes the first time of each shape in a scope, and passes its records to `visit`.
    fn read(
        &mut self,
        context: &QueryContext,
        scope: &Scope,
        visit: &mut TallyVisitor<'_>,
    ) -> Result<(), QueryError> {
        // Steps read only the errors. A rollup needs the filter as the user wrote it.
        let narrowed = scope.query.has_steps().then(|| scope.narrowed(&may_be_error()));
        let Scope { query, start, end } = narrowed.transpose()?.unwrap_or_else(|| scope.clone());
        let (snapshot, filter) = context.select(&query, start, end)?.derived_without_deadline();
        let cancelled = context.cancelled();
        let reader = Reader::new(&snapshot, &cancelled, (start, end));
        let mut charged = Ok(());
        error_records::for_each(&reader, &filter, &mut |service, shape, records| {
            let is_wanted = charged.is_ok() && (shape.sign.is_some() || self.has_parts);
            let Some(first) = records.next().filter(|_| is_wanted) else { return };
            let added = self.tally(service, &shape.text).map(|tally| {
                tally.see_first(first.time, shape.version.as_deref());
                let mut requests = 0;
                let all = std::iter::once(first).chain(records);
                let mut all = all.inspect(|it| requests += usize::from(it.request.is_some()));
                visit(tally, service, shape, &mut all);
                requests
            });
            charged = added.and_then(|requests| self.charge.grow(requests * REQUEST_BYTES));
        })?;
        context.report.add_failures(reader.coverage().failures);
        charged.map_err(|error| query_error(error, query.text()))
    }

    fn tally(&mut self, service: &str, text: &str) -> Result<&mut Tally, SqlError> {
        /// Of a shape beside its text, with the entries of some buckets.
        const SHAPE_BYTES: usize = 512;
        match self.shapes.entry(service.to_owned()).or_default().entry(text.to_owned()) {
            Entry::Occupied(known) => Ok(known.into_mut()),
            Entry::Vacant(new) => {
                self.charge.grow(SHAPE_BYTES + 2 * text.len())?;
                Ok(new.insert(Tally::default()))
            }
        }
    }

    /// The shapes of the services that have errors in the time range.
    fn finish(&mut self) -> Shapes {
        self.shapes.retain(|_, shapes| shapes.values().any(|tally| tally.count > 0));
        std::mem::take(&mut self.shapes)
    }
}

/// Receives the tally of a service and a shape, and some of its records.
type TallyVisitor<'v> =
    dyn FnMut(&mut Tally, &str, &Shape, &mut dyn Iterator<Item = Occurrence>) + 'v;

/// The groups that have errors in the time range, the most frequent first.
fn merged(shapes: Shapes) -> Vec<Group> {
    let mut groups = Vec::new();
    for (service, shapes) in shapes {
        let mut own = patterns(&service, &shapes);
        // A group gets every shape that its query finds.
        for (text, tally) in shapes {
            match own.iter_mut().find(|(pattern, _)| pattern.is_match(&text)) {
                Some((_, group)) => group.tally.include(&tally),
                None => groups.push(Group { service: service.clone(), text, tally }),
            }
        }
        groups.extend(own.into_iter().map(|(_, group)| group));
    }
    groups.retain(|group| group.tally.count > 0);
    for group in &mut groups {
        group.tally.journeys.sort_unstable_by_key(|error| (error.hash, error.record.1));
        group.tally.journeys.dedup_by_key(|error| error.hash);
    }
    groups.sort_by(|one, other| {
        let by_name = || (&one.service, &one.text).cmp(&(&other.service, &other.text));
        other.tally.count.cmp(&one.tally.count).then_with(by_name)
    });
    groups
}

/// An empty group for each pattern with variable words among the shapes of a service.
fn patterns(service: &str, shapes: &HashMap<String, Tally>) -> Vec<(Regex, Group)> {
    let mut by_frames: BTreeMap<&str, Vec<LogTemplate>> = BTreeMap::new();
    for text in shapes.keys() {
        let (head, frames) = text.split_at(text.find(FRAME_START).unwrap_or(text.len()));
        let (text, counts) = (head.to_owned(), TemplateStats::default());
        by_frames.entry(frames).or_default().push(LogTemplate {
            text,
            merged_tokens: Vec::new(),
            counts,
        });
    }
    let texts = by_frames.iter().flat_map(|(frames, heads)| {
        templates(heads).into_iter().map(move |head| head.text + frames)
    });
    let groups =
        texts.map(|text| Group { service: service.to_owned(), text, tally: Tally::default() });
    let groups = groups.filter(|group| group.is_merged() && group.is_specific());
    groups.filter_map(|group| Some((Regex::new(&group.pattern()).ok()?, group))).collect()
}

/// The groups with their examples. A group whose records cannot be read is left out, and the
/// report names the shard.
fn described(
    context: &QueryContext,
    errors: &Scope,
    groups: Vec<Group>,
    requests: &AffectedRequests,
    buckets: Option<TimeBuckets>,
) -> Result<Vec<ErrorGroup>, QueryError> {
    let records = newest_records(context, &groups)?;
    let examples = |group: &Group| {
        Vec::from_iter(group.tally.newest.iter().filter_map(|it| records.get(&it.id)))
    };
    let groups = Vec::from_iter(groups.into_iter().filter(|group| !examples(group).is_empty()));
    let newest = Vec::from_iter(groups.iter().map(|group| examples(group)[0].clone()));
    let fields = context.fields_of(&newest, &ErrorText::fields().concat())?;
    // Where the stored records begin, every error is seen for the first time.
    let has_past = errors
        .start
        .zip(context.snapshot.time_bounds())
        .is_some_and(|(start, (first, _))| first < start);
    let mut described = Vec::new();
    let mut failures = Vec::new();
    for ((group, example), fields) in groups.into_iter().zip(newest).zip(fields) {
        let parts =
            ErrorText::fields().map(|names| first_text(&fields, &names).unwrap_or_default().1);
        let text = ErrorText::of(parts.each_ref().map(String::as_str));
        let mut journeys = Vec::new();
        for id in examples(&group).into_iter().filter_map(journey_id) {
            if !journeys.contains(&id) {
                journeys.push(id);
            }
        }
        let (last_seen, location) =
            (example.common().time, text.trace().and_then(|it| it.frames().into_iter().next()));
        let first_seen = group.tally.first.unwrap_or(last_seen);
        let message = if location.is_some() { text.title() } else { readable(&group.text) };
        let affected = requests.failures_of(group.tally.journeys.iter());
        described.push(ErrorGroup {
            id: format!(
                "{:016x}",
                XxHash3_64::oneshot(format!("{}\n{}", group.service, group.text).as_bytes())
            ),
            kind: text.exception_type().map(str::to_owned),
            title: group
                .tally
                .title(&message, &operation_of(text.operation()))
                .unwrap_or_else(|| message.clone()),
            message,
            location,
            stack: text.trace().map(|trace| trace.0.to_owned()),
            count: group.tally.count,
            requests: requests.requests_among(&affected) + group.tally.lines_without_id,
            folded_into: None,
            shared_requests: None,
            trend: (0..buckets.map_or(1, |it| it.count))
                .map(|at| group.tally.trend.get(&at).copied().unwrap_or(0))
                .collect(),
            first_seen,
            last_seen,
            is_new: has_past && errors.start.is_some_and(|start| first_seen >= start),
            query: query_of(errors, &group)?,
            first_version: group.tally.first_version.map(|(_, version)| version),
            service: group.service,
            example,
            journeys,
        });
        failures.push(affected);
    }
    fold_by_requests(&mut described, &failures);
    Ok(described)
}

fn newest_records(
    context: &QueryContext,
    groups: &[Group],
) -> Result<HashMap<RecordId, Record>, QueryError> {
    let row = |it: &Occurrence| DerivedRow { record_id: it.id, time: it.time, fields: Vec::new() };
    // The first of a group is its example. The others only name journeys.
    let firsts = groups.iter().filter_map(|group| group.tally.newest.first());
    let others = groups.iter().flat_map(|group| group.tally.newest.iter().skip(1));
    let (cancelled, mut records) = (context.cancelled(), HashMap::new());
    let samples = SampleReader::new(&context.snapshot, &cancelled);
    let mut read = |mut rows: Vec<DerivedRow>| {
        rows.dedup();
        let (found, coverage) = samples.read_rows(&rows)?;
        context.report.add_failures(coverage.failures);
        records.extend(found.into_iter().map(|record| (record.common().record_id, record)));
        Ok::<(), QueryError>(())
    };
    read(firsts.map(row).collect())?;
    context.report.add_notes(samples.notes());
    read(others.map(row).collect())?;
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
    let mut tests = format!("error_group():{text}");
    if group.tally.has_explained {
        tests = format!("{tests} {}", unexplained(&service));
    }
    Ok(format!("{} | where {tests}", errors.narrowed(&service)?.query.records_text()))
}
