//! Cuts the ids that a logger writes before each message.

use needle_storage::model::Record;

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
    // After a time, the level and the logger stand before the ids.
    if text
        .get(..8)
        .is_some_and(|time| time.bytes().all(|b| b.is_ascii_digit() || b":-".contains(&b)))
    {
        text = text
            .find("TraceID: ")
            .map(|at| &text[at..])
            .filter(|it| after_ids(it).is_some())
            .unwrap_or(text);
    }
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
            ("16:53:05.402 ERROR a.Pay#69 TraceID: req-7 declined", "declined"),
            ("[req-7]", "[req-7]"),
        ] {
            assert_eq!(without_own_ids(&log, message), expected);
        }
    }
}
