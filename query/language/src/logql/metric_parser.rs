//! Parses a whole query, which may compute with ranges of logs ("Metric queries" in the manual of
//! Loki).

use super::parser::{Parser, duration_ns};
use super::tree::{Binary, Grouping, Metric, RangeAggregation, Stage, Tree, VectorAggregation};
use crate::error::{LanguageError, within_limit};
use crate::foreign::{Translated, unsupported};

/// The functions over a range. The first five take lines, and those from `rate` on take `unwrap`.
const RANGE_FUNCTIONS: [&str; 14] = [
    "count_over_time",
    "bytes_over_time",
    "bytes_rate",
    "absent_over_time",
    "rate",
    "sum_over_time",
    "avg_over_time",
    "min_over_time",
    "max_over_time",
    "first_over_time",
    "last_over_time",
    "stdvar_over_time",
    "stddev_over_time",
    "quantile_over_time",
];
const VECTOR_FUNCTIONS: [&str; 11] = [
    "sum",
    "avg",
    "min",
    "max",
    "count",
    "stddev",
    "stdvar",
    "topk",
    "bottomk",
    "sort",
    "sort_desc",
];
pub(super) const COMPARISONS: [&str; 6] = ["==", "!=", ">=", "<=", ">", "<"];
/// The weakest first.
const OPERATORS: [&[&str]; 6] =
    [&["or"], &["and", "unless"], &COMPARISONS, &["+", "-"], &["*", "/", "%"], &["^"]];

impl Parser<'_> {
    pub(super) fn query(&mut self) -> Translated<Tree> {
        within_limit(self.scanner.rest())?;
        let mut ahead = self.scanner;
        while ahead.has("(") {}
        let tree = match ahead.has("{") {
            true => Tree::Logs(self.logs()?),
            false => Tree::Metric(self.operations(0)?),
        };
        if let Tree::Logs(logs) = &tree
            && let Some((at, _)) = logs.stages.iter().find(|it| matches!(it.1, Stage::Unwrap(..)))
        {
            let message = "`unwrap` needs a function around it, as in sum_over_time(... [5m])";
            return Err(LanguageError::new(*at, message));
        }
        self.scanner.expect_end()?;
        Ok(tree)
    }

    /// Reads the operators from a strength on.
    fn operations(&mut self, weakest: usize) -> Translated<Metric> {
        let depth = self.scanner.depth();
        self.scanner.descend()?;
        let mut left = self.operand()?;
        loop {
            let position = self.scanner.position();
            let next = (weakest..OPERATORS.len()).find_map(|at| Some((at, self.operator(at)?)));
            let Some((strength, operator)) = next else { break };
            self.scanner.descend()?;
            let (returns_bool, matching) = (self.scanner.keyword("bool"), self.matching()?);
            let right = self.operations(if operator == "^" { strength } else { strength + 1 })?;
            let binary = Binary { left, operator, returns_bool, matching, right, position };
            left = folded(binary)?;
        }
        self.scanner.return_to(depth);
        Ok(left)
    }

    fn operator(&mut self, strength: usize) -> Option<&'static str> {
        match strength {
            0 | 1 => OPERATORS[strength].iter().copied().find(|word| self.scanner.keyword(word)),
            _ => self.scanner.sign(OPERATORS[strength]),
        }
    }

    fn matching(&mut self) -> Translated<Option<Grouping>> {
        let matching = self.grouping(["on", "ignoring"])?;
        match self.scanner.word() {
            word @ ("group_left" | "group_right") => {
                let instead =
                    "give both sides the same labels, or use total() in needle's language";
                Err(unsupported(self.scanner.position(), &format!("`{word}`"), instead))
            }
            _ => Ok(matching),
        }
    }

    fn grouping(&mut self, [only, without]: [&str; 2]) -> Translated<Option<Grouping>> {
        let is_without = self.scanner.keyword(without);
        if !is_without && !self.scanner.keyword(only) {
            return Ok(None);
        }
        self.scanner.expect("(")?;
        let mut labels = Vec::new();
        if !self.scanner.has(")") {
            labels = self.list(|it| it.scanner.name())?;
            self.scanner.expect(")")?;
        }
        labels.sort();
        labels.dedup();
        Ok(Some(Grouping { is_without, labels }))
    }

    fn operand(&mut self) -> Translated<Metric> {
        if !self.scanner.quantity().is_empty() {
            return Ok(Metric::Number(self.scanner.number()?));
        }
        if self.scanner.has("(") {
            let inner = self.operations(0)?;
            self.scanner.expect(")")?;
            return Ok(inner);
        }
        let (before, word) = (self.scanner, self.scanner.word().to_ascii_lowercase());
        self.scanner.take(word.len());
        let find = |names: &[&'static str]| names.iter().copied().find(|name| *name == word);
        if let Some(function) = find(&RANGE_FUNCTIONS) {
            return self.range_aggregation(function, before.position());
        }
        if let Some(function) = find(&VECTOR_FUNCTIONS) {
            return self.vector_aggregation(function);
        }
        let metric = match word.as_str() {
            "vector" if self.scanner.has("(") => Metric::Vector(self.scanner.number()?),
            "label_replace" if self.scanner.has("(") => {
                let (inner, mut texts) = (self.operations(0)?, [const { String::new() }; 4]);
                for (place, text) in texts.iter_mut().enumerate() {
                    self.scanner.expect(",")?;
                    *text = if place == 3 { self.regex()? } else { self.scanner.string()? };
                }
                if texts[0].is_empty()
                    || needle_model::line_forms::label_name(&texts[0]) != texts[0]
                {
                    let message = "`label_replace` needs a label of letters, digits and `_`";
                    return Err(LanguageError::new(before.position(), message));
                }
                Metric::LabelReplace(Box::new(inner), texts)
            }
            "approx_topk" => return self.vector_aggregation("topk"),
            "rate_counter" | "variants" => {
                self.is_certain = true;
                return Err(unsupported(before.position(), &format!("`{word}`"), ""));
            }
            _ => return Err(before.expected("a selector such as {app=\"web\"}, or a function")),
        };
        self.scanner.expect(")")?;
        Ok(metric)
    }

    fn vector_aggregation(&mut self, function: &'static str) -> Translated<Metric> {
        let before = self.grouping(["by", "without"])?;
        self.scanner.expect("(")?;
        let mut count = 0;
        if function.ends_with('k') {
            let written = self.scanner.quantity();
            let read = written.parse().ok().filter(|count| *count > 0);
            count = read.ok_or(self.scanner.expected("a whole number above 0"))?;
            self.scanner.take(written.len());
            self.scanner.expect(",")?;
        }
        let inner = self.operations(0)?;
        self.scanner.expect(")")?;
        let grouping = if before.is_some() { before } else { self.grouping(["by", "without"])? };
        let grouping = grouping.unwrap_or_default();
        Ok(Metric::Aggregation(Box::new(VectorAggregation { function, count, grouping, inner })))
    }

    fn range_aggregation(&mut self, function: &'static str, position: usize) -> Translated<Metric> {
        self.scanner.expect("(")?;
        let mut quantile = 0.0;
        if function == "quantile_over_time" {
            quantile = self.scanner.number()?;
            if !(0.0..=1.0).contains(&quantile) {
                return Err(unsupported(position, "a quantile below 0 or above 1", ""));
            }
            self.scanner.expect(",")?;
        }
        self.is_certain |= self.scanner.rest().starts_with(['{', '(']);
        // The range may stand within the parentheses of the logs, and before their pipeline.
        let mut opened = 0;
        while self.scanner.has("(") {
            opened += 1;
        }
        let mut logs = self.logs()?;
        while opened > 0 && self.scanner.has(")") {
            opened -= 1;
        }
        self.stages(&mut logs)?;
        self.scanner.expect("[")?;
        let range_ns = self.duration()?;
        self.scanner.expect("]")?;
        let offset_ns = if self.scanner.keyword("offset") { self.duration()? } else { 0 };
        self.stages(&mut logs)?;
        (0..=opened).try_for_each(|_| self.scanner.expect(")"))?;
        let grouping = self.grouping(["by", "without"])?;
        let range =
            RangeAggregation { function, quantile, logs, range_ns, offset_ns, grouping, position };
        checked(range)
    }

    fn duration(&mut self) -> Translated<i64> {
        let written = self.scanner.quantity();
        if written.starts_with('-') {
            let (position, instead) = (self.scanner.position(), "move the time range");
            return Err(unsupported(position, "a negative range or offset", instead));
        }
        let nanos = duration_ns(written).filter(|nanos| (0..i64::MAX / 4).contains(nanos));
        let nanos = nanos.ok_or(self.scanner.expected("a duration such as 5m"))?;
        self.scanner.take(written.len());
        Ok(nanos)
    }
}

fn checked(range: RangeAggregation) -> Translated<Metric> {
    let RangeAggregation { function, logs, range_ns, grouping, position, .. } = &range;
    let place = RANGE_FUNCTIONS.iter().position(|name| name == function).unwrap_or_default();
    let is_unwrapped = logs.stages.iter().any(|(_, stage)| matches!(stage, Stage::Unwrap(..)));
    let problem = match place {
        _ if *range_ns == 0 => "needs a range above 0",
        0..3 if is_unwrapped => "counts lines, and takes no `unwrap`",
        5.. if !is_unwrapped => "needs `| unwrap label`",
        _ if place < 6 && grouping.is_some() => "takes no grouping: put sum by (...) around it",
        _ => return Ok(Metric::Range(Box::new(range))),
    };
    Err(LanguageError::new(*position, format!("`{function}` {problem}")))
}

/// An operation, or its result if both sides are numbers.
fn folded(binary: Binary) -> Translated<Metric> {
    let is_number = |side: &Metric| matches!(side, Metric::Number(_));
    if OPERATORS[..2].iter().any(|words| words.contains(&binary.operator))
        && (is_number(&binary.left) || is_number(&binary.right))
    {
        let message = format!("`{}` needs two vectors: write vector(0) for 0", binary.operator);
        return Err(LanguageError::new(binary.position, message));
    }
    let (&Metric::Number(left), &Metric::Number(right)) = (&binary.left, &binary.right) else {
        return Ok(Metric::Binary(Box::new(binary)));
    };
    Ok(Metric::Number(match binary.operator {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        "/" if right == 0.0 => f64::NAN,
        "/" => left / right,
        "%" => left % right,
        "^" => left.powf(right),
        "==" => f64::from(left == right),
        "!=" => f64::from(left != right),
        ">=" => f64::from(left >= right),
        "<=" => f64::from(left <= right),
        ">" => f64::from(left > right),
        _ => f64::from(left < right),
    }))
}
