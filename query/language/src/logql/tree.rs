//! Defines the tree of a query in LogQL.

use crate::foreign::Matcher;

/// A selector with its pipeline.
#[derive(Clone, Debug, Default)]
pub(super) struct Logs {
    pub(super) selector: Vec<Matcher>,
    /// Each with its position.
    pub(super) stages: Vec<(usize, Stage)>,
}

#[derive(Clone, Debug)]
pub(super) enum Stage {
    /// The operator, and the texts between `or`.
    Lines(&'static str, Vec<String>),
    /// With the label and the path of each parameter.
    Json(Vec<(String, Vec<String>)>),
    Logfmt {
        is_strict: bool,
        keeps_empty: bool,
        picks: Vec<(String, Vec<String>)>,
    },
    Regexp(String),
    Pattern(String),
    Filter(LabelFilter),
    LineFormat(String),
    LabelFormat(Vec<(String, LabelSource)>),
    Decolorize,
    Drop(Vec<LabelChoice>),
    Keep(Vec<LabelChoice>),
    /// The label, and the unit of `convert`.
    Unwrap(String, &'static str),
}

impl Stage {
    pub(super) fn is_parser(&self) -> bool {
        matches!(self, Stage::Json(_) | Stage::Logfmt { .. } | Stage::Regexp(_) | Stage::Pattern(_))
    }

    pub(super) fn changes_line(&self) -> bool {
        matches!(self, Stage::LineFormat(_) | Stage::Decolorize)
    }
}

#[derive(Clone, Debug)]
pub(super) enum LabelSource {
    Renamed(String),
    Template(String),
}

/// A label, if it passes the matcher that it may have.
pub(super) type LabelChoice = (String, Option<Matcher>);

#[derive(Clone, Debug)]
pub(super) enum LabelFilter {
    Text(Matcher),
    /// The label, the operator, the value and its unit for `convert`.
    Number(String, &'static str, f64, &'static str),
    And(Vec<LabelFilter>),
    Or(Vec<LabelFilter>),
}

/// `by (a, b)` or `without (a, b)`; also `on` and `ignoring`.
#[derive(Clone, Debug, Default)]
pub(super) struct Grouping {
    pub(super) is_without: bool,
    pub(super) labels: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) enum Metric {
    Number(f64),
    Vector(f64),
    Range(Box<RangeAggregation>),
    Aggregation(Box<VectorAggregation>),
    Binary(Box<Binary>),
    /// The target, the replacement, the source and the regular expression.
    LabelReplace(Box<Metric>, [String; 4]),
}

#[derive(Clone, Debug)]
pub(super) struct RangeAggregation {
    pub(super) function: &'static str,
    pub(super) quantile: f64,
    pub(super) logs: Logs,
    pub(super) range_ns: i64,
    pub(super) offset_ns: i64,
    pub(super) grouping: Option<Grouping>,
    pub(super) position: usize,
}

#[derive(Clone, Debug)]
pub(super) struct VectorAggregation {
    pub(super) function: &'static str,
    /// Of `topk` and `bottomk`.
    pub(super) count: usize,
    pub(super) grouping: Grouping,
    pub(super) inner: Metric,
}

#[derive(Clone, Debug)]
pub(super) struct Binary {
    pub(super) left: Metric,
    pub(super) operator: &'static str,
    pub(super) returns_bool: bool,
    pub(super) matching: Option<Grouping>,
    pub(super) right: Metric,
    pub(super) position: usize,
}

#[derive(Clone, Debug)]
pub(super) enum Tree {
    Logs(Logs),
    Metric(Metric),
}

impl Metric {
    /// How long before the time of a sample its range aggregations read lines.
    pub(super) fn reach_ns(&self) -> i64 {
        match self {
            Metric::Number(_) | Metric::Vector(_) => 0,
            Metric::Range(range) => range.range_ns.saturating_add(range.offset_ns),
            Metric::Aggregation(aggregation) => aggregation.inner.reach_ns(),
            Metric::Binary(binary) => binary.left.reach_ns().max(binary.right.reach_ns()),
            Metric::LabelReplace(inner, _) => inner.reach_ns(),
        }
    }

    /// The range of its first range aggregation.
    pub(super) fn range_ns(&self) -> Option<i64> {
        match self {
            Metric::Number(_) | Metric::Vector(_) => None,
            Metric::Range(range) => Some(range.range_ns),
            Metric::Aggregation(aggregation) => aggregation.inner.range_ns(),
            Metric::Binary(binary) => binary.left.range_ns().or_else(|| binary.right.range_ns()),
            Metric::LabelReplace(inner, _) => inner.range_ns(),
        }
    }
}
