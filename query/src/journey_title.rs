//! Names a journey that has no spans, by its logs.

use needle_storage::model::{CanonicalId, Record};
use needle_storage::predicate::{IdTest, Predicate};
use needle_storage::{ReadError, Search};

use crate::journey::SearchReader;
use crate::plain_text::one_line;
use crate::response::Journey;

/// The first logs, among which one may name the request.
const LOGS_MAX: usize = 20;
const TITLE_BYTES_MAX: usize = 120;

const METHOD: [&str; 4] = ["http.request.method", "http.method", "method", "req.method"];
const PATH: [&str; 6] = ["http.route", "url.path", "http.target", "path", "req.url", "url"];

/// The method and the path in a log of the first service, or else the first message.
pub(crate) fn of(
    read: &impl SearchReader,
    journey: &Journey,
    ids: &[CanonicalId],
) -> Result<Option<String>, ReadError> {
    let in_journey = ids.iter().map(|id| Predicate::Id(IdTest::of_id(id.clone())));
    let search = Search {
        predicate: Predicate::Or(in_journey.collect()),
        start: Some(journey.start),
        end: Some(journey.end.saturating_add_signed(1)),
        ascending: true,
        after: None,
        limit: LOGS_MAX,
    };
    let logs = read.search(&search)?.records;
    let root = journey.nodes.first().map(|root| &*root.service);
    let request = logs.iter().filter(|log| Some(&*log.common().service) == root).find_map(request);
    let message = || {
        let text = logs.iter().find_map(|log| Some((log, crate::first_error::text(log)?)))?;
        without_own_ids(text.0, &text.1).lines().next().map(str::to_owned)
    };
    Ok(request.or_else(message).map(|title| one_line(&title, TITLE_BYTES_MAX)))
}

fn request(log: &Record) -> Option<String> {
    let attributes = &log.common().attributes;
    let first = |keys: &[&str]| {
        let found = keys.iter().find_map(|key| attributes.iter().find(|(name, _)| name == key));
        found.map(|(_, value)| value.text())
    };
    Some(format!("{} {}", first(&METHOD)?, first(&PATH)?))
}

/// A message without the ids of its record at its start: `[req-7 user] text`, `TraceID: 7 text`.
pub(crate) fn without_own_ids<'t>(record: &Record, message: &'t str) -> &'t str {
    let common = record.common();
    let ids = [common.trace_id.map(|id| id.to_string()), common.span_id.map(|id| id.to_string())];
    let ids = Vec::from_iter(ids.iter().flatten().chain(&common.request_ids));
    let has_id = |part: &str| ids.iter().any(|id| part.contains(id.as_str()));
    let after_ids = |text: &'t str| {
        if text.starts_with('[') {
            return text.split_once(']').filter(|(within, _)| has_id(within)).map(|it| it.1);
        }
        let (word, rest) = text.split_once(' ')?;
        let (word, rest) = if word.ends_with(':') { rest.split_once(' ')? } else { (word, rest) };
        has_id(word).then_some(rest)
    };
    let mut text = message.trim_start();
    while let Some(rest) = after_ids(text).map(str::trim_start).filter(|rest| !rest.is_empty()) {
        text = rest;
    }
    text
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{CommonFields, Log};

    use super::*;

    #[test]
    fn only_the_ids_of_the_record_are_cut() {
        let common = CommonFields { request_ids: vec!["req-7".to_owned()], ..Default::default() };
        let log = Record::Log(Log { common, ..Log::default() });
        for (message, expected) in [
            ("[req-7 ann - -] [disk 1] full", "[disk 1] full"),
            ("RequestID: req-7 id=req-7 paid", "paid"),
            ("error: no card for req-7", "error: no card for req-7"),
            ("[req-7]", "[req-7]"),
        ] {
            assert_eq!(without_own_ids(&log, message), expected);
        }
    }
}
