//! Shows when a rule would have fired, page by page. A week has 20,000 windows of 30 seconds, so
//! one query computes many of them if the steps of the rule allow that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_storage::model::UnixNanos;
use serde::{Deserialize, Serialize};

use super::alert::Alert;
use super::evaluate::find;
use super::findings::{Collector, Evaluation, known_alerts};
use super::queries::table;
use super::rule::Rule;
use super::state::RuleState;
use crate::blocking;
use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::language::Query;
use crate::output::human_duration::human_duration;
use crate::output::plain_text::time_text;
use crate::output::table::{Cell, Table};

/// A page ends after this time, or with this many ended alerts.
const PAGE_TIME: Duration = Duration::from_secs(2);
const PAGE_ALERTS: usize = 1000;
/// The windows of the first query of a page. Each further query has twice as many.
const WINDOWS_FIRST: u64 = 32;
const WINDOWS_MAX: u64 = 4096;
/// Longer buckets follow the calendar.
const BUCKET_MAX_NS: u64 = 3_600_000_000_000;
/// Causes are searched in at most so many windows.
const CAUSE_WINDOWS_MAX: u64 = 100;

/// Parameters of a preview.
#[derive(Clone, Debug)]
pub struct PreviewRequest {
    /// The rule.
    pub rule: Rule,
    /// The first evaluation is after this time.
    pub start: UnixNanos,
    /// The last one is not after this time.
    pub end: UnixNanos,
    /// The cursor of the previous page.
    pub cursor: Option<Vec<u8>>,
    /// The time limit of each query.
    pub timeout: Duration,
}

/// A page of a preview.
#[derive(Clone, Debug, Default)]
pub struct Preview {
    /// The alerts that ended on this page. The last page also has those that still fire.
    pub alerts: Vec<Alert>,
    /// The share of the time range that is done, from 0 to 1.
    pub progress: f64,
    /// The cursor of the next page, or `None` on the last one.
    pub cursor: Option<Vec<u8>>,
    /// Remarks on the query and on the windows.
    pub notes: Vec<String>,
    /// Whether an answer was partial.
    pub is_partial: bool,
}

/// How far a preview has come.
#[derive(Serialize, Deserialize)]
struct Cursor {
    start: UnixNanos,
    end: UnixNanos,
    /// The time of the next evaluation.
    next: UnixNanos,
    alerts: Vec<Alert>,
}

/// A preview under way.
struct Run {
    rule: Arc<Rule>,
    state: RuleState,
    next: UnixNanos,
    page: Preview,
}

impl QueryEngine {
    /// A page of the alerts that a rule would have had.
    pub async fn preview_rule(&self, request: PreviewRequest) -> Result<Preview, QueryError> {
        let PreviewRequest { mut rule, start, end, cursor, timeout } = request;
        let (began, mut page) = (Instant::now(), Preview::default());
        let cursor = match cursor {
            Some(cursor) => serde_json::from_slice(&cursor).map_err(|_| {
                QueryError::Parameter("the cursor is not one of a preview: start again".to_owned())
            })?,
            None => {
                let first = self.first_time(&rule.id.tenant).await?;
                let first = first.map(|first| UnixNanos(first.0.saturating_add(rule.delay_ns)));
                first_cursor(start, end, first, &mut page.notes)
            }
        };
        let Cursor { start, end, next, alerts } = cursor;
        page.notes.extend(widen_for_causes(&mut rule, end.0.saturating_sub(start.0)));
        let is_sliding = !rule.text.why && rule.every_ns <= BUCKET_MAX_NS;
        let sliding = is_sliding.then(|| rule.query.in_windows(rule.every_ns, rule.window_ns));
        let state = RuleState { alerts, ..RuleState::new(&rule) };
        // The last evaluation is at the end, so that it sees the newest records.
        let next = if next == start { rule.next_after(start).min(end) } else { next };
        let (mut run, mut windows) =
            (Run { rule: Arc::new(rule), state, next, page }, WINDOWS_FIRST);
        while run.next <= end && start < end {
            let whole = (end.0 - run.next.0) / run.rule.every_ns;
            run = match sliding.as_ref().and_then(Option::as_ref).filter(|_| whole > 0) {
                Some(query) => run.many(self, query, windows.min(whole + 1), timeout).await?,
                None => run.one(self, timeout).await?,
            };
            run.next = if run.state.evaluated < Some(end) { run.next.min(end) } else { run.next };
            windows = (windows * 2).min(WINDOWS_MAX);
            if run.next <= end && (began.elapsed() >= PAGE_TIME || run.is_full()) {
                let Run { state: RuleState { alerts, .. }, next, mut page, .. } = run;
                page.progress = next.since(start) as f64 / end.since(start) as f64;
                page.cursor = serde_json::to_vec(&Cursor { start, end, next, alerts }).ok();
                return Ok(page);
            }
        }
        run.page.alerts.extend(run.state.alerts.into_iter().filter(Alert::is_firing));
        Ok(Preview { progress: 1.0, ..run.page })
    }
}

/// Before the first record, every rule on absence would fire.
fn first_cursor(
    start: UnixNanos,
    end: UnixNanos,
    first_record: Option<UnixNanos>,
    notes: &mut Vec<String>,
) -> Cursor {
    let first = first_record.filter(|first| *first < end);
    notes.extend(match first {
        None => Some("there are no records before the end of the time range".to_owned()),
        Some(first) if first > start => {
            Some(format!("the preview begins with the first record, at {}", time_text(first)))
        }
        Some(_) => None,
    });
    let start = first.map_or(end, |first| first.max(start));
    Cursor { start, end, next: start, alerts: Vec::new() }
}

/// A search for causes takes seconds, so the windows of a long preview do not overlap.
fn widen_for_causes(rule: &mut Rule, length_ns: u64) -> Option<String> {
    if !rule.text.why || length_ns / rule.every_ns <= CAUSE_WINDOWS_MAX {
        return None;
    }
    rule.every_ns = (length_ns / CAUSE_WINDOWS_MAX).next_multiple_of(rule.every_ns);
    rule.window_ns = rule.window_ns.max(rule.every_ns);
    if rule.for_ns < rule.every_ns {
        rule.for_ns = 0;
    }
    let [window, every] = [rule.window_ns, rule.every_ns].map(|it| human_duration(it as i64));
    Some(format!(
        "causes were searched in windows of {window}, every {every}: the rule itself finds them \
         sooner, and may find shorter ones"
    ))
}

impl Run {
    async fn one(mut self, engine: &QueryEngine, timeout: Duration) -> Result<Run, QueryError> {
        let known = known_alerts(&self.state.alerts);
        self.apply(find(engine, &self.rule, known, self.next, timeout).await?);
        Ok(self)
    }

    async fn many(
        mut self,
        engine: &QueryEngine,
        query: &Query,
        windows: u64,
        timeout: Duration,
    ) -> Result<Run, QueryError> {
        let every_ns = self.rule.every_ns;
        let start = self.rule.window_at(self.next).end.0.saturating_sub(every_ns);
        let range = UnixNanos(start)..UnixNanos(start.saturating_add(windows * every_ns));
        let table = table(engine, &self.rule, query.clone(), range, timeout).await?;
        Ok(blocking(move || {
            self.apply_buckets(&table, (0..windows).map(|at| start + at * every_ns));
            self
        })
        .await)
    }

    fn apply_buckets(&mut self, table: &Table, starts: impl Iterator<Item = u64>) {
        let mut buckets: BTreeMap<u64, Vec<Vec<Cell<'_>>>> = BTreeMap::new();
        for mut row in table.rows() {
            if let Cell::Time(start) = row.remove(0) {
                buckets.entry(UnixNanos::from_column(start).0).or_default().push(row);
            }
        }
        let rule = self.rule.clone();
        for start in starts {
            let known = known_alerts(&self.state.alerts);
            let mut collector = Collector::new(&rule, &known);
            collector.add_rows(&table.columns[1..], buckets.remove(&start).into_iter().flatten());
            self.apply(collector.finish(self.next, &table.completeness, table.notes.texts()));
            if self.is_full() {
                break;
            }
        }
    }

    fn apply(&mut self, evaluation: Evaluation) {
        self.next = self.rule.next_after(evaluation.time);
        self.page.is_partial |= evaluation.has_failed();
        // The notes on causes have the numbers of their window.
        let notes = evaluation.notes.iter().filter(|_| !self.rule.text.why);
        for note in notes.chain(&evaluation.problem) {
            if !self.page.notes.contains(note) {
                self.page.notes.push(note.clone());
            }
        }
        self.state.advance(&self.rule, evaluation, &BTreeSet::new());
        self.page.alerts.append(&mut self.state.history);
    }

    fn is_full(&self) -> bool {
        self.page.alerts.len() >= PAGE_ALERTS
    }
}
