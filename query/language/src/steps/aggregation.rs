//! Parses an aggregation: `count(), p95(duration) as slow by service every 1m fill`.

use jiff::tz::TimeZone;

use super::expression::{CallTarget, StepParser, column_name};
use super::scope::Scope;
use crate::error::{LanguageError, shown};
use crate::limits::{PIPE_COLUMNS_MAX, PIPE_PERIODS_MAX};
use crate::marks::MarkKind;
use crate::tree::{
    AggregateCall, AggregateFunction, Aggregation, Buckets, Expression, Output, TIME_COLUMN,
};

impl StepParser<'_> {
    /// Reads an aggregation. Its table is the scope of the next step.
    pub(super) fn aggregation(&mut self) -> Result<Aggregation, LanguageError> {
        let position = self.scanner.position();
        let target = CallTarget::Aggregation(self.scope.clone(), Vec::new());
        let (outputs, target) = self.within(Scope::table(), target, StepParser::outputs)?;
        let calls = match target {
            CallTarget::Aggregation(_, calls) if !calls.is_empty() => calls,
            _ => return Err(LanguageError::new(position, STEP_EXPECTED)),
        };
        let mut periods: Vec<i64> = calls.iter().map(|(_, call)| call.ago_ns).collect();
        periods.sort_unstable();
        periods.dedup();
        if periods.len() > PIPE_PERIODS_MAX {
            let message = format!("more than {PIPE_PERIODS_MAX} periods with `ago`: remove some");
            return Err(LanguageError::new(position, message));
        }
        let time = self.scope.time();
        let mut aggregation =
            Aggregation { calls, outputs, groups: Vec::new(), buckets: None, weight: None, time };
        while !self.scanner.is_at_step_end() {
            self.clause(&mut aggregation)?;
        }
        self.enter_table_of(&aggregation)?;
        Ok(aggregation)
    }

    /// The aggregation of `top 10 url.path`. The fields are next.
    pub(super) fn most_frequent(&mut self) -> Result<Aggregation, LanguageError> {
        let (groups, count) = (self.columns("top 10 url.path")?, self.new_column());
        let function = AggregateFunction::Count;
        let call = AggregateCall { function, argument: None, filter: None, ago_ns: 0 };
        let (name, value) = ("count".to_owned(), Expression::Column(count));
        let outputs = vec![Output { name, column: self.new_column(), value }];
        let calls = vec![(count, call)];
        let aggregation =
            Aggregation { calls, outputs, groups, buckets: None, weight: None, time: None };
        self.enter_table_of(&aggregation)?;
        Ok(aggregation)
    }

    /// `count() as n, sum(bytes) / n`
    fn outputs(&mut self) -> Result<Vec<Output>, LanguageError> {
        let mut outputs = Vec::new();
        loop {
            let position = self.scanner.position();
            if self.scanner.is_at_step_end() {
                return Err(self.scanner.error(STEP_EXPECTED));
            }
            let value = self.expression()?;
            let name = column_name(&self.scanner.query[position..self.scanner.at]);
            let output = self.named(name, value)?;
            self.scope.add_column(&output.name, output.column);
            outputs.push(output);
            if !self.scanner.sign(',') {
                return Ok(outputs);
            }
        }
    }

    /// `service, url.path as path`
    pub(super) fn columns(&mut self, example: &str) -> Result<Vec<Output>, LanguageError> {
        let mut columns = Vec::new();
        loop {
            self.scanner.progress.count_part(self.scanner.position())?;
            let (name, value) = self.field_or_call(example)?;
            columns.push(self.named(name, value)?);
            if !self.scanner.sign(',') {
                return Ok(columns);
            }
        }
    }

    /// The column of a value. It has this name unless `as` is next.
    fn named(&mut self, name: String, value: Expression) -> Result<Output, LanguageError> {
        let name = match self.scanner.keyword("as") {
            true => self.scanner.name("count() as errors")?.to_owned(),
            false => name,
        };
        Ok(Output { name, column: self.column_with_unit(self.unit_of(&value)), value })
    }

    /// Reads one of the clauses after the functions. They may stand in any order.
    fn clause(&mut self, aggregation: &mut Aggregation) -> Result<(), LanguageError> {
        let Aggregation { groups, buckets, weight, time, .. } = aggregation;
        let (word, position) = (self.scanner.word(), self.scanner.position());
        let refused = |message: String| Err(LanguageError::new(position, message));
        match buckets {
            _ if groups.is_empty() && self.scanner.keyword("by") => {
                *groups = self.columns("by service")?;
            }
            _ if weight.is_none() && self.scanner.keyword("weight") => {
                *weight = Some(self.expression()?);
            }
            None if self.scanner.keyword("every") => {
                if time.is_none() {
                    return refused(
                        "`every` needs a column `time`: use it in the first aggregation".to_owned(),
                    );
                }
                let (width_ns, column) = (self.interval("every 1m")?, self.new_column());
                let (zone, over_ns, offset_ns) = (None, None, 0);
                *buckets =
                    Some(Buckets { column, width_ns, zone, offset_ns, over_ns, fill: false });
            }
            None if ["in", "over", "offset", "fill"]
                .contains(&word.to_ascii_lowercase().as_str()) =>
            {
                return refused(format!("`{word}` needs buckets: write `every 1m` before it"));
            }
            Some(Buckets { zone: zone @ None, .. }) if self.scanner.keyword("in") => {
                *zone = Some(self.zone()?);
            }
            Some(Buckets { over_ns: over_ns @ None, .. }) if self.scanner.keyword("over") => {
                *over_ns = Some(self.interval("over 5m")?);
            }
            Some(Buckets { offset_ns: offset_ns @ 0, width_ns, .. })
                if self.scanner.keyword("offset") =>
            {
                *offset_ns = self.interval("offset 15s")? % *width_ns;
            }
            Some(Buckets { fill: fill @ false, .. }) if self.scanner.keyword("fill") => {
                *fill = true;
            }
            _ => {
                return refused(
                    "`by field`, `every 1m`, another function after a comma, or `|` is expected here"
                        .to_owned(),
                );
            }
        }
        Ok(())
    }

    /// `'Europe/Berlin'` or `'+05:30'`
    fn zone(&mut self) -> Result<TimeZone, LanguageError> {
        let position = self.scanner.position();
        let name = match self.scanner.any_text()? {
            Some(name) => name,
            None => self.scanner.take(self.scanner.word().len(), MarkKind::Text).to_owned(),
        };
        crate::zone::zone_of(&name).map_err(|_| {
            let message = format!(
                "`{}` is not a time zone: write it as in 'Europe/Berlin', 'UTC' or '+05:30'",
                shown(&name)
            );
            LanguageError::new(position, message)
        })
    }

    fn enter_table_of(&mut self, aggregation: &Aggregation) -> Result<(), LanguageError> {
        let Aggregation { outputs, groups, buckets, .. } = aggregation;
        let time = buckets.iter().map(|buckets| (TIME_COLUMN, buckets.column));
        let others =
            groups.iter().chain(outputs).map(|output| (output.name.as_str(), output.column));
        self.enter_table(time.chain(others))
    }

    /// Makes a table with these columns the scope of the next step.
    pub(super) fn enter_table<'n>(
        &mut self,
        columns: impl Iterator<Item = (&'n str, crate::tree::ColumnId)>,
    ) -> Result<(), LanguageError> {
        self.scope = Scope::table();
        for (count, (name, column)) in columns.enumerate() {
            if self.scope.columns().contains(&name) {
                return Err(self.scanner.error(format!(
                    "there are two columns `{}`: remove one of them, or name it with `as`",
                    shown(name)
                )));
            }
            if count == PIPE_COLUMNS_MAX {
                let message = format!("more than {PIPE_COLUMNS_MAX} columns: remove some");
                return Err(self.scanner.error(message));
            }
            self.scope.add_column(name, column);
        }
        Ok(())
    }
}

const STEP_EXPECTED: &str =
    "a step or a function is expected here, as in `count() by service` or `where level:error`";
