//! Translates a selector and its pipeline into a filter and steps on records.

use needle_model::line_forms::ERROR_LABEL;
use needle_model::line_forms::labels::SERVICE_LABEL;
use needle_model::{TraceId, ValueKind};

use super::labels::{JOURNEY_LABEL, LEVEL, LabelPlan, Layer, first_of, stream_fields};
use super::stored_labels::StoredLabels;
use super::tree::{LabelChoice, LabelFilter, LabelSource, Stage};
use super::{template, template_actions};
use crate::error::{LanguageError, within_limit};
use crate::fields;
use crate::foreign::{
    Filter, KnownKeys, Matcher, Place, Translated, all_of, any_of, go_regex, name_text, negated,
    number_text, single_quoted, unsupported,
};
use crate::steps::pattern;
use crate::values::{LEVELS, compile};
use crate::writing::{quoted_text, regex_text};

/// The column with the number that `unwrap` has read.
pub(super) const SAMPLE: &str = "unwrapped.value";

/// The label that holds the result of a template while its error is tested.
const RESULT_LABEL: &str = "__result__";

/// Loki compares doubles. Below this limit, that is the same as comparing integers.
const EXACT_MAX: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// What a translation knows.
#[derive(Clone, Copy)]
pub(super) struct Context<'k> {
    pub(super) keys: &'k KnownKeys,
    /// Whether the query was typed into needle itself. A selector then has the names of needle's
    /// language, and finds any attribute.
    pub(super) is_pasted: bool,
}

/// A pipeline as far as it is translated.
pub(super) struct Pipeline<'k> {
    pub(super) query: Filter,
    pub(super) plan: LabelPlan,
    keys: &'k KnownKeys,
    /// The label of `unwrap`.
    pub(super) unwrapped: Option<String>,
    /// Whether a stage reads or sets a label.
    pub(super) uses_labels: bool,
    /// Whether a filter names `__error__`.
    pub(super) tests_error: bool,
    /// The query that counts the forms of its lines, if its result may give a faster translation.
    pub(super) probe: Option<String>,
}

/// The term for a matcher of a selector that was typed into needle itself.
pub(super) fn pasted_matcher(matcher: &Matcher, keys: &KnownKeys) -> Translated<String> {
    let name = matcher.name.as_str();
    let stored = |place| keys.stored_as(name, place);
    let (of_streams, of_records) = (stored(Place::Resource), stored(Place::Record));
    let mut names = match name {
        SERVICE_LABEL => return matcher.on_first_of(&["service".to_owned()]),
        "app" => vec!["service".to_owned()],
        _ if fields::is_known(name) || name.contains('.') => vec![name.to_owned()],
        _ if of_streams.is_empty() || !of_records.is_empty() => keys.of_label(name, Place::Record),
        _ => Vec::new(),
    };
    // As in Loki, the label of a stream counts before the fields of its lines.
    names.splice(..0, of_streams.iter().map(|key| Place::Resource.field(key)));
    names.extend(names.is_empty().then(|| name.to_owned()));
    matcher.on_first_of(&Vec::from_iter(names.iter().map(|name| name_text(name))))
}

/// The term for a line filter on the field `line`.
pub(super) fn line_term(line: &str, operator: &str, texts: &[String]) -> String {
    let term = |text: &String| match operator {
        "|~" | "!~" => format!("{line}:{}", regex_text(&go_regex(text))),
        "|=" | "!=" => format!("{line}:{}", regex_text(&regex::escape(text))),
        _ => format!("fits({line}, {})", single_quoted(text)),
    };
    // Grafana's query builder begins with an empty filter, which every line passes.
    let is_any = !operator.ends_with('>') && texts.iter().any(String::is_empty);
    let any = if is_any { "*".to_owned() } else { any_of(texts.iter().map(term).collect()) };
    if operator.starts_with('!') { negated(&any) } else { any }
}

impl<'k> Pipeline<'k> {
    /// With `stored`, it reads these labels in the place of each parser.
    pub(super) fn of(
        selector: &[Matcher],
        stages: &[(usize, Stage)],
        stored: Option<StoredLabels>,
        context: Context<'k>,
        is_counted: bool,
    ) -> Translated<Pipeline<'k>> {
        let keys = context.keys;
        let mut pipeline = Pipeline {
            query: Filter::default(),
            plan: LabelPlan::default(),
            keys,
            unwrapped: None,
            uses_labels: false,
            tests_error: false,
            probe: None,
        };
        let is_search = stages.iter().all(|(_, stage)| matches!(stage, Stage::Lines(..)));
        if !context.is_pasted || is_counted || !is_search {
            pipeline.query.stored("kind:log".to_owned());
        }
        for matcher in selector {
            let is_any_service = matcher.name == SERVICE_LABEL && matcher.value == ".+";
            pipeline.query.stored(match matcher.operator {
                it if is_any_service && it.is_regex && !it.is_negated => continue,
                _ if context.is_pasted => pasted_matcher(matcher, keys)?,
                _ => matcher.on_first_of(&stream_fields(&matcher.name, keys))?,
            });
        }
        let runs_parsers = stored.is_none();
        if let Some(stored) = stored {
            pipeline.query.stored(stored.without_errors());
            pipeline.plan.layers.push(Layer::Stored(stored.into()));
        }
        for (place, (position, stage)) in stages.iter().enumerate() {
            if runs_parsers || !stage.is_parser() {
                pipeline.stage(stage, *position)?;
            }
            pipeline.set_early_errors(stages, place)?;
            within_limit(&pipeline.query.text())?;
        }
        Ok(pipeline)
    }

    pub(super) fn with_probe(self, probe: Option<String>) -> Pipeline<'k> {
        Pipeline { probe, ..self }
    }

    pub(super) fn value(&self, name: &str) -> String {
        self.plan.value(name, self.keys)
    }

    pub(super) fn line(&self) -> &'static str {
        self.plan.line()
    }

    fn stage(&mut self, stage: &Stage, position: usize) -> Translated<()> {
        let invalid = |problem: String| LanguageError::new(position, problem);
        match stage {
            Stage::Lines(operator, texts) => self.line_filter(operator, texts, position)?,
            Stage::Json(picks) => self.extract("json", None, picks, (true, !picks.is_empty())),
            Stage::Logfmt { is_strict, keeps_empty, picks } => {
                let [strict, empty] = [(is_strict, " strict"), (keeps_empty, " empty")]
                    .map(|(is_set, word)| if *is_set { word } else { "" });
                self.extract(&format!("logfmt{strict}{empty}"), None, picks, (*is_strict, false));
            }
            Stage::Regexp(pattern) => {
                let regex = compile(&go_regex(pattern), false, position)?;
                let names = regex.capture_names().flatten().map(str::to_owned).collect();
                self.extract_named(&regex_text(regex.as_str()), names, position)?;
            }
            Stage::Pattern(text) => {
                let names = pattern::parts(text).map_err(invalid)?.1.into_iter().map(|it| it.0);
                let names = names.filter(|name| name != "_").collect();
                self.extract_named(&single_quoted(text), names, position)?;
            }
            Stage::Filter(filter) => self.filter(filter, position)?,
            Stage::LineFormat(text) => {
                let line = template::expression(text, &self.plan, self.keys).map_err(invalid)?;
                let line = self.unless_failed(text, line, self.line());
                self.set_line(&line);
            }
            Stage::Decolorize => {
                self.set_line(&format!(r"replace({}, /\x1b\[[0-9;]*[A-Za-z]/, '')", self.line()));
            }
            Stage::LabelFormat(sources) => self.label_format(sources).map_err(invalid)?,
            Stage::Drop(choices) => choices.iter().try_for_each(|it| self.drop(it))?,
            Stage::Keep(choices) => self.keep(choices)?,
            Stage::Unwrap(name, unit) => {
                let value = self.value(name);
                self.query.computed(&format!("length({value})"));
                self.query.step(format!("set {SAMPLE} = convert({value}, '{unit}')"));
                self.set_error(&format!("-{SAMPLE}:*"), "SampleExtractionErr");
                self.unwrapped = Some(name.clone());
            }
        }
        self.uses_labels |= matches!(stage, Stage::Filter(_) | Stage::Unwrap(..));
        Ok(())
    }

    fn line_filter(&mut self, operator: &str, texts: &[String], position: usize) -> Translated<()> {
        let (line, is_pattern) = (self.line(), operator.ends_with('>'));
        let is_valid =
            |text: &String| pattern::parts(text).is_ok_and(|it| it.1.iter().all(|it| it.0 == "_"));
        if is_pattern && !texts.iter().all(is_valid) {
            let message = "a pattern filter has only `<_>`, with text between two of them";
            return Err(LanguageError::new(position, message));
        }
        let term = line_term(line, operator, texts);
        if !is_pattern && !self.plan.is_formatted {
            self.query.stored(term);
            return Ok(());
        }
        if let ("|>", [text], false) = (operator, texts, self.plan.is_formatted) {
            // With its longest literal, the scan uses the index.
            let longest = text.split("<_>").max_by_key(|it| it.len()).unwrap_or_default();
            self.query.stored(line_term(line, "|=", &[longest.to_owned()]));
        }
        self.query.computed(&term);
        Ok(())
    }

    fn extract_named(&mut self, format: &str, names: Vec<String>, at: usize) -> Translated<()> {
        if names.is_empty() {
            return Err(LanguageError::new(at, "this parser names no label: name at least one"));
        }
        self.extract(format, Some(names), &[], (false, false));
        Ok(())
    }

    fn extract(
        &mut self,
        format: &str,
        names: Option<Vec<String>>,
        picks: &[(String, Vec<String>)],
        (can_fail, replaces): (bool, bool),
    ) {
        let count = self.plan.layers.iter().filter(|it| matches!(it, Layer::Parsed { .. })).count();
        let column = numbered("parsed", count);
        let from = if self.plan.is_formatted { " from body" } else { "" };
        let mut step = format!("extract {format}{from} as {column}");
        for (place, (name, path)) in picks.iter().enumerate() {
            let part = |key: &String| format!("/{}", key.replace('~', "~0").replace('/', "~1"));
            let pointer = single_quoted(&String::from_iter(path.iter().map(part)));
            step += &format!("{} {name} = {pointer}", if place == 0 { " with" } else { "," });
        }
        self.query.step(step);
        let picked = Vec::from_iter(picks.iter().map(|(name, _)| name.clone()));
        let names = names.or((!picked.is_empty()).then_some(picked));
        self.plan.layers.push(Layer::Parsed { column: column.clone(), names, can_fail, replaces });
        for (name, path) in picks {
            let mut places = self.plan.places(name, self.keys).0;
            // A record that came as an object has the value as an attribute.
            let key = path.join(".");
            let is_there = self.keys.kinds(&key, Place::Record).is_none_or(|it| !it.is_empty());
            let attribute = name_text(&Place::Record.field(&key));
            if format == "json" && from.is_empty() && is_there && !key.contains(['"', '\\']) {
                places.extend((!places.contains(&attribute)).then_some(attribute));
            }
            // A label that the line lacks is empty, unless the line is no JSON at all.
            places.push(match format {
                "json" => format!("if({column}.{ERROR_LABEL}:*, null, '')"),
                _ => "''".to_owned(),
            });
            self.set(name, &first_of(&places), true);
        }
    }

    fn set(&mut self, name: &str, value: &str, keeps_category: bool) {
        let is_same = |it: &&Layer| matches!(it, Layer::Set { name: other, .. } if other == name);
        let count = self.plan.layers.iter().filter(is_same).count();
        let column = format!("{}.{name}", numbered("label", count));
        self.query.step(format!("set {column} = {value}"));
        self.plan.layers.push(Layer::Set { name: name.to_owned(), column, keeps_category });
    }

    fn set_line(&mut self, line: &str) {
        self.query.step(format!("set body = {line}"));
        (self.plan.is_formatted, self.uses_labels) = (true, true);
    }

    /// The result of a template, or the old value where it fails. Its error then replaces an
    /// earlier one (`Process` in Loki's `pkg/logql/log/fmt.go`).
    fn unless_failed(&mut self, template: &str, result: String, old: &str) -> String {
        if !template_actions::may_fail(template) {
            return result;
        }
        self.set(RESULT_LABEL, &result, false);
        let result = self.value(RESULT_LABEL);
        self.plan.layers.push(Layer::Drop(RESULT_LABEL.to_owned()));
        let error = format!("if({result}:*, {}, 'TemplateFormatErr')", self.value(ERROR_LABEL));
        self.set(ERROR_LABEL, &error, false);
        self.uses_labels = true;
        format!("coalesce({result}, {old})")
    }

    /// The first error of a line counts.
    fn set_error(&mut self, condition: &str, error: &str) {
        let mut places = self.plan.places(ERROR_LABEL, self.keys).0;
        places.push(format!("if({condition}, '{error}', null)"));
        self.set(ERROR_LABEL, &first_of(&places), false);
    }

    /// A parser without parameters runs the first filter of a label as soon as it has the label
    /// (`ShouldContinueParsingLine` in Loki's `pkg/logql/log`). So `| json | __error__="" | n > 5`
    /// drops a line whose `n` is no number.
    fn set_early_errors(&mut self, stages: &[(usize, Stage)], parser: usize) -> Translated<()> {
        let names = match (&stages[parser].1, self.plan.layers.last()) {
            (Stage::Json(picks) | Stage::Logfmt { picks, .. }, _) if picks.is_empty() => None,
            (Stage::Regexp(_) | Stage::Pattern(_), Some(Layer::Parsed { names, .. })) => {
                names.clone()
            }
            _ => return Ok(()),
        };
        let (mut seen, mut is_error_tested, mut fails) = (Vec::new(), false, Vec::new());
        for (place, (_, stage)) in stages.iter().enumerate() {
            match stage {
                Stage::Filter(filter @ LabelFilter::Number(name, ..)) => {
                    let is_parsed = names.as_ref().is_none_or(|names| names.contains(name));
                    if is_error_tested && is_parsed && !seen.contains(&name) {
                        fails.extend(self.tested(filter)?.fails);
                    }
                    seen.push(name);
                }
                Stage::Filter(filter) if names_error(filter) => is_error_tested = place > parser,
                Stage::Filter(LabelFilter::Text(matcher)) => seen.push(&matcher.name),
                Stage::LabelFormat(sources) => seen.extend(sources.iter().map(|(name, _)| name)),
                _ => {}
            }
        }
        if !fails.is_empty() {
            self.set_error(&any_of(fails), "LabelFilterErr");
        }
        Ok(())
    }

    /// The term for a matcher on a label, and whether it tests only the stored record.
    pub(super) fn test(&self, matcher: &Matcher) -> Translated<(String, bool)> {
        let (places, is_stored) = self.plan.places(&matcher.name, self.keys);
        // A trace id is stored with 32 digits in lower case, however it was sent.
        if let Some(id) = trace_id(matcher).filter(|id| *id != matcher.value) {
            let mut both = Matcher { value: format!("{}|{id}", matcher.value), ..matcher.clone() };
            both.operator.is_regex = true;
            return Ok((both.on_first_of(&[first_of(&places)])?, false));
        }
        if let Some(term) = self.plan.stored_term(matcher, self.keys)? {
            return Ok((term, true));
        }
        let is_level = LEVELS.contains(&matcher.value.as_str()) && !matcher.operator.is_regex;
        match places.as_slice() {
            [only] if only == LEVEL && is_level => {
                Ok((matcher.on_first_of(&["level".to_owned()])?, true))
            }
            _ if matcher.name == JOURNEY_LABEL && matcher.is_equality() => {
                Ok((format!("journey(id:{})", quoted_text(&matcher.value)), false))
            }
            [_, _, ..] if !is_stored => Ok((matcher.on_first_of(&[first_of(&places)])?, false)),
            _ => Ok((matcher.on_first_of(&places)?, is_stored)),
        }
    }

    fn filter(&mut self, filter: &LabelFilter, position: usize) -> Translated<()> {
        if let LabelFilter::And(all) = filter {
            return all.iter().try_for_each(|inner| self.filter(inner, position));
        }
        if let LabelFilter::Text(matcher) = filter
            && let Some(id) = trace_id(matcher).filter(|_| matcher.is_equality())
            && self.value(&matcher.name) == LabelPlan::default().value(&matcher.name, self.keys)
        {
            self.query.stored(format!("trace_id:{id}"));
        }
        self.tests_error |= names_error(filter);
        let Tested { passes, fails, is_stored } = self.tested(filter)?;
        if fails.is_some() && names_error(filter) {
            let what = "a test of `__error__` beside a number with `or`";
            return Err(unsupported(position, what, "give it a stage of its own"));
        }
        if is_stored {
            self.query.stored(passes);
        } else {
            self.query.computed(&passes);
        }
        fails.inspect(|fails| self.set_error(fails, "LabelFilterErr"));
        Ok(())
    }

    /// A label that is no number passes each comparison, and the line gets an error.
    fn tested(&self, filter: &LabelFilter) -> Translated<Tested> {
        let (parts, is_or) = match filter {
            LabelFilter::Text(matcher) => {
                let (passes, is_stored) = self.test(matcher)?;
                return Ok(Tested { passes, fails: None, is_stored });
            }
            LabelFilter::Number(name, operator, limit, unit) => {
                let value = self.value(name);
                let operator = if ["==", "="].contains(operator) { ":" } else { operator };
                let is_plain = *unit == "number" && operator != "!=" && limit.abs() < EXACT_MAX;
                if is_plain && self.is_stored_number(name, &value) {
                    let passes = format!("{value}{operator}{}", number_text(*limit));
                    return Ok(Tested { passes, fails: None, is_stored: true });
                }
                let number = format!("convert({value}, '{unit}')");
                let fails = format!("(concat({value}):* -{number}:*)");
                let passes = format!("({number}{operator}{} OR {fails})", number_text(*limit));
                return Ok(Tested { passes, fails: Some(fails), is_stored: false });
            }
            LabelFilter::And(all) => (all, false),
            LabelFilter::Or(any) => (any, true),
        };
        let (mut passes, mut fails, mut is_stored) = (Vec::new(), Vec::new(), true);
        for part in parts {
            let tested = self.tested(part)?;
            // After a test that passes, `or` runs no further one.
            fails.extend(tested.fails.map(|own| match is_or && !passes.is_empty() {
                true => format!("({} {own})", negated(&any_of(passes.clone()))),
                false => own,
            }));
            within_limit(&fails.concat())?;
            is_stored &= tested.is_stored;
            passes.push(tested.passes);
        }
        let passes = if is_or { any_of(passes) } else { all_of(passes) };
        Ok(Tested { passes, fails: (!fails.is_empty()).then(|| any_of(fails)), is_stored })
    }

    /// Whether the value of a label is one attribute, of which each stored value is a number.
    fn is_stored_number(&self, label: &str, value: &str) -> bool {
        let keys = self.keys.stored_as(label, Place::Record);
        let [key] = keys.as_slice() else { return false };
        let is_number = |kind: &ValueKind| matches!(kind, ValueKind::Int | ValueKind::Double);
        value == name_text(&Place::Record.field(key))
            && self.keys.kinds(key, Place::Record).is_some_and(|kinds| kinds.iter().all(is_number))
    }

    /// All templates of one stage see the labels as the first one does.
    fn label_format(&mut self, sources: &[(String, LabelSource)]) -> Result<(), String> {
        let mut seen: Option<LabelPlan> = None;
        for (place, (name, source)) in sources.iter().enumerate() {
            if name == ERROR_LABEL || sources[..place].iter().any(|(other, _)| other == name) {
                return Err(format!("this stage cannot set `{name}`, or not twice"));
            }
            match source {
                LabelSource::Template(text) => {
                    let seen = seen.get_or_insert_with(|| self.plan.clone());
                    let value = template::expression(text, seen, self.keys)?;
                    let value = self.unless_failed(text, value, &self.value(name));
                    self.set(name, &value, false);
                }
                LabelSource::Renamed(old) if old.starts_with("__error") => {}
                LabelSource::Renamed(old) => {
                    let places = [old, name].map(|it| self.plan.places(it, self.keys).0).concat();
                    self.set(name, &first_of(&places), true);
                    self.plan.layers.push(Layer::Drop(old.clone()));
                }
            }
        }
        Ok(())
    }

    fn drop(&mut self, (name, matcher): &LabelChoice) -> Translated<()> {
        match matcher {
            Some(matcher) => {
                let value = format!("if({}, null, {})", self.test(matcher)?.0, self.value(name));
                self.set(name, &value, true);
            }
            None => self.plan.layers.push(Layer::Drop(name.clone())),
        }
        Ok(())
    }

    fn keep(&mut self, choices: &[LabelChoice]) -> Translated<()> {
        let mut names = Vec::from_iter(choices.iter().map(|(name, _)| name.clone()));
        names.sort();
        names.dedup();
        for name in names.iter().filter(|name| *name != ERROR_LABEL) {
            let own = choices.iter().filter(|(other, _)| other == name).map(|it| it.1.as_ref());
            let Some(matchers) = own.collect::<Option<Vec<&Matcher>>>() else { continue };
            let tests = matchers.into_iter().map(|matcher| Ok(self.test(matcher)?.0));
            let is_kept = any_of(tests.collect::<Translated<_>>()?);
            self.set(name, &format!("if({is_kept}, {}, null)", self.value(name)), true);
        }
        self.plan.layers.push(Layer::Keep(names));
        Ok(())
    }
}

/// The terms of a label filter.
struct Tested {
    passes: String,
    /// For the lines that get an error.
    fails: Option<String>,
    is_stored: bool,
}

/// The id that a matcher on the label `trace_id` names, as it is stored.
fn trace_id(Matcher { name, operator, value, .. }: &Matcher) -> Option<String> {
    let is_id = name == "trace_id" && !operator.is_regex && [16, 32].contains(&value.len());
    TraceId::from_hex(&format!("{value:0>32}")).filter(|_| is_id).map(|id| id.to_string())
}

fn names_error(filter: &LabelFilter) -> bool {
    match filter {
        LabelFilter::Text(matcher) => matcher.name == ERROR_LABEL,
        LabelFilter::Number(..) => false,
        LabelFilter::And(all) | LabelFilter::Or(all) => all.iter().any(names_error),
    }
}

/// The name of a column of which there are some already.
fn numbered(name: &str, earlier: usize) -> String {
    if earlier == 0 { name.to_owned() } else { format!("{name}{}", earlier + 1) }
}
