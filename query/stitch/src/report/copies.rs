//! Folds a log that has arrived twice: from an SDK, and from the file of its process.

use std::borrow::Cow;
use std::collections::{HashMap, VecDeque};

use needle_api::{Node, NodeLog};
use needle_model::{Log, ORIGINAL_KEY, Record};

/// The logger and the SDK each read the clock, and a runtime stamps a line when it reads it.
const APART_NS_MAX: i64 = 100_000_000;
/// A collector gives these to a line (the operators `file_input` and `container` of OpenTelemetry).
const LINE_KEYS: [&str; 4] = ["log.file.path", "log.file.name", "log.iostream", ORIGINAL_KEY];

/// Moves each line of a node that repeats a log of an SDK into the `copies` of that log.
pub(crate) fn fold_copies(node: &mut Node) {
    let pairs = pairs(&node.logs);
    if pairs.is_empty() {
        return;
    }
    let mut logs = Vec::from_iter(std::mem::take(&mut node.logs).into_iter().map(Some));
    for (sent, line) in pairs {
        let line = logs[line].take().expect("a line is in one pair").record;
        node.logs_total -= 1;
        node.log_errors -= usize::from(line.is_error());
        logs[sent].as_mut().expect("only lines are taken").copies.push(line);
    }
    node.logs = logs.into_iter().flatten().collect();
}

/// The place of each log of an SDK that has a copy, and that of the copy. The logs are by time.
fn pairs(logs: &[NodeLog]) -> Vec<(usize, usize)> {
    let numbered = || {
        logs.iter().enumerate().filter_map(|(at, log)| match &log.record {
            Record::Log(log) => Some((at, log)),
            Record::Span(_) => None,
        })
    };
    let mut sent: HashMap<Event<'_>, VecDeque<(usize, &Log)>> = HashMap::new();
    if numbered().any(|(_, log)| is_line(log)) {
        let is_sent = |(_, log): &(usize, &Log)| !is_line(log) && !log.common.scope.is_empty();
        for (at, log) in numbered().filter(is_sent) {
            sent.entry(Event::of(log)).or_default().push_back((at, log));
        }
    }

    // A message that was really logged twice has two records from each source.
    let mut pairs = Vec::new();
    let has_sent = !sent.is_empty();
    for (at, line) in numbered().filter(|(_, log)| has_sent && is_line(log)) {
        let Some(same) = sent.get_mut(&Event::of(line)) else { continue };
        let age_ns = |(_, log): &(usize, &Log)| line.common.time.since(log.common.time);
        while same.front().is_some_and(|first| age_ns(first) > APART_NS_MAX) {
            same.pop_front();
        }
        if same.front().is_some_and(|first| age_ns(first) >= -APART_NS_MAX) {
            pairs.extend(same.pop_front().map(|(first, _)| (first, at)));
        }
    }
    pairs
}

/// What both records of one event have in common.
#[derive(PartialEq, Eq, Hash)]
struct Event<'l> {
    level: &'static str,
    message: Option<Cow<'l, str>>,
}

impl Event<'_> {
    fn of(log: &Log) -> Event<'_> {
        Event { level: log.severity.level(), message: log.message() }
    }
}

fn is_line(log: &Log) -> bool {
    log.app_line.is_some()
        || log.common.attributes.iter().any(|(key, _)| LINE_KEYS.contains(&key.as_str()))
}
