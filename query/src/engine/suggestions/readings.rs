//! Lists the queries that a text may mean, if it was copied from a waterfall or comes from the
//! habits of another tool.

use std::sync::LazyLock;

use needle_api::Term;
use regex::Regex;

use super::typed::Typed;
use crate::language::{LABEL, STATEMENT_PATTERN, TARGET, is_field_name, listed, regex_text};

const TREE_LINES: [char; 5] = ['│', '├', '└', '─', ' '];

/// A method with its route, or a verb of SQL with its table.
static LABEL_FORM: LazyLock<Regex> =
    LazyLock::new(|| form(r"^(?:[A-Z]{3,7} /|(?:SELECT|INSERT|UPDATE|DELETE) [^ ])[^ ]*$"));
/// The commands of a cache.
static COMMAND_FORM: LazyLock<Regex> = LazyLock::new(|| form(r"^[A-Z]{3,}(?: [A-Z]{3,})*$"));
/// A host with its port, and perhaps a system before it.
static TARGET_FORM: LazyLock<Regex> =
    LazyLock::new(|| form(r"^(?:[a-z._]+ )?[a-z0-9.-]+:[0-9]{4,5}$"));
static STATEMENT_FORM: LazyLock<Regex> =
    LazyLock::new(|| form(r"(?:^| )(?:FROM|WHERE|INTO|VALUES|JOIN) |^SELECT [^ ]+ "));

fn form(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant expression")
}

/// Another query that a text may mean.
pub(super) struct Reading {
    pub(super) query: String,
    /// How it finds its records.
    pub(super) how: &'static str,
    /// Whether the text has the form of what it searches. The others are tried last.
    pub(super) is_likely: bool,
}

/// The readings of a query.
pub(super) fn of(typed: &Typed<'_>) -> Vec<Reading> {
    let mut all = Vec::from_iter(typed.errors());
    all.extend(typed.row());
    all.extend(typed.labels().into_iter().flatten());
    all.extend(typed.statements().into_iter().flatten());
    all
}

impl Typed<'_> {
    /// `is:failed` for `has:error`, because an access line with a status of 5xx has no level. And
    /// `has:error` for `status:error`, which is the level in Datadog ("Log Search Syntax").
    fn errors(&self) -> Option<Reading> {
        self.terms.iter().filter(|term| !term.negated).find_map(|term| {
            let (other, how) = match (term.field.as_deref()?, term.value.as_deref()?) {
                ("has" | "is", "error") => ("is:failed", "as failed requests without an error"),
                ("status", "error") => ("has:error", "by their level"),
                _ => return None,
            };
            Some(Reading { query: self.with(&[(term.range(), other)]), how, is_likely: true })
        })
    }

    /// `needle.label:"SELECT orders"` for these words, and the same for a target.
    fn labels(&self) -> Option<[Reading; 2]> {
        // `pg-main:5432` looks like a field with its value.
        let is_word = |term: &&Term| term.field.as_deref().is_none_or(|name| !is_field_name(name));
        let range = self.terms.iter().find(is_word)?.start..self.terms.iter().rfind(is_word)?.end;
        let words = self.text[range.clone()].trim_matches('"');
        let reading = |field: &str, how, form: &Regex| Reading {
            query: self.with(&[(range.clone(), &format!("{field}:{}", listed(words)))]),
            how,
            is_likely: form.is_match(words),
        };
        Some([
            reading(LABEL, "by their label", &LABEL_FORM),
            reading(TARGET, "by their target", &TARGET_FORM),
        ])
    }

    /// The label and the target of a pasted row of a waterfall. The row may begin with the lines of
    /// its tree and with its service, and its label or its target may be cut.
    fn row(&self) -> Option<Reading> {
        let text = self.query.text().trim_start_matches(TREE_LINES).trim().trim_matches('"');
        let parts = text.rsplit_once(" on ").or_else(|| text.rsplit_once(" → "));
        let (head, target) = parts.unwrap_or((text, ""));
        let is_label =
            |it: &&str| LABEL_FORM.is_match(it) || parts.is_some() && COMMAND_FORM.is_match(it);
        let after_service = head.split_once(' ').map(|(_, rest)| rest);
        let known = Some(head).filter(is_label).or(after_service.filter(is_label));
        let label = known.unwrap_or(head);
        // A label alone is a reading of its own.
        if parts.is_none()
            && (known.is_none()
                || label == self.query.text().trim_matches('"') && !label.ends_with('…'))
        {
            return None;
        }
        let has_target = TARGET_FORM.is_match(target);
        let value = match label.strip_suffix('…') {
            Some(start) => regex_text(&format!("^{}", regex::escape(start))),
            None => listed(label),
        };
        let mut query = format!("{LABEL}:{value}");
        query.extend(has_target.then(|| format!(" {TARGET}:{}", listed(target))));
        let is_likely = has_target || known.is_some();
        Some(Reading { query, how: "by their label and target", is_likely })
    }

    /// A search of statements for pasted SQL, whose quotes and placeholders are no words.
    fn statements(&self) -> Option<[Reading; 2]> {
        let text = self.query.text().trim().trim_matches('…').trim();
        (text.contains(['?', '%', '$', '=', '(', '<', '>']) && text.contains(' ')).then_some(())?;
        let mut fields = ["needle.statement", STATEMENT_PATTERN];
        if text.contains('?') {
            fields.reverse();
        }
        Some(fields.map(|field| Reading {
            query: format!("{field}:{}", regex_text(&regex::escape(text))),
            how: "by their SQL",
            is_likely: STATEMENT_FORM.is_match(text),
        }))
    }
}
