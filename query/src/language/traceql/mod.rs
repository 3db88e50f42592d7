//! Translates TraceQL into needle's language. `docs/grafana.md` says what is supported.

mod attribute;
mod conditions;
mod metrics;
mod parser;
#[cfg(test)]
mod tests;
mod tree;

use needle_storage::model::{TraceId, Value};

pub use self::attribute::{AttributeScope, SpanAttribute};
use self::conditions::{Conditions, Terms};
pub use self::metrics::TempoSeries;
use self::parser::Parser;
use self::tree::{Function, Metrics, Tree};
use super::error::LanguageError;
use super::foreign::{Filter, KnownKeys, SampleTimes, Translated, query_of};
use super::query::{Query, in_query};
use crate::error::QueryError;
use crate::table::{Cell, Table};

/// The buckets of a metrics query that was typed into needle.
const PASTED_BUCKETS: (&str, i64) = ("every 1m", 60_000_000_000);

/// A parsed query in TraceQL.
#[derive(Clone, Debug)]
pub struct TraceQl {
    text: String,
    tree: Tree,
}

impl Tree {
    fn filter(&self, keys: &KnownKeys) -> Translated<Filter> {
        let mut query = Filter::default();
        query.stored("kind:span".to_owned());
        for (term, is_stored) in Conditions(keys).spans(&self.spans, &Terms::new())? {
            if is_stored {
                query.stored(term);
            } else {
                query.computed(&term);
            }
        }
        Ok(query)
    }
}

impl TraceQl {
    /// Parses a query. An empty one selects all spans.
    pub fn parse(text: &str) -> Result<TraceQl, QueryError> {
        let text = if text.trim().is_empty() { "{}" } else { text };
        let tree = Parser::new(text).query().map_err(|error| in_query(error, text))?;
        Ok(TraceQl { text: text.to_owned(), tree })
    }

    /// Whether it returns samples instead of spans.
    pub fn is_metrics(&self) -> bool {
        self.tree.metrics.is_some()
    }

    /// Whether it ends in `compare()`, which needs a query for each attribute.
    pub fn is_comparison(&self) -> bool {
        matches!(self.tree.metrics, Some(Metrics { function: Function::Compare(..), .. }))
    }

    /// The attributes that it tests or selects.
    pub fn shown(&self) -> &[SpanAttribute] {
        &self.tree.shown
    }

    fn query(
        &self,
        keys: &KnownKeys,
        add: impl FnOnce(&mut Filter) -> Translated<()>,
    ) -> Result<Query, QueryError> {
        let text =
            self.tree.filter(keys).and_then(|mut query| add(&mut query).map(|()| query.text()));
        query_of(text, &self.text)
    }

    /// The query for its spans, of all traces or of some.
    pub fn spans(&self, keys: &KnownKeys, traces: &[TraceId]) -> Result<Query, QueryError> {
        self.query(keys, |query| {
            let ids = Vec::from_iter(traces.iter().map(TraceId::to_string)).join(" OR ");
            query.stored(if ids.is_empty() { "*".to_owned() } else { format!("trace_id:({ids})") });
            Ok(())
        })
    }

    /// The query for the table of the values of an attribute, which [`TraceQl::values`] reads.
    pub fn values_query(
        &self,
        keys: &KnownKeys,
        attribute: &SpanAttribute,
    ) -> Result<Query, QueryError> {
        self.query(keys, |query| {
            let value = match attribute.key.as_str() {
                "rootName" | "rootServiceName" if attribute.scope == AttributeScope::Intrinsic => {
                    query.stored("is:root".to_owned());
                    if attribute.is("rootName") { "span.name" } else { "service" }.to_owned()
                }
                _ => Conditions(keys).value_of(attribute, 0)?,
            };
            query.step(format!("count() by {value} as value"));
            Ok(())
        })
    }

    /// The values in such a table, the most frequent first.
    pub fn values(table: &Table, keys: &KnownKeys, attribute: &SpanAttribute) -> Vec<Value> {
        let present = table.rows().filter(|row| row[0] != Cell::Null);
        present.map(|row| metrics::typed(attribute, &row[0], keys)).collect()
    }

    /// The query for the table of its samples, which [`TraceQl::series`] reads. A comparison has
    /// one for each attribute.
    pub fn samples(
        &self,
        keys: &KnownKeys,
        times: SampleTimes,
        compared: Option<&SpanAttribute>,
    ) -> Result<Query, QueryError> {
        self.query(keys, |query| match (&self.tree.metrics, compared) {
            (
                Some(Metrics { function: Function::Compare(selection, _, range), .. }),
                Some(attribute),
            ) => {
                let step = metrics::comparison_step((selection, *range), attribute, keys)?;
                query.step(format!("{step} {}", times.clause()));
                Ok(())
            }
            (Some(metrics), _) => metrics.write(query, keys, (&times.clause(), times.step_ns)),
            (None, _) => Err(LanguageError::new(0, "a function is expected, as in `{} | rate()`")),
        })
    }

    /// The series of a table of samples.
    pub fn series(
        &self,
        table: &Table,
        keys: &KnownKeys,
        times: SampleTimes,
        compared: Option<&SpanAttribute>,
    ) -> Vec<TempoSeries> {
        match (&self.tree.metrics, compared) {
            (
                Some(Metrics { function: Function::Compare(_, values_max, _), .. }),
                Some(attribute),
            ) => metrics::comparison_series(table, (attribute, *values_max), keys, times),
            (Some(metrics), _) => metrics.series(table, keys, times),
            (None, _) => Vec::new(),
        }
    }
}

/// The translation of a text that was typed into needle; none if it is no TraceQL.
pub(super) fn pasted(text: &str, keys: &KnownKeys) -> Option<Translated<String>> {
    let mut parser = Parser::new(text);
    Some(match parser.query() {
        Ok(tree) => tree.filter(keys).and_then(|mut query| {
            let written =
                tree.metrics.iter().try_for_each(|it| it.write(&mut query, keys, PASTED_BUCKETS));
            written.map(|()| query.text())
        }),
        Err(error) => Err(parser.is_certain.then_some(error)?),
    })
}
