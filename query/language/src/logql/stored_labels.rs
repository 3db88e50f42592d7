//! Replaces the parsers `json` and `logfmt` by the stored fields.
//!
//! The [form](needle_model::line_forms) of a line lists the labels that are not equal to their
//! attribute. Some are in another field, such as the level. A line *needs the parser* if only the
//! line has a label that the query reads. If no selected line does, the query runs no parser.

use std::collections::BTreeSet;

use needle_model::line_forms::labels::SERVICE_LABEL;
use needle_model::line_forms::{
    BROKEN_JSON_LINE, ERROR_LABEL, JSON_LINE, LabelSource, LineParser, UNKNOWN_LINE,
};

use super::template_actions;
use super::tree::{self, LabelFilter, Stage};
use crate::fields::{LINE_FORM, SEVERITY_TEXT};
use crate::foreign::{FormCounts, Matcher, Translated, all_of, any_of, negated};

const JSON_ERROR: &str = "JSONParserErr";
const MESSAGE: &str = "message";
/// The sources that a query can read, each with its field.
const FIELDS: [(LabelSource, &str); 3] = [
    (LabelSource::SeverityText, SEVERITY_TEXT),
    (LabelSource::Message, MESSAGE),
    (LabelSource::Service, "service"),
];

/// The first parsers of a pipeline, for lines that do not need them.
#[derive(Clone, Debug)]
pub(super) struct StoredLabels {
    pub(super) parsers: Vec<LineParser>,
    forms: FormCounts,
    /// Whether a filter drops the lines that are no JSON.
    is_only_json: bool,
}

/// A label that a query reads.
#[derive(Clone, Copy, Debug)]
pub(super) struct LabelUse<'q> {
    name: &'q str,
    /// Whether it only reads the number, so that its spelling does not matter.
    is_number: bool,
    /// Whether a stage has replaced the message.
    is_formatted: bool,
}

/// A field that has a label for some of the lines.
struct Case {
    /// The term for these lines; none for all lines.
    lines: Option<String>,
    field: &'static str,
}

/// The parser of a stage, if forms describe its labels.
pub(super) fn parser_of(stage: &Stage) -> Option<LineParser> {
    match stage {
        Stage::Json(picks) if picks.is_empty() => Some(LineParser::Json),
        Stage::Logfmt { is_strict: false, keeps_empty: false, picks } if picks.is_empty() => {
            Some(LineParser::Logfmt)
        }
        _ => None,
    }
}

/// The labels that some stages read, and then those of `named`.
pub(super) fn label_uses<'q>(
    stages: &'q [(usize, Stage)],
    named: &'q [String],
) -> Vec<LabelUse<'q>> {
    let mut uses = Vec::new();
    let mut is_formatted = false;
    for (_, stage) in stages {
        let mut add =
            |name: &'q str, is_number| uses.push(LabelUse { name, is_number, is_formatted });
        match stage {
            Stage::Filter(filter) => each_tested(filter, &mut add),
            Stage::Unwrap(name, unit) => add(name, *unit == "number"),
            Stage::LineFormat(text) => {
                template_actions::labels(text).into_iter().for_each(|name| add(name, false));
            }
            Stage::LabelFormat(sources) => {
                for (name, source) in sources {
                    match source {
                        tree::LabelSource::Renamed(old) => {
                            [old, name].into_iter().for_each(|name| add(name, false));
                        }
                        tree::LabelSource::Template(text) => {
                            if template_actions::may_fail(text) {
                                add(name, false);
                            }
                            template_actions::labels(text)
                                .into_iter()
                                .for_each(|name| add(name, false));
                        }
                    }
                }
            }
            Stage::Drop(choices) | Stage::Keep(choices) => {
                let tested = choices.iter().filter(|(_, matcher)| matcher.is_some());
                tested.for_each(|(name, _)| add(name, false));
            }
            _ => {}
        }
        is_formatted |= stage.changes_line();
    }
    uses.extend(named.iter().map(|name| LabelUse { name, is_number: false, is_formatted }));
    uses
}

fn each_tested<'q>(filter: &'q LabelFilter, add: &mut impl FnMut(&'q str, bool)) {
    match filter {
        LabelFilter::Text(matcher) => add(&matcher.name, false),
        LabelFilter::Number(name, _, _, unit) => add(name, *unit == "number"),
        LabelFilter::And(all) | LabelFilter::Or(all) => {
            all.iter().for_each(|inner| each_tested(inner, add));
        }
    }
}

/// Whether a filter drops each line with the error of the parser `json`.
fn drops_errors(filter: &LabelFilter) -> bool {
    match filter {
        LabelFilter::Text(matcher) => {
            matcher.name == ERROR_LABEL && matcher.test().is_ok_and(|passes| !passes(JSON_ERROR))
        }
        LabelFilter::And(all) => all.iter().any(drops_errors),
        LabelFilter::Number(..) | LabelFilter::Or(_) => false,
    }
}

/// The term for the lines whose form has a word.
fn has_word(word: &str) -> String {
    match word {
        UNKNOWN_LINE => format!("-{LINE_FORM}:*"),
        word => format!("{LINE_FORM}:\"{word}\""),
    }
}

impl StoredLabels {
    /// `later` are the stages behind the parsers, and `forms` those of the selected lines.
    pub(super) fn new(
        parsers: Vec<LineParser>,
        later: &[(usize, Stage)],
        forms: FormCounts,
    ) -> Self {
        // Any other stage may change the error.
        let mut filters = later.iter().map_while(|(_, stage)| match stage {
            Stage::Filter(filter) => Some(drops_errors(filter)),
            Stage::LineFormat(text) if template_actions::may_fail(text) => None,
            Stage::Lines(..) | Stage::Unwrap(..) | Stage::LineFormat(_) => Some(false),
            _ => None,
        });
        let is_only_json = parsers.contains(&LineParser::Json) && filters.any(|drops| drops);
        StoredLabels { parsers, forms, is_only_json }
    }

    /// The term for the lines that no filter drops for an error.
    pub(super) fn without_errors(&self) -> String {
        match self.is_only_json && self.has_text() {
            true => has_word(JSON_LINE),
            false => "*".to_owned(),
        }
    }

    fn has_text(&self) -> bool {
        self.forms.with_word(JSON_LINE) < self.forms.lines()
    }

    /// Whether the parser `json` gives some lines an error that no filter drops.
    pub(super) fn has_errors(&self) -> bool {
        self.parsers.contains(&LineParser::Json) && !self.is_only_json && self.has_text()
    }

    /// The terms for the selected lines that need a parser for some labels. `*` stands for all.
    pub(super) fn needing_parser(&self, uses: &[LabelUse<'_>]) -> Vec<String> {
        let mut words = BTreeSet::from([UNKNOWN_LINE.to_owned()]);
        if self.has_errors() {
            words.insert(BROKEN_JSON_LINE.to_owned());
        }
        words.extend(self.parsers.iter().map(|parser| parser.unlisted().to_owned()));
        for label in uses.iter().filter(|it| !it.name.starts_with("__error")) {
            // The first depends on the labels of the stream. The second is no label of a record.
            if label.name.ends_with("_extracted") || label.name == "log_record_original" {
                return vec!["*".to_owned()];
            }
            let mut sources = vec![LabelSource::Line];
            sources.extend((!label.is_number).then_some(LabelSource::Number));
            sources.extend(label.is_formatted.then_some(LabelSource::Message));
            for parser in &self.parsers {
                words.extend(sources.iter().filter_map(|it| parser.word(label.name, *it)));
            }
        }
        let found = words.iter().filter(|word| self.forms.with_word(word) > 0);
        found.map(|word| has_word(word)).collect()
    }

    /// Whether the field of one of these labels depends on the line.
    pub(super) fn has_choices(&self, uses: &[LabelUse<'_>]) -> bool {
        uses.iter().flat_map(|label| self.cases(label.name)).any(|case| case.lines.is_some())
    }

    /// The fields that have a label in the place of its attribute. The first case of a line counts.
    fn cases(&self, label: &str) -> Vec<Case> {
        let mut cases = Vec::new();
        if label == SERVICE_LABEL {
            return cases;
        }
        for parser in &self.parsers {
            let lines = match parser {
                LineParser::Json if self.is_only_json => self.forms.with_word(JSON_LINE),
                _ => self.forms.lines(),
            };
            for (source, field) in FIELDS {
                let Some(word) = parser.word(label, source) else { continue };
                match self.forms.with_word(&word) {
                    0 => {}
                    all if all == lines => {
                        cases.push(Case { lines: None, field });
                        return cases;
                    }
                    _ => cases.push(Case { lines: Some(has_word(&word)), field }),
                }
            }
        }
        cases
    }

    /// The values of which the first is the label that the parsers would make, and whether each
    /// line has one of them.
    pub(super) fn places(&self, label: &str) -> (Vec<String>, bool) {
        if label == ERROR_LABEL {
            let error = format!("if({}, null, '{JSON_ERROR}')", has_word(JSON_LINE));
            return (Vec::from_iter(self.has_errors().then_some(error)), false);
        }
        let cases = self.cases(label);
        let value = |Case { lines, field }: &Case| match lines {
            Some(lines) => format!("if({lines}, {field}, null)"),
            None => (*field).to_owned(),
        };
        (cases.iter().map(value).collect(), cases.iter().any(|case| case.lines.is_none()))
    }

    /// The term on the stored record for a matcher; none if its label is only an attribute.
    /// `stream` are the fields of the stream's label with that name, and `stored` all its fields.
    pub(super) fn term(
        &self,
        matcher: &Matcher,
        stream: &[String],
        stored: &[String],
    ) -> Translated<Option<String>> {
        let cases = self.cases(&matcher.name);
        if cases.is_empty() {
            return Ok(None);
        }
        let mut terms = Vec::new();
        let mut other_lines = Vec::new();
        for Case { lines, field } in cases {
            let fields = [stream, &[field.to_owned()]].concat();
            let passes = match field {
                // Any other test of the message searches for its words.
                MESSAGE => matcher.as_regex().on_first_of(&fields)?,
                _ => matcher.on_first_of(&fields)?,
            };
            terms.push(all_of([&other_lines[..], lines.as_slice(), &[passes]].concat()));
            let Some(lines) = lines else { return Ok(Some(any_of(terms))) };
            other_lines.push(negated(&lines));
        }
        let passes = matcher.on_first_of(stored)?;
        if passes != any_of(Vec::new()) {
            other_lines.push(passes);
            terms.push(all_of(other_lines));
        }
        Ok(Some(any_of(terms)))
    }
}
