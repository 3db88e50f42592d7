//! Writes values and conditions in needle's language.

use super::{Place, Translated, go_regex};
use crate::values::compile;
use crate::writing::{listed, quoted_text, regex_text};

/// A text as a value of an expression.
pub(crate) fn single_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'").replace('\n', "\\n"))
}

/// The name of a field, in quotes if it needs them.
pub(crate) fn name_text(name: &str) -> String {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "_.".contains(c));
    if is_plain && !name.ends_with('.') { name.to_owned() } else { format!("\"{name}\"") }
}

/// A number; null stands for one that is not finite.
pub(crate) fn number_text(number: f64) -> String {
    if number.is_finite() { number.to_string() } else { "null".to_owned() }
}

/// A duration in its largest whole unit.
pub(crate) fn duration_text(nanos: i64) -> String {
    const SECOND: i64 = 1_000_000_000;
    let units = [(3_600 * SECOND, "h"), (60 * SECOND, "m"), (SECOND, "s"), (1_000_000, "ms")];
    let unit = units.into_iter().find(|(factor, _)| nanos % factor == 0);
    let (factor, unit) = unit.unwrap_or((1, "ns"));
    format!("{}{unit}", nanos / factor)
}

/// The opposite of a condition that is one term.
pub(crate) fn negated(condition: &str) -> String {
    condition.strip_prefix('-').map_or_else(|| format!("-{condition}"), str::to_owned)
}

/// One term that holds if all of some terms do.
pub(crate) fn all_of(mut conditions: Vec<String>) -> String {
    conditions.retain(|condition| condition != "*");
    match conditions.len() {
        0 => "*".to_owned(),
        1 => conditions.remove(0),
        _ => format!("({})", conditions.join(" ")),
    }
}

/// One term that holds if one of some terms does.
pub(crate) fn any_of(mut conditions: Vec<String>) -> String {
    match conditions.len() {
        0 => "-*".to_owned(),
        1 => conditions.remove(0),
        _ => format!("({})", conditions.join(" OR ")),
    }
}

/// Whether needle compares a value with more than the texts that are equal to it: `5.0` with the
/// number 5, `TRUE` with a boolean.
fn is_more_than_text(value: &str) -> bool {
    let is_integer = value.parse::<i64>().is_ok_and(|number| number.to_string() == value);
    let is_truth =
        ["true", "false"].iter().any(|it| it.eq_ignore_ascii_case(value) && *it != value);
    value.is_empty() || is_truth || !is_integer && needle_model::predicate::number(value).is_some()
}

/// The term for a value whose text is this one.
pub(crate) fn equal_text(subject: &str, value: &str) -> String {
    match is_more_than_text(value) {
        true => format!("{subject}:{}", regex_text(&format!("^{}$", regex::escape(value)))),
        false => format!("{subject}:{}", quoted_text(value)),
    }
}

/// The term for an attribute of a span, of its resource or of one of its events whose text is this
/// value.
pub fn attribute_condition(key: &str, value: &str) -> String {
    let fields = [Place::Record.field(key), Place::Resource.field(key), format!("event.{key}")];
    any_of(fields.iter().map(|field| equal_text(&quoted_text(field), value)).collect())
}

/// How a matcher compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MatchOperator {
    pub(crate) is_regex: bool,
    pub(crate) is_negated: bool,
}

impl MatchOperator {
    pub(crate) const SIGNS: [&str; 4] = ["=~", "!~", "!=", "="];

    pub(crate) fn of(sign: &str) -> MatchOperator {
        MatchOperator { is_regex: sign.ends_with('~'), is_negated: sign.starts_with('!') }
    }
}

/// A test of a whole text, as in the "Querying basics" of Prometheus.
#[derive(Clone, Debug)]
pub(crate) struct Matcher {
    pub(crate) name: String,
    pub(crate) operator: MatchOperator,
    pub(crate) value: String,
    pub(crate) position: usize,
}

impl Matcher {
    /// Whether it asks for one text that is not empty.
    pub(crate) fn is_equality(&self) -> bool {
        !self.operator.is_regex && !self.operator.is_negated && !self.value.is_empty()
    }

    /// The test of a text.
    pub(crate) fn test(&self) -> Translated<impl Fn(&str) -> bool + use<>> {
        let MatchOperator { is_regex, is_negated } = self.operator;
        let regex =
            is_regex.then(|| compile(&self.anchored(), false, self.position)).transpose()?;
        let value = self.value.clone();
        Ok(move |text: &str| {
            regex.as_ref().map_or(text == value, |it| it.is_match(text)) != is_negated
        })
    }

    /// An equal matcher whose term is a regular expression.
    pub(crate) fn as_regex(&self) -> Matcher {
        // These are the characters that Go's `regexp.QuoteMeta` escapes.
        let is_special = |letter| !self.operator.is_regex && r"\.+*?()|[]{}^$".contains(letter);
        let escaped = |letter| is_special(letter).then_some('\\').into_iter().chain([letter]);
        let value = format!("(?:{})", String::from_iter(self.value.chars().flat_map(escaped)));
        Matcher {
            value,
            operator: MatchOperator { is_regex: true, ..self.operator },
            ..self.clone()
        }
    }

    /// Whether the empty text is among those that it names, before its negation.
    fn names_empty(&self) -> Translated<bool> {
        if !self.operator.is_regex {
            return Ok(self.value.is_empty());
        }
        Ok(compile(&self.anchored(), false, self.position)?.is_match(""))
    }

    fn anchored(&self) -> String {
        format!("^(?s:{})$", go_regex(&self.value))
    }

    /// The term for a value that is present and among those that it names, before its negation.
    /// Plain values and beginnings can use the index.
    pub(crate) fn on_present(&self, subject: &str) -> String {
        let is_plain = |word: &str| {
            !is_more_than_text(word)
                && word.chars().all(|c| c.is_alphanumeric() || "-_".contains(c))
        };
        match self.value.as_str() {
            value if !self.operator.is_regex => equal_text(subject, value),
            ".*" => format!("{subject}:*"),
            ".+" => format!("{subject}:/(?s)./"),
            words if words.split('|').all(is_plain) => {
                format!("{subject}:({})", Vec::from_iter(words.split('|').map(listed)).join(" OR "))
            }
            start if start.strip_suffix(".*").is_some_and(is_plain) => {
                format!("{subject}:{}*", &start[..start.len() - 2])
            }
            _ => format!("{subject}:{}", regex_text(&self.anchored())),
        }
    }

    /// The term for the first of some values that is present. Without one, the text is empty.
    pub(crate) fn on_first_of(&self, subjects: &[String]) -> Translated<String> {
        let is_absent =
            |subjects: &[String]| subjects.iter().map(|it| format!("-{it}:* ")).collect();
        let is_absent: &dyn Fn(&[String]) -> String = &is_absent;
        let condition = match (self.value.as_str(), subjects) {
            (".*", _) if self.operator.is_regex => "*".to_owned(),
            ("", [only]) => format!("-{only}:/(?s)./"),
            _ => {
                let present = (0..subjects.len()).map(|at| match at {
                    0 => self.on_present(&subjects[0]),
                    _ => format!(
                        "({}{})",
                        is_absent(&subjects[..at]),
                        self.on_present(&subjects[at])
                    ),
                });
                let absent = self.names_empty()?.then(|| match subjects {
                    [] => "*".to_owned(),
                    [only] => format!("-{only}:*"),
                    _ => format!("({})", is_absent(subjects).trim_end()),
                });
                any_of(present.chain(absent).collect())
            }
        };
        Ok(if self.operator.is_negated { negated(&condition) } else { condition })
    }
}

/// A query while it is written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Filter {
    /// The terms before the first `|`.
    terms: Vec<String>,
    steps: Vec<String>,
}

impl Filter {
    /// Adds a term on the stored record. It stands before all steps, which cannot change that.
    pub(crate) fn stored(&mut self, term: String) {
        if term != "*" && !self.terms.contains(&term) {
            self.terms.push(term);
        }
    }

    /// Adds a term that needs a step.
    pub(crate) fn computed(&mut self, term: &str) {
        match self.steps.last_mut().filter(|last| last.starts_with("where ")) {
            _ if term == "*" => {}
            Some(last) => last.extend([" ", term]),
            None => self.steps.push(format!("where {term}")),
        }
    }

    /// Its terms on the stored record that another filter lacks.
    pub(crate) fn terms_beyond(&self, other: &Filter) -> Vec<String> {
        self.terms.iter().filter(|term| !other.terms.contains(term)).cloned().collect()
    }

    pub(crate) fn step(&mut self, step: String) {
        self.steps.push(step);
    }

    pub(crate) fn text(&self) -> String {
        let filter = if self.terms.is_empty() { "*".to_owned() } else { self.terms.join(" ") };
        self.steps.iter().fold(filter, |text, step| text + " | " + step)
    }
}
