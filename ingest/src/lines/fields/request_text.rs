//! Finds an HTTP request in a message.
//!
//! A method with a path or a URL, and a status, make a request, in either order. A status also
//! counts behind a label, before its reason, or beside the time that the request took.
//!
//! ```text
//! GET /cart 200 12ms          200 | 1.2ms | GET "/cart"          Completed 200 OK in 28ms
//! ```

use std::sync::LazyLock;

use http::StatusCode;
use needle_storage::predicate::duration_ns;
use regex::Regex;

/// The key of a bare number behind a request, such as nginx's `$request_time`.
pub(crate) const LAST_NUMBER: &str = "last_number";
/// The key of the last word behind a request, such as nginx's `$request_id`, or else of an id that
/// HAProxy has captured.
pub(crate) const LAST_WORD: &str = "last_word";

/// A request stands within so many bytes of a message.
const SEARCHED_BYTES_MAX: usize = 2_000;
/// So many words may stand between a method and its target, and between a request and its status.
const TARGET_GAP_MAX: usize = 3;
const STATUS_GAP_MAX: usize = 8;

const METHODS: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
/// Words before a number that make it a status.
const STATUS_LABELS: [&str; 7] =
    ["status", "statuscode", "status_code", "responded", "response", "http", "httpstatus"];
/// These do so if the time that the request took follows.
const RESPONSE_VERBS: [&str; 7] =
    ["sent", "completed", "finished", "returned", "served", "->", "chunked"];
/// Words before a time that make it the duration of its record.
const DURATION_LABELS: [&str; 4] = ["duration", "latency", "responsetime", "response_time"];
/// Words of a time that was not spent.
const WAITS: [&str; 9] =
    ["timeout", "retry", "retrying", "every", "limit", "delay", "threshold", "ttl", "wait"];

/// Most messages have none of the signs of a request.
static SIGNS: LazyLock<Regex> = LazyLock::new(|| {
    let methods = METHODS.join("|");
    let before = ["status", "respon", "http"].iter().chain(&RESPONSE_VERBS).copied();
    let before = Vec::from_iter(before).join("|");
    let status = format!(r"(?i:{before})[[:ascii:]]*[1-5]\d\d\b|\b[1-5]\d\d[ -/:-@\[\]|\t]+[A-Z]");
    let pattern = format!(r"(?-u)\b(?:{methods})\b|{status}|uration|atency|equest|esponse");
    Regex::new(&pattern).expect("the pattern is constant")
});

/// What a message says of a request.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct RequestText<'t> {
    /// The method, and the path or the URL.
    pub(crate) request: Option<(&'t str, &'t str)>,
    pub(crate) status: Option<StatusCode>,
    pub(crate) duration_ms: Option<f64>,
    /// Whether the reason of the status and the duration follow it, as a framework writes them.
    pub(crate) is_outcome: bool,
    pub(crate) last_number: Option<&'t str>,
    pub(crate) last_word: Option<&'t str>,
}

impl<'t> RequestText<'t> {
    pub(crate) fn find(message: &'t str) -> RequestText<'t> {
        let message = &message[..message.floor_char_boundary(SEARCHED_BYTES_MAX)];
        let has_value = message.bytes().any(|byte| byte.is_ascii_digit() || byte == b'/');
        if !has_value || !SIGNS.is_match(message) {
            return RequestText::default();
        }
        let words = words(message);
        let request = (0..words.len()).find_map(|at| Some((at, target_of_method(&words, at)?)));
        let status = find_status(&words, request);
        let behind =
            status.zip(request).map(|(status, (_, target))| &words[status.max(target) + 1..]);
        let behind = behind.unwrap_or_default();
        RequestText {
            request: request.map(|(method, target)| (words[method], words[target])),
            status: status.and_then(|at| status_code(words[at])),
            duration_ms: find_duration(&words, request.is_some(), status.is_some()),
            is_outcome: status.is_some_and(|at| has_reason(&words, at)) && words.contains(&"in"),
            last_number: find_last_number(behind),
            last_word: behind
                .last()
                .copied()
                .filter(|word| message.trim_end_matches(['"', ' ']).ends_with(word))
                .or_else(|| request.and(captured_id(message))),
        }
    }

    /// Whether a text begins with a request, and has its status.
    pub(crate) fn begins(text: &str) -> bool {
        text.split(' ').next().is_some_and(is_method) && RequestText::find(text).status.is_some()
    }

    /// The value of [`LAST_NUMBER`] or [`LAST_WORD`].
    pub(crate) fn column(&self, key: &str) -> Option<&'t str> {
        match key {
            LAST_NUMBER => self.last_number,
            LAST_WORD => self.last_word,
            _ => None,
        }
    }
}

/// A long hexadecimal value among the headers that HAProxy writes before the request, as in
/// `{a|b} {c} "GET /` (HAProxy 2.6, configuration manual, 8.2.3).
fn captured_id(message: &str) -> Option<&str> {
    let (_, headers) = message.split_once("} \"")?.0.split_once('{')?;
    let is_id = |value: &&str| {
        value.len() >= 16 && value.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
    };
    headers.split(['{', '}', '|']).find(is_id)
}

/// Cuts a text at blanks, quotes and brackets, and behind labels such as `status=`.
fn words(text: &str) -> Vec<&str> {
    let is_border = |c: char| c.is_whitespace() || "|\"'[]()<,;".contains(c);
    let mut words = Vec::with_capacity(24);
    for mut word in text.split(is_border) {
        while !word.starts_with('/') && !is_url(word) {
            let label =
                word.bytes().take_while(|it| it.is_ascii_alphabetic() || *it == b'_').count();
            let end =
                if word[label..].starts_with(['=', ':']) { Some(label) } else { word.find("::") };
            let Some(end) = end else { break };
            words.extend(Some(&word[..end]).filter(|label| !label.is_empty()));
            word = word[end..].trim_start_matches(['=', ':']);
        }
        if !matches!(word, "->" | "=>") {
            word = word.trim_end_matches([':', '.', '>', '}']);
        }
        words.extend(Some(word).filter(|word| !matches!(*word, "" | "-")));
    }
    words
}

pub(crate) fn is_url(word: &str) -> bool {
    word.starts_with("http://") || word.starts_with("https://")
}

pub(crate) fn is_method(word: &str) -> bool {
    METHODS.contains(&word)
}

fn is_one_of(names: &[&str], word: &str) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(word))
}

/// The place of the path or the URL that belongs to the word at this place, if that is a method.
fn target_of_method(words: &[&str], at: usize) -> Option<usize> {
    is_method(words[at]).then_some(())?;
    let is_target = |at: &usize| words[*at].starts_with('/') || is_url(words[*at]);
    let before = at.checked_sub(2).into_iter().chain(at.checked_sub(1));
    let labelled = before.filter(|_| words[at - 1].eq_ignore_ascii_case("method"));
    (at + 1..words.len()).take(TARGET_GAP_MAX + 1).chain(labelled).find(is_target)
}

/// The status that a word is. nginx, Laravel and Cloudflare have some that no RFC has.
pub(crate) fn status_code(word: &str) -> Option<StatusCode> {
    let status = StatusCode::from_bytes(word.as_bytes()).ok()?;
    let is_known = matches!(status.as_u16(), 419 | 444 | 499 | 520..=526);
    (is_known || status.canonical_reason().is_some()).then_some(status)
}

fn has_reason(words: &[&str], at: usize) -> bool {
    let reason = status_code(words[at]).and_then(|status| status.canonical_reason());
    let first = reason.and_then(|reason| reason.split(' ').next());
    first.zip(words.get(at + 1)).is_some_and(|(first, next)| {
        next.starts_with(char::is_uppercase) && next.eq_ignore_ascii_case(first)
    })
}

/// The place of the status. `request` has the places of the method and the target.
fn find_status(words: &[&str], request: Option<(usize, usize)>) -> Option<usize> {
    let word = |at: Option<usize>| at.and_then(|at| words.get(at)).copied().unwrap_or_default();
    let is_code = |at: &usize| {
        let next = word(Some(at + 1));
        status_code(words[*at]).is_some()
            && unit_ms(next).is_none()
            && !is_one_of(&["bytes", "b", "kb"], next)
    };
    let is_labelled = |at: &usize| {
        let (label, before) = (word(at.checked_sub(1)), word(at.checked_sub(2)));
        let is_second = is_one_of(&["code", "with"], label);
        is_one_of(&STATUS_LABELS, if is_second { before } else { label })
            || label.starts_with("HTTP/")
    };
    // "GET /users returned 100 rows"
    let is_count = |at: usize| {
        let next = word(Some(at + 1));
        let is_noun =
            next.len() > 3 && next.ends_with('s') && next.bytes().all(|it| it.is_ascii_lowercase());
        is_noun && next != "success" || matches!(words[at], "100" | "102" | "103")
    };
    let codes = || (0..words.len()).filter(is_code);
    let of_request = || {
        let (method, target) = request?;
        let is_behind = |at: &usize| (target..=target + STATUS_GAP_MAX).contains(at);
        let is_before = |at: &usize| (*at..=at + STATUS_GAP_MAX).contains(&method.min(target));
        let is_between = |at: &usize| (method..target).contains(at);
        let bare = || codes().filter(|at| !is_count(*at) && !is_size(word(at.checked_sub(1))));
        bare()
            .find(is_behind)
            .or_else(|| bare().find(is_between))
            .or_else(|| bare().rfind(is_before))
    };
    let is_timed = |at: &usize| {
        let next = at + 1 + usize::from(word(Some(at + 1)) == "in");
        let has_verb = is_one_of(&RESPONSE_VERBS, word(at.checked_sub(1)));
        let follows_time = at.checked_sub(1).is_some_and(|at| duration_at(words, at).is_some());
        has_verb && duration_at(words, next).is_some()
            || follows_time && words.iter().any(|it| it.eq_ignore_ascii_case("request"))
    };
    codes()
        .find(|at| is_labelled(at) && !is_count(*at) || has_reason(words, *at))
        .or_else(of_request)
        .or_else(|| codes().find(is_timed))
}

/// Whether a word before a number says that it is something else than a status.
fn is_size(label: &str) -> bool {
    let lower = label.to_ascii_lowercase();
    ["size", "length", "bytes", "count", "limit", "port", "id", "user", "page", "line"]
        .iter()
        .any(|end| lower.ends_with(end))
}

/// The length of a unit in milliseconds.
pub(crate) fn unit_ms(unit: &str) -> Option<f64> {
    Some(match unit {
        "ns" | "nanos" | "nanoseconds" => 1e-6,
        "us" | "µs" | "μs" | "micros" | "microseconds" => 1e-3,
        "ms" | "msec" | "msecs" | "millis" | "milliseconds" => 1.0,
        "s" | "sec" | "secs" | "seconds" => 1e3,
        _ => return None,
    })
}

/// Splits `12.5ms` into its number and what follows.
pub(crate) fn split_number(word: &str) -> Option<(f64, &str)> {
    let length = word.bytes().take_while(|byte| byte.is_ascii_digit() || *byte == b'.').count();
    let (number, unit) = word.split_at(length);
    word.starts_with(|c: char| c.is_ascii_digit()).then_some((number.parse().ok()?, unit))
}

/// The milliseconds at a place. The unit may be the next word. Go writes `2m31.5s`.
fn duration_at(words: &[&str], at: usize) -> Option<f64> {
    let (number, unit) = split_number(words.get(at)?)?;
    if unit.ends_with('s') && unit.contains(|c: char| c.is_ascii_digit()) {
        return Some(duration_ns(words[at])? / 1e6);
    }
    Some(number * unit_ms(if unit.is_empty() { words.get(at + 1)? } else { unit })?)
}

/// Prefers a time with a label. Of several others the first is the whole, and the rest its parts.
fn find_duration(words: &[&str], has_request: bool, has_status: bool) -> Option<f64> {
    let all = || (0..words.len()).filter_map(|at| Some((at, duration_at(words, at)?)));
    let before = |at: usize, count: usize| &words[at.saturating_sub(count)..at];
    let has_label = |at: usize| before(at, 1).iter().any(|it| is_one_of(&DURATION_LABELS, it));
    let is_of_request = || {
        has_request
            || has_status
            || words.iter().any(|word| is_one_of(&["request", "response"], word))
    };
    let is_spent = |at: usize| !before(at, 2).iter().any(|word| is_one_of(&WAITS, word));
    // Without a status the request may not have ended: "retrying 300 items in 500ms", "for 60s".
    let is_planned = |at: usize| {
        before(at, 1) == ["for"] || before(at, 5).iter().any(|word| is_one_of(&WAITS, word))
    };
    let is_whole = |at: usize| is_spent(at) && (has_status || !is_planned(at));
    let other = || all().find(|(at, _)| is_whole(*at)).filter(|_| is_of_request());
    all().find(|(at, _)| has_label(*at) && is_spent(*at)).or_else(other).map(|(_, ms)| ms)
}

/// The time with a unit among the words behind a request, or else the largest fraction, or else a
/// whole number at the end. The first of these words is the size of the response.
fn find_last_number<'t>(behind: &[&'t str]) -> Option<&'t str> {
    let numbers = || behind.iter().filter_map(|word| Some((*word, split_number(word)?)));
    let has_unit = |(_, (_, unit)): &(&str, (f64, &str))| unit_ms(unit).is_some();
    let is_fraction = |(word, (_, unit)): &(&str, (f64, &str))| {
        unit.is_empty()
            && word.split_once('.').is_some_and(|(whole, rest)| whole.len() < 5 && rest.len() > 2)
    };
    let fraction = || numbers().filter(is_fraction).max_by(|a, b| a.1.0.total_cmp(&b.1.0));
    let whole = || behind.get(1..)?.last().copied().filter(|it| it.parse::<u32>().is_ok());
    numbers().find(has_unit).or_else(fraction).map(|(word, _)| word).or_else(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `method target status milliseconds`, with a dash for what is missing.
    #[track_caller]
    fn check(cases: &[(&str, &str)]) {
        for (message, expected) in cases {
            let found = RequestText::find(message);
            let (method, target) = found.request.unwrap_or(("-", "-"));
            let status = found.status.as_ref().map_or("-", StatusCode::as_str);
            let duration = found.duration_ms.map_or("-".to_owned(), |ms| ms.to_string());
            assert_eq!(format!("{method} {target} {status} {duration}"), *expected, "{message}");
        }
    }

    #[test]
    fn a_request_is_found_whatever_words_stand_between_its_parts() {
        check(&[
            ("HTTP POST /orders responded 500 in 1012.5 ms", "POST /orders 500 1012.5"),
            ("GET /zone 500 - 44ms", "GET /zone 500 44"),
            ("GET /a 200 404 - 3.5 ms", "GET /a 200 3.5"),
            ("10.0.0.1:0 - \"POST /quotes HTTP/1.1\" 200", "POST /quotes 200 -"),
            ("404 GET /a.js (127.0.0.1) 5.00ms", "GET /a.js 404 5"),
            ("GET /admin (42 ms) 200", "GET /admin 200 42"),
            ("Method=GET | URL=/a | Duration=2.5s | Status=401", "GET /a 401 2500"),
            ("Crawled (200) <GET http://a.example/>", "GET http://a.example/ 200 -"),
            ("Completed 200 OK in 28ms (Views: 20.3ms)", "- - 200 28"),
            ("| 200 | 2m31.5s | ::1 | POST /a", "POST /a 200 151500"),
            ("Sent 302 in 15ms", "- - 302 15"),
            ("Request finished in 364.5ms 200 text/html", "- - 200 364.5"),
            ("REPORT RequestId: 7\tDuration: 36.5 ms\tBilled Duration: 37 ms", "- - - 36.5"),
        ]);
    }

    #[test]
    fn counts_and_waits_are_no_status_and_no_duration() {
        check(&[
            ("GET /users returned 500 rows", "GET /users - -"),
            ("POST /import size=404", "POST /import - -"),
            ("Indexed 500 in 20ms", "- - - -"),
            ("listening on 503", "- - - -"),
            ("request failed, retrying in 5s", "- - - -"),
            ("read 200 bytes of the response", "- - - -"),
        ]);
    }
}
