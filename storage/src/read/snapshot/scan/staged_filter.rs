//! Evaluates the filters of a query one at a time. Each filter reads only the rows that passed the
//! previous one.
//!
//! For example, a query for slow failed spans of one service reads the service of all rows, the
//! status of the service's spans, the duration of the failed ones, and the requested columns of the
//! remaining rows. A filter that most rows pass is evaluated together with reading the requested
//! columns, because reading most rows of a page separately saves nothing.

use std::cell::OnceCell;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use super::bodies::{BodyMatches, BodyTest};
use super::unwanted_texts::{UnwantedTexts, is_unwanted_text};
use crate::model::{RecordsView, Within};
use crate::predicate::{
    Comparison, Field, FieldTest, Predicate, RequiredColumns, TextTest, matching_rows,
};
use crate::shard::{
    OutlierRows, Projection, ReadRows, RowRanges, ShardError, ShardReader, ValuePattern,
};

/// A filter that keeps at least one in this many rows is not selective enough for a separate step.
const LEFT_OF: u64 = 8;
/// Fewer rows are not enough to judge the selectivity.
const JUDGED_ROWS: u64 = 512;
/// Up to this many candidates are read without looking up their numbers.
const SCANNED_ROWS_MAX: u64 = if cfg!(test) { 1 } else { 2_048 };

/// Receives the matching rows of a view, and the numbers of all its rows.
pub(crate) type Take<'a> = dyn FnMut(&RecordsView<'_>, &[u32], &[u32]) + 'a;

/// All filters that must match, and all that must not.
pub(crate) struct FilterSteps<'a> {
    /// Filters with a separate step, the cheapest first.
    alone: Vec<FilterStep<'a>>,
    /// Negated filters are evaluated together, last, because they are rarely selective. One that
    /// the index limits to few rows reads only those.
    last: Vec<&'a Predicate>,
    /// But those that search whole lines first ask the index and the bodies.
    unwanted_texts: Vec<&'a Predicate>,
    unwanted_pattern: LazyPattern,
    /// The number of rows in the pages that were read so far.
    rows_read: AtomicU64,
}

/// Pages of this many rows are cached for one query, because it may be repeated or refined. More of
/// them would evict each other.
const KEPT_ROWS: u64 = 1 << 17;

struct FilterStep<'a> {
    predicate: &'a Predicate,
    /// Whether the filter proved not to be selective.
    is_unselective: AtomicBool,
    pattern: LazyPattern,
}

/// The pattern of a search. It is compiled for the first shard with JSON lines.
#[derive(Default)]
struct LazyPattern(OnceLock<Option<ValuePattern>>);

impl LazyPattern {
    /// None if it saves no work in this shard.
    fn for_shard(&self, reader: &ShardReader, search: &Predicate) -> Option<&ValuePattern> {
        let get = || self.0.get_or_init(|| ValuePattern::of(search)).as_ref();
        reader.may_have_json_lines().then(get).flatten()
    }
}

/// What a scan knows of the filters with a separate step in one shard.
pub(crate) struct ShardFilters {
    alone: Vec<ShardFilter>,
    /// For each negated filter: the rows that it may drop, by the index.
    negated: Vec<OnceCell<RowRanges>>,
    unwanted_texts: OnceCell<UnwantedTexts>,
}

struct ShardFilter {
    /// Whether all candidates are known to pass it.
    is_decided: bool,
    of_bodies: OnceCell<Option<BodyTest>>,
}

impl<'a> FilterSteps<'a> {
    pub(crate) fn of(predicate: &'a Predicate) -> FilterSteps<'a> {
        let all = predicate.conditions();
        let (last, mut first): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|condition| matches!(condition, Predicate::Not(_)));
        let (unwanted_texts, last) = last.into_iter().partition(|it| is_unwanted_text(it));
        first.sort_by_key(|condition| weight(condition));
        let step = |predicate| FilterStep {
            predicate,
            is_unselective: AtomicBool::new(false),
            pattern: LazyPattern::default(),
        };
        FilterSteps {
            alone: first.into_iter().map(step).collect(),
            last,
            unwanted_texts,
            unwanted_pattern: LazyPattern::default(),
            rows_read: AtomicU64::new(0),
        }
    }

    /// Begins a shard, and returns its rows that may match. Only these may be read.
    pub(super) fn begin_shard(
        &self,
        reader: &ShardReader,
        predicate: &Predicate,
    ) -> (RowRanges, ShardFilters) {
        let candidates = reader.among_all(reader.narrow(predicate));
        if candidates.len() <= SCANNED_ROWS_MAX {
            return (candidates, self.in_shard(&[]));
        }
        let conditions = self.alone.iter().map(|step| step.predicate).chain(self.last.clone());
        let conditions: Vec<Predicate> = conditions.map(|one| reader.known(one)).collect();
        let Some(OutlierRows { rows, decided }) = reader.outlier_rows(&conditions) else {
            return (candidates, self.in_shard(&[]));
        };
        (rows.and(&candidates), self.in_shard(&decided))
    }

    /// The filters of a shard, whose candidates pass those that are `decided`.
    pub(super) fn in_shard(&self, decided: &[bool]) -> ShardFilters {
        let is_decided = (0..self.alone.len()).map(|at| decided.get(at) == Some(&true));
        let filter = |is_decided| ShardFilter { is_decided, of_bodies: OnceCell::new() };
        ShardFilters {
            alone: is_decided.map(filter).collect(),
            negated: vec![OnceCell::new(); self.last.len()],
            unwanted_texts: OnceCell::new(),
        }
    }

    /// Passes on which of some rows match, with these columns. False if the query was cancelled.
    pub(crate) fn read(
        &self,
        (reader, filters): (&ShardReader, &ShardFilters),
        rows: RowRanges,
        columns: &RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        take: &mut Take<'_>,
    ) -> Result<bool, ShardError> {
        let (mut rows, mut together) = (rows, Vec::<&Predicate>::new());
        let around = reader.rows_around(&rows);
        let keeps_pages = self.rows_read.fetch_add(around, Relaxed) + around < KEPT_ROWS;
        let read = if keeps_pages { ShardReader::read } else { ShardReader::read_once };
        let undecided = self.alone.iter().zip(&filters.alone).filter(|(_, own)| !own.is_decided);
        for (FilterStep { predicate, is_unselective, pattern }, own) in undecided {
            if rows.is_empty() {
                return Ok(true);
            }
            let pattern = pattern.for_shard(reader, predicate);
            if let Some(test) = own.of_bodies.get_or_init(|| BodyTest::of(reader, predicate)) {
                let found = test.run((reader, read), &rows, cancelled)?;
                let Some(BodyMatches { matching, undecided }) = found else { return Ok(false) };
                let others = left_by(predicate, pattern, (reader, read), &undecided, cancelled)?;
                let Some(others) = others else { return Ok(false) };
                rows = matching.or(&others);
                continue;
            }
            // The rows of a section are neighbours, so further steps save all that this one drops.
            let finds_sections = reader.has_sections()
                && matches!(predicate, Predicate::Field { field: Field::Service, .. });
            if !finds_sections && pattern.is_none() && is_unselective.load(Relaxed) {
                together.push(predicate);
                continue;
            }
            let predicate = &reader.known(predicate);
            let Some(left) = left_by(predicate, pattern, (reader, read), &rows, cancelled)? else {
                return Ok(false);
            };
            if !finds_sections && rows.len() >= JUDGED_ROWS && left.len() * LEFT_OF > rows.len() {
                is_unselective.store(true, Relaxed);
            }
            rows = left;
        }
        for (&filter, suspects) in self.last.iter().zip(&filters.negated) {
            let (Predicate::Not(inner), true) = (filter, rows.len() > SCANNED_ROWS_MAX) else {
                together.push(filter);
                continue;
            };
            let tested = rows.and(suspects.get_or_init(|| reader.among_all(reader.narrow(inner))));
            if tested.len() * LEFT_OF > rows.len() {
                together.push(filter);
                continue;
            }
            let dropped = left_by(&reader.known(inner), None, (reader, read), &tested, cancelled)?;
            let Some(dropped) = dropped else { return Ok(false) };
            rows = rows.without(&dropped);
        }
        if !self.unwanted_texts.is_empty() && !rows.is_empty() {
            let of_shard = || UnwantedTexts::of(reader, &self.unwanted_texts);
            let unwanted = filters.unwanted_texts.get_or_init(of_shard);
            let found = unwanted.run((reader, read), &rows, cancelled)?;
            let Some(BodyMatches { matching, undecided }) = found else { return Ok(false) };
            rows = rows.without(&matching);
            let pattern = self.unwanted_pattern.for_shard(reader, &unwanted.asked);
            if undecided == rows && pattern.is_none() {
                together.extend(&self.unwanted_texts);
            } else {
                let others =
                    left_by(&unwanted.any, pattern, (reader, read), &undecided, cancelled)?;
                let Some(others) = others else { return Ok(false) };
                rows = rows.without(&others);
            }
        }
        let predicate =
            Predicate::And(together.into_iter().map(|condition| reader.known(condition)).collect());
        let columns = columns.clone().with_predicate(&predicate).of_signal(reader.meta.signal);
        let mut goes_on = true;
        read(reader, &rows, Projection::Columns(&columns), &mut |view, numbers| {
            match matching_rows(&predicate, view, cancelled) {
                Some(matching) => take(view, &matching, numbers),
                None => goes_on = false,
            }
            Ok(goes_on)
        })?;
        Ok(goes_on)
    }
}

/// The rows that pass one filter; none if the query was cancelled.
fn left_by(
    predicate: &Predicate,
    pattern: Option<&ValuePattern>,
    (reader, read): (&ShardReader, ReadRows),
    rows: &RowRanges,
    cancelled: &dyn Fn() -> bool,
) -> Result<Option<RowRanges>, ShardError> {
    let (mut left, mut goes_on) = (RowRanges::default(), true);
    if matches!(predicate, Predicate::Or(none) if none.is_empty()) {
        return Ok(Some(left));
    }
    if let Some(found) = reader.rows_by_code(rows, predicate)? {
        return Ok((!cancelled()).then_some(found));
    }
    let columns = &RequiredColumns::of(predicate).of_signal(reader.meta.signal);
    let wanted =
        pattern.map_or(Projection::Columns(columns), |it| Projection::Candidates(columns, it));
    read(reader, rows, wanted, &mut |view, numbers| {
        match matching_rows(predicate, view, cancelled) {
            Some(matching) => matching
                .into_iter()
                .map(|row| numbers[row as usize])
                .for_each(|row| left.push(row..row + 1)),
            None => goes_on = false,
        }
        Ok(goes_on)
    })?;
    Ok(goes_on.then_some(left))
}

/// The estimated cost and selectivity of a filter, the best first: dictionary codes that must equal
/// a value, numbers, texts.
fn weight(condition: &Predicate) -> u8 {
    match condition {
        Predicate::All | Predicate::Signal(_) => 0,
        Predicate::Id(_) => 1,
        Predicate::Field { field, test } => {
            let is_exact = matches!(test.of_whole(), FieldTest::Compare(Comparison::Equal, _));
            match field {
                Field::Service
                | Field::Name
                | Field::Status
                | Field::SpanKind
                | Field::Severity
                | Field::Signal
                | Field::SeverityText
                | Field::EventName => 2,
                // Nearly all lines that a query selects have the form that it asks for.
                Field::LineForm => 5,
                Field::Within(Within::Scope, _) => 2,
                Field::Attribute(_) | Field::Any(_) | Field::Anywhere(_) | Field::Resource(_)
                    if is_exact =>
                {
                    3
                }
                Field::Attribute(_) | Field::Any(_) | Field::Anywhere(_) | Field::Resource(_) => 4,
                Field::Within(..) => 7,
                Field::Time | Field::Duration => 5,
                Field::Body
                | Field::Message
                | Field::EventMessage
                | Field::AppLine
                | Field::StatusMessage
                | Field::Derived(_)
                | Field::Id(..)
                | Field::Path(_)
                | Field::OfPlainLog(_) => 8,
            }
        }
        Predicate::HasResource | Predicate::IsRequest { .. } => 2,
        Predicate::IsRoot | Predicate::HasId(_) | Predicate::Among(_) => 6,
        Predicate::HasFailedResponse => 4,
        Predicate::HasException => 7,
        Predicate::Text(TextTest::Regex(_) | TextTest::Stars(_)) => 9,
        Predicate::Text(_) => 8,
        Predicate::AnyValue(_) => 10,
        Predicate::And(all) | Predicate::Or(all) => all.iter().map(weight).max().unwrap_or(0),
        Predicate::Not(inner) => weight(inner),
    }
}
