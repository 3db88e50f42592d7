//! Reads the stream selectors and line filters of LogQL.
//!
//! The rules are those of "Log queries" in the manual of Grafana Loki: a regular expression on a
//! label matches the whole value, a line filter any part of the line, and both regard case. An
//! absent label equals the empty text, as in the "Querying basics" of Prometheus.

use std::ops::Range;

use super::super::error::LanguageError;
use super::super::token::is_blank;
use super::super::values::compile;
use super::translation::Edit;
use super::writing::{listed, quoted_text, regex_text};
use crate::limits::QUERY_PATTERNS_MAX;

/// The stages of LogQL that needle has no step of the same name for.
const STAGES: [&str; 11] = [
    "json",
    "logfmt",
    "pattern",
    "regexp",
    "unpack",
    "unwrap",
    "line_format",
    "label_format",
    "decolorize",
    "drop",
    "keep",
];

pub(super) struct Reader<'a> {
    query: &'a str,
    start: usize,
    at: usize,
    /// The conditions in needle's syntax, each with the position of its original.
    conditions: Vec<(usize, String)>,
    /// The regular expressions that were compiled for the whole query.
    compiled: &'a mut usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(query: &'a str, at: usize, compiled: &'a mut usize) -> Reader<'a> {
        Reader { query, start: at, at, conditions: Vec::new(), compiled }
    }

    /// The text from the next character on that is no blank.
    fn rest(&self) -> &'a str {
        self.query[self.at..].trim_start_matches(is_blank)
    }

    fn position(&self) -> usize {
        self.query.len() - self.rest().len()
    }

    /// Consumes the first of these signs that comes next.
    fn sign(&mut self, signs: &[&'static str]) -> Option<&'static str> {
        let sign = signs.iter().find(|sign| self.rest().starts_with(**sign))?;
        self.at = self.position() + sign.len();
        Some(sign)
    }

    fn name(&self) -> &'a str {
        let is_part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.');
        self.rest().split(|c| !is_part(c)).next().unwrap_or_default()
    }

    fn string(&mut self) -> Option<String> {
        let (text, length) = go_string(self.rest())?;
        self.at = self.position() + length;
        Some(text)
    }

    /// Reads `{a="x", b=~"y"}`. It reads nothing if the text has another form.
    pub(super) fn selector(&mut self) -> Result<bool, LanguageError> {
        let Some(matchers) = self.matchers() else {
            self.at = self.start;
            return Ok(false);
        };
        for (label, operator, value) in matchers {
            let name = match &self.query[label.clone()] {
                "app" | "service_name" => "service",
                name => name,
            };
            let condition = match operator {
                "=" | "!=" if value.is_empty() => format!("-{name}:/(?s)./"),
                "=" | "!=" => format!("{name}:{}", quoted_text(&value)),
                _ => self.matching(name, &value, label.start)?,
            };
            self.conditions.push((label.start, negated_if(operator.starts_with('!'), condition)));
        }
        Ok(true)
    }

    fn matchers(&mut self) -> Option<Vec<(Range<usize>, &'static str, String)>> {
        self.sign(&["{"])?;
        let mut matchers = Vec::new();
        while matchers.is_empty() || self.sign(&["}"]).is_none() {
            if !self.name().starts_with(|c: char| c.is_alphabetic() || c == '_') {
                return None;
            }
            let label = self.position()..self.position() + self.name().len();
            self.at = label.end;
            matchers.push((label, self.sign(&["=~", "!~", "!=", "="])?, self.string()?));
            self.sign(&[","]);
        }
        Some(matchers)
    }

    /// The condition for `name=~"pattern"`. Plain values and beginnings can use the index.
    fn matching(&mut self, name: &str, pattern: &str, at: usize) -> Result<String, LanguageError> {
        let is_plain = |word: &str| {
            !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "-_".contains(c))
        };
        if pattern.split('|').all(is_plain) {
            let values: Vec<String> = pattern.split('|').map(listed).collect();
            return Ok(format!("{name}:({})", values.join(" OR ")));
        }
        if let Some(start) = pattern.strip_suffix(".*").filter(|start| is_plain(start)) {
            return Ok(format!("{name}:{start}*"));
        }
        let whole = format!("^(?:{pattern})$");
        let condition = format!("{name}:{}", regex_text(&whole));
        let takes_absent = self.matches_empty(&whole, at)?;
        Ok(if takes_absent { format!("({condition} OR -{name}:*)") } else { condition })
    }

    /// Checks a regular expression, and tries it on the empty text. The parser refuses a query with
    /// too many of them, so those are not compiled.
    fn matches_empty(&mut self, pattern: &str, at: usize) -> Result<bool, LanguageError> {
        *self.compiled += 1;
        Ok(*self.compiled <= QUERY_PATTERNS_MAX && compile(pattern, false, at)?.is_match(""))
    }

    /// Reads `|= "a" or "b" !~ "c"`, and refuses another stage of LogQL after them.
    pub(super) fn line_filters(&mut self) -> Result<(), LanguageError> {
        loop {
            let at = self.position();
            let Some(operator) = self.sign(&["|=", "!=", "|~", "!~"]) else { break };
            let mut patterns = vec![self.line_pattern(operator)?];
            while self.name() == "or" && go_string(self.rest()[2..].trim_start()).is_some() {
                self.sign(&["or"]);
                patterns.push(self.line_pattern(operator)?);
            }
            let regexes: Vec<String> = patterns.iter().map(|text| regex_text(text)).collect();
            let condition = match regexes.as_slice() {
                // Grafana's query builder begins with an empty filter, which every line passes.
                _ if patterns.iter().any(String::is_empty) => "*".to_owned(),
                [only] => only.clone(),
                several => format!("({})", several.join(" OR ")),
            };
            self.conditions.push((at, negated_if(operator.starts_with('!'), condition)));
        }
        self.refuse_stage()
    }

    fn line_pattern(&mut self, operator: &str) -> Result<String, LanguageError> {
        let at = self.position();
        let Some(text) = self.string() else {
            let message = format!("`{operator}` needs a text in quotes: {operator} \"timeout\"");
            return Err(LanguageError::new(at, message));
        };
        if operator.ends_with('=') {
            return Ok(regex::escape(&text));
        }
        self.matches_empty(&text, at)?;
        Ok(text)
    }

    fn refuse_stage(&mut self) -> Result<(), LanguageError> {
        let (before, at) = (self.at, self.position());
        if self.rest().starts_with("||") || self.sign(&["|"]).is_none() {
            return Ok(());
        }
        let name = self.name();
        let is_filter = self.rest()[name.len()..].trim_start().starts_with(['=', '!', '<', '>']);
        self.at = before;
        if !is_filter && !STAGES.contains(&name) {
            return Ok(());
        }
        let message = "this stage of LogQL is not supported: fields need no parser here, so write \
            conditions such as level:error after the selector, or use `| parse` and `| where`";
        Err(LanguageError::new(at, message))
    }

    /// The edits for all that was read, and the position after it. `None` if nothing was read.
    pub(super) fn finish(self, needs_parentheses: bool) -> Option<(Vec<Edit>, usize)> {
        let ends = self.conditions.iter().skip(1).map(|(at, _)| *at).chain([self.at]);
        let mut edits: Vec<Edit> = (self.conditions.iter().zip(ends))
            .map(|((at, condition), end)| (*at..end, format!("{condition} ")))
            .collect();
        let (before, after) = (&self.query[..self.start], &self.query[self.at..]);
        let (first, opening) = edits.first_mut()?;
        let touches = before.ends_with(|c: char| !is_blank(c) && c != '(');
        opening.insert_str(0, if needs_parentheses { "(" } else { "" });
        opening.insert_str(0, if touches { " " } else { "" });
        let brace = self.start..first.start;
        let (_, closing) = edits.last_mut()?;
        closing.pop();
        closing.push_str(if needs_parentheses { ")" } else { "" });
        closing.push_str(if after.starts_with(|c| !is_blank(c) && c != ')') { " " } else { "" });
        edits.push((brace, String::new()));
        Some((edits, self.at))
    }
}

fn negated_if(is_negated: bool, condition: String) -> String {
    match condition.strip_prefix('-') {
        Some(positive) if is_negated => positive.to_owned(),
        None if is_negated => format!("-{condition}"),
        _ => condition,
    }
}

/// The string at the start of a text, and its length as written. Between backticks a backslash is
/// itself. Between quotes it escapes as in the "String literals" of the Go specification, except
/// that an unknown escape stays as it is: `"\d+"` is what people mean by `"\\d+"`.
fn go_string(text: &str) -> Option<(String, usize)> {
    if let Some(inner) = text.strip_prefix('`') {
        let (raw, _) = inner.split_once('`')?;
        return Some((raw.to_owned(), raw.len() + 2));
    }
    let (mut rest, mut string) = (text.strip_prefix('"')?, String::new());
    loop {
        let (plain, after) = rest.split_at(rest.find(['"', '\\'])?);
        string.push_str(plain);
        let Some(escape) = after.strip_prefix('\\') else {
            return Some((string, text.len() - after.len() + 1));
        };
        let code = |digits: usize| {
            let code = u32::from_str_radix(escape.get(1..=digits)?, 16).ok()?;
            Some((char::from_u32(code)?, digits + 1))
        };
        let known = match escape.chars().next()? {
            'n' => Some(('\n', 1)),
            'r' => Some(('\r', 1)),
            't' => Some(('\t', 1)),
            same @ ('"' | '\\') => Some((same, 1)),
            'x' => code(2),
            'u' => code(4),
            'U' => code(8),
            _ => None,
        };
        let (character, length) = known.unwrap_or(('\\', 0));
        string.push(character);
        rest = &escape[length..];
    }
}
