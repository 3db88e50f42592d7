//! The patterns by which log lines name their ids.

use needle_storage::model::TraceId;
use regex::{Captures, Regex, RegexBuilder};

use super::headers::{self, parse_decimal_span, parse_decimal_trace, parse_span, parse_trace};
use super::unnamed::may_be_request;
use super::{FoundIds, IdSource, KeyKind, UNLISTED};

const UUID: &str = "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}";

/// So much text before a UUID says whose it is.
const LABEL_BYTES_MAX: usize = 100;

/// One expression for all patterns, so that a text is read once.
pub(super) struct TextPatterns {
    any: Regex,
    /// What stands before the value in the most frequent match. It needs no groups, which take
    /// several times as long as the search.
    listed_key: Regex,
    /// The same for the id of a trace or a span in hexadecimal.
    context_key: Regex,
}

impl TextPatterns {
    pub(super) fn new(request_id_keys: &[String]) -> TextPatterns {
        let mut keys: Vec<String> = request_id_keys
            .iter()
            .map(|key| key_pattern(key))
            .filter(|pattern| !pattern.is_empty())
            .collect();
        keys.sort_by_key(|pattern| std::cmp::Reverse(pattern.len()));
        keys.dedup();
        let listed = if keys.is_empty() { r"a\bb".to_owned() } else { keys.join("|") };
        // `"` and `'` may stand around key and value, and be escaped themselves (JSON in a string).
        let quote = r#"\\?["']?"#;
        // Chinese and Japanese text has signs and a blank of full width.
        let (sign, blanks) = ("(?:=>?|:|(?u:[：＝]))", r"(?:\s|(?u:\x{3000}))*");
        let open = r"(?:\[|(?u:[【「“]))?";
        let between = format!(r"{quote}{blanks}{sign}{blanks}{quote}{open}{quote}");
        // Kestrel writes `Request id "0HMRJ6JNN2QAK:00000011"`. A pull request has a short number.
        let is_listed = keys.contains(&key_pattern("request_id"));
        let in_words = if is_listed { r"request\x20id" } else { r"a\bb" };
        let pattern = format!(
            r#"(?:\b(?:{listed})|(?-i:(?u:请求|請求|リクエスト|요청))\x20?id)
            (?P<between>{between})(?P<request>[a-z0-9][a-z0-9_.:+/=@~-]*)
            |\b(?:(?P<req>req-{UUID})\b
            |(?:x-b3-|(?P<decimal_trace>dd[._]|x-datadog-)|otel[._])?trace[-_.]?id{between}(?P<trace>[0-9]{{33,39}}|[0-9a-f]{{32}}|[0-9a-f]{{16}}|{UUID}|[0-9]{{15,20}})\b
            |(?:x-b3-|(?P<decimal_span>dd[._])|otel[._])?span[-_.]?id{between}(?P<span>[0-9a-f]{{16}}|[0-9]{{15,20}})\b
            |(?P<traceparent>[0-9a-f]{{2}}-[0-9a-f]{{32}}-[0-9a-f]{{16}}-[0-9a-f]{{2}})\b
            |{in_words}(?:{between}|\x20")(?P<spelled>[a-z0-9]{{10,}}(?:[:_-][a-z0-9]+)*)\b
            |x-amzn-trace-id{between}(?P<amzn>[0-9a-z=;-]+)
            |uber-trace-id{between}(?P<jaeger>[0-9a-f]{{1,32}}:[0-9a-f]{{1,16}}:[0-9a-f]+:[0-9a-f]+)
            |(?-i:TID):\x20?(?P<skywalking>[0-9a-f][0-9a-f.-]{{15,}})
            |(?P<xray>1-[0-9a-f]{{8}}-[0-9a-f]{{24}})\b
            |(?P<bare>{UUID})\b)
            |(?:^|[\s\]])\[(?P<bracket>{UUID})\]
            |\[(?P<pair_trace>[0-9a-f]{{32}})-(?P<pair_span>[0-9a-f]{{16}})\]
            |\[[\w.-]*,\s?(?P<sleuth_trace>[0-9a-f]{{32}}|[0-9a-f]{{16}}),\s?(?P<sleuth_span>[0-9a-f]{{16}})(?:,\s?(?:true|false))?\]"#
        );
        let compile = |pattern: &str| {
            let mut builder = RegexBuilder::new(pattern);
            let built =
                builder.case_insensitive(true).ignore_whitespace(true).unicode(false).build();
            built.expect("keys are escaped, the rest is constant")
        };
        TextPatterns {
            any: compile(&pattern),
            listed_key: compile(&format!("^(?:{listed}){between}")),
            context_key: compile(&format!("^(?:x-b3-|otel[._])?(?:trace|span)[-_.]?id{between}")),
        }
    }

    /// If a match is a listed key with its value: what stands between them, and the value.
    fn listed_pair<'t>(&self, matched: &'t str) -> Option<(&'t str, &'t str)> {
        let (before, value) = matched.split_at(self.listed_key.find(matched)?.end());
        let is_of_key = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
        let is_value = value.starts_with(|c: char| c.is_ascii_alphanumeric());
        is_value.then(|| (before.trim_start_matches(is_of_key), value))
    }

    /// Takes every id that `text` names.
    pub(super) fn find(&self, text: &str, found: &mut FoundIds) {
        if !has_sign(text) && !has_hyphenated_id(text) {
            return;
        }
        let (mut unnamed, mut is_only) = (None, true);
        let mut at = 0;
        // Most texts have no id, and finding that out needs no groups.
        while let Some(matched) = self.any.find_at(text, at) {
            at = matched.end();
            if let Some((between, value)) = self.listed_pair(matched.as_str()) {
                at -= take_request(between, value, found);
                continue;
            }
            if let Some(key) = self.context_key.find(matched.as_str()) {
                let (key, value) = matched.as_str().split_at(key.end());
                take_context_id(key, value, found);
                continue;
            }
            let mut uuid =
                Some(matched).filter(|it| is_uuid(it.as_str()) && !has_sign(it.as_str()));
            if uuid.is_none() {
                let Some(captures) = self.any.captures_at(text, matched.start()) else { break };
                if let Some(value) = captures.name("request") {
                    at -= take_request(&captures["between"], value.as_str(), found);
                    continue;
                }
                uuid = captures.name("bracket").or_else(|| captures.name("bare"));
                take(&captures, found);
            }
            if let Some(id) = uuid {
                let before = &text[text
                    .floor_char_boundary(id.start().saturating_sub(LABEL_BYTES_MAX))
                    ..id.start()];
                let may_be = may_be_request(before);
                is_only &= unnamed.is_none_or(|(other, _)| other == id.as_str());
                unnamed = unnamed.filter(|(_, may_be)| *may_be).or(Some((id.as_str(), may_be)));
            }
        }
        // Where the line names another thing, too, it is not the request's.
        let unnamed = unnamed
            .filter(|(_, may_be)| *may_be)
            .filter(|(id, _)| is_only || text.contains(&format!("[{id}]")));
        if let Some((id, _)) = unnamed {
            found.unnamed.get_or_insert_with(|| id.to_owned());
        }
    }
}

/// Whether a pattern other than a bare UUID may match.
pub(super) fn may_name_id(text: &str) -> bool {
    has_sign(text) || has_hyphenated_id(text) && !is_uuid(text)
}

/// Whether a text may have the sign behind a key, or a bracket.
fn has_sign(text: &str) -> bool {
    // Without an early end, the compiler tests many bytes at once.
    text.bytes().fold(false, |found, byte| found | matches!(byte, b'=' | b':' | b'[' | 0x80..))
}

/// Whether a text may have one of the other patterns. The shortest is the id of X-Ray.
fn has_hyphenated_id(text: &str) -> bool {
    const XRAY_BYTES: usize = 35;
    text.len() >= XRAY_BYTES && memchr::memchr(b'-', text.as_bytes()).is_some()
}

/// Whether a text has the length and the hyphens of a UUID.
fn is_uuid(text: &str) -> bool {
    text.len() == 36 && [8, 13, 18, 23].into_iter().all(|at| text.as_bytes()[at] == b'-')
}

/// Takes the id behind the key of a trace or a span.
fn take_context_id(key: &str, value: &str, found: &mut FoundIds) {
    if key.as_bytes().windows(4).any(|word| word.eq_ignore_ascii_case(b"span")) {
        found.spans.extend(parse_span(value).map(|id| (IdSource::Text, id)));
    } else if let Some(id) = parse_trace(value) {
        found.trace(IdSource::Text, id);
    }
}

/// Takes the word behind the key of a request id. Returns how many of its bytes to search again.
fn take_request(between: &str, word: &str, found: &mut FoundIds) -> usize {
    if is_value(between, word) {
        found.request(
            IdSource::Text,
            0,
            word.trim_end_matches(['.', ':', '/', '=', '+', '-', ',']),
        );
    } else if between.ends_with(char::is_whitespace) {
        // The word behind an empty key may name an id itself.
        return word.len();
    }
    0
}

/// Whether the word behind a key and its sign is the value, and not what follows an empty one.
fn is_value(between: &str, word: &str) -> bool {
    let has_digit = word.bytes().any(|byte| byte.is_ascii_digit());
    let is_assigned = between.contains(['=', '＝']);
    if !between.ends_with(char::is_whitespace) {
        // "request id:missing" names none: in prose an id is told from a word by its digits.
        return is_assigned || has_digit;
    }
    // Base64 ends in `=`, and a URN begins with a name.
    let unpadded = if word.len() >= 16 && has_digit { word.trim_end_matches('=') } else { word };
    let is_pair = unpadded.contains('=')
        || word.split_once(':').is_some_and(|(key, _)| {
            key != "urn" && key.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
        });
    let is_aligned = between.trim_start_matches(['\\', '"', '\'']).starts_with(' ');
    let fits = match (is_assigned, is_aligned) {
        // `request_id = 7f3a` has a value, and `request_id= 7f3a` has none.
        (true, is_aligned) => is_aligned,
        (false, _) => has_digit && !is_name(word),
    };
    fits && !is_pair && !between.contains('\n')
}

/// `c.e.shop.S3Client`, `OAuth2Filter`, `192.0.2.7`, `10:00:00`: what a logger writes behind an id.
fn is_name(word: &str) -> bool {
    let word = word.trim_end_matches(['.', ':']);
    let count = |test: fn(&u8) -> bool| word.bytes().filter(test).count();
    let is_class = word.starts_with(char::is_uppercase)
        && count(u8::is_ascii_digit) == 1
        && count(u8::is_ascii_lowercase) > 2 * count(u8::is_ascii_uppercase);
    let is_clock = word.matches(':').count() == 2 && count(u8::is_ascii_alphabetic) <= 2;
    is_class
        || is_clock
        || word.matches('.').count() >= 2 && word.split('.').all(|it| it.len() < 16)
}

fn take(captures: &Captures<'_>, found: &mut FoundIds) {
    let group = |name: &str| captures.name(name).map(|found| found.as_str());
    if let Some(value) = group("req") {
        found.request(IdSource::Text, UNLISTED, value);
    } else if let Some(value) = group("spelled").filter(|it| it.contains(char::is_numeric)) {
        found.request(IdSource::Text, UNLISTED, value);
    } else if let Some(id) = trace_in(captures) {
        found.trace(IdSource::Text, id);
        let span = group("sleuth_span").or_else(|| group("pair_span"));
        found.spans.extend(span.and_then(parse_span).map(|id| (IdSource::Text, id)));
    } else if let Some(id) = group("span").and_then(if group("decimal_span").is_some() {
        parse_decimal_span
    } else {
        parse_span
    }) {
        found.spans.push((IdSource::Text, id));
    } else if let Some(value) = group("traceparent") {
        found.context(IdSource::Text, headers::traceparent(value));
    } else if let Some(value) = group("amzn") {
        found.take(IdSource::Text, KeyKind::AmznTrace, value);
    } else if let Some(value) = group("jaeger") {
        found.take(IdSource::Text, KeyKind::Jaeger, value);
    } else if let Some(value) = group("skywalking") {
        // apache/skywalking-java, the toolkits for loggers: `%tid`
        found.take(IdSource::Text, KeyKind::Trace, value.trim_end_matches(['.', '-']));
    } else if let Some(id) = group("xray").and_then(parse_trace) {
        found.trace(IdSource::Text, id);
    }
}

fn trace_in(captures: &Captures<'_>) -> Option<TraceId> {
    let digits = ["trace", "sleuth_trace", "pair_trace"]
        .into_iter()
        .find_map(|name| captures.name(name))?
        .as_str();
    if captures.name("decimal_trace").is_some() {
        parse_decimal_trace(digits)
    } else {
        parse_trace(digits)
    }
}

/// `requestId`, `request_id` and `request.id` all become `request[-_.]?id`.
fn key_pattern(key: &str) -> String {
    let mut words: Vec<String> = vec![String::new()];
    let mut before_lower = false;
    for c in key.chars() {
        if matches!(c, '-' | '_' | '.' | ' ') || (c.is_ascii_uppercase() && before_lower) {
            words.push(String::new());
        }
        before_lower = c.is_ascii_lowercase();
        if c.is_alphanumeric() {
            words.last_mut().expect("there is a first word").push(c.to_ascii_lowercase());
        }
    }
    let words: Vec<String> =
        words.iter().filter(|word| !word.is_empty()).map(|word| regex::escape(word)).collect();
    words.join("[-_.]?")
}
