//! Derives other queries from one that makes a table: for the records of a row, and for the same
//! table in many windows of time.

use needle_sql::steps::{AggregateFunction, Aggregation, Expression, Function, Step};

use super::describe::{ColumnRole, roles};
use super::habits::{listed, quoted_text};
use super::query::Query;

impl Query {
    /// What each column of the table is.
    pub(crate) fn column_roles(&self) -> Vec<ColumnRole> {
        roles(self.table_steps())
    }

    /// The text of the query for the records before the table.
    pub(crate) fn records_text(&self) -> &str {
        self.translated_text()[..self.records_end()].trim()
    }

    /// The text of the query for the records of the row with these groups, by their column. `None`
    /// if no condition can select them, for example because a function computes a group.
    pub(crate) fn records_of_row(&self, groups: &[(&str, Option<&str>)]) -> Option<String> {
        let outputs = match self.table_steps().first()? {
            Step::Aggregate(aggregation) => aggregation.groups.as_slice(),
            Step::Fields(outputs) => outputs,
            Step::Journeys(_) => {
                let (_, id) = groups.iter().find(|(name, _)| *name == "id")?;
                return Some(format!("id:{}", quoted_text((*id)?)));
            }
            _ => return None,
        };
        let condition = |(column, value): &(&str, Option<&str>)| {
            if self.table_steps()[1..].iter().any(|step| computes(step, column)) {
                return None;
            }
            let is_set = |name: &str| self.set_names().is_none_or(|set| set.contains(&name));
            let field = match &outputs.iter().find(|output| output.name == *column)?.value {
                Expression::Stored(field) => field.name.as_str(),
                Expression::Column(_) if is_set(column) => column,
                // A name that a step may set, with the stored field as its fallback.
                Expression::Call(Function::Coalesce, places) => match places.last()? {
                    Expression::Stored(field) if is_set(&field.name) => field.name.as_str(),
                    _ => return None,
                },
                _ => return None,
            };
            let field = match field.starts_with(char::is_alphabetic) {
                true => listed(field),
                false => quoted_text(field),
            };
            Some(match value {
                Some(value) => format!("{field}:{}", listed(value)),
                None => format!("NOT {field}:*"),
            })
        };
        let conditions: Vec<String> = groups.iter().map(condition).collect::<Option<_>>()?;
        let records = Query::parse(self.records_text()).ok()?;
        Some(match records.has_steps() && !conditions.is_empty() {
            true => format!("{} | where {}", self.records_text(), conditions.join(" ")),
            false => records.text_with(&conditions),
        })
    }

    /// The step that puts the records first which matter most for the table: those with the largest
    /// values, if it computes a mean, a sum, a percentile or a maximum.
    pub(crate) fn order_of_examples(&self) -> Option<String> {
        let Step::Aggregate(aggregation) = self.table_steps().first()? else { return None };
        aggregation.calls.iter().find_map(|(_, call)| {
            let direction = match call.function {
                AggregateFunction::Least => "asc",
                AggregateFunction::Sum
                | AggregateFunction::Average
                | AggregateFunction::Greatest
                | AggregateFunction::Percentile(_) => "desc",
                _ => return None,
            };
            let Expression::Stored(field) = call.argument.as_ref()? else { return None };
            let name = listed(&field.name);
            Some(format!("| where {name}:* | sort {name} {direction}"))
        })
    }

    /// The query with a first column `time`, whose rows for one bucket are the table of this query
    /// for the `window_ns` up to the end of that bucket. `None` if the steps do not allow that.
    pub(crate) fn in_windows(&self, every_ns: u64, window_ns: u64) -> Option<Query> {
        let (Step::Aggregate(aggregation), later) = self.table_steps().split_first()? else {
            return None;
        };
        let earlier = &self.steps[..self.steps.len() - later.len() - 1];
        let Aggregation { buckets: None, groups, .. } = aggregation.as_ref() else { return None };
        let keeps_buckets = |step: &Step| step.is_row_by_row() || matches!(step, Step::Sort(_));
        let is_possible = earlier.iter().all(Step::is_row_by_row)
            && later.iter().all(keeps_buckets)
            && !self.table_steps()[0].needs_other_rows()
            && !self.asks_for_requests()
            && window_ns.is_multiple_of(every_ns);
        if !is_possible {
            return None;
        }
        // A `|` may also stand in quotes. Then the text before it is no query.
        let (text, table_at) = (self.translated_text(), self.table_at?);
        let pipes = text.match_indices('|').map(|(at, _)| at).filter(|at| *at > table_at);
        let end = pipes.chain([text.len()]).find(|end| Query::parse(&text[..*end]).is_ok())?;
        // Without groups, a window without records has a row, too.
        let fill = if groups.is_empty() { " fill" } else { "" };
        let (before, after) = text.split_at(end);
        Query::parse(&format!("{before} every {every_ns}ns over {window_ns}ns{fill} {after}")).ok()
    }

    fn table_steps(&self) -> &[Step] {
        &self.steps[self.steps.iter().position(Step::makes_table).unwrap_or(self.steps.len())..]
    }
}

/// Whether a step on a table gives a column other values than it had.
fn computes(step: &Step, column: &str) -> bool {
    let outputs = match step {
        Step::Set(output) | Step::Expand(output) => return output.name == column,
        Step::Parse { .. } => return true,
        Step::Fields(outputs) => outputs.as_slice(),
        Step::Aggregate(aggregation) => aggregation.groups.as_slice(),
        _ => return false,
    };
    outputs.iter().any(|it| it.name == column && !matches!(it.value, Expression::Column(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_records_of_a_row_have_its_groups() {
        let service = [("service", Some("web"))];
        for (query, groups, expected) in [
            ("a OR b | count() by service", &service[..], Some("(a OR b) service:web")),
            ("| count() by service | where count>3", &service, Some("service:web")),
            ("a | count() by host as service", &service, Some("a host:web")),
            ("a | count() by pod", &[("pod", None)], Some("a NOT pod:*")),
            ("a | count() by pod", &[("pod", Some("x* or"))], Some("a pod:\"x* or\"")),
            ("a | count()", &[], Some("a")),
            ("a | count() by \"1x\"", &[("1x", Some("v"))], Some("a \"1x\":v")),
            ("a | count() by service | set service = concat(service, '!')", &service, None),
            ("a | count() by \"x y\"", &[("x y", Some("1"))], Some("a \"x y\":1")),
            (
                "a | parse 'of <table> ' | count() by table",
                &[("table", Some("t"))],
                Some("a | parse 'of <table> ' | where table:t"),
            ),
            ("a | count() by lower(host) as service", &service, None),
            ("a | journeys", &[("id", Some("r-1")), ("root", None)], Some("id:\"r-1\"")),
        ] {
            let text = Query::parse(query).unwrap().records_of_row(groups);
            assert_eq!(text.as_deref(), expected, "{query}");
        }
    }
}
