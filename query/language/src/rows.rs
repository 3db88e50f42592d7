//! Derives other queries from one that makes a table: for the records of a row, and for the same
//! table in many windows of time.

use needle_api::ColumnRole;
use needle_model::predicate::{Comparison, FieldTest, Predicate};

use super::describe::roles;
use super::query::Query;
use super::writing::{listed, quoted_text};
use crate::tree::{AggregateFunction, Aggregation, Condition, Expression, Function, Output, Step};

impl Query {
    /// What each column of the table is.
    pub fn column_roles(&self) -> Vec<ColumnRole> {
        roles(self.table_steps())
    }

    /// The text of the query for the records before the table.
    pub fn records_text(&self) -> &str {
        self.translated_text()[..self.records_end()].trim()
    }

    /// The text of the query for the records of the row with these groups, by their column. `None`
    /// if no condition can select them, for example because a function computes a group.
    pub fn records_of_row(&self, groups: &[(&str, Option<&str>)]) -> Option<String> {
        if let Step::Journeys(_) = self.table_steps().first()? {
            let (_, id) = groups.iter().find(|(name, _)| *name == "id")?;
            return Some(format!("id:{}", quoted_text((*id)?)));
        }
        let condition = |(column, value): &(&str, Option<&str>)| {
            let Output { name, value: origin, .. } = self.origin(column)?;
            let field = self.field_text(origin, name)?;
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
    pub fn order_of_examples(&self) -> Option<String> {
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
            let name = self.field_text(call.argument.as_ref()?, "")?;
            Some(format!("| where {name}:* | sort {name} {direction}"))
        })
    }

    /// The query with a first column `time`, whose rows for one bucket are the table of this query
    /// for the `window_ns` up to the end of that bucket. `None` if the steps do not allow that.
    pub fn in_windows(&self, every_ns: u64, window_ns: u64) -> Option<Query> {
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

    /// Whether a row may be in the table because a number is small.
    pub fn has_upper_bound(&self) -> bool {
        let is_bound = |step: &Step| matches!(step, Step::Where(it) if is_upper_bound(it, false));
        self.table_steps().iter().any(is_bound)
    }

    /// The column of the first table whose values a column of the result has.
    fn origin(&self, column: &str) -> Option<&Output> {
        let steps = self.table_steps();
        if steps.iter().any(|step| matches!(step, Step::Parse { .. } | Step::Append(_))) {
            return None;
        }
        let all = Vec::from_iter(steps.iter().flat_map(outputs));
        let mut at = all.iter().rposition(|output| output.name == column)?;
        while at >= outputs(&steps[0]).len() {
            let Expression::Column(id) = all[at].value else { return None };
            at = all[..at].iter().position(|output| output.column == id)?;
        }
        Some(all[at])
    }

    /// The name of the field that a value is, as a query writes it. `name` is that of its column.
    fn field_text(&self, value: &Expression, name: &str) -> Option<String> {
        let is_set = |name: &str| self.set_names().is_none_or(|set| set.contains(&name));
        let field = match value {
            Expression::Stored(field) => field.name.as_str(),
            Expression::Column(_) if !name.is_empty() && is_set(name) => name,
            // A name that a step may set, with the stored field as its fallback.
            Expression::Call(Function::Coalesce, places) => match places.last()? {
                Expression::Stored(field) if is_set(&field.name) => field.name.as_str(),
                _ => return None,
            },
            _ => return None,
        };
        Some(if field.starts_with(char::is_alphabetic) {
            listed(field)
        } else {
            quoted_text(field)
        })
    }

    fn table_steps(&self) -> &[Step] {
        &self.steps[self.steps.iter().position(Step::makes_table).unwrap_or(self.steps.len())..]
    }
}

/// The columns that a step makes, without those of functions over rows.
fn outputs(step: &Step) -> &[Output] {
    match step {
        Step::Set(output) | Step::Expand(output) => std::slice::from_ref(output),
        Step::Fields(outputs) => outputs,
        Step::Aggregate(aggregation) => &aggregation.groups,
        _ => &[],
    }
}

fn is_upper_bound(condition: &Condition, is_negated: bool) -> bool {
    let comparison = match condition {
        Condition::And(all) | Condition::Or(all) => {
            return all.iter().any(|one| is_upper_bound(one, is_negated));
        }
        Condition::Not(inner) => return is_upper_bound(inner, !is_negated),
        Condition::Test(_, Predicate::Field { test: FieldTest::Compare(it, _), .. })
        | Condition::Compare(_, it, _) => it,
        _ => return false,
    };
    match comparison {
        Comparison::Less | Comparison::LessOrEqual => !is_negated,
        Comparison::Greater | Comparison::GreaterOrEqual => is_negated,
        Comparison::Equal => false,
    }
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
            ("a | count() by host | fields host as service, count", &service, Some("a host:web")),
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

    #[test]
    fn only_a_condition_on_the_table_is_an_upper_bound() {
        for (query, expected) in [
            ("ms<5 | count() | where count>3", false),
            ("| count() by service | where service:a count<100", true),
            ("| count() | where NOT count>=1", true),
            ("| count() as a, sum(n) as b | where a<$b", true),
        ] {
            assert_eq!(Query::parse(query).unwrap().has_upper_bound(), expected, "{query}");
        }
    }
}
