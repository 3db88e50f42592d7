//! Parses the arguments of the functions of one row.

use needle_model::Within;
use needle_model::conventions::error_fields;
use needle_model::predicate::{ColumnPredicate, RecordColumn};

use super::expression::{Parsed, StepParser};
use super::names::FunctionKind;
use crate::error::LanguageError;
use crate::lexer::ConditionEnd;
use crate::tree::{Expression, Function, StoredField};

impl<'a> StepParser<'a> {
    /// The arguments of a function of one row.
    pub(super) fn function(
        &mut self,
        kind: &FunctionKind,
        form: &'a str,
        position: usize,
    ) -> Parsed<Expression> {
        Ok(match kind {
            FunctionKind::Plain(function, min, max) => {
                let mut arguments = vec![self.expression()?];
                while arguments.len() < *min
                    || (arguments.len() < *max && self.scanner.rest().starts_with(','))
                {
                    self.comma(form)?;
                    arguments.push(self.expression()?);
                }
                Expression::Call(function.clone(), arguments)
            }
            FunctionKind::If => {
                let condition = self.condition(ConditionEnd::Comma, form)?;
                self.comma(form)?;
                let then = self.expression()?;
                self.comma(form)?;
                Expression::If(Box::new((condition, then, self.expression()?)))
            }
            FunctionKind::Replace => self.replace(form)?,
            FunctionKind::Values(within) => {
                self.of_key(Function::ValuesWithin(*within), *within, position)?
            }
            FunctionKind::First(within) => self.first_within(*within, form, position)?,
            FunctionKind::SeverityText => {
                self.expect_records("severity_text", position)?;
                Expression::Stored(StoredField::severity_text())
            }
            FunctionKind::Total => {
                self.first_dependent.get_or_insert(("total", position));
                self.count_relations(1, position)?;
                Expression::Total(Box::new(self.expression()?))
            }
            FunctionKind::SelfTime => {
                self.depends_on_records("self_time", position)?;
                self.count_relations(1, position)?;
                Expression::SelfTime
            }
            FunctionKind::OwnTime => {
                self.depends_on_records("own_time", position)?;
                self.count_relations(1, position)?;
                Expression::OwnTime
            }
            FunctionKind::SampleWeight => {
                self.expect_records("sample_weight", position)?;
                Expression::SampleWeight
            }
            FunctionKind::StreamLabels => {
                self.expect_records("stream_labels", position)?;
                let service = self.scope.value("service", position)?;
                let resource = Expression::Stored(StoredField::resource());
                Expression::Call(Function::StreamLabels, vec![service, resource])
            }
            FunctionKind::ErrorGroup => {
                self.expect_records("error_group", position)?;
                let first_of = |names: Vec<&str>| -> Parsed<Expression> {
                    let values = names.iter().map(|name| self.scope.value(name, position));
                    Ok(Expression::Call(Function::Coalesce, values.collect::<Parsed<_>>()?))
                };
                let parts = error_fields().into_iter().map(first_of);
                Expression::Call(Function::ErrorGroup, parts.collect::<Parsed<_>>()?)
            }
        })
    }

    fn replace(&mut self, form: &str) -> Parsed<Expression> {
        let text = self.expression()?;
        self.comma(form)?;
        let position = self.scanner.position();
        let pattern = match self.scanner.text()? {
            Some(text) => Some(self.compiled(&regex::escape(&text), false, position)?),
            None => self.regex()?,
        };
        let missing = || self.scanner.error(format!("/regex/ is expected here, as in `{form}`"));
        let function = Function::Replace(pattern.ok_or_else(missing)?.as_str().to_owned());
        self.comma(form)?;
        Ok(Expression::Call(function, vec![text, self.expression()?]))
    }

    fn first_within(
        &mut self,
        within: Within,
        form: &'a str,
        position: usize,
    ) -> Parsed<Expression> {
        let predicate = self.condition(ConditionEnd::Comma, form)?.into_stored();
        let message = || format!("only stored fields can be tested here, as in `{form}`");
        let predicate = predicate.ok_or_else(|| LanguageError::new(position, message()))?;
        self.comma(form)?;
        let function = Function::FirstWithin(within, ColumnPredicate(predicate.into()));
        self.of_key(function, within, position)
    }

    /// Reads the key of a function of events or links.
    fn of_key(
        &mut self,
        function: Function,
        within: Within,
        position: usize,
    ) -> Parsed<Expression> {
        let (name, column) = match within {
            Within::Links => ("links", RecordColumn::Links),
            _ => ("events", RecordColumn::Events),
        };
        self.expect_records(name, position)?;
        let json = Expression::Stored(StoredField::of_column(name, column));
        Ok(Expression::Call(function, vec![json, self.expression()?]))
    }
}
