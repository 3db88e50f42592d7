//! Learns what each statement means for the visits of its service.
//!
//! A statement that usually comes first in its process begins a visit, and one that usually comes
//! last ends it. A *response* is a line with the status of a request that its service has answered.
//! A *report* is a line about a call that its service makes.

use super::lines::{Line, ProcessLines};
use super::tables::{TokenMap, map_bytes};
use crate::collect::Token;

/// A process may log so many milliseconds after its response, and two loggers may write the same
/// response so far apart.
pub(super) const TRAILING_MS: f64 = 50.0;

/// The numbers of processes and requests in which a statement has a property.
#[derive(Clone, Copy, Debug, Default)]
struct StatementCounts {
    seen: f32,
    first: f32,
    last: f32,
    /// No line follows after more than [`TRAILING_MS`], or it names the client.
    is_final: f32,
    /// It has more lines than the first and the last statement.
    loops: f32,
    /// Its URL may be that of the request which its service has got.
    has_own_url: f32,
}

/// What a service does in the requests that reach it.
#[derive(Clone, Copy, Debug, Default)]
struct ServiceCounts {
    seen: f32,
    /// The statement of most responses.
    response: Option<Token>,
}

/// What a line means for its visit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineRole {
    /// The first line of each visit, with its request.
    Request,
    /// The response. Each visit has at most one.
    Response,
    /// The same response, as another logger writes it.
    SecondResponse,
    Report,
    Step,
}

/// The habits of the statements of an application.
#[derive(Debug, Default)]
pub(super) struct Statements {
    statements: TokenMap<StatementCounts>,
    services: TokenMap<ServiceCounts>,
}

impl Statements {
    pub(super) fn learn<'a>(
        groups: impl Iterator<Item = &'a ProcessLines<'a>> + Clone,
    ) -> Statements {
        let mut learned = Statements::default();
        groups.clone().for_each(|group| learned.count(&group.lines));

        for line in groups.flat_map(|group| &group.lines) {
            let counts = learned.counts(line);
            let may_answer = line.text.status.is_some()
                && counts.is_final >= 0.5 * counts.seen
                && !learned.has_called_url(line)
                && (!line.names_other
                    || learned.is_universal(line) && counts.last >= 0.9 * counts.seen);
            let known = learned.services[&line.service].response;
            let rank = |key: Token| (learned.statements[&key].last, learned.statements[&key].seen);
            if may_answer && known.is_none_or(|known| rank(line.statement) > rank(known)) {
                learned.services.entry(line.service).or_default().response = Some(line.statement);
            }
        }
        learned
    }

    fn count(&mut self, lines: &[Line<'_>]) {
        let (Some(first), Some(last)) = (lines.first(), lines.last()) else { return };
        self.services.entry(first.service).or_default().seen += 1.0;

        // The number of lines of each statement, and the last of them.
        let mut found: TokenMap<(usize, &Line<'_>)> = TokenMap::default();
        for line in lines {
            let entry = found.entry(line.statement).or_insert((0, line));
            *entry = (entry.0 + 1, line);
        }
        let visits = found[&first.statement].0.max(found[&last.statement].0);
        for (statement, (repetitions, line)) in found {
            let counts = self.statements.entry(statement).or_default();
            let names_client = line.text.client.iter().any(Option::is_some);
            let is_final = names_client || line.is_coarse || last.time - line.time < TRAILING_MS;
            let add = |count: &mut f32, is_true: bool| *count += f32::from(u8::from(is_true));
            add(&mut counts.seen, true);
            add(&mut counts.first, statement == first.statement);
            add(&mut counts.last, statement == last.statement);
            add(&mut counts.is_final, is_final);
            add(&mut counts.loops, repetitions > visits);
            let repeats_first = line.text.status.is_none()
                || first.text.status.is_none() && line.text.host == first.text.host;
            let has_other_path = last.text.host.is_none()
                && last.text.path().is_some_and(|it| Some(it) != line.text.path());
            add(&mut counts.has_own_url, names_client || repeats_first && !has_other_path);
        }
    }

    pub(super) fn bytes(&self) -> usize {
        map_bytes(&self.statements) + map_bytes(&self.services)
    }

    fn counts(&self, line: &Line<'_>) -> StatementCounts {
        self.statements.get(&line.statement).copied().unwrap_or_default()
    }

    pub(super) fn knows_service(&self, service: Token) -> bool {
        self.services.contains_key(&service)
    }

    /// Whether the sample has enough visits to the service of a line to show how they begin.
    pub(super) fn knows_starts(&self, line: &Line<'_>) -> bool {
        self.services.get(&line.service).is_some_and(|service| service.seen >= 4.0)
    }

    /// Whether nearly every visit to its service has the statement of a line.
    pub(super) fn is_universal(&self, line: &Line<'_>) -> bool {
        let service = self.services.get(&line.service);
        service.is_some_and(|service| self.counts(line).seen >= 0.85 * service.seen)
    }

    /// The share of the processes with the statement of a line in which it comes first.
    pub(super) fn begins(&self, line: &Line<'_>) -> f32 {
        let counts = self.counts(line);
        counts.first / (counts.seen + 0.5)
    }

    /// The share in which it comes last.
    pub(super) fn ends(&self, line: &Line<'_>) -> f32 {
        let counts = self.counts(line);
        counts.last / (counts.seen + 0.5)
    }

    /// Whether one visit may write the statement of a line several times.
    pub(super) fn loops(&self, line: &Line<'_>) -> bool {
        let counts = self.counts(line);
        counts.loops >= 0.05 * counts.seen
    }

    /// Whether the URL of a line is that of a call. A service may also log the URL at which it was
    /// reached, under a name that is not its own.
    fn has_called_url(&self, line: &Line<'_>) -> bool {
        let counts = self.counts(line);
        let is_at_border = counts.first.max(counts.last) >= 0.95 * counts.seen;
        let is_own = self.is_universal(line)
            && is_at_border
            && counts.has_own_url >= 0.95 * counts.seen
            && (counts.seen >= 8.0 || line.text.client.iter().any(Option::is_some));
        line.has_foreign_url && !is_own
    }

    /// The role of each line of a process.
    pub(super) fn roles(&self, lines: &[Line<'_>]) -> Vec<LineRole> {
        let mut roles = vec![LineRole::Step; lines.len()];
        let mut next_response: Option<&Line<'_>> = None;
        for (line, role) in lines.iter().zip(&mut roles).rev() {
            *role = self.role(line, next_response);
            if *role == LineRole::Response {
                next_response = Some(line);
            }
        }
        roles
    }

    fn role(&self, line: &Line<'_>, next_response: Option<&Line<'_>>) -> LineRole {
        let usual = self.services.get(&line.service).and_then(|service| service.response);
        let is_proxy = line.header.access.as_ref().is_some_and(|access| access.is_of_proxy());
        if usual == Some(line.statement) || is_proxy {
            return LineRole::Response;
        }
        if self.has_called_url(line) {
            return LineRole::Report;
        }
        let Some(status) = line.text.status else {
            let text = line.text;
            let has_request = text.target.is_some() || text.subject != 0 || text.mentions_sides[0];
            return if has_request && self.is_universal(line) && self.begins(line) >= 0.6 {
                LineRole::Request
            } else if line.names_other && (line.duration.is_some() || line.text.mentions_call) {
                LineRole::Report
            } else {
                LineRole::Step
            };
        };

        let counts = self.counts(line);
        let is_close = |next: &&Line<'_>| {
            next.is_coarse || line.is_coarse || next.time - line.time < TRAILING_MS
        };
        let is_same = |next: &&Line<'_>| {
            let paths = line.text.path().zip(next.text.path());
            next.statement != line.statement
                && next.text.status == Some(status)
                && paths.is_none_or(|(own, other)| own == other)
        };
        if line.names_other {
            LineRole::Report
        } else if next_response.filter(is_close).filter(is_same).is_some() {
            LineRole::SecondResponse
        } else if counts.is_final < 0.5 * counts.seen
            || counts.seen >= 5.0 && counts.last < 0.2 * counts.seen && status < 400
        {
            LineRole::Report
        } else {
            LineRole::Response
        }
    }
}
