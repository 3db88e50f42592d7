//! Compares two sets of records, and finds the values whose shares differ most.
//!
//! The score of a value is the smallest difference of its two shares that is statistically certain:
//! the end nearest to 0 of the confidence interval for the difference of two proportions, or 0 if
//! the interval contains 0 (Newcombe, Statistics in Medicine 17 (1998), 873-890, method 10). So a
//! large difference among few records does not come before a smaller one among many.

use std::collections::BTreeMap;

use needle_storage::model::conventions::{
    EXCEPTION_MESSAGE, EXCEPTION_TYPE, OUTCOME, PATH, STACK_TRACE, STATUS, VERSION, duration_keys,
};
use needle_storage::predicate::{Field, Predicate};
use needle_storage::{
    ComparedField, ComparedPlace, FieldComparison, SelectedAndBaseline, SkipReason,
};

use super::fields::{attribute_name, column_name, resource_name};
use super::histogram::at_most;
use crate::error::QueryError;
use crate::language::{is_beside_status, is_on_status_of_logs};
use crate::limits::{COMPARE_FIELDS, COMPARE_FIELDS_MAX, COMPARE_VALUES};
use crate::output::completeness::completeness;
use crate::response::{
    CompareAnswer, CompareRequest, FieldDifference, Notes, SkippedField, ValueDifference,
};
use crate::services::requests;

/// Half the width of the confidence interval, in standard deviations. One value in a thousand
/// differs by this much by chance, and many values are compared.
const CONFIDENCE_DEVIATIONS: f64 = 3.29;
/// A field is nearly unique if, on average, fewer records than this share a value, and it has more
/// than `UNIQUE_VALUES_MIN` values.
const RECORDS_PER_VALUE_MIN: u64 = 2;
const UNIQUE_VALUES_MIN: usize = 10;

/// The comparison that a request describes.
pub(crate) struct ComparePlan {
    limit: usize,
    /// Fields that occur in the queries.
    queried: Vec<Field>,
    queries_signal: bool,
}

impl ComparePlan {
    pub(crate) fn of(request: &CompareRequest) -> Result<ComparePlan, QueryError> {
        request.query.expect_records()?;
        if matches!(request.query.filter, Predicate::All) && !request.query.has_steps() {
            return Err(QueryError::Parameter(
                "q selects every record: use a query that selects the records to compare with the \
                 rest"
                    .to_owned(),
            ));
        }
        let limit = at_most("limit", request.limit.unwrap_or(COMPARE_FIELDS), COMPARE_FIELDS_MAX)?;
        let mut plan = ComparePlan { limit, queried: Vec::new(), queries_signal: false };
        for query in std::iter::once(&request.query).chain(&request.baseline) {
            plan.note(&query.tested_fields());
        }
        Ok(plan)
    }

    /// Collects the fields of a query. It is no surprise that their values differ.
    fn note(&mut self, predicate: &Predicate) {
        match predicate {
            // The status codes of spans say why they failed.
            _ if is_on_status_of_logs(predicate) || is_beside_status(predicate) => {}
            // The method and the path of an access line may tell failed requests from the others.
            _ if requests::is_resolved(predicate) => self.queried.push(Field::Status),
            Predicate::IsRequest { failed: true } => {
                self.queried.extend([Field::Status, Field::StatusMessage, Field::Severity]);
            }
            Predicate::And(inner) | Predicate::Or(inner) => {
                inner.iter().for_each(|predicate| self.note(predicate));
            }
            Predicate::Not(inner) => self.note(inner),
            Predicate::HasFailedResponse => self.queried.push(Field::Status),
            Predicate::Signal(_) => self.queries_signal = true,
            // Only a failed span has a status message.
            Predicate::Field { field: Field::Status, .. } => {
                self.queried.extend([Field::Status, Field::StatusMessage]);
            }
            Predicate::Field { field, .. } => self.queried.push(field.clone()),
            Predicate::All
            | Predicate::Text(_)
            | Predicate::AnyValue(_)
            | Predicate::Id(_)
            | Predicate::HasId(_)
            | Predicate::HasResource
            | Predicate::IsRoot
            | Predicate::IsRequest { .. }
            | Predicate::Among(_)
            | Predicate::HasException => {}
        }
    }

    fn queries(&self, place: &ComparedPlace) -> bool {
        match place {
            ComparedPlace::Signal => self.queries_signal,
            ComparedPlace::Path => {
                self.queried.iter().filter_map(Field::keys).flatten().any(|key| PATH.has(key))
            }
            ComparedPlace::Column(name) => {
                Field::of_column(name).is_some_and(|field| self.queried.contains(&field))
            }
            ComparedPlace::Attribute(key) => self.queried.iter().any(|field| match field {
                Field::Any(keys) | Field::Anywhere(keys) | Field::Attribute(keys) => {
                    keys.contains(key)
                }
                Field::Duration => duration_keys().any(|stated| stated == key),
                _ => false,
            }),
            ComparedPlace::Resource(key) => self.queried.iter().any(|field| match field {
                Field::Any(keys) | Field::Anywhere(keys) | Field::Resource(keys) => {
                    keys.contains(key)
                }
                _ => false,
            }),
        }
    }

    /// Whether the query tests the status, and an attribute says how a request ended.
    fn is_outcome(&self, place: &ComparedPlace) -> bool {
        let ComparedPlace::Attribute(key) = place else { return false };
        let conventions = [STATUS, OUTCOME, EXCEPTION_TYPE, EXCEPTION_MESSAGE, STACK_TRACE];
        self.queried.contains(&Field::Status) && conventions.iter().any(|it| it.has(key))
    }

    /// The response for the counted values.
    pub(crate) fn answer(&self, compared: FieldComparison) -> CompareAnswer {
        let FieldComparison { fields: all, records, more, coverage } = compared;
        let (mut fields, mut skipped) = (Vec::new(), Vec::new());
        for (place, counted) in shown_fields(&all) {
            let field =
                name(place, |key| all.contains_key(&ComparedPlace::Attribute(key.to_owned())));
            let difference = match reason_to_skip(counted).filter(|_| !self.queries(place)) {
                None if self.queries(place) => Err("the query filters by it".to_owned()),
                Some(reason) => Err(reason),
                None => difference(&field, counted, records)
                    .ok_or_else(|| "the difference may be chance".to_owned()),
            };
            match difference {
                Ok(it) => fields.push(FieldDifference { is_outcome: self.is_outcome(place), ..it }),
                Err(reason) => {
                    let nearly_unique = !self.queries(place) && is_nearly_unique(counted);
                    skipped.push(SkippedField { field, reason, nearly_unique });
                }
            }
        }
        fields.sort_by(|one, other| {
            other
                .score
                .total_cmp(&one.score)
                .then_with(|| order_of_tie(one).cmp(&order_of_tie(other)))
        });
        let total = fields.len();
        fields.truncate(self.limit);
        skipped.sort_by(|one, other| {
            one.reason.cmp(&other.reason).then_with(|| one.field.cmp(&other.field))
        });
        let [selected_total, baseline_total] = records;
        CompareAnswer {
            fields,
            total,
            selected_total,
            baseline_total,
            skipped,
            more,
            notes: Notes::default(),
            completeness: completeness(&coverage),
        }
    }
}

/// Among fields with the same score the version comes first. A release also changes the ids of the
/// process and of the instance.
fn order_of_tie(difference: &FieldDifference) -> (bool, &str) {
    (!VERSION.has(difference.field.trim_start_matches("resource.")), &difference.field)
}

/// The attributes whose values differ, of records and of resources, among those with a wanted key.
pub(crate) fn differences_in_attributes(
    compared: &FieldComparison,
    is_wanted: &dyn Fn(&str) -> bool,
) -> Vec<FieldDifference> {
    let FieldComparison { fields, records, .. } = compared;
    let is_attribute = |key: &str| fields.contains_key(&ComparedPlace::Attribute(key.to_owned()));
    let is_compared = |place: &ComparedPlace| match place {
        ComparedPlace::Attribute(key) | ComparedPlace::Resource(key) => {
            is_wanted(key) && duration_keys().all(|duration| duration != key)
        }
        ComparedPlace::Path => is_wanted("path"),
        ComparedPlace::Signal | ComparedPlace::Column(_) => false,
    };
    let counted =
        shown_fields(fields).filter(|(place, it)| is_compared(place) && it.skip_reason.is_none());
    counted.filter_map(|(place, it)| difference(&name(place, is_attribute), it, *records)).collect()
}

/// Lists the fields of an answer. If paths have queries, `path` without them takes the place of the
/// attribute `path`. Otherwise it would only repeat the attributes.
fn shown_fields(
    all: &BTreeMap<ComparedPlace, ComparedField>,
) -> impl Iterator<Item = (&ComparedPlace, &ComparedField)> {
    let has_few_paths = all.get(&ComparedPlace::Path).is_some_and(|it| it.skip_reason.is_none());
    let mut attributes =
        PATH.keys().filter_map(|key| all.get(&ComparedPlace::Attribute(key.into())));
    let has_queries = has_few_paths
        && attributes
            .any(|it| it.skip_reason.is_some() || it.values.keys().any(|it| it.contains('?')));
    let hidden =
        if has_queries { ComparedPlace::Attribute("path".into()) } else { ComparedPlace::Path };
    all.iter().filter(move |(place, _)| **place != hidden)
}

/// The name of the field in a query.
fn name(place: &ComparedPlace, is_attribute: impl Fn(&str) -> bool) -> String {
    match place {
        ComparedPlace::Signal => "kind".to_owned(),
        ComparedPlace::Path => "path".to_owned(),
        ComparedPlace::Column(column) => column_name(column).unwrap_or(column).to_owned(),
        ComparedPlace::Attribute(key) => attribute_name(key),
        ComparedPlace::Resource(key) => resource_name(key, is_attribute(key)),
    }
}

/// The reason why the values of a field cannot be compared, if there is one.
fn reason_to_skip(field: &ComparedField) -> Option<String> {
    let (values, records) = (field.values.len(), field.present.iter().sum::<u64>());
    match field.skip_reason {
        Some(SkipReason::Ids) => Some("it contains request ids".to_owned()),
        Some(SkipReason::TooMany) => {
            Some(format!("it has too many values to compare, on {records} records"))
        }
        None if is_nearly_unique(field) => {
            Some(format!("it is nearly unique: {values} values on {records} records"))
        }
        None => None,
    }
}

fn is_nearly_unique(field: &ComparedField) -> bool {
    let values = field.values.len();
    field.skip_reason.is_none()
        && values > UNIQUE_VALUES_MIN
        && values as u64 * RECORDS_PER_VALUE_MIN > field.present.iter().sum::<u64>()
}

/// The values of a field whose shares differ, most different first, or `None` if no share differs.
fn difference(
    name: &str,
    field: &ComparedField,
    records: SelectedAndBaseline,
) -> Option<FieldDifference> {
    let value = |value: Option<&String>,
                 [selected, baseline]: SelectedAndBaseline,
                 [selected_total, baseline_total]: SelectedAndBaseline| {
        let score = certain_difference([selected, baseline], [selected_total, baseline_total]);
        ValueDifference {
            value: value.cloned(),
            selected,
            selected_total,
            baseline,
            baseline_total,
            score,
        }
    };
    // A value is counted relative to the records with the field, and the absence of the field
    // relative to all records.
    let absent = [records[0] - field.present[0], records[1] - field.present[1]];
    let mut values: Vec<ValueDifference> = field
        .values
        .iter()
        .map(|(text, counts)| value(Some(text), *counts, field.present))
        .collect();
    values.extend((absent != [0, 0]).then(|| value(None, absent, records)));
    let order = |one: &ValueDifference, other: &ValueDifference| {
        let certain = other.score.abs().total_cmp(&one.score.abs());
        certain
            .then_with(|| other.selected.cmp(&one.selected))
            .then_with(|| one.value.cmp(&other.value))
    };
    values.sort_by(order);
    let score = values.first().map_or(0.0, |most| most.score.abs());
    values.truncate(COMPARE_VALUES);
    (score > 0.0).then(|| FieldDifference {
        field: name.to_owned(),
        values,
        score,
        is_outcome: false,
    })
}

/// The certain difference of two shares, from -1 to 1, or 0 if they may be equal.
fn certain_difference(counts: SelectedAndBaseline, totals: SelectedAndBaseline) -> f64 {
    if totals.contains(&0) {
        return 0.0;
    }
    let [(one, one_low, one_high), (other, other_low, other_high)] =
        [0, 1].map(|side| share(counts[side], totals[side]));
    let low = one - other - ((one - one_low).powi(2) + (other_high - other).powi(2)).sqrt();
    let high = one - other + ((one_high - one).powi(2) + (other - other_low).powi(2)).sqrt();
    if low > 0.0 {
        low
    } else if high < 0.0 {
        high
    } else {
        0.0
    }
}

/// A share and its confidence interval (Wilson, Journal of the American Statistical Association 22
/// (1927), 209-212).
fn share(count: u64, total: u64) -> (f64, f64, f64) {
    let (count, total, square) =
        (count as f64, total as f64, CONFIDENCE_DEVIATIONS * CONFIDENCE_DEVIATIONS);
    let share = count / total;
    let middle = share + square / (2.0 * total);
    let half = CONFIDENCE_DEVIATIONS
        * (share * (1.0 - share) / total + square / (4.0 * total * total)).sqrt();
    let scale = 1.0 + square / total;
    (share, ((middle - half) / scale).max(0.0), ((middle + half) / scale).min(1.0))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use needle_storage::model::column;

    use super::*;

    fn field(
        present: SelectedAndBaseline,
        values: &[(&str, SelectedAndBaseline)],
        skip_reason: Option<SkipReason>,
    ) -> ComparedField {
        let values = values.iter().map(|(value, counts)| ((*value).to_owned(), *counts)).collect();
        ComparedField { present, values, skip_reason, ..ComparedField::default() }
    }

    fn request(query: &str) -> CompareRequest {
        CompareRequest { query: crate::Query::parse(query).unwrap(), ..CompareRequest::default() }
    }

    #[test]
    fn the_interval_matches_the_example_of_the_paper() {
        // Newcombe's example (a), 56/70 and 48/80, at 95 %: 0.0524 to 0.3339. The interval here is
        // wider, because it is for 99.9 %.
        let score = certain_difference([56, 48], [70, 80]);
        assert_eq!(score, 0.0, "the shares may be equal at 99.9 %");
        let many = certain_difference([5_600, 4_800], [7_000, 8_000]);
        assert!((0.17..0.2).contains(&many), "{many}");
        assert!(
            (certain_difference([4_800, 5_600], [8_000, 7_000]) + many).abs() < 1e-12,
            "the difference is symmetric"
        );
        assert_eq!(certain_difference([1, 0], [1, 0]), 0.0);
        assert!(certain_difference([3, 0], [3, 1_000]) > certain_difference([3, 0], [300, 1_000]));
    }

    proptest::proptest! {
        #[test]
        fn the_certain_difference_is_never_larger_than_the_measured_one(selected in 0..200_u64,
            more in 0..200_u64, baseline in 0..200_u64, others in 0..200_u64) {
            let (counts, totals) = ([selected, baseline], [selected + more, baseline + others]);
            let score = certain_difference(counts, totals);
            if totals.contains(&0) {
                proptest::prop_assert_eq!(score, 0.0);
            } else {
                let seen = selected as f64 / totals[0] as f64 - baseline as f64 / totals[1] as f64;
                proptest::prop_assert!(score.abs() <= seen.abs() && score * seen >= 0.0, "{} of {}",
                    score, seen);
            }
        }
    }

    #[test]
    fn the_most_different_fields_come_first_and_skipped_ones_have_a_reason() {
        let attribute = |key: &str| ComparedPlace::Attribute(key.to_owned());
        let numbers: Vec<(String, SelectedAndBaseline)> =
            (0..60).map(|number| (number.to_string(), [1, 0])).collect();
        let numbers: Vec<(&str, SelectedAndBaseline)> =
            numbers.iter().map(|(text, counts)| (text.as_str(), *counts)).collect();
        let fields = BTreeMap::from([
            (
                ComparedPlace::Column(column::STATUS_CODE),
                field([100, 900], &[("error", [100, 0]), ("ok", [0, 900])], None),
            ),
            (
                ComparedPlace::Column(column::SERVICE_NAME),
                field([100, 900], &[("cart", [60, 450]), ("web", [40, 450])], None),
            ),
            (attribute("zone"), field([90, 300], &[("a", [85, 20]), ("b", [5, 280])], None)),
            (
                attribute("route"),
                field([100, 900], &[("/cart", [100, 300]), ("/", [0, 600])], None),
            ),
            (attribute("customer"), field([60, 0], &numbers, None)),
            (attribute("size"), field([100, 900], &[], Some(SkipReason::TooMany))),
            (attribute("code"), field([9, 9], &[], Some(SkipReason::Ids))),
            (ComparedPlace::Resource("zone".to_owned()), field([50, 0], &[("x", [50, 0])], None)),
        ]);
        let plan = ComparePlan::of(&request("status:error")).expect("a plan");
        let answer = plan.answer(FieldComparison {
            fields,
            records: [100, 900],
            ..FieldComparison::default()
        });
        let names: Vec<&str> = answer.fields.iter().map(|field| field.field.as_str()).collect();
        assert_eq!(names, ["zone", "route", "resource.zone"]);
        let zone = &answer.fields[0];
        let seen: Vec<_> = zone
            .values
            .iter()
            .map(|value| (value.value.as_deref(), value.selected, value.baseline_total))
            .collect();
        assert_eq!(seen, [(Some("a"), 85, 300), (Some("b"), 5, 300), (None, 10, 900)]);
        assert!(
            zone.values[0].score > 0.7
                && zone.values[1].score < -0.7
                && zone.values[2].score < -0.3,
            "{zone:?}"
        );
        let skipped: Vec<(&str, &str)> = answer
            .skipped
            .iter()
            .map(|skipped| (skipped.field.as_str(), skipped.reason.as_str()))
            .collect();
        assert_eq!(
            skipped,
            [
                ("code", "it contains request ids"),
                ("size", "it has too many values to compare, on 1000 records"),
                ("customer", "it is nearly unique: 60 values on 60 records"),
                ("service", "the difference may be chance"),
                ("status", "the query filters by it"),
            ]
        );
        assert_eq!((answer.selected_total, answer.baseline_total, answer.total), (100, 900, 3));
    }

    #[test]
    fn the_fields_of_both_queries_are_skipped() {
        let plan = ComparePlan::of(&CompareRequest {
            baseline: Some(request("-env:a kind:span").query),
            ..request("(level:warn OR x) http.route:/a")
        });
        let plan = plan.expect("a plan");
        assert!(
            plan.queries(&ComparedPlace::Signal)
                && plan.queries(&ComparedPlace::Column(column::SEVERITY_NUMBER))
        );
        assert!(plan.queries(&ComparedPlace::Attribute("http.route".to_owned())));
        assert!(plan.queries(&ComparedPlace::Resource("deployment.environment.name".to_owned())));
        assert!(!plan.queries(&ComparedPlace::Column(column::NAME)));
    }

    #[test]
    fn the_message_of_a_status_goes_with_the_status() {
        let plan = ComparePlan::of(&request("has:error")).expect("a plan");
        assert!(plan.queries(&ComparedPlace::Column(column::STATUS_MESSAGE)));
    }

    #[test]
    fn invalid_parameters_are_rejected() {
        let refused = |request: CompareRequest| {
            ComparePlan::of(&request).map(|_| ()).expect_err("refused").to_string()
        };
        assert!(refused(request("*")).contains("selects every record"));
        assert!(refused(CompareRequest { limit: Some(0), ..request("a") }).contains("1 or more"));
    }
}
