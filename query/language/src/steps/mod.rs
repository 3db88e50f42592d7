//! Parses the steps after the first `|` of a query. `docs/steps.md` is their reference.

mod aggregation;
mod expression;
mod extract;
mod functions;
pub(crate) mod names;
pub(super) mod pattern;
mod scanner;
mod scope;
mod units;

use needle_model::predicate::Predicate;

use self::expression::{CallTarget, StepParser, unknown_name};
use self::names::{STEPS, StepKind};
use self::scanner::Scanner;
use self::scope::Scope;
use super::error::LanguageError;
use super::lexer::ConditionEnd;
use super::marks::{Expected, MarkKind};
use super::progress::Progress;
use crate::limits::{PIPE_LIMIT_MAX, PIPE_STEPS_MAX};
use crate::tree::{
    Appended, Condition, Direction, Expression, JOURNEY_COLUMNS, Output, Step, TextFormat,
};

/// The steps of a query.
#[derive(Clone, Debug, Default)]
pub(super) struct ParsedSteps {
    pub(super) steps: Vec<Step>,
    /// The position of the `|` before the first step that makes a table.
    pub(super) table_at: Option<usize>,
    /// The name and the position of the first step or function whose result for a record depends on
    /// other records.
    pub(super) first_dependent: Option<(String, usize)>,
}

/// Parses the steps from the `|` at `position` to the end of the text.
pub(super) fn parse(
    query: &str,
    position: usize,
    progress: &Progress,
) -> Result<ParsedSteps, LanguageError> {
    let mut parser = StepParser::new(Scanner { query, at: position, progress });
    let mut parsed = parser.steps(false)?;
    parsed.first_dependent = parser.first_dependent.map(|(name, at)| (name.to_owned(), at));
    Ok(parsed)
}

/// Whether a step runs the steps before it on other time ranges.
fn looks_back(step: &Step) -> bool {
    match step {
        Step::Aggregate(aggregation) => aggregation.calls.iter().any(|(_, it)| it.ago_ns != 0),
        Step::Append(appended) => appended.steps.iter().any(looks_back),
        _ => false,
    }
}

impl StepParser<'_> {
    /// Reads steps up to the end of the text, or those within parentheses.
    fn steps(&mut self, is_nested: bool) -> Result<ParsedSteps, LanguageError> {
        let mut parsed = ParsedSteps::default();
        while !(self.scanner.rest().is_empty() || is_nested && self.scanner.rest().starts_with(')'))
        {
            let position = self.scanner.position();
            if !self.scanner.sign('|') {
                let message = "unexpected text after this step: only a `|` can follow";
                return Err(self.scanner.error(message));
            }
            let was_table = self.scope.is_table;
            let steps = self.step()?;
            if was_table
                && steps.iter().any(|it| matches!(it, Step::Aggregate(_)) && looks_back(it))
                && parsed.steps.iter().any(looks_back)
            {
                let message =
                    "only one aggregation can have `ago`: compute both periods in the first";
                return Err(LanguageError::new(position, message));
            }
            parsed.steps.extend(steps);
            parsed.table_at = parsed.table_at.or(self.scope.is_table.then_some(position));
            if parsed.steps.len() > PIPE_STEPS_MAX {
                let message =
                    format!("more than {PIPE_STEPS_MAX} steps and assignments: remove some");
                return Err(LanguageError::new(position, message));
            }
        }
        Ok(parsed)
    }

    /// `(paid | count() by service)`
    fn append(&mut self, form: &str, position: usize) -> Result<Step, LanguageError> {
        let opened = self.scanner.position();
        let refused = |what: &str| {
            LanguageError::new(
                position,
                format!("`append` needs {what}, as in `| count() | {form}`"),
            )
        };
        if !self.scope.is_table || !self.scanner.sign('(') {
            return Err(refused("a table before it and a query in parentheses"));
        }
        self.scanner.progress.descend(opened)?;
        self.count_relations(1, position)?;
        let ((condition, mut steps, scope), _) =
            self.within(Scope::default(), CallTarget::Column, |parser| {
                let condition = match parser.scanner.rest().starts_with('|') {
                    true => Condition::Stored(Predicate::All),
                    false => parser.condition(ConditionEnd::Pipe, form)?,
                };
                Ok((condition, parser.steps(true)?.steps, parser.scope.clone()))
            })?;
        self.scanner.close(opened, form)?;
        self.scanner.progress.ascend(1);
        if !scope.is_table {
            return Err(refused("a query that makes a table"));
        }
        let filter = condition.clone().into_stored().unwrap_or_else(|| {
            steps.insert(0, Step::Where(condition));
            Predicate::All
        });
        let own = self.scope.clone();
        let mut names = own.columns();
        names.extend(scope.columns().into_iter().filter(|it| !own.columns().contains(it)));
        let columns = Vec::from_iter(names.iter().map(|it| ((*it).to_owned(), self.new_column())));
        self.enter_table(columns.iter().map(|(name, column)| (name.as_str(), *column)))?;
        Ok(Step::Append(Box::new(Appended { filter, steps, columns })))
    }

    /// Reads the text up to the next `|`.
    fn step(&mut self) -> Result<Vec<Step>, LanguageError> {
        let (word, position) = (self.scanner.word(), self.scanner.position());
        self.scanner.progress.expect(position, || Expected::Step);
        let Some(entry) = names::find(&STEPS, word) else {
            let is_name = word.starts_with(char::is_alphabetic) && self.scanner.called().is_none();
            if is_name && names::aggregate(word).is_none() {
                return Err(unknown_name(word, "a step", position));
            }
            return Ok(vec![Step::Aggregate(Box::new(self.aggregation()?))]);
        };
        self.scanner.take(word.len(), MarkKind::Step);
        if matches!(entry.meaning, StepKind::Sort | StepKind::Limit) {
            self.first_dependent.get_or_insert((entry.name, position));
        }
        Ok(match entry.meaning {
            StepKind::Where => vec![Step::Where(self.condition(ConditionEnd::Pipe, entry.form)?)],
            StepKind::Set => self.assignments(entry.form)?,
            StepKind::Parse => self.parse()?,
            StepKind::Extract => vec![self.extract(entry.form, position)?],
            StepKind::Append => vec![self.append(entry.form, position)?],
            StepKind::Expand => {
                let position = self.scanner.position();
                self.expect_name(position);
                let name = self.scanner.name(entry.form)?;
                let output = self.assigned(name, self.scope.value(name, position)?);
                self.scope.add_members(name, output.column);
                vec![Step::Expand(output)]
            }
            StepKind::Sort => vec![Step::Sort(self.sort_keys()?)],
            StepKind::Limit => {
                let count = self.count(entry.name, entry.form)?;
                let by = if self.scanner.keyword("by") {
                    self.columns("limit 1 by user")?
                } else {
                    Vec::new()
                };
                vec![Step::Limit { count, by: by.into_iter().map(|key| key.value).collect() }]
            }
            StepKind::Top => {
                let limit =
                    Step::Limit { count: self.count(entry.name, entry.form)?, by: Vec::new() };
                vec![Step::Aggregate(Box::new(self.most_frequent()?)), limit]
            }
            StepKind::Fields => {
                let outputs = self.columns(entry.form)?;
                self.enter_table(
                    outputs.iter().map(|output| (output.name.as_str(), output.column)),
                )?;
                vec![Step::Fields(outputs)]
            }
            StepKind::Journeys => {
                self.expect_records(entry.name, position)?;
                let columns = JOURNEY_COLUMNS.map(|_| self.new_column());
                self.enter_table(JOURNEY_COLUMNS.into_iter().zip(columns))?;
                vec![Step::Journeys(columns)]
            }
        })
    }

    /// Gives a name a new value, for what follows.
    fn assigned(&mut self, name: &str, value: Expression) -> Output {
        let name = self.scope.own_name(name).to_owned();
        let column = self.column_with_unit(self.unit_of(&value));
        self.scope.add_column(&name, column);
        Output { name, column, value }
    }

    /// `a = 1, b = a + 1`
    fn assignments(&mut self, form: &str) -> Result<Vec<Step>, LanguageError> {
        let mut steps = Vec::new();
        loop {
            let name = match self.scanner.word().split_once('=') {
                Some((name, _)) if !name.is_empty() => {
                    self.scanner.take(name.len(), MarkKind::Field)
                }
                _ => self.scanner.name(form)?,
            };
            if !self.scanner.sign('=') {
                return Err(self.scanner.error(format!("`=` is expected here, as in `{form}`")));
            }
            let value = self.expression()?;
            steps.push(Step::Set(self.assigned(name, value)));
            if !self.scanner.sign(',') {
                return Ok(steps);
            }
        }
    }

    /// `json from payload`
    fn parse(&mut self) -> Result<Vec<Step>, LanguageError> {
        let position = self.scanner.position();
        let format = self.text_format()?;
        let from = match self.scanner.keyword("from") {
            true => self.parsed_text("parse json from payload")?,
            false => self.scope.value("body", position)?,
        };
        let names: Option<Vec<String>> = format.names().map(|all| all.map(Into::into).collect());
        if names.as_ref().is_some_and(Vec::is_empty) {
            let message = "this pattern names no field: write 'took <ms> ms' or /took (?<ms>\\d+)/";
            return Err(LanguageError::new(position, message));
        }
        let column = self.new_column();
        self.scope.add_parsed(column, names.clone());
        let mut steps = vec![Step::Parse { column, format, from, context: Vec::new() }];
        // In a table, each name becomes a column.
        for name in names.filter(|_| self.scope.is_table).unwrap_or_default() {
            steps.push(Step::Set(self.assigned(&name, self.scope.value(&name, position)?)));
        }
        Ok(steps)
    }

    fn text_format(&mut self) -> Result<TextFormat, LanguageError> {
        let position = self.scanner.position();
        if self.scanner.keyword("json") {
            Ok(TextFormat::Json)
        } else if self.scanner.keyword("logfmt") {
            Ok(TextFormat::Logfmt)
        } else if let Some(regex) = self.regex()? {
            let names = regex.capture_names().skip(1).map(|name| name.map(str::to_owned));
            Ok(TextFormat::Regex(regex.as_str().to_owned(), names.collect()))
        } else if let Some(pattern) = self.scanner.any_text()? {
            let (texts, names) = pattern::split(&pattern)
                .map_err(|problem| LanguageError::new(position, problem))?;
            self.scanner.progress.count_pattern(position)?;
            Ok(TextFormat::Pattern(texts, names))
        } else {
            Err(self.scanner.error(
                "`parse` needs json, logfmt, a pattern such as 'took <ms> ms', or a regular \
                 expression such as /took (?<ms>\\d+)/",
            ))
        }
    }

    /// `-count, service`
    fn sort_keys(&mut self) -> Result<Vec<(Expression, Direction)>, LanguageError> {
        let mut keys = Vec::new();
        loop {
            let position = self.scanner.position();
            self.scanner.progress.count_part(position)?;
            let signs = [('-', Direction::Descending), ('+', Direction::Ascending)];
            let sign = signs.into_iter().find(|(sign, _)| self.scanner.sign(*sign));
            if self.scanner.is_at_step_end() {
                return Err(self.scanner.error("`sort` needs a column, as in `sort -count`"));
            }
            let (_, key) = self.field_or_call("sort -count")?;
            let direction = match (sign, self.scanner.keyword("desc"), self.scanner.keyword("asc"))
            {
                (Some((_, direction)), false, false) => direction,
                (None, true, false) => Direction::Descending,
                (None, false, _) => Direction::Ascending,
                _ => {
                    let message = "the order is given twice: write `-name` or `name desc`";
                    return Err(LanguageError::new(position, message));
                }
            };
            keys.push((key, direction));
            if !self.scanner.sign(',') {
                return Ok(keys);
            }
        }
    }

    /// The number of rows after `limit` or `top`.
    fn count(&mut self, step: &str, form: &str) -> Result<usize, LanguageError> {
        let word = self.scanner.word();
        let Ok(count @ 1..=PIPE_LIMIT_MAX) = word.replace('_', "").parse() else {
            let message =
                format!("`{step}` needs a number from 1 to {PIPE_LIMIT_MAX}, as in `{form}`");
            return Err(self.scanner.error(message));
        };
        self.scanner.take(word.len(), MarkKind::Value);
        Ok(count)
    }
}
