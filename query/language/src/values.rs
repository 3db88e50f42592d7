//! Parses values: numbers, durations, times, levels, wildcards and regular expressions.

use needle_model::failure::GRPC_CODES;
use needle_model::predicate::{
    self, Comparison, Field, FieldTest, IdKind, Literal, Predicate, TextTest, Wildcard,
    duration_ns, pasted_ids,
};
use needle_model::{Severity, UnixNanos, Value, conventions, ends_with_word, words_lowercase};
use regex::{Regex, RegexBuilder};

use super::error::{LanguageError, nearest, shown, suggestion};
use super::fields::{self, KINDS, STATUSES, Target};
use super::letter_variants::in_both_spellings;
use super::token::{Operator, SearchText};
use crate::limits::REGEX_BYTES_MAX;

/// The names of the levels, from the lowest.
pub const LEVELS: [&str; 6] = ["trace", "debug", "info", "warn", "error", "fatal"];

/// A value with its operator and its position in the query.
#[derive(Clone)]
pub(super) struct Operand {
    pub(super) operator: Operator,
    pub(super) text: SearchText,
    pub(super) position: usize,
}

impl Operand {
    /// The value as written, without quotes.
    pub(super) fn as_written(&self) -> &str {
        match &self.text {
            SearchText::Quoted(text) | SearchText::Bare { text, .. } => text,
            SearchText::Regex { pattern, .. } => pattern,
        }
    }

    /// The same value with another operator.
    pub(super) fn with_operator(&self, operator: Operator) -> Operand {
        Operand { operator, ..self.clone() }
    }

    /// The operand of `field:*`, for the same field.
    pub(super) fn any(&self) -> Operand {
        let text = SearchText::Bare { text: "*".to_owned(), stars: vec![0] };
        Operand { operator: Operator::Equal, text, position: self.position }
    }

    /// Converts `=~"a.*"` to `:/a.*/`.
    pub(super) fn patterned(mut self) -> Operand {
        self.operator = match self.operator {
            Operator::Matches => Operator::Equal,
            Operator::MatchesNot => Operator::NotEqual,
            _ => return self,
        };
        if let SearchText::Quoted(pattern) | SearchText::Bare { text: pattern, .. } = self.text {
            self.text = SearchText::Regex { pattern, ignore_case: false };
        }
        self
    }

    /// Whether it is `field:*`.
    pub(super) fn is_any(&self) -> bool {
        matches!(&self.text, SearchText::Bare { text, stars } if text == "*" && stars.len() == 1)
    }

    /// Whether it is `field:null` or `field!=null`, without quotes.
    fn is_null(&self) -> bool {
        let is_word = matches!(&self.text, SearchText::Bare { text, .. } if text == "null");
        is_word && matches!(self.operator, Operator::Equal | Operator::NotEqual)
    }

    /// Whether the operator is `:` (true) or `!=` (false). Other operators are an error.
    pub(super) fn equality(&self, of: &str) -> Result<bool, LanguageError> {
        match self.operator {
            Operator::Equal => Ok(true),
            Operator::NotEqual => Ok(false),
            _ => Err(LanguageError::new(
                self.position,
                format!("{of} has no order: use `:` or `!=`"),
            )),
        }
    }
}

/// The predicate for a field, operator and value. A record without the field passes no comparison,
/// including `!=`.
pub(super) fn field_predicate(
    field: &Field,
    operand: &Operand,
) -> Result<Predicate, LanguageError> {
    let on_field = |test| Predicate::Field { field: field.clone(), test };
    if operand.is_any() {
        let present = on_field(FieldTest::Exists);
        return Ok(if operand.equality("presence")? {
            present
        } else {
            Predicate::Not(Box::new(present))
        });
    }
    let wanted = match class_of_status(field, operand)? {
        Some(class) => class,
        None if fields::is_path(field) => on_field(of_path(field_test(field, operand)?)),
        None if is_grpc_code(field) => in_both_notations(field, field_test(field, operand)?),
        None => in_both_spellings(on_field(field_test(field, operand)?)),
    };
    let wanted = match field.keys() {
        Some(_) if operand.is_null() => Predicate::Or(vec![wanted, is_null(field)]),
        _ => wanted,
    };
    Ok(match operand.operator {
        Operator::NotEqual => {
            Predicate::And(vec![on_field(FieldTest::Exists), Predicate::Not(Box::new(wanted))])
        }
        _ => wanted,
    })
}

/// Whether a field reads the code of a remote call under its current and its old keys.
fn is_grpc_code(field: &Field) -> bool {
    let has_key = |keys: &[String], key: &str| keys.iter().any(|own| own == key);
    field
        .keys()
        .is_some_and(|keys| conventions::OUTCOME.standard.iter().all(|it| has_key(keys, it)))
}

/// Lets a test of a gRPC code pass for its number and for its name. The oldest key has numbers, and
/// the later ones have names.
fn in_both_notations(field: &Field, test: FieldTest) -> Predicate {
    let others = (0..).zip(GRPC_CODES).filter_map(|(number, name)| {
        let by_number = test.passes(&Value::Int(number));
        let by_name = test.passes(&Value::String(name.to_owned()));
        let other = if by_number { name.to_owned() } else { number.to_string() };
        (by_number != by_name).then(|| Predicate::compare(field.clone(), Comparison::Equal, &other))
    });
    let others = Vec::from_iter(others);
    let own = Predicate::Field { field: field.clone(), test };
    if others.is_empty() { own } else { Predicate::Or([vec![own], others].concat()) }
}

/// Whether an attribute is null. The text of null is empty, but null is not equal to any text.
fn is_null(field: &Field) -> Predicate {
    let test = FieldTest::Wildcard(Wildcard::exact(""));
    let has_no_text = Predicate::Field { field: field.clone(), test };
    let is_empty_text = Predicate::compare(field.clone(), Comparison::Equal, "");
    Predicate::And(vec![has_no_text, Predicate::Not(Box::new(is_empty_text))])
}

/// Lets a test of `path` also pass if a query follows what it matches.
fn of_path(test: FieldTest) -> FieldTest {
    match &test {
        FieldTest::Compare(Comparison::Equal, literal) if literal.text.contains('?') => test,
        FieldTest::Compare(Comparison::Equal, _) | FieldTest::Wildcard(_) | FieldTest::Regex(_) => {
            FieldTest::OfPath(Box::new(test))
        }
        _ => test,
    }
}

/// The attribute that keeps a level or a time which ingest could not store as it was written:
/// `level:30`, `timestamp:"18/Dec/2026:01:12:03 +0000"`.
pub(super) fn attribute_as_written(name: &str, operand: &Operand) -> Option<Field> {
    const TIME_BYTES_MIN: usize = 12;
    let text = match &operand.text {
        _ if !matches!(operand.operator, Operator::Equal | Operator::NotEqual) => return None,
        SearchText::Bare { text, stars } if stars.is_empty() => text,
        SearchText::Quoted(text) => text,
        _ => return None,
    };
    let is_kept = match fields::target(name) {
        Target::Fields(fields) if fields == [Field::Severity] => {
            Severity::from_name(text).is_none()
        }
        Target::Fields(fields) if fields == [Field::Time] => {
            let is_rfc_3339 = text.as_bytes().get(10) == Some(&b'T') && text.ends_with('Z');
            text.len() >= TIME_BYTES_MIN && text.contains(':') && !is_rfc_3339
        }
        _ => false,
    };
    is_kept.then(|| Field::Anywhere(vec![name.to_owned()]))
}

/// The range of status codes in `status:5xx`: 500 to 599.
fn class_of_status(field: &Field, operand: &Operand) -> Result<Option<Predicate>, LanguageError> {
    let (Field::Anywhere(keys) | Field::Attribute(keys), SearchText::Bare { text, .. }) =
        (field, &operand.text)
    else {
        return Ok(None);
    };
    let hundreds = match text.as_bytes() {
        [digit @ b'1'..=b'5', b'x' | b'X', b'x' | b'X'] => char::from(*digit),
        _ => return Ok(None),
    };
    if !keys.iter().any(|key| key == conventions::STATUS.standard[0]) {
        return Ok(None);
    }
    operand.equality("a class of status codes")?;
    let bound = |comparison, text: String| Predicate::compare(field.clone(), comparison, &text);
    Ok(Some(Predicate::And(vec![
        bound(Comparison::GreaterOrEqual, format!("{hundreds}00")),
        bound(Comparison::LessOrEqual, format!("{hundreds}99")),
    ])))
}

fn field_test(field: &Field, operand: &Operand) -> Result<FieldTest, LanguageError> {
    let comparison = match operand.operator {
        Operator::Equal | Operator::NotEqual | Operator::Matches | Operator::MatchesNot => {
            Comparison::Equal
        }
        Operator::Greater => Comparison::Greater,
        Operator::GreaterOrEqual => Comparison::GreaterOrEqual,
        Operator::Less => Comparison::Less,
        Operator::LessOrEqual => Comparison::LessOrEqual,
    };
    let ordered = comparison != Comparison::Equal;
    let refused = |message| Err(LanguageError::new(operand.position, message));
    let of_levels = *field == Field::Severity;
    match &operand.text {
        text if ordered && is_pattern(text) => {
            refused("a pattern has no order: use `:` or `!=` with it")
        }
        text if *field == Field::Time && is_pattern(text) => refused(
            "a time cannot be a pattern: compare it, as in \
             timestamp:(>=2026-11-01T10:00:00Z <2026-11-01T11:00:00Z)",
        ),
        SearchText::Regex { pattern, ignore_case } => {
            compile(pattern, *ignore_case || of_levels, operand.position).map(FieldTest::Regex)
        }
        // Levels are compared without case.
        SearchText::Bare { text, stars } if of_levels && !stars.is_empty() => {
            whole(text, stars, true, operand.position)
        }
        SearchText::Bare { text, stars } if !stars.is_empty() => {
            wildcard(field, text, stars, operand.position)
        }
        SearchText::Quoted(text) | SearchText::Bare { text, .. }
            if !ordered && *field == Field::Body && lowercase_words(text).is_empty() =>
        {
            let pattern = if text.is_empty() { "^$".to_owned() } else { regex::escape(text) };
            compile(&pattern, false, operand.position).map(FieldTest::Regex)
        }
        SearchText::Quoted(text) | SearchText::Bare { text, .. } => {
            Ok(FieldTest::Compare(comparison, literal(field, text, ordered, operand)?))
        }
    }
}

fn is_pattern(text: &SearchText) -> bool {
    match text {
        SearchText::Regex { .. } => true,
        SearchText::Bare { stars, .. } => !stars.is_empty(),
        SearchText::Quoted(_) => false,
    }
}

fn wildcard(
    field: &Field,
    text: &str,
    stars: &[usize],
    position: usize,
) -> Result<FieldTest, LanguageError> {
    // In a message, `time*` is the beginning of any word, not of the whole text.
    if *field == Field::Body
        && stars == [text.len() - 1]
        && let [word] = lowercase_words(&text[..text.len() - 1]).as_slice()
    {
        return Ok(FieldTest::Text(TextTest::Prefix(word.clone())));
    }
    if stars.len() == text.matches('*').count() {
        return Ok(FieldTest::Wildcard(Wildcard::new(text)));
    }
    // The wildcard type cannot represent a literal `\*` next to wildcards.
    whole(text, stars, false, position)
}

/// A wildcard as a regular expression that matches the whole text.
fn whole(
    text: &str,
    stars: &[usize],
    ignore_case: bool,
    position: usize,
) -> Result<FieldTest, LanguageError> {
    compile(&format!("^{}$", pieces(text, stars).join("(?s:.*)")), ignore_case, position)
        .map(FieldTest::Regex)
}

/// The texts between the stars, escaped for a regular expression.
fn pieces(text: &str, stars: &[usize]) -> Vec<String> {
    let mut pieces = Vec::new();
    let mut from = 0;
    for &star in stars {
        pieces.push(regex::escape(&text[from..star]));
        from = star + 1;
    }
    pieces.push(regex::escape(&text[from..]));
    pieces
}

fn literal(
    field: &Field,
    text: &str,
    ordered: bool,
    operand: &Operand,
) -> Result<Literal, LanguageError> {
    let error = |message: String| LanguageError::new(operand.position, message);
    let mut literal = Literal::of(text);
    match field {
        Field::Time => {
            literal.time = Some(point_in_time(text).ok_or_else(|| error(bad_time(text)))?);
            if !ordered && !text.contains(':') && text.contains('-') {
                return Err(error(format!(
                    "`{text}` is a single moment: write timestamp:(>={text} <...) for a day"
                )));
            }
        }
        Field::Severity => {
            literal.severity = Severity::from_name(text);
            if ordered && literal.severity.is_none() && literal.number.is_none() {
                return Err(error(format!(
                    "`{}` is not a level{}",
                    shown(text),
                    suggestion(text, &LEVELS)
                )));
            }
        }
        Field::Duration => {
            literal.duration_ns = duration_ns(text);
            if literal.duration_ns.is_none() {
                return Err(error(bad_duration(text)));
            }
        }
        Field::SpanKind => literal.text = span_kind(text, operand)?,
        Field::Status => literal.text = span_status(text, operand)?,
        // For a key such as `elapsed_ms`, `1.5s` is converted to the unit of the key.
        Field::Any(keys)
        | Field::Anywhere(keys)
        | Field::Attribute(keys)
        | Field::Resource(keys)
        | Field::Within(_, keys) => {
            literal.text = normal_id_of_link(keys, text).unwrap_or(literal.text);
            let unit = keys.first().and_then(|key| fields::unit_of_key_ns(key));
            literal.number = literal.number.or_else(|| Some(literal.duration_ns? / unit?));
        }
        _ => {}
    }
    Ok(literal)
}

/// The name of a span kind, in lower case and without the prefix of OpenTelemetry.
fn span_kind(text: &str, operand: &Operand) -> Result<String, LanguageError> {
    let lower = text.to_ascii_lowercase();
    let name = lower.strip_prefix("span_kind_").unwrap_or(&lower);
    if !KINDS[2..].contains(&name) && name != "unspecified" {
        return Err(LanguageError::new(
            operand.position,
            format!("`{}` is not a span kind{}", shown(text), suggestion(name, &KINDS[2..])),
        ));
    }
    operand.equality("a span kind")?;
    Ok(name.to_owned())
}

/// The name of a span's status, in lower case.
fn span_status(text: &str, operand: &Operand) -> Result<String, LanguageError> {
    let name = text.to_ascii_lowercase();
    if !STATUSES.contains(&name.as_str()) {
        let meant = nearest(&name, &STATUSES)
            .map_or(String::new(), |status| format!("; did you mean {status}?"));
        return Err(LanguageError::new(
            operand.position,
            format!(
                "a span's status is error, ok or unset, not `{}`{meant} (for an attribute of \
                 that name, use attr.status)",
                shown(text)
            ),
        ));
    }
    operand.equality("a status")?;
    Ok(name)
}

/// Ids of links are stored as lower-case hex digits.
fn normal_id_of_link(keys: &[String], text: &str) -> Option<String> {
    let key = keys.iter().find_map(|key| key.strip_prefix("link.").or(Some(key)));
    let width = match key? {
        "trace_id" => 32,
        "span_id" => 16,
        _ => return None,
    };
    let digits = text.replace('-', "").to_ascii_lowercase();
    Some(format!("{digits:0>width$}"))
}

/// Parses a time, or a number of seconds, milli-, micro- or nanoseconds since 1970. The size of the
/// number determines the unit, as for times in logs.
fn point_in_time(text: &str) -> Option<UnixNanos> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if whole.is_empty() || !(whole.bytes().chain(fraction.bytes())).all(|b| b.is_ascii_digit()) {
        return predicate::time(text);
    }
    let number: u64 = whole.parse().ok()?;
    let unit_digits = match number {
        0..100_000_000_000 => 9,
        100_000_000_000..100_000_000_000_000 => 6,
        100_000_000_000_000..100_000_000_000_000_000 => 3,
        _ => 0,
    };
    let part: String = fraction.chars().chain(std::iter::repeat('0')).take(unit_digits).collect();
    let part = if part.is_empty() { 0 } else { part.parse().ok()? };
    number.checked_mul(10_u64.pow(unit_digits as u32))?.checked_add(part).map(UnixNanos)
}

fn bad_time(text: &str) -> String {
    format!(
        "`{}` is not a time: write 2026-11-01T10:00:00Z (for a relative time, use the time range \
         of the search, as in --since 15m)",
        shown(text)
    )
}

/// Parses an interval such as `1m`. The minimum is one nanosecond.
pub fn interval_ns(text: &str) -> Result<u64, String> {
    match predicate::length_of_time(text).map(|length| u64::try_from(length.as_nanos())) {
        Some(Ok(nanos @ 1..)) => Ok(nanos),
        Some(Err(_)) => Err(format!("`{}` is too long: use less than 584 years", shown(text))),
        None if duration_ns(text).is_none() => Err(bad_duration(text)),
        _ => Err(format!("`{text}` is too short: use 1ns or more")),
    }
}

fn bad_duration(text: &str) -> String {
    let text = shown(text);
    match predicate::number(&text) {
        Some(_) => format!("a duration needs a unit: {text}ms? (ns, us, ms, s, m, h, d)"),
        None => format!(
            "`{text}` is not a duration: write it as 500ms, 1.5s or 2m (ns, us, ms, s, m, h, d)"
        ),
    }
}

/// Compiles a regular expression with a limited size.
pub(super) fn compile(
    pattern: &str,
    ignore_case: bool,
    position: usize,
) -> Result<Regex, LanguageError> {
    // The flag is part of the pattern, because the index reads the pattern to find out which words
    // a match must contain.
    let pattern = if ignore_case { &format!("(?i){pattern}") } else { pattern };
    RegexBuilder::new(pattern)
        .size_limit(REGEX_BYTES_MAX)
        .dfa_size_limit(REGEX_BYTES_MAX)
        .build()
        .map_err(|error| LanguageError::new(position, bad_regex(&error)))
}

fn bad_regex(error: &regex::Error) -> String {
    match error {
        regex::Error::CompiledTooBig(_) => {
            "this regular expression is too large: use smaller repetitions".to_owned()
        }
        other => {
            let text = other.to_string();
            let last = text.lines().last().unwrap_or("").trim().trim_start_matches("error: ");
            format!(
                "this regular expression is not valid: {last} (put a \\ before a character that is \
                 meant literally)"
            )
        }
    }
}

/// The words of a text, in lower case.
pub fn lowercase_words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    words_lowercase(text, |word| words.push(word.to_owned()));
    words
}

/// The predicate for a text in quotes: its words in this order, or its characters if it has no
/// words.
pub(super) fn quoted_predicate(text: &str, position: usize) -> Result<Predicate, LanguageError> {
    match phrase(lowercase_words(text)) {
        Some(test) => Ok(in_both_spellings(Predicate::Text(test))),
        None if text.trim().is_empty() => Err(LanguageError::new(
            position,
            "these quotes are empty: write the text to search for between them",
        )),
        None => compile(&regex::escape(text), false, position)
            .map(|regex| Predicate::Text(TextTest::Regex(regex))),
    }
}

/// The predicate for a bare word without a field, or `None` if it has no letter or digit.
pub(super) fn bare_predicate(
    text: &str,
    stars: &[usize],
    position: usize,
) -> Result<Option<Predicate>, LanguageError> {
    // `*:*` matches everything in Lucene.
    if stars.len() == text.len() || (text == "*:*" && stars.len() == 2) {
        return Ok(Some(Predicate::All));
    }
    if stars.is_empty() {
        let Some(test) = phrase(lowercase_words(text)) else { return Ok(None) };
        let words = in_both_spellings(Predicate::Text(test));
        let id = pasted_ids::looks_like_id(text)
            .then(|| pasted_ids::test_of(IdKind::Any, pasted_ids::without_punctuation(text)));
        return Ok(Some(match id.flatten() {
            Some(id) => Predicate::Or(vec![Predicate::Id(id), words]),
            None => words,
        }));
    }
    if stars == [text.len() - 1] && ends_with_word(&text[..text.len() - 1]) {
        let words = lowercase_words(&text[..text.len() - 1]);
        let test = match words.as_slice() {
            [prefix] => TextTest::Prefix(prefix.clone()),
            _ => TextTest::PhrasePrefix(words),
        };
        return Ok(Some(in_both_spellings(Predicate::Text(test))));
    }
    let inside = pieces(text, stars);
    if inside.iter().all(String::is_empty) {
        return Ok(Some(Predicate::All));
    }
    compile(&inside.join(r"\S*"), true, position)
        .map(|regex| Some(Predicate::Text(TextTest::Stars(regex))))
}

/// Makes a search in the texts of a record one in all its values.
pub(super) fn in_every_value(words: Predicate) -> Predicate {
    match words {
        Predicate::Text(test) => Predicate::AnyValue(test),
        Predicate::Or(any) => Predicate::Or(any.into_iter().map(in_every_value).collect()),
        other => other,
    }
}

fn phrase(mut words: Vec<String>) -> Option<TextTest> {
    match words.len() {
        0 => None,
        1 => words.pop().map(TextTest::Word),
        _ => Some(TextTest::Phrase(words)),
    }
}
