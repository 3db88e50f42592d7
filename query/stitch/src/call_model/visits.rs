//! Describes the visits of a request.
//!
//! A *visit* is one call to a service: the lines that it caused, with a start and an end. A side is
//! *open* if no duration and no line of the request or its response marks it. The work may then
//! reach beyond it. An *endpoint* is a service and a route.

use std::sync::Arc;

use super::cuts::cut;
use super::lines::{Line, ProcessLines, Vocabulary};
use super::statements::{LineRole, Statements};
use crate::collect::{ClientMarks, LineText, Token, joined, token};

/// So many steps and values of a visit are compared with other visits: the first and the last.
const STEPS_MAX: usize = 32;

/// One call to a service. Times are milliseconds from the first record of the request on.
#[derive(Clone, Debug, Default)]
pub(crate) struct Visit {
    /// The positions of its lines among the logs of the request.
    pub(crate) logs: Vec<usize>,
    /// The position of its response.
    pub(crate) response: Option<usize>,
    /// The line with its method and path.
    pub(crate) request: Option<Arc<LineText>>,
    pub(crate) service_name: Arc<str>,
    pub(crate) start: f64,
    pub(crate) end: f64,
    /// The duration that it states.
    pub(crate) duration: Option<f64>,
    pub(crate) is_start_open: bool,
    pub(crate) is_end_open: bool,
    /// Whether its times have whole seconds.
    pub(crate) is_coarse: bool,
    /// What was added to its times for the clock of its process.
    pub(crate) offset: f64,
    pub(super) service: Token,
    pub(super) process: Token,
    pub(super) endpoint: Token,
    pub(super) steps: Vec<Step>,
    /// Its values that few requests have, sorted.
    pub(super) values: Vec<Token>,
    pub(super) client: ClientMarks,
    pub(super) has_failed: bool,
    /// Whether its line names an upstream.
    pub(super) is_proxy: bool,
    /// Whether its first or its last line speaks of a job, and it has no path.
    pub(super) is_about_job: bool,
    /// Whether all visits to its service begin with the same statement, and whether they end so.
    pub(super) is_framed: [bool; 2],
}

/// A line that neither begins nor ends its visit, and the time that it covers.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) text: Arc<LineText>,
    /// Its statement, with the host and the route of its URL.
    pub(super) kind: Token,
    pub(super) start: f64,
    pub(super) end: f64,
    pub(super) is_coarse: bool,
    /// Whether it is about a call.
    pub(super) is_report: bool,
}

impl Visit {
    pub(super) fn path(&self) -> Option<&str> {
        self.request.as_ref()?.path()
    }

    pub(super) fn length(&self) -> f64 {
        self.end - self.start
    }

    /// Corrects its times by the offset of its clock.
    pub(super) fn shift(&mut self, offset: f64) {
        if self.is_coarse {
            return;
        }
        (self.start, self.end, self.offset) = (self.start + offset, self.end + offset, offset);
        for step in &mut self.steps {
            (step.start, step.end) = (step.start + offset, step.end + offset);
        }
    }
}

/// The visits of one process.
pub(super) fn visits_of_process(
    group: &ProcessLines<'_>,
    vocabulary: &Vocabulary,
    statements: &Statements,
) -> Vec<Visit> {
    let roles = statements.roles(&group.lines);
    let describe = |positions: Vec<usize>| {
        let lines = Vec::from_iter(positions.into_iter().map(|at| (&group.lines[at], roles[at])));
        let visit = VisitLines { lines: &lines, vocabulary, statements };
        Visit { process: group.process, ..visit.with_times(visit.without_times()) }
    };
    cut(&group.lines, &roles, statements).into_iter().map(describe).collect()
}

/// The lines of a visit, which are at least one.
struct VisitLines<'a> {
    lines: &'a [(&'a Line<'a>, LineRole)],
    vocabulary: &'a Vocabulary,
    statements: &'a Statements,
}

impl<'a> VisitLines<'a> {
    fn with_role(
        &self,
        is_wanted: fn(LineRole) -> bool,
    ) -> impl DoubleEndedIterator<Item = &'a Line<'a>> + Clone {
        self.lines.iter().filter(move |(_, role)| is_wanted(*role)).map(|(line, _)| *line)
    }

    /// The lines about its own request and response.
    fn borders(&self) -> impl DoubleEndedIterator<Item = &'a Line<'a>> + Clone {
        self.with_role(|role| !matches!(role, LineRole::Step | LineRole::Report))
    }

    fn without_times(&self) -> Visit {
        let (first, last) = (self.lines[0].0, self.lines[self.lines.len() - 1].0);
        let response = self.with_role(|role| role == LineRole::Response).next();
        let steps = self.with_role(|role| role == LineRole::Step);

        // Some loggers repeat the request on each line.
        let has_path = |line: &&Line<'_>| line.text.target.is_some();
        let repeats_path = steps.clone().all(|line| line.text.path() == first.text.path());
        let of_steps = steps.clone().find(has_path).filter(|_| repeats_path);
        let request = self.borders().find(has_path).or(of_steps);
        let route = match request.and_then(|line| line.text.path()) {
            Some(path) => self.vocabulary.route(first.service, path),
            None => {
                let own = steps.clone().find(|line| !self.statements.is_universal(line));
                let subject = self.with_role(|role| role != LineRole::Report).next();
                joined([subject.map_or(0, |it| it.text.subject), own.map_or(0, |it| it.statement)])
            }
        };
        let method = request.and_then(|line| line.text.method).map_or(0, token);

        let values = outermost(self.lines).flat_map(|(line, _)| &line.values);
        let mut values = Vec::from_iter(values.copied());
        values.sort_unstable();
        values.dedup();
        let mark = |kind: usize| self.borders().find_map(|line| line.text.client[kind]);
        let has_failed = |line: &Line<'_>| line.text.status.is_some_and(|status| status >= 500);
        Visit {
            logs: self.lines.iter().map(|(line, _)| line.number).collect(),
            response: response.map(|line| line.number),
            request: request.map(|line| line.text.clone()),
            service_name: first.header.source.service.clone(),
            service: first.service,
            endpoint: joined([first.service, method, route]),
            steps: self.steps(),
            values,
            client: std::array::from_fn(mark),
            has_failed: response.map_or(last.header.severity.is_error(), has_failed),
            is_proxy: response
                .and_then(|it| it.header.access.as_ref())
                .is_some_and(|it| it.is_of_proxy()),
            is_about_job: request.is_none()
                && (first.text.mentions_queue || last.text.mentions_queue),
            is_framed: [
                self.statements.is_universal(first) && self.statements.begins(first) >= 0.8,
                self.statements.is_universal(last) && self.statements.ends(last) >= 0.8,
            ],
            ..Visit::default()
        }
    }

    fn steps(&self) -> Vec<Step> {
        let is_step =
            |(_, role): &&(_, LineRole)| matches!(role, LineRole::Step | LineRole::Report);
        let step = |(line, role): &(&Line<'_>, LineRole)| {
            let is_report = *role == LineRole::Report;
            let host = line.text.host.as_deref().map_or(0, token);
            let path = line.text.path().filter(|_| is_report);
            let route = path.map_or(0, |path| self.vocabulary.route(line.service, path));
            Step {
                text: line.text.clone(),
                kind: joined([line.statement, host, route]),
                start: line.time - line.duration.unwrap_or(0.0),
                end: line.time,
                is_coarse: line.is_coarse,
                is_report,
            }
        };
        outermost(self.lines).filter(is_step).map(step).collect()
    }

    fn with_times(&self, visit: Visit) -> Visit {
        let all = self.with_role(|_| true);
        let is_coarse = all.clone().all(|line| line.is_coarse);
        let timed = all.filter(|line| is_coarse || !line.is_coarse);
        let start = timed.clone().map(|line| line.time - line.duration.unwrap_or(0.0));
        let start = start.fold(f64::INFINITY, f64::min);
        let end = timed.map(|line| line.time).fold(f64::NEG_INFINITY, f64::max);

        // A job has no status, but its last line may have a duration that covers the others.
        let responses =
            self.with_role(|it| matches!(it, LineRole::Response | LineRole::SecondResponse));
        let last = self.with_role(|role| role == LineRole::Step).next_back().filter(|last| {
            let covers = |duration: f64| last.time - duration <= start && last.time >= end;
            visit.response.is_none()
                && self.statements.ends(last) >= 0.6
                && last.duration.is_some_and(covers)
        });
        let mut ends = responses.chain(last);
        let duration = ends.clone().filter_map(|line| line.duration).max_by(f64::total_cmp);
        let is_timed = |line: &Line<'_>| is_coarse || !line.is_coarse;
        let has_start = ends.clone().any(|line| is_timed(line) && line.duration.is_some())
            || self.with_role(|role| role == LineRole::Request).any(is_timed);
        // Without a status, the last line may repeat the request, or say that the work is done.
        let mut own = self.with_role(|role| role != LineRole::Report).filter(|line| is_timed(line));
        let (first, last) = (own.clone().next(), own.next_back());
        let says_end = first.zip(last).is_some_and(|(first, last)| {
            let repeats = last.text.target.is_some() && last.text.target == first.text.target;
            let follows_start = visit.is_framed[0] && first.number != last.number;
            let is_of_work = last.text.mentions_queue || follows_start && has_start;
            self.statements.is_universal(last)
                && (repeats && follows_start || last.text.mentions_sides[1] && is_of_work)
        });
        let has_end = ends.any(is_timed) || says_end;
        let response = self.with_role(|role| role == LineRole::Response).next();
        Visit {
            start,
            end: response.map_or(end, |response| end.max(response.time)),
            duration,
            is_coarse,
            is_start_open: !has_start,
            is_end_open: !has_end,
            ..visit
        }
    }
}

/// The first and the last items of a list, at most [`STEPS_MAX`].
fn outermost<T>(all: &[T]) -> impl Iterator<Item = &T> {
    let (first, rest) = all.split_at(all.len().min(STEPS_MAX / 2));
    first.iter().chain(&rest[rest.len().saturating_sub(STEPS_MAX / 2)..])
}
