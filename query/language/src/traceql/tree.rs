//! Defines the tree of a query in TraceQL.

use super::attribute::SpanAttribute;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Constant {
    Text(String),
    /// As needle writes it, so that an integer keeps its digits.
    Number(String),
    Duration(i64),
    Bool(bool),
    /// A status or a kind.
    Word(&'static str),
    Nil,
}

/// What stands between braces.
#[derive(Clone, Debug)]
pub(super) enum Field {
    Constant(Constant),
    Attribute(SpanAttribute),
    Not(Box<Field>),
    /// With the position of its operator.
    Binary(Box<Field>, &'static str, Box<Field>, usize),
    /// `count()` without a field, `avg(duration)` and the like. Only a filter on a whole set of
    /// spans has them. The attributes are those by which the trace is divided into sets.
    Aggregate(&'static str, Option<Box<Field>>, Vec<SpanAttribute>),
}

/// An attribute that is compared with a constant.
pub(super) type Test = (SpanAttribute, &'static str, Constant);

impl Field {
    /// The conditions that have `&&` between them.
    pub(super) fn conjuncts(&self) -> Vec<&Field> {
        match self {
            Field::Binary(left, "&&", right, _) => [left.conjuncts(), right.conjuncts()].concat(),
            other => vec![other],
        }
    }

    pub(super) fn as_test(&self) -> Option<Test> {
        let Field::Binary(left, operator, right, _) = self else { return None };
        let (Field::Attribute(attribute), Field::Constant(constant)) = (&**left, &**right) else {
            return None;
        };
        Some((attribute.clone(), *operator, constant.clone()))
    }
}

/// Selects some spans of each trace.
#[derive(Clone, Debug)]
pub(super) enum Spans {
    Filter(Field),
    Operation(Box<Spans>, &'static str, Box<Spans>),
    /// The second sees only the spans of the first.
    Then(Box<Spans>, Box<Spans>),
    /// All spans, if a condition on their aggregates holds.
    Having(Field),
}

#[derive(Clone, Debug)]
pub(super) enum Function {
    Rate,
    Count,
    /// The name of needle's function.
    Of(&'static str, SpanAttribute),
    Quantiles(SpanAttribute, Vec<f64>),
    Histogram(SpanAttribute),
    /// The selection, the values of each attribute, and the times of the selection.
    Compare(Field, usize, Option<(i64, i64)>),
}

/// What makes a query one for metrics.
#[derive(Clone, Debug)]
pub(super) struct Metrics {
    pub(super) function: Function,
    pub(super) by: Vec<SpanAttribute>,
    /// Steps on the samples, in needle's language.
    pub(super) steps: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Tree {
    pub(super) spans: Spans,
    /// The attributes that the query names, each once.
    pub(super) shown: Vec<SpanAttribute>,
    pub(super) tests: Vec<Test>,
    pub(super) metrics: Option<Metrics>,
    /// The attributes of each `by()` after the last `coalesce()`.
    pub(super) groups: Vec<SpanAttribute>,
    /// The number of exemplars that a hint asks for.
    pub(super) exemplars: Option<usize>,
}
