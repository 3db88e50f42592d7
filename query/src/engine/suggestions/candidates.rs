//! Lists the queries that the text of a query may mean.

use std::ops::Range;
use std::sync::LazyLock;

use needle_api::{MarkKind, Term};
use regex::Regex;

use crate::language::{
    LABEL, Query, STATEMENT_PATTERN, TARGET, describe, is_field_name, listed, regex_text,
};
use crate::limits::ACROSS_TERMS_MAX;

/// The fields that name where a record comes from. Words do not search them. `instance` stands
/// as its own keys, because that name would read those of the pod and the host again.
const SOURCE_FIELDS: [&str; 8] = [
    "service",
    "pod",
    "host",
    "service.instance.id",
    "resource.instance",
    "attr.instance",
    "container",
    "namespace",
];
/// The first words of a query that are tried as their values.
const NAME_WORDS_MAX: usize = 2;
const TREE_LINES: [char; 5] = ['│', '├', '└', '─', ' '];
pub(super) const ONLY_FAILED: &str = "no record is an error, but requests have failed";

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

/// How probable it is that a candidate finds records, by the form of the text alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Chance {
    /// It is suggested unless a probe shows that it finds nothing.
    Likely,
    /// It is suggested if a probe finds a record.
    Possible,
    /// The same, but its probe is a scan, so a short budget leaves it out.
    Remote,
}

/// Another query, and why the user may want it.
pub(super) struct Candidate {
    pub(super) query: String,
    pub(super) reason: String,
    pub(super) chance: Chance,
}

impl Candidate {
    pub(super) fn note(&self) -> String {
        format!("{}: try `{}`", self.reason, self.query)
    }
}

/// The text of a query without steps, and its conditions.
pub(super) struct Typed<'q> {
    query: &'q Query,
    text: &'q str,
    /// Empty if there are too many to try.
    terms: Vec<Term>,
    has_or: bool,
    first_word: Option<&'q str>,
}

impl<'q> Typed<'q> {
    pub(super) fn of(query: &'q Query) -> Typed<'q> {
        let text = query.translated_text();
        let description = describe(text, None);
        let word = description.tokens.first().filter(|token| token.kind == MarkKind::Word);
        let first_word = word.map(|word| &text[word.start..word.end]);
        let filter = description.clauses.into_iter().next();
        let filter = filter.filter(|it| it.terms.len() <= ACROSS_TERMS_MAX).unwrap_or_default();
        Typed { query, text, terms: filter.terms, has_or: filter.has_or, first_word }
    }

    /// The queries that read some conditions in another way. `has_warning`: whether the answer
    /// warns of a field of the query.
    pub(super) fn candidates(&self, has_warning: bool) -> Vec<Candidate> {
        let mut all = Vec::from_iter(self.failed_requests());
        all.extend(self.row());
        all.extend(self.labels(has_warning).into_iter().flatten());
        all.extend(self.statements().into_iter().flatten());
        all.extend(self.names());
        all
    }

    /// The conditions, if all of them have to hold.
    pub(super) fn required_terms(&self) -> Vec<&'q str> {
        self.terms.iter().filter(|_| !self.has_or).map(|term| &self.text[term.range()]).collect()
    }

    /// Whether a condition tests a field.
    pub(super) fn has_field(&self) -> bool {
        self.terms.iter().any(|term| term.field.is_some())
    }

    /// The path with which the query begins.
    pub(super) fn path(&self) -> Option<&'q str> {
        self.first_word.filter(|word| word.starts_with('/'))
    }

    /// `*:a` for each word `a`; none without words.
    pub(super) fn in_all_values(&self) -> Option<String> {
        let mut query = self.text.to_owned();
        for word in self.words().rev() {
            if self.text[word.clone()].contains(char::is_alphanumeric) {
                query.insert_str(word.start, "*:");
            }
        }
        (query != self.text).then_some(query)
    }

    /// `is:failed` for `has:error`. An access line with a status of 5xx has no level.
    fn failed_requests(&self) -> Option<Candidate> {
        let asks_for_errors = |term: &&Term| {
            let test = term.field.as_deref().zip(term.value.as_deref());
            !term.negated && matches!(test, Some(("has" | "is", "error")))
        };
        let query = self.with(self.terms.iter().find(asks_for_errors)?.range(), "is:failed");
        Some(Candidate { query, reason: ONLY_FAILED.to_owned(), chance: Chance::Possible })
    }

    /// `needle.label:"SELECT orders"` for these words, and the same for a target.
    fn labels(&self, has_warning: bool) -> Option<[Candidate; 2]> {
        // `pg-main:5432` looks like a field with its value.
        let is_word = |term: &&Term| term.field.as_deref().is_none_or(|name| !is_field_name(name));
        let range = self.terms.iter().find(is_word)?.start..self.terms.iter().rfind(is_word)?.end;
        let words = self.text[range.clone()].trim_matches('"');
        let candidate = |field: &str, what: &str, chance| Candidate {
            query: self.with(range.clone(), &format!("{field}:{}", listed(words))),
            reason: format!("words do not search {what}"),
            chance,
        };
        let of_label = if LABEL_FORM.is_match(words) { Chance::Likely } else { Chance::Remote };
        let is_field = !has_warning && self.terms.iter().rfind(is_word)?.field.is_some();
        let is_target = TARGET_FORM.is_match(words) && !is_field;
        let of_target = if is_target { Chance::Likely } else { Chance::Remote };
        Some([candidate(LABEL, "labels", of_label), candidate(TARGET, "targets", of_target)])
    }

    /// The label and the target of a pasted row of a waterfall. The row may begin with the lines of
    /// its tree and with its service, and its label or its target may be cut.
    fn row(&self) -> Option<Candidate> {
        let text = self.query.text().trim_start_matches(TREE_LINES).trim().trim_matches('"');
        let parts = text.rsplit_once(" on ").or_else(|| text.rsplit_once(" → "));
        let (head, target) = parts.unwrap_or((text, ""));
        let is_label =
            |it: &&str| LABEL_FORM.is_match(it) || parts.is_some() && COMMAND_FORM.is_match(it);
        let after_service = head.split_once(' ').map(|(_, rest)| rest);
        let known = Some(head).filter(is_label).or(after_service.filter(is_label));
        let label = known.unwrap_or(head);
        // A label alone is a candidate of its own.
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
        Some(Candidate {
            query,
            reason: "words do not search labels and targets".to_owned(),
            chance: if has_target || known.is_some() { Chance::Likely } else { Chance::Remote },
        })
    }

    /// A search of statements for pasted SQL, whose quotes and placeholders are no words.
    fn statements(&self) -> Option<[Candidate; 2]> {
        let text = self.query.text().trim().trim_matches('…').trim();
        (text.contains(['?', '%', '$', '=', '(', '<', '>']) && text.contains(' ')).then_some(())?;
        let mut fields = ["needle.statement", STATEMENT_PATTERN];
        if text.contains('?') {
            fields.reverse();
        }
        Some(fields.map(|field| Candidate {
            query: format!("{field}:{}", regex_text(&regex::escape(text))),
            reason: "words do not search SQL".to_owned(),
            chance: if STATEMENT_FORM.is_match(text) { Chance::Likely } else { Chance::Remote },
        }))
    }

    /// `pod:a` for the word `a`.
    fn names(&self) -> impl Iterator<Item = Candidate> {
        self.words().take(NAME_WORDS_MAX).flat_map(move |word| {
            let name = listed(self.text[word.clone()].trim_matches('"'));
            SOURCE_FIELDS.map(|field| Candidate {
                query: self.with(word.clone(), &format!("{field}:{name}")),
                reason: format!("words search messages, not the field `{field}`"),
                chance: Chance::Possible,
            })
        })
    }

    /// Where the words and phrases are that a record has to have.
    fn words(&self) -> impl DoubleEndedIterator<Item = Range<usize>> {
        self.terms.iter().filter(|term| term.field.is_none() && !term.negated).map(Term::range)
    }

    /// The text with a part of it replaced.
    fn with(&self, part: Range<usize>, replacement: &str) -> String {
        format!("{}{replacement}{}", &self.text[..part.start], &self.text[part.end..])
    }
}
