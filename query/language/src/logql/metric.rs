//! Translates a metric query into aggregations. Each part becomes a [`Vector`].

use std::cell::RefCell;
use std::collections::BTreeSet;

use needle_model::line_forms::ERROR_LABEL;

use super::labels::LEVEL;
use super::metric_parser::COMPARISONS;
use super::parser_choice::{self, Output};
use super::pipeline::{Context, Pipeline, SAMPLE};
use super::tree::{Binary, Grouping, Metric, RangeAggregation, VectorAggregation};
use super::vector::{ALL, Vector, by_time_and, column};
use crate::error::within_limit;
use crate::foreign::{
    Translated, duration_text, go_regex, number_text, single_quoted, unsupported,
};
use crate::writing::regex_text;

/// No record is both.
const NO_RECORDS: &str = "kind:log kind:span";

pub(super) struct MetricWriter<'k> {
    context: Context<'k>,
    /// The clause for the buckets, and their width.
    every: String,
    step_ns: i64,
    /// Those of the pipelines that it has translated.
    pub(super) probes: RefCell<BTreeSet<String>>,
}

impl<'k> MetricWriter<'k> {
    pub(super) fn new(context: Context<'k>, every: String, step_ns: i64) -> Self {
        MetricWriter { context, every, step_ns, probes: RefCell::default() }
    }

    /// `named` are the labels that the operations around it group by.
    pub(super) fn vector(&self, metric: &Metric, named: &[String]) -> Translated<Vector> {
        let vector = match metric {
            Metric::Number(number) | Metric::Vector(number) => {
                let value = number_text(*number);
                let text = format!("{NO_RECORDS} | count() + {value} as value {} fill", self.every);
                Vector { text, labels: Some(Vec::new()), may_be_nan: !number.is_finite() }
            }
            Metric::Range(range) => self.range(range, range.grouping.as_ref(), named)?,
            Metric::Aggregation(aggregation) => self.aggregation(aggregation, named)?,
            Metric::Binary(binary) => self.binary(binary, named)?,
            Metric::LabelReplace(inner, [target, replacement, source, pattern]) => {
                let mut vector =
                    self.vector(inner, &[named, std::slice::from_ref(source)].concat())?;
                let source = format!("coalesce({}, '')", vector.label(source));
                let regex = regex_text(&format!("^(?s:{})$()", go_regex(pattern)));
                let new = format!("replace({source}, {regex}, {})", single_quoted(replacement));
                let old = vector.label(target);
                vector.set_label(
                    target,
                    &format!("if({source}:{regex}, if({new}, {new}, null), {old})"),
                );
                vector.tidy();
                vector
            }
        };
        within_limit(&vector.text)?;
        Ok(vector)
    }

    /// A function over the lines of each window, for each series or each group.
    fn range(
        &self,
        range: &RangeAggregation,
        grouping: Option<&Grouping>,
        named: &[String],
    ) -> Translated<Vector> {
        let is_absent = range.function == "absent_over_time";
        let output = match grouping {
            _ if is_absent => Output::Groups(&[]),
            Some(Grouping { is_without: false, labels }) => Output::Groups(labels),
            _ => Output::Series,
        };
        let mut pipeline = parser_choice::pipeline(&range.logs, self.context, output)?;
        self.probes.borrow_mut().extend(pipeline.probe.take());
        let (keys, labels) = match grouping {
            _ if is_absent => (Vec::new(), Some(Vec::new())),
            Some(Grouping { is_without: false, labels }) => {
                let values = labels.iter().map(|label| (pipeline.value(label), label.clone()));
                // The table of a pasted query has a column for each label that a parser may give.
                let shows_absent = self.context.is_pasted && pipeline.plan.is_stored();
                let (keys, labels): (Vec<_>, _) =
                    values.filter(|(value, _)| value != "null" || shows_absent).unzip();
                (keys, Some(labels))
            }
            _ => {
                let without = grouping.iter().flat_map(|it| &it.labels).chain(&pipeline.unwrapped);
                let without = Vec::from_iter(without.cloned());
                (vec![pipeline.plan.series(named, &without, self.context.keys)], None)
            }
        };
        // Loki runs no parser for a query that needs no label.
        if pipeline.uses_labels || !matches!(output, Output::Groups([])) {
            let is_grouped = labels.iter().flatten().any(|label| label == ERROR_LABEL);
            fail_at_errors(&mut pipeline, is_grouped);
        }
        let mut vector = Vector { text: pipeline.query.text(), labels, may_be_nan: false };
        let groups = keys.iter().zip(vector.columns());
        let groups = groups.map(|(key, name)| format!("{} as {name}", group_key(key)));
        let groups = Vec::from_iter(groups).join(", ");
        let by = if groups.is_empty() { groups } else { format!(" by {groups}") };
        let over = format!(" over {}", duration_text(range.range_ns));
        let over = if range.range_ns == self.step_ns { "" } else { &over };
        let (value, every) = (window_value(range, &pipeline), &self.every);
        match range.offset_ns {
            _ if is_absent => {
                vector.step(&format!("{value} as value {every}{over} fill | where value:0"));
                vector.step("set value = 1");
                let equal = range
                    .logs
                    .selector
                    .iter()
                    .filter(|it| !it.operator.is_regex && !it.operator.is_negated);
                equal.for_each(|it| vector.set_label(&it.name, &single_quoted(&it.value)));
            }
            0 => vector.step(&format!("{value} as value{by} {every}{over}")),
            offset_ns => {
                let lines = format!("count(ago {}) as window.lines", duration_text(offset_ns));
                vector.step(&format!("{value} as value, {lines}{by} {every}{over}"));
                vector.step("where window.lines>0");
                vector.tidy();
            }
        }
        for (_, name) in keys.iter().zip(vector.columns()).filter(|(key, _)| *key == LEVEL) {
            vector.step(&format!("set {name} = coalesce({name}, 'unknown')"));
        }
        Ok(vector)
    }

    fn aggregation(&self, aggregation: &VectorAggregation, named: &[String]) -> Translated<Vector> {
        let VectorAggregation { function, count, grouping, inner } = aggregation;
        if let Metric::Range(range) = inner
            && range.grouping.is_none()
            && matches!(
                (*function, range.function),
                ("sum", "count_over_time" | "rate" | "bytes_over_time" | "bytes_rate")
                    | ("sum", "sum_over_time")
                    | ("min", "min_over_time")
                    | ("max", "max_over_time")
            )
        {
            return self.range(range, Some(grouping), named);
        }
        let own = if grouping.is_without { &[][..] } else { &grouping.labels };
        let mut vector = self.vector(inner, &[named, own].concat())?;
        let value = match *function {
            "topk" | "bottomk" | "sort" | "sort_desc" => {
                let is_ascending = ["bottomk", "sort"].contains(function);
                vector.step(if is_ascending { "sort value" } else { "sort -value" });
                if *count > 0 {
                    let count = crate::limits::PIPE_LIMIT_MAX.min(*count);
                    vector
                        .step(&format!("limit {count} {}", by_time_and(&vector.keys(grouping).0)));
                }
                return Ok(vector);
            }
            "count" => "count()".to_owned(),
            "stdvar" => variance("value"),
            "stddev" => format!("pow({}, 0.5)", variance("value")),
            function => format!("{function}(value)"),
        };
        let spreads_nan = vector.may_be_nan && !["count", "min", "max"].contains(function);
        let value =
            if spreads_nan { format!("if(count(value)<count(), null, {value})") } else { value };
        vector.narrow(grouping);
        vector.step(&format!("{value} as value {}", by_time_and(&vector.columns())));
        Ok(vector)
    }

    fn binary(&self, binary: &Binary, named: &[String]) -> Translated<Vector> {
        let Binary { left, operator, returns_bool, matching, right, position } = binary;
        let on = matching.iter().filter(|it| !it.is_without).flat_map(|it| it.labels.clone());
        let named = &[named, &Vec::from_iter(on)].concat();
        let (mut vector, sides) = match (left, right) {
            (Metric::Number(left), right) => {
                (self.vector(right, named)?, [number_text(*left), "value".into()])
            }
            (left, Metric::Number(right)) => {
                (self.vector(left, named)?, ["value".into(), number_text(*right)])
            }
            _ if ["or", "and", "unless"].contains(operator) => {
                let sides = (self.vector(left, named)?, self.vector(right, named)?);
                return set_operation(operator, sides, matching.as_ref(), *position);
            }
            _ => {
                let mut both = joined(
                    self.vector(left, named)?,
                    self.vector(right, named)?,
                    matching.as_ref(),
                );
                both.step("where left.rows>0 right.rows>0");
                if matching.is_some() {
                    let message = "'several series have the same labels in on() or ignoring()'";
                    both.step(&format!(
                        "where -fail(if(left.rows>1 OR right.rows>1, {message}, null))"
                    ));
                }
                both.step("set value = left.value");
                (both, ["left.value".into(), "right.value".into()])
            }
        };
        let [left, right] = &sides;
        if COMPARISONS.contains(operator) {
            let (not, sign) = match *operator {
                "==" => ("", ":"),
                "!=" => ("-", ":"),
                sign => ("", sign),
            };
            let holds = format!("{not}coalesce({left}){sign}coalesce({right})");
            vector.step(&match returns_bool {
                true => format!("set value = if({holds}, 1, 0)"),
                false => format!("where {holds}"),
            });
        } else if *operator == "^" {
            vector.step(&format!("set value = pow({left}, {right})"));
        } else {
            vector.step(&format!("set value = {left} {operator} {right}"));
        }
        vector.may_be_nan |=
            ["/", "%", "^"].contains(operator) || sides.contains(&"null".to_owned());
        if left == "left.value" {
            vector.tidy();
        }
        Ok(vector)
    }
}

/// What a query groups by for the value of a label.
fn group_key(value: &str) -> String {
    match value {
        // A stored field is grouped faster than a function of it.
        LEVEL => "level".to_owned(),
        // The group of a stored field is its text. That of a function would show 1.0 as 1.
        _ if value.starts_with("coalesce(") => format!("concat({value})"),
        _ => value.to_owned(),
    }
}

/// A line with an error ends the query. That of a parser counts if the query names `__error__`
/// (`PreserveError` in Loki's `pkg/logql/log`).
fn fail_at_errors(pipeline: &mut Pipeline<'_>, is_grouped_by_error: bool) {
    let mut error = pipeline.value(ERROR_LABEL);
    if error == "null" {
        return;
    }
    if is_grouped_by_error || pipeline.tests_error {
        error = format!("if({error}:(JSONParserErr OR LogfmtParserErr), null, {error})");
    }
    let advice = "': skip such lines with | __error__=\"\"'";
    // In the step of a filter, it would also see the lines that the filter drops.
    pipeline.query.step(format!("where -fail(concat('pipeline error: ', {error}, {advice}))"));
}

/// The aggregation for the lines of one window.
fn window_value(range: &RangeAggregation, pipeline: &Pipeline<'_>) -> String {
    let ago = if range.offset_ns == 0 {
        String::new()
    } else {
        format!("ago {}", duration_text(range.offset_ns))
    };
    let of = |argument: &str| format!("{argument} {ago}").trim().to_owned();
    let (sample, seconds) = (of(SAMPLE), range.range_ns as f64 / 1e9);
    let bytes = of(&format!("length(coalesce({}, ''))", pipeline.line()));
    match range.function {
        "rate" if pipeline.unwrapped.is_some() => format!("sum({sample}) / {seconds}"),
        "rate" => format!("count({ago}) / {seconds}"),
        "count_over_time" | "absent_over_time" => format!("count({ago})"),
        "bytes_over_time" => format!("sum({bytes})"),
        "bytes_rate" => format!("sum({bytes}) / {seconds}"),
        "stdvar_over_time" => variance(&sample),
        "stddev_over_time" => format!("pow({}, 0.5)", variance(&sample)),
        "quantile_over_time" => format!("p{}({sample})", (range.quantile * 1e12).round() / 1e10),
        function => format!("{}({sample})", function.trim_end_matches("_over_time")),
    }
}

/// Loki's is that of a population, and needle's `stddev` that of a sample.
fn variance(of: &str) -> String {
    format!("coalesce(pow(stddev({of}), 2) * (count({of}) - 1) / count({of}), 0)")
}

/// A row for each time and each set of matching labels, with the rows and the value of each side.
fn joined(mut left: Vector, mut right: Vector, matching: Option<&Grouping>) -> Vector {
    if let Some(matching) = matching {
        left.narrow(matching);
        right.narrow(matching);
    }
    let mut both = left.append(right, [" | set from.left = 1", " | set from.right = 1"]);
    let calls = ["left", "right"].map(|side| {
        format!("count(from.{side}) as {side}.rows, max(value where from.{side}:1) as {side}.value")
    });
    both.step(&format!("{} {}", calls.join(", "), by_time_and(&both.columns())));
    both
}

/// `or`, `and` or `unless`, which keep the labels of their series.
fn set_operation(
    operator: &str,
    (left, right): (Vector, Vector),
    matching: Option<&Grouping>,
    position: usize,
) -> Translated<Vector> {
    let kept = if operator == "or" { &right } else { &left };
    if matching.is_some_and(|matching| !kept.is_within(matching)) {
        let what = format!("`{operator}` that matches fewer labels than its result has");
        return Err(unsupported(position, &what, "aggregate that side by the matching labels"));
    }
    let mut both = joined(left.clone(), right, matching);
    both.step(match operator {
        "or" if matching.is_some() => "where left.rows:0 | set value = right.value",
        "or" => "set value = if(left.rows>0, left.value, right.value)",
        "and" => "where left.rows>0 right.rows>0 | set value = left.value",
        _ => "where left.rows>0 right.rows:0 | set value = left.value",
    });
    if operator == "or" && matching.is_some() {
        return Ok(left.append(both, ["", ""]));
    }
    both.tidy();
    Ok(both)
}

/// The label that a column of a result holds; none for [`ALL`].
pub(super) fn label_of(name: &str) -> Option<&str> {
    let label = name.strip_prefix(super::vector::PREFIX).unwrap_or(name);
    (name != ALL && !label.contains('.') && column(label) == name).then_some(label)
}
