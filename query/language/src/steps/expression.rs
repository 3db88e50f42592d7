//! Parses expressions, and the conditions within steps. Each can contain the other.

use std::collections::HashMap;
use std::sync::Arc;

use needle_model::predicate::{Predicate, duration_ns, number};
use needle_model::{Number, Scalar};

use super::names::{self, AGGREGATES, FUNCTIONS, RELATIONS, RelationKind, STEPS};
use super::scanner::Scanner;
use super::scope::{Scope, value_test};
use crate::error::{LanguageError, nearest, shown, suggestion};
use crate::lexer::{self, ConditionEnd};
use crate::limits::PIPE_RELATIONS_MAX;
use crate::marks::{Expected, MarkKind};
use crate::parser::{Parser, StepContext, Subject};
use crate::tree::{
    AggregateCall, AggregateFunction, ColumnId, Condition, Expression, Function, Related, Relation,
    StoredField,
};
use crate::values::{Operand, compile, interval_ns};

/// Parses the parts of steps.
pub(super) struct StepParser<'a> {
    pub(super) scanner: Scanner<'a>,
    pub(super) scope: Scope,
    pub(super) call_target: CallTarget,
    /// The number of columns so far.
    columns: usize,
    /// The number of values of relations that have to be computed.
    relations: usize,
    /// The unit of the numbers of each column that has one, in nanoseconds.
    pub(super) units: HashMap<ColumnId, f64>,
    /// The first part whose value depends on other records, and its position.
    pub(super) first_dependent: Option<(&'a str, usize)>,
}

/// What a function over rows, such as `count()`, means at the present position.
pub(super) enum CallTarget {
    /// The column of an earlier aggregation.
    Column,
    /// A call of the aggregation that is being read, over rows with this scope.
    Aggregation(Scope, Vec<(ColumnId, AggregateCall)>),
    /// A value of related records. The condition of the relation has so many relations itself.
    Relation(Box<(Relation, Condition)>, usize),
}

pub(super) type Parsed<T> = Result<T, LanguageError>;

impl<'a> StepParser<'a> {
    pub(super) fn new(scanner: Scanner<'a>) -> StepParser<'a> {
        StepParser {
            scanner,
            scope: Scope::default(),
            call_target: CallTarget::Column,
            columns: 0,
            relations: 0,
            units: HashMap::new(),
            first_dependent: None,
        }
    }

    pub(super) fn new_column(&mut self) -> ColumnId {
        self.columns += 1;
        ColumnId(self.columns)
    }

    /// Reads something with other names.
    pub(super) fn within<T>(
        &mut self,
        scope: Scope,
        call_target: CallTarget,
        read: impl FnOnce(&mut Self) -> Parsed<T>,
    ) -> Parsed<(T, CallTarget)> {
        let scope = std::mem::replace(&mut self.scope, scope);
        let call_target = std::mem::replace(&mut self.call_target, call_target);
        let result = read(self)?;
        self.scope = scope;
        Ok((result, std::mem::replace(&mut self.call_target, call_target)))
    }

    /// `level:error -child(has:error)`
    pub(super) fn condition(&mut self, end: ConditionEnd, form: &str) -> Parsed<Condition> {
        let Scanner { query, at, progress } = self.scanner;
        let missing = self.scanner.error(format!("a condition is expected here, as in `{form}`"));
        let (condition, end) =
            Parser::in_step(query, at, end, progress, self).condition_in_step()?;
        self.scanner.at = end;
        condition.ok_or(missing)
    }

    /// `a + b * c`
    pub(super) fn expression(&mut self) -> Parsed<Expression> {
        const SUMS: [(char, Function); 2] = [('+', Function::Add), ('-', Function::Subtract)];
        const PRODUCTS: [(char, Function); 3] =
            [('*', Function::Multiply), ('/', Function::Divide), ('%', Function::Remainder)];
        self.chain(&SUMS, |parser| parser.chain(&PRODUCTS, StepParser::operand))
    }

    fn chain(
        &mut self,
        operators: &[(char, Function)],
        operand: fn(&mut Self) -> Parsed<Expression>,
    ) -> Parsed<Expression> {
        let progress = self.scanner.progress;
        progress.chain(|| {
            let mut value = operand(self)?;
            while let Some((_, function)) = operators.iter().find(|it| self.scanner.sign(it.0)) {
                progress.next_in_chain(self.scanner.at - 1)?;
                value = Expression::Call(function.clone(), vec![value, operand(self)?]);
                progress.ascend(1);
            }
            Ok(value)
        })
    }

    fn operand(&mut self) -> Parsed<Expression> {
        let (position, progress) = (self.scanner.position(), self.scanner.progress);
        progress.count_part(position)?;
        if let Some(text) = self.scanner.text()? {
            return Ok(Expression::Literal(Scalar::Text(text.into())));
        }
        if let Some(value) = literal(self.scanner.word()) {
            self.scanner.take(self.scanner.word().len(), MarkKind::Value);
            return Ok(Expression::Literal(value));
        }
        let is_negative = self.scanner.sign('-');
        if is_negative || self.scanner.sign('(') {
            progress.descend(position)?;
            let value = if is_negative {
                let minus_one = Expression::Literal(Scalar::int(-1));
                Expression::Call(Function::Multiply, vec![self.operand()?, minus_one])
            } else {
                let inner = self.expression()?;
                self.scanner.close(position, "(a + b) / 2")?;
                inner
            };
            progress.ascend(1);
            return Ok(value);
        }
        if self.scanner.word().is_empty() && !self.scanner.rest().starts_with('"') {
            return Err(self.scanner.error(
                "a value is expected here: a field, a number, a duration, 'text' or a function",
            ));
        }
        self.scanner.sign('$');
        Ok(self.field_or_call("a + b")?.1)
    }

    /// A field or a call, with the name of its column.
    pub(super) fn field_or_call(&mut self, example: &str) -> Parsed<(String, Expression)> {
        let position = self.scanner.position();
        self.expect_name(position);
        self.expect_call(position);
        if self.scanner.called().is_some() {
            let value = self.call()?;
            return Ok((column_name(&self.scanner.query[position..self.scanner.at]), value));
        }
        let name = self.scanner.name(example)?;
        let value = self.scope.value(name, position);
        let entry = names::find(&AGGREGATES, name);
        match (value, entry, &self.call_target) {
            (Err(_), Some(entry), CallTarget::Aggregation(..)) => {
                Err(self.scanner.error(format!("`{name}` needs parentheses: {}", entry.form)))
            }
            (value, ..) => Ok((name.to_owned(), value?)),
        }
    }

    /// Reads the field or the call behind `from`. A parser gets the whole body for `message`, and
    /// the query of `path`, since it looks for fields there.
    pub(super) fn parsed_text(&mut self, example: &str) -> Parsed<Expression> {
        let (_, mut text) = self.field_or_call(example)?;
        text.read_whole_values();
        Ok(text)
    }

    /// Tells an editor that the names of the scope can stand at a position.
    pub(super) fn expect_name(&self, position: usize) {
        let of_records = !self.scope.is_table;
        let expected = || Expected::Name { made: self.scope.made_names(), of_records };
        self.scanner.progress.expect(position, expected);
    }

    fn expect_call(&self, position: usize) {
        let over_rows = !matches!(self.call_target, CallTarget::Column);
        let expected = || Expected::Call { of_records: !self.scope.is_table, over_rows };
        self.scanner.progress.expect(position, expected);
    }

    fn call(&mut self) -> Parsed<Expression> {
        let (name, position) = (self.scanner.word(), self.scanner.position());
        let relation = names::find(&RELATIONS, name);
        let kind = if relation.is_some() { MarkKind::Relation } else { MarkKind::Function };
        if !names::is_callable(name) {
            return Err(unknown_name(name, "a function", position));
        }
        self.scanner.take(name.len(), kind);
        let opened = self.scanner.position();
        self.scanner.sign('(');
        self.scanner.progress.descend(opened)?;
        let (value, form) = match (relation, names::find(&FUNCTIONS, name), names::aggregate(name))
        {
            (Some(entry), ..) => {
                self.depends_on_records(name, position)?;
                (self.relation(entry.meaning, entry.form, position)?, entry.form)
            }
            (_, Some(entry), _) => {
                (self.function(&entry.meaning, entry.form, position)?, entry.form)
            }
            (.., function) => {
                let function = function.expect("the name is callable");
                (self.aggregate_call(function, name, position)?, "p95(duration where status:error)")
            }
        };
        self.scanner.close(opened, form)?;
        self.scanner.progress.ascend(1);
        Ok(value)
    }

    pub(super) fn comma(&mut self, form: &str) -> Parsed<()> {
        match self.scanner.sign(',') {
            true => Ok(()),
            false => Err(self.scanner.error(format!("`,` is expected here, as in `{form}`"))),
        }
    }

    /// Reads `/.../` or `/.../i`, if it is next.
    pub(super) fn regex(&mut self) -> Parsed<Option<regex::Regex>> {
        let position = self.scanner.position();
        let Some((pattern, ignore_case, length)) = lexer::regex(self.scanner.rest()) else {
            return Ok(None);
        };
        self.scanner.take(length, MarkKind::Regex);
        self.compiled(&pattern, ignore_case, position).map(Some)
    }

    pub(super) fn compiled(
        &self,
        pattern: &str,
        ignore_case: bool,
        position: usize,
    ) -> Parsed<regex::Regex> {
        self.scanner.progress.count_pattern(position)?;
        compile(pattern, ignore_case, position)
    }

    /// `paid`, `order, paid` or `kind:span | count()`, within the parentheses of a relation.
    fn relation(&mut self, kind: RelationKind, form: &str, position: usize) -> Parsed<Expression> {
        let relation = match kind {
            RelationKind::Of(kinship) => Relation::Journey(kinship),
            RelationKind::TraceGroup => {
                let before = self.relations;
                let (key, _) =
                    self.within(Scope::default(), CallTarget::Column, StepParser::expression)?;
                if self.relations > before {
                    let message = "this value depends on other records: group by one of the record";
                    return Err(LanguageError::new(position, message));
                }
                self.comma(form)?;
                Relation::TraceGroup(key)
            }
            RelationKind::Same => {
                let position = self.scanner.position();
                self.expect_name(position);
                let name = self.scanner.name(form)?;
                self.comma(form)?;
                Relation::Same(self.scope.value(name, position)?)
            }
        };
        let (before, start) = (self.relations, self.scanner.at);
        let (condition, _) = self.within(Scope::default(), CallTarget::Column, |parser| {
            match parser.scanner.rest().starts_with('|') {
                true => Ok(Condition::Stored(Predicate::All)),
                false => parser.condition(ConditionEnd::Pipe, form),
            }
        })?;
        self.scanner.progress.note_unseen(self.scanner.query, start, &self.scope.made_names());
        if !self.scanner.sign('|') {
            self.count_relations(1, position)?;
            return Ok(Expression::Related(Arc::new(Related { relation, condition, call: None })));
        }
        // Each call evaluates the condition, and counts its relations.
        let within = self.relations - before;
        self.relations = before;
        let position = self.scanner.position();
        let target = CallTarget::Relation(Box::new((relation, condition)), within);
        let (value, _) = self.within(Scope::table(), target, StepParser::expression)?;
        if self.relations == before {
            let message = "a function is expected here, as in `child(kind:span | count())`";
            return Err(LanguageError::new(position, message));
        }
        Ok(value)
    }

    /// The arguments of a function over rows, and what it means here.
    fn aggregate_call(
        &mut self,
        function: AggregateFunction,
        name: &str,
        position: usize,
    ) -> Parsed<Expression> {
        let rows = match &self.call_target {
            CallTarget::Column => return self.column_of_call(name, position),
            CallTarget::Aggregation(rows, _) => rows.clone(),
            CallTarget::Relation(..) => Scope::default(),
        };
        if matches!(function, AggregateFunction::Percentile(share) if share > 1.0) {
            let message = format!("`{name}` is above 100 percent: write it as in p99.9(duration)");
            return Err(LanguageError::new(position, message));
        }
        let (call, _) =
            self.within(rows, CallTarget::Column, |parser| parser.arguments(function, name))?;
        let column = self.column_with_unit(self.unit_of_call(&call));
        match &mut self.call_target {
            CallTarget::Relation(..) if call.ago_ns != 0 || function == AggregateFunction::Rate => {
                let message = "a relation has no time range for `rate` or `ago`: use count()";
                Err(LanguageError::new(position, message))
            }
            CallTarget::Relation(related, within) => {
                let ((relation, condition), cost) = (related.as_ref().clone(), *within + 1);
                self.count_relations(cost, position)?;
                Ok(Expression::Related(Arc::new(Related { relation, condition, call: Some(call) })))
            }
            CallTarget::Aggregation(_, calls) => {
                calls.push((column, call));
                Ok(Expression::Column(column))
            }
            CallTarget::Column => unreachable!("it has returned a column"),
        }
    }

    /// `duration where status:error ago 1d`
    fn arguments(&mut self, function: AggregateFunction, name: &str) -> Parsed<AggregateCall> {
        use AggregateFunction::{Count, Distinct, First, Last, Rate};
        let (opened, position, word) =
            (self.scanner.at - 1, self.scanner.position(), self.scanner.word());
        let is_alone = self.scanner.rest()[word.len()..].trim_start().starts_with(')');
        for keyword in ["where", "ago"] {
            self.scanner.progress.expect(position, || Expected::Keyword(keyword));
        }
        let is_keyword = ["where", "ago"].iter().any(|keyword| keyword.eq_ignore_ascii_case(word));
        let argument = match word {
            "" if is_alone || self.scanner.rest().is_empty() => None,
            _ if is_keyword && !is_alone => None,
            "*" if function == Count => {
                self.scanner.take(word.len(), MarkKind::Field);
                None
            }
            // A field that stands alone may have any name, also `$x` or `-x`.
            _ if is_alone && literal(word).is_none() && !word.starts_with('\'') => {
                Some(self.field_or_call("p95(duration)")?.1)
            }
            _ => Some(self.expression()?),
        };
        let refused = |position, message: String| Err(LanguageError::new(position, message));
        match (&argument, function) {
            (None, Count | Rate) | (Some(_), Count | Distinct | First | Last) => {}
            (None, _) => {
                return refused(opened, format!("`{name}` needs a field, as in {name}(duration)"));
            }
            (Some(_), Rate) => {
                return refused(
                    position,
                    "`rate` counts records and takes no field: rate()".to_owned(),
                );
            }
            (Some(Expression::Stored(StoredField { name, numbers, .. })), _)
                if numbers.is_empty() =>
            {
                let message = format!(
                    "`{name}` is not a number: count it, or its values by distinct({name})"
                );
                return refused(position, message);
            }
            (Some(_), _) => {}
        }
        if matches!(function, First | Last) && self.scope.time().is_none() {
            return refused(opened, format!("`{name}` needs rows with a time: use min or max"));
        }
        let filter = match self.scanner.keyword("where") {
            true => Some(self.condition(ConditionEnd::Ago, "count(where status:error)")?),
            false => None,
        };
        let ago_ns = if self.scanner.keyword("ago") { self.interval("ago 7d")? } else { 0 };
        Ok(AggregateCall { function, argument, filter, ago_ns })
    }

    /// The column that a call such as `p95(duration)` names. The arguments are next.
    fn column_of_call(&mut self, name: &str, position: usize) -> Parsed<Expression> {
        if !self.scope.is_table {
            let message = format!(
                "`{name}` is a function over many rows: make it a step of its own, as in `| count() \
                 by service`, or name the rows, as in `journey(* | count())`"
            );
            return Err(LanguageError::new(position, message));
        }
        let (rest, mut depth) = (self.scanner.rest(), 1_usize);
        let closes = |c: char| {
            depth = depth + usize::from(c == '(') - usize::from(c == ')');
            depth == 0
        };
        self.scanner.take(rest.find(closes).unwrap_or(rest.len()), MarkKind::Field);
        let call = format!("{})", &self.scanner.query[position..self.scanner.at]);
        self.scope.value(&column_name(&call), position)
    }

    /// Reads the time after a keyword.
    pub(super) fn interval(&mut self, form: &str) -> Parsed<i64> {
        let (word, position) = (self.scanner.word(), self.scanner.position());
        if word.is_empty() {
            let keyword = form.split(' ').next().unwrap_or(form);
            return Err(self.scanner.error(format!("`{keyword}` needs a time, as in `{form}`")));
        }
        self.scanner.take(word.len(), MarkKind::Value);
        let nanos = interval_ns(word).map_err(|problem| LanguageError::new(position, problem))?;
        Ok(i64::try_from(nanos).unwrap_or(i64::MAX))
    }

    pub(super) fn expect_records(&self, name: &str, position: usize) -> Parsed<()> {
        if !self.scope.is_table {
            return Ok(());
        }
        let message = format!(
            "`{name}` needs records, but here the rows are a table: use it in an earlier step, or \
             within a function such as max()"
        );
        Err(LanguageError::new(position, message))
    }

    pub(super) fn depends_on_records(&mut self, name: &'a str, position: usize) -> Parsed<()> {
        self.first_dependent.get_or_insert((name, position));
        self.expect_records(name, position)
    }

    /// Each of them reads the records once more.
    pub(super) fn count_relations(&mut self, count: usize, position: usize) -> Parsed<()> {
        self.relations += count;
        if self.relations <= PIPE_RELATIONS_MAX {
            return Ok(());
        }
        let message = format!("more than {PIPE_RELATIONS_MAX} relations and totals: remove some");
        Err(LanguageError::new(position, message))
    }
}

impl StepContext for StepParser<'_> {
    fn value_at(&mut self, position: usize) -> Parsed<Option<(Expression, usize)>> {
        let mut scanner = Scanner { at: position, ..self.scanner };
        if scanner.position() != position {
            return Ok(None);
        }
        self.expect_name(position + usize::from(scanner.rest().starts_with('$')));
        self.expect_call(position);
        let word = scanner.word();
        let is_call = scanner.rest()[word.len()..].starts_with('(');
        let starts_name = |c: char| c.is_alphabetic() || matches!(c, '_' | '@' | '"');
        let value = match scanner.rest().strip_prefix('$') {
            Some(rest) if rest.starts_with(starts_name) => {
                scanner.sign('$');
                let is_plain = |c: char| c.is_alphanumeric() || "_.-@/".contains(c);
                let name = match rest.split(|c| !is_plain(c)).next() {
                    Some("") | None => scanner.name("$a")?,
                    Some(name) => scanner.take(name.len(), MarkKind::Field),
                };
                self.scanner = scanner;
                self.scope.value(name, position)?
            }
            _ if is_call && names::is_callable(word) => {
                self.scanner = scanner;
                self.call()?
            }
            _ if is_call && is_compared(scanner.rest()) => {
                return Err(unknown_name(word, "a function", position));
            }
            _ if is_call => return misspelled_relation(word, position).map_or(Ok(None), Err),
            _ => return Ok(None),
        };
        self.scanner.progress.count_part(position)?;
        Ok(Some((value, self.scanner.at)))
    }

    fn value_of(&self, name: &str, position: usize) -> Parsed<Expression> {
        self.scope.value(name, position)
    }

    fn test(&self, subject: Subject<'_>, operand: &Operand, position: usize) -> Parsed<Condition> {
        let mut condition = match subject {
            Subject::Name(name) => self.scope.test(name, operand, position)?,
            Subject::Value(value) => {
                self.scanner.progress.count_copy(value, position)?;
                Condition::Test(value.clone(), value_test("", operand)?)
            }
        };
        self.convert_to_unit(&mut condition);
        if !matches!(condition, Condition::Stored(_)) {
            self.scanner.progress.count_part(position)?;
        }
        Ok(condition)
    }

    fn search(&self, words: Predicate, position: usize) -> Parsed<Condition> {
        // Without this error, `isnull(amount)` would search for two words.
        let scanner = Scanner { at: position, ..self.scanner };
        let word = scanner.word();
        let is_name = word.starts_with(char::is_alphabetic)
            && word.chars().all(|c| c.is_alphanumeric() || c == '_');
        if is_name && scanner.rest()[word.len()..].starts_with('(') {
            let mut error = unknown_name(word, "a function", position);
            error.message += " (quote the text to search for it)";
            return Err(error);
        }
        let condition = self.scope.search(words, position)?;
        let tests = match &condition {
            Condition::Stored(_) => 0,
            Condition::Or(any) => any.len(),
            _ => 1,
        };
        (0..tests).try_for_each(|_| self.scanner.progress.count_part(position))?;
        Ok(condition)
    }
}

/// The value of a word that is no name.
fn literal(word: &str) -> Option<Scalar<'static>> {
    let number = || number(word).and_then(|_| Number::parse(word)).map(Scalar::Number);
    let duration =
        || duration_ns(word).map(|nanos| Scalar::Duration(Number::Double(nanos).narrowed()));
    match word {
        "true" | "false" => Some(Scalar::Bool(word == "true")),
        "null" => Some(Scalar::Null),
        _ => number().or_else(duration),
    }
}

/// The name of the column of an expression: `count` for `count()`, `p95(my key)` for
/// `P95( "my key" )`, and otherwise its text.
pub(super) fn column_name(text: &str) -> String {
    let call = text.strip_suffix(')').and_then(|call| call.split_once('('));
    let plain = call.and_then(|(function, argument)| {
        let (function, argument) = (function.trim().to_ascii_lowercase(), argument.trim());
        let quoted = argument.strip_prefix('"').and_then(|inner| inner.strip_suffix('"'));
        let name = match quoted {
            Some(name) => Some(name).filter(|name| !name.contains('"')),
            None => Some(argument).filter(|word| !word.contains([' ', '(', '"'])),
        };
        names::aggregate(&function)?;
        Some(if name?.is_empty() { function } else { format!("{function}({})", name?) })
    });
    plain.unwrap_or_else(|| text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// The error for a word that is no step and no function.
pub(super) fn unknown_name(name: &str, expected: &str, position: usize) -> LanguageError {
    let functions = names::names(&AGGREGATES).chain(names::names(&FUNCTIONS));
    let known: Vec<&str> =
        names::names(&STEPS).chain(functions).chain(names::names(&RELATIONS)).collect();
    let meant = match nearest(name, &known) {
        Some(same) if same.eq_ignore_ascii_case(name) => ": begin a new step with `|`".to_owned(),
        _ => suggestion(name, &known),
    };
    LanguageError::new(position, format!("`{}` is not {expected}{meant}", shown(name)))
}

/// Whether a text begins with what looks like a call before a comparison: `lenght(body)>10`.
fn is_compared(text: &str) -> bool {
    let after = text.split_once(')').map_or("", |(_, after)| after);
    let name = text.split('(').next().unwrap_or(text);
    !name.is_empty()
        && name.chars().all(|c| c.is_alphanumeric() || c == '_')
        && after.trim_start_matches([')', ' ']).starts_with(['<', '>', '='])
}

/// Without this error, `-decendant(x)` would search for words and keep every record.
fn misspelled_relation(word: &str, position: usize) -> Option<LanguageError> {
    let relations: Vec<&str> = names::names(&RELATIONS).collect();
    let meant = if word == "children" { "child" } else { nearest(word, &relations)? };
    let message = format!(
        "`{}` is not a relation; did you mean {meant}? (quote the text to search for it)",
        shown(word)
    );
    Some(LanguageError::new(position, message))
}
