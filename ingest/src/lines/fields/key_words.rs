//! Splits a key into words, across case, dots and brackets, and tells what they may mean.

use super::request_text::unit_ms;

/// The words of a key in lower case: `httpRequest.status` has `http`, `request` and `status`.
#[derive(Clone, Debug)]
pub(crate) struct KeyWords {
    all: Vec<String>,
    /// Where those behind the last dot begin.
    own_start: usize,
}

pub(crate) const TIME_WORDS: [&str; 6] = ["time", "timestamp", "ts", "date", "datetime", "epoch"];
pub(crate) const LEVEL_WORDS: [&str; 5] = ["level", "levelname", "loglevel", "lvl", "severity"];
pub(crate) const MESSAGE_WORDS: [&str; 8] =
    ["message", "msg", "log", "text", "line", "payload", "raw", "entry"];
pub(crate) const SERVICE_WORDS: [&str; 5] = ["service", "svc", "app", "application", "container"];
pub(crate) const ID_WORDS: [&str; 9] =
    ["id", "identifier", "uuid", "uid", "rid", "cid", "txn", "txid", "jid"];
pub(crate) const METHOD_WORDS: [&str; 2] = ["method", "verb"];
pub(crate) const TARGET_WORDS: [&str; 7] =
    ["path", "pathname", "uri", "url", "route", "endpoint", "target"];
pub(crate) const STATUS_WORDS: [&str; 3] = ["status", "statuscode", "code"];
pub(crate) const DURATION_WORDS: [&str; 9] =
    ["duration", "latency", "elapsed", "took", "taken", "responsetime", "rt", "cost", "dur"];
pub(crate) const ERROR_WORDS: [&str; 5] = ["panic", "error", "err", "exception", "exc"];
/// These change the meaning of no key, and neither does a unit.
const FILLERS: [&str; 17] = [
    "http", "request", "req", "response", "res", "resp", "total", "name", "code", "in", "text",
    "utc", "local", "iso", "unix", "log", "human",
];

impl KeyWords {
    pub(crate) fn of(key: &str) -> KeyWords {
        let mut words = KeyWords { all: Vec::new(), own_start: 0 };
        let letters = Vec::from_iter(key.chars());
        for (at, letter) in letters.iter().enumerate() {
            if *letter == '.' {
                words.own_start = words.all.len();
            }
            if !letter.is_alphabetic() {
                continue;
            }
            // `statusCode`, `HTTPStatus`
            let before = at.checked_sub(1).map(|at| letters[at]).filter(|it| it.is_alphabetic());
            let is_next_lower = letters.get(at + 1).is_some_and(|next| next.is_lowercase());
            let begins = before.is_none_or(|before| {
                letter.is_uppercase() && (before.is_lowercase() || is_next_lower)
            });
            match words.all.last_mut().filter(|_| !begins) {
                Some(word) => word.extend(letter.to_lowercase()),
                None => words.all.push(letter.to_lowercase().collect()),
            }
        }
        words
    }

    /// The words behind the last dot.
    pub(crate) fn own(&self) -> &[String] {
        &self.all[self.own_start..]
    }

    /// Whether one of these stands behind the last dot.
    pub(crate) fn is(&self, names: &[&str]) -> bool {
        self.own().iter().any(|word| names.contains(&&**word))
    }

    /// Whether one of these stands anywhere.
    pub(crate) fn has(&self, names: &[&str]) -> bool {
        self.all.iter().any(|word| names.contains(&&**word))
    }

    pub(crate) fn is_nested(&self) -> bool {
        self.own_start > 0
    }

    /// Counts the words behind the last dot that make it mean something else than these:
    /// `db_duration` has one, and `request_duration_ms` none.
    pub(crate) fn count_others(&self, names: &[&str]) -> usize {
        let is_other = |word: &&String| {
            !names.contains(&&***word) && !FILLERS.contains(&&***word) && unit_ms(word).is_none()
        };
        self.own().iter().filter(is_other).count()
    }

    /// Whether it is one of these, and nothing else.
    pub(crate) fn is_only(&self, names: &[&str]) -> bool {
        self.is(names) && self.count_others(names) == 0
    }

    /// The length of the unit that it names, in milliseconds.
    pub(crate) fn unit_ms(&self) -> Option<f64> {
        self.own().iter().rev().find_map(|word| unit_ms(word))
    }

    /// Whether the values of such a key may get a role.
    pub(crate) fn may_have_role(&self) -> bool {
        let of_records = [&TIME_WORDS[..], &LEVEL_WORDS, &MESSAGE_WORDS, &SERVICE_WORDS, &ID_WORDS];
        let of_requests =
            [&METHOD_WORDS[..], &TARGET_WORDS, &STATUS_WORDS, &DURATION_WORDS, &ERROR_WORDS];
        self.unit_ms().is_some() || of_records.iter().chain(&of_requests).any(|it| self.is(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_split_across_case_dots_and_brackets() {
        for (key, words) in [
            ("httpRequest.status", "http request status"),
            ("timestamp [UTC]", "timestamp utc"),
            ("HTTPStatusCode", "http status code"),
            ("@log_LEVEL", "log level"),
        ] {
            assert_eq!(KeyWords::of(key).all.join(" "), words);
        }
    }
}
