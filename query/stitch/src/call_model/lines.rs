//! Finds the statement that wrote each line, and groups the lines of a request by process.
//!
//! A *statement* is one logging call in a program. Its lines have the same service, keys and first
//! words. Rare words are values, and no part of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use needle_model::UnixNanos;

use super::tables::{TokenMap, map_bytes};
use crate::collect::{LineText, LogHeader, Token, joined, token};
use crate::peer_names::name_similarity;

const WORDS_MAX: usize = 5;

/// A log record of a request. Times are milliseconds from the first record on.
#[derive(Clone)]
pub(super) struct Line<'a> {
    /// Its position among the logs of its request.
    pub(super) number: usize,
    pub(super) header: &'a LogHeader,
    pub(super) text: &'a Arc<LineText>,
    pub(super) service: Token,
    pub(super) statement: Token,
    /// The end of the work that it is about.
    pub(super) time: f64,
    pub(super) duration: Option<f64>,
    /// Whether its statement writes whole seconds.
    pub(super) is_coarse: bool,
    /// Whether it has the URL of another host.
    pub(super) has_foreign_url: bool,
    /// Whether it has the name of another service of its request.
    pub(super) names_other: bool,
    /// Its values that few requests have, such as an order number.
    pub(super) values: Vec<Token>,
}

/// The lines of one process for one request, in the order of writing.
pub(super) struct ProcessLines<'a> {
    pub(super) process: Token,
    pub(super) lines: Vec<Line<'a>>,
}

/// The words and values that many requests of an application have.
#[derive(Debug, Default)]
pub(super) struct Vocabulary {
    /// Words and segments of paths, each joined with its service.
    words: TokenMap<()>,
    values: TokenMap<()>,
    /// The shapes of the lines that always have whole seconds, each joined with its service.
    coarse: TokenMap<()>,
}

impl Vocabulary {
    pub(super) fn learn(requests: &[&[LogHeader]]) -> Vocabulary {
        // The number of requests with each, and the last of them.
        let [mut words, mut values, mut coarse, mut precise] =
            <[TokenMap<(usize, usize)>; 4]>::default();
        for (number, logs) in requests.iter().enumerate() {
            let count = |counts: &mut TokenMap<(usize, usize)>, key| {
                let (requests, last) = counts.entry(key).or_insert((0, usize::MAX));
                *requests += usize::from(*last != number);
                *last = number;
            };
            for (log, text) in logs.iter().filter_map(|log| Some((log, log.text.as_ref()?))) {
                let service = token(&log.source.service);
                let segments = text.path().unwrap_or_default().split('/').map(token);
                for word in text.words.iter().copied().chain(segments) {
                    count(&mut words, joined([service, word]));
                }
                text.values.iter().for_each(|value| count(&mut values, *value));
                count(
                    if log.has_whole_second() { &mut coarse } else { &mut precise },
                    logger(service, text),
                );
            }
        }

        let frequent = |counts: TokenMap<(usize, usize)>, least: usize| {
            counts.into_iter().filter(|(_, it)| it.0 >= least).map(|(key, _)| (key, ())).collect()
        };
        coarse.retain(|key, _| !precise.contains_key(key));
        Vocabulary {
            coarse: frequent(coarse, 3),
            words: frequent(words, 1 + requests.len().min(96) / 32),
            values: frequent(values, 2 + requests.len() / 20),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        map_bytes(&self.words) + map_bytes(&self.coarse) + map_bytes(&self.values)
    }

    /// The route of a path. Segments with digits and rare ones are ids.
    pub(super) fn route(&self, service: Token, path: &str) -> Token {
        let segment = |(at, text): (usize, &str)| {
            let is_id = text.bytes().filter(u8::is_ascii_digit).count() >= text.len().clamp(1, 2);
            let is_known = at < 2 || self.has_word(service, token(text));
            if is_known && !is_id { token(text) } else { 0 }
        };
        joined(path.split('/').enumerate().map(segment))
    }

    fn has_word(&self, service: Token, word: Token) -> bool {
        self.words.contains_key(&joined([service, word]))
    }

    fn statement(&self, service: Token, text: &LineText) -> Token {
        // The first word tells apart the statements that the sample lacks.
        let words_max = match (text.status, &text.target) {
            (Some(_), _) => 1,
            (None, Some(_)) => 2,
            (None, None) => WORDS_MAX,
        };
        let (first, rest) = text.words.split_at(text.words.len().min(1));
        let frequent = rest.iter().filter(|word| self.has_word(service, **word));
        let words = first.iter().chain(frequent).take(words_max).copied();
        joined([service, text.shape].into_iter().chain(words))
    }

    /// Takes a whole second for a precise time if its process writes such times. Its access lines,
    /// and others that always have whole seconds, may come from another logger.
    fn with_precision<'a>(&self, mut lines: Vec<Line<'a>>) -> Vec<Line<'a>> {
        let precise = lines.iter().filter(|line| !line.is_coarse);
        let precise: TokenMap<()> = precise.map(|line| (line.statement, ())).collect();
        for line in lines.iter_mut().filter(|line| line.is_coarse && !precise.is_empty()) {
            let is_other = line.text.status.is_some()
                || self.coarse.contains_key(&logger(line.service, line.text));
            line.is_coarse = is_other && !precise.contains_key(&line.statement);
        }
        lines
    }

    /// The lines of a request by process. The logs are sorted by time.
    pub(super) fn lines<'a>(&self, logs: &'a [LogHeader]) -> Vec<ProcessLines<'a>> {
        let origin = logs.first().map_or(UnixNanos::default(), |first| first.time);
        let mut services = Vec::from_iter(logs.iter().map(|log| token(&log.source.service)));
        services.sort_unstable();
        services.dedup();
        let ids = logs.iter().flat_map(|log| &log.source.request_ids);
        let ids: TokenMap<()> = ids.map(|id| (token(id), ())).collect();

        let mut by_process: BTreeMap<(&str, &str), Vec<Line<'a>>> = BTreeMap::new();
        for (number, header) in logs.iter().enumerate() {
            let Some(text) = &header.text else { continue };
            let source = &header.source;
            let (service, (start, end)) = (token(&source.service), header.request_range());
            let is_rare = |it: &&Token| !self.values.contains_key(it) && !ids.contains_key(it);
            let instance = source.process.instance.as_ref().or(source.process.host.as_ref());
            let instance = instance.map_or("", String::as_str);
            let is_own = |host: &str| {
                let is_named = |name: &str| name_similarity(host, &name.to_lowercase()) == 1.0;
                is_named(&source.service) || is_named(instance)
            };
            let is_other = |name: &Token| *name != service && services.binary_search(name).is_ok();
            let is_stated = header.access.as_ref().is_some_and(|it| it.duration_ns.is_some());
            by_process.entry((&source.service, instance)).or_default().push(Line {
                number,
                header,
                text,
                service,
                statement: self.statement(service, text),
                time: end.since(origin) as f64 / 1e6,
                duration: (is_stated || end > start).then(|| end.since(start) as f64 / 1e6),
                is_coarse: header
                    .access
                    .as_ref()
                    .map_or(header.has_whole_second(), |it| it.is_coarse()),
                has_foreign_url: text.host.as_deref().is_some_and(|host| !is_own(host)),
                names_other: text.names.iter().any(is_other),
                values: text.values.iter().filter(is_rare).copied().collect(),
            });
        }

        join_unnamed_lines(&mut by_process);
        let process_lines = |((service, instance), lines): ((&str, &str), _)| ProcessLines {
            process: joined([token(service), token(instance)]),
            lines: in_order_of_writing(self.with_precision(lines)),
        };
        by_process.into_iter().map(process_lines).collect()
    }
}

/// What the lines of one logger have in common.
fn logger(service: Token, text: &LineText) -> Token {
    joined([service, text.shape, text.words.first().copied().unwrap_or_default()])
}

/// Gives the lines without an instance to the only instance of their service. A process may have
/// two loggers, of which one writes its host name.
fn join_unnamed_lines(by_process: &mut BTreeMap<(&str, &str), Vec<Line<'_>>>) {
    let keys = Vec::from_iter(by_process.keys().copied());
    for of_service in keys.chunk_by(|one, other| one.0 == other.0) {
        if let [unnamed @ (_, ""), named] = of_service {
            let lines = by_process.remove(unnamed).unwrap_or_default();
            by_process.entry(*named).or_default().extend(lines);
        }
    }
}

/// Orders the lines of a process by their times. A line with whole seconds follows the precise line
/// that was stored before it, or else all lines of its second.
fn in_order_of_writing(mut lines: Vec<Line<'_>>) -> Vec<Line<'_>> {
    let are_coarse = lines.iter().all(|line| line.is_coarse);
    lines.sort_by_key(|line| line.header.record_id);
    let mut last = f64::NEG_INFINITY;
    let with_time = |line: &Line<'_>| {
        if !line.is_coarse {
            last = line.time;
            return line.time;
        }
        let latest = line.time + 1_000.0 + line.duration.unwrap_or(0.0);
        let follows_last = are_coarse || (line.time - 1_000.0..latest).contains(&last);
        if follows_last { last.max(line.time) } else { line.time + 1_000.0 }
    };
    let times = Vec::from_iter(lines.iter().map(with_time));
    let mut timed = Vec::from_iter(times.into_iter().zip(lines));
    timed.sort_by(|one, other| one.0.total_cmp(&other.0));
    timed.into_iter().map(|(_, line)| line).collect()
}
