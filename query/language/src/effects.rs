//! Tells what the steps of a query do, so that a route can choose how to read their records, and a
//! client how to show them.

use jiff::tz::TimeZone;
use needle_model::predicate::{Facet, Field, FieldTest, Predicate};

use super::query::Query;
use crate::query_error::QueryError;
use crate::tree::{AggregateFunction, Expression, Function, Output, Part, Relation, Step};

/// The buckets of a table that has a row for each of them with records.
#[derive(Clone, Debug)]
pub struct TimeSeries {
    /// The width of a bucket.
    pub width_ns: i64,
    /// The zone that the query names.
    pub zone: Option<TimeZone>,
    /// For each computed column, whether it is 0 without records.
    pub counts: Vec<bool>,
}

impl Query {
    /// The buckets of the result, unless a step after the aggregation can remove some.
    pub fn time_series(&self) -> Option<TimeSeries> {
        use AggregateFunction::{Count, Distinct, Rate};
        let last = self.steps.iter().rfind(|step| !matches!(step, Step::Sort(_)))?;
        let Step::Aggregate(aggregation) = last else { return None };
        let is_count = |output: &Output| {
            aggregation.calls.iter().any(|(column, call)| {
                matches!(output.value, Expression::Column(shown) if shown == *column)
                    && matches!(call.function, Count | Rate | Distinct)
            })
        };
        let buckets = aggregation.buckets.as_ref().filter(|it| it.offset_ns == 0)?;
        let counts = aggregation.outputs.iter().map(is_count).collect();
        Some(TimeSeries { width_ns: buckets.width_ns, zone: buckets.zone.clone(), counts })
    }

    /// Whether it needs more of the time range than its matches: the bounds, as a rate does, or
    /// other records.
    pub fn needs_range(&self) -> bool {
        let needs_range = |step: &Step| match step {
            Step::Aggregate(aggregation) if aggregation.needs_range() => true,
            Step::Append(_) => true,
            other => has_same(other),
        };
        self.asks_for_requests() || self.steps.iter().any(needs_range)
    }

    /// Whether the zone of a request can change the buckets. Zones differ by quarters of an hour.
    pub fn depends_on_zone(&self) -> bool {
        const QUARTER_NS: i64 = 15 * 60 * 1_000_000_000;
        self.steps.iter().any(|step| {
            let Step::Aggregate(aggregation) = step else { return false };
            let buckets = aggregation.buckets.as_ref();
            buckets.is_some_and(|it| it.zone.is_none() && QUARTER_NS % it.width_ns != 0)
        })
    }

    /// Whether steps follow the filter.
    pub fn has_steps(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Whether the result for a record depends on that record alone.
    pub fn is_row_by_row(&self) -> bool {
        self.steps.iter().all(Step::is_row_by_row)
    }

    /// Whether its matches in a part of a time range are also matches in the whole range. Otherwise
    /// the records outside of the part decide which rows pass, and a timeout gives no part.
    pub fn matches_regardless_of_range(&self) -> bool {
        let aggregation = self.steps.iter().position(|step| matches!(step, Step::Aggregate(_)));
        let (before, rest) = self.steps.split_at(aggregation.unwrap_or(self.steps.len()));
        let selects_by_others = |step: &Step| matches!(step, Step::Limit { .. } | Step::Append(_));
        // The numbers of a group are smaller in a part, so a test of them may pass only there.
        let only_shows = |step: &Step| {
            matches!(step, Step::Set(_) | Step::Fields(_) | Step::Sort(_) | Step::Limit { .. })
        };
        !self.asks_for_requests()
            && !self.steps.iter().any(has_same)
            && !before.iter().any(|step| selects_by_others(step) || has_total(step))
            && rest.iter().skip(1).all(only_shows)
    }

    /// Whether it has `is:request` or `is:failed`.
    pub fn asks_for_requests(&self) -> bool {
        let mut found = self.filter.tests_request();
        for step in &self.steps {
            step.visit(&mut |part| {
                found |= matches!(part, Part::Predicate(predicate) if predicate.tests_request());
                true
            });
        }
        found
    }

    /// Refuses `is:request` and `is:failed`, where records are tested as they arrive.
    pub fn expect_no_requests(&self) -> Result<(), QueryError> {
        if !self.asks_for_requests() {
            return Ok(());
        }
        let position = ["is:request", "is:failed"].iter().filter_map(|term| self.text().find(term));
        Err(self.error(
            position.min().unwrap_or(0),
            "is:request and is:failed need the stored records of a time range: search for them, or \
             use kind:server or is:failure",
        ))
    }

    /// Whether a step decides the order of the rows.
    pub fn sorts(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Sort(_)))
    }

    /// Whether a step adds or replaces fields.
    pub fn sets_fields(&self) -> bool {
        self.set_names().is_none_or(|names| !names.is_empty())
    }

    /// The names of the fields that the steps set; `None` if the text of a record decides them.
    pub fn set_names(&self) -> Option<Vec<&str>> {
        let takes_any_name = |step: &Step| match step {
            Step::Parse { format, .. } => format.names().is_none(),
            _ => false,
        };
        (!self.steps.iter().any(takes_any_name)).then(|| self.written_names())
    }

    /// The names of the fields that the query itself gives to its steps.
    pub fn written_names(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for step in &self.steps {
            match step {
                Step::Set(output) | Step::Expand(output) => names.push(output.name.as_str()),
                Step::Parse { format, .. } => names.extend(format.names().into_iter().flatten()),
                _ => {}
            }
        }
        names
    }

    /// The facet of a name after the steps, given what the name means for stored records.
    pub fn facet_after_steps(
        &self,
        name: &str,
        stored: Result<Facet, String>,
    ) -> Result<Facet, String> {
        let set = Field::Attribute(vec![name.to_owned()]);
        let is_written = self.written_names().contains(&name);
        match stored {
            Ok(Facet::First(fields)) if is_written || self.set_names().is_none() => {
                Ok(Facet::First(std::iter::once(set).chain(fields).collect()))
            }
            _ if is_written => Ok(Facet::First(vec![set])),
            stored => stored,
        }
    }

    /// A predicate that names every stored field that the query needs. A field that `parse` may
    /// have made is not among them.
    pub fn tested_fields(&self) -> Predicate {
        let exists =
            |field: &Field| Predicate::Field { field: field.clone(), test: FieldTest::Exists };
        let mut tests = vec![self.filter.clone()];
        for step in &self.steps {
            step.visit(&mut |part| {
                match part {
                    Part::Predicate(predicate) => tests.push(predicate.clone()),
                    Part::Value(Expression::Stored(field)) => {
                        tests.extend(field.numbers.first().map(exists));
                    }
                    Part::Value(Expression::Call(Function::Coalesce, _)) => return false,
                    Part::Value(_) => {}
                }
                true
            });
        }
        Predicate::And(tests)
    }
}

fn has_same(step: &Step) -> bool {
    step.has_value(|value| {
        matches!(value, Expression::Related(it) if matches!(it.relation, Relation::Same(_)))
    })
}

fn has_total(step: &Step) -> bool {
    step.has_value(|value| matches!(value, Expression::Total(_)))
}
