//! Reads the stream selectors and line filters of LogQL where they stand among needle's own syntax.
//!
//! The rules are those of "Log queries" in the manual of Grafana Loki: a regular expression on a
//! label matches the whole value, a line filter any part of the line, and both regard case. An
//! absent label equals the empty text, as in the "Querying basics" of Prometheus.

use std::ops::Range;

use super::super::error::LanguageError;
use super::super::foreign::{KnownKeys, MatchOperator, Matcher, go_regex, go_string};
use super::super::logql::pasted_matcher;
use super::super::token::is_blank;
use super::super::values::compile;
use super::super::writing::regex_text;
use super::translation::Edit;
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
            *self.compiled += usize::from(operator.ends_with('~'));
            let (name, position) = (self.query[label.clone()].to_owned(), label.start);
            let matcher = Matcher { name, operator: MatchOperator::of(operator), value, position };
            // The parser refuses a query with too many patterns, so those are not compiled.
            self.conditions.push(match *self.compiled <= QUERY_PATTERNS_MAX {
                true => (position, pasted_matcher(&matcher, &KnownKeys::default())?),
                false => (position, matcher.on_present(&matcher.name)),
            });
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

    /// Checks a regular expression. The parser refuses a query with too many of them, so those are
    /// not compiled.
    fn check(&mut self, pattern: &str, at: usize) -> Result<(), LanguageError> {
        *self.compiled += 1;
        if *self.compiled <= QUERY_PATTERNS_MAX {
            compile(pattern, false, at)?;
        }
        Ok(())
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
        let pattern = go_regex(&text);
        self.check(&pattern, at)?;
        Ok(pattern)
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
        let message = "a stage of LogQL needs a query that is all LogQL: remove needle's own \
            conditions and steps, or use `| parse` and `| where`";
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
