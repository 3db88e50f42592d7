//! Cuts the lines of one process into visits.
//!
//! If the process logs its responses, each is the end of a visit, and the other lines join the one
//! that they fit best. Otherwise a visit is over when its statements repeat. Visits may overlap in
//! both cases.

use super::lines::Line;
use super::statements::{LineRole, Statements, TRAILING_MS};
use crate::collect::{LogHeader, THREAD_OR_ATTEMPT_KEYS};

/// A line is compared with so many visits, and with so many lines of each.
const COMPARED_MAX: usize = 16;
/// Times and durations are cut to milliseconds, and a busy process logs late.
const ROUNDING_MS: f64 = 3.0;

/// The positions of the lines of each visit, ascending.
pub(super) fn cut(
    lines: &[Line<'_>],
    roles: &[LineRole],
    statements: &Statements,
) -> Vec<Vec<usize>> {
    let cutter = Cutter { lines, roles, statements };
    let (mut visits, left) = cutter.cut_at_responses();
    visits.extend(cutter.cut_at_starts(left));
    visits
}

struct Cutter<'a> {
    lines: &'a [Line<'a>],
    roles: &'a [LineRole],
    statements: &'a Statements,
}

impl Cutter<'_> {
    /// The visits with a response, and the lines that fit none of them.
    fn cut_at_responses(&self) -> (Vec<Vec<usize>>, Vec<usize>) {
        let is_response = |at: &usize| self.roles[*at] == LineRole::Response;
        let responses = Vec::from_iter((0..self.lines.len()).filter(is_response));
        let mut visits = Vec::from_iter(responses.iter().map(|at| vec![*at]));
        let mut left = Vec::new();
        for at in (0..self.lines.len()).filter(|at| !is_response(at)) {
            let line = &self.lines[at];
            let next = responses.partition_point(|response| *response < at);
            let later = (next..responses.len()).take(COMPARED_MAX).filter_map(|visit| {
                let skipped = 0.4 * (visit - next).min(2) as f32;
                Some((self.misfit_before_response(at, &visits[visit])? + skipped, visit))
            });

            // A process may log a little after its response.
            let earlier = next.checked_sub(1).filter(|visit| {
                let response = &self.lines[responses[*visit]];
                let is_close = response.is_coarse || line.time - response.time < TRAILING_MS;
                is_close && self.roles[at] != LineRole::Request
            });
            let trailing_cost = if self.statements.ends(line) >= 0.6 { -1.0 } else { 8.0 };
            let all = later.chain(earlier.map(|visit| (trailing_cost, visit)));
            match all.min_by(|one, other| one.0.total_cmp(&other.0)) {
                Some((_, visit)) => visits[visit].push(at),
                None => left.push(at),
            }
        }
        visits.iter_mut().for_each(|visit| visit.sort_unstable());
        (visits, left)
    }

    /// What speaks against a line in a visit, whose response comes first in the list. None if the
    /// line cannot belong to it.
    fn misfit_before_response(&self, at: usize, visit: &[usize]) -> Option<f32> {
        let (line, response) = (&self.lines[at], &self.lines[visit[0]]);
        let mut cost = self.misfit(at, visit);
        if self.statements.begins(line) >= 0.9 && visit.len() > 1 {
            cost += 2.0;
        }
        let is_precise = !line.is_coarse && !response.is_coarse;
        if let Some(duration) = response.duration.filter(|_| is_precise) {
            let lead = line.time - (response.time - duration);
            if lead < -TRAILING_MS {
                return None;
            }
            cost += if lead < -ROUNDING_MS { 4.0 } else { 0.0 };
            if self.roles[at] == LineRole::Request {
                cost += (lead.abs() / 2.0).min(3.0) as f32;
            }
        }
        Some(cost)
    }

    /// Cuts lines without responses.
    fn cut_at_starts(&self, positions: Vec<usize>) -> Vec<Vec<usize>> {
        let mut visits: Vec<Vec<usize>> = Vec::new();
        for at in positions {
            let line = &self.lines[at];

            // In a single request, a statement that repeats may be a loop.
            let is_known = self.statements.knows_starts(line);
            let has_gone_on = |visit: &Vec<usize>| {
                visit
                    .iter()
                    .take(COMPARED_MAX)
                    .any(|it| self.lines[*it].statement != line.statement)
            };
            let is_start = self.roles[at] == LineRole::Request
                || self.roles[at] == LineRole::Step
                    && line.duration.is_none()
                    && self.statements.begins(line) >= 0.4
                    && (is_known || visits.last().is_some_and(has_gone_on));
            let recent = visits.len().saturating_sub(COMPARED_MAX)..visits.len();
            let open = recent.filter(|_| !is_start).filter_map(|visit| {
                let last = *visits[visit].last()?;
                let has_ended = self.roles[last] == LineRole::Step
                    && self.statements.ends(&self.lines[last]) >= 0.7;
                // A service may make a call after its last other line.
                let cost = self.misfit(at, &visits[visit]) + if has_ended { 1.9 } else { 0.0 };
                let may_follow = !has_ended || self.roles[at] == LineRole::Report;
                let age = 0.01 * (visits.len() - visit) as f32;
                (cost < 2.0 && may_follow).then_some((cost + age, visit))
            });
            match open.min_by(|one, other| one.0.total_cmp(&other.0)) {
                Some((_, visit)) => visits[visit].push(at),
                None => visits.push(vec![at]),
            }
        }
        visits
    }

    /// What speaks against a line beside some others. From 2 on, it belongs to another visit.
    fn misfit(&self, at: usize, visit: &[usize]) -> f32 {
        let line = &self.lines[at];
        let (first, rest) = visit.split_at(1);
        let compared = first.iter().chain(rest.iter().rev().take(COMPARED_MAX));
        let others = compared.map(|other| (&self.lines[*other], self.roles[*other]));
        let has =
            |test: &dyn Fn(&Line<'_>, LineRole) -> bool| others.clone().any(|(a, b)| test(a, b));

        let is_own = self.roles[at] != LineRole::Report;
        let may_repeat = !is_own
            || self.statements.loops(line)
            || !self.statements.knows_starts(line) && self.roles[first[0]] != LineRole::Response;
        let repeats = !may_repeat && has(&|other, _| other.statement == line.statement);
        let is_request = matches!(self.roles[at], LineRole::Request | LineRole::SecondResponse);
        let has_other_path = is_request
            && has(&|other, role| {
                let paths = line.text.path().zip(other.text.path());
                role == LineRole::Response && paths.is_some_and(|(own, other)| own != other)
            });
        let shares_value = has(&|other, _| line.values.iter().any(|it| other.values.contains(it)));
        let is_other_work = is_other_work(line.header, self.lines[first[0]].header);

        let costs =
            [(repeats, 3.0), (has_other_path, 4.0), (is_other_work, 2.5), (shares_value, -1.0)];
        costs.into_iter().filter(|(applies, _)| *applies).map(|(_, cost)| cost).sum()
    }
}

/// Whether two lines of a process have different request ids, or belong to different attempts.
fn is_other_work(one: &LogHeader, other: &LogHeader) -> bool {
    let (ids, other_ids) = (&one.source.ids, &other.source.ids);
    let have_ids = !ids.is_empty() && !other_ids.is_empty();
    let attempt = |log: &LogHeader| {
        let is_attempt = |key: &String| THREAD_OR_ATTEMPT_KEYS[0].contains(&key.as_str());
        log.attributes.iter().find(|(key, _)| is_attempt(key)).map(|(_, value)| value.text())
    };
    have_ids && !ids.iter().any(|id| other_ids.contains(id))
        || attempt(one).zip(attempt(other)).is_some_and(|(own, other)| own != other)
}
