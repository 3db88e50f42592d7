//! Implements `GET /api/v1/compare`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty, number, time_range,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a comparison.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct CompareParameters {
    /// The query for the selected records.
    #[param(required, example = "status:error")]
    q: Option<String>,
    /// The query for the baseline. By default, it consists of all other records in the time range.
    baseline: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Maximum number of fields: 20 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// The differences between the selected records and the baseline.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct CompareAnswer {
    /// The fields, most different first.
    fields: Vec<FieldDifference>,
    /// Number of all fields that differ, including those beyond the limit.
    total: usize,
    /// Number of selected records.
    selected_total: u64,
    /// Number of records in the baseline.
    baseline_total: u64,
    /// Fields that were not compared.
    skipped: Vec<SkippedField>,
    /// Whether some fields are missing because there are too many.
    more: bool,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// A field whose values have different shares in the two sets.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct FieldDifference {
    /// The name of the field in queries.
    field: String,
    /// The most different values, up to ten.
    values: Vec<ValueDifference>,
    /// The largest absolute score of its values.
    score: f64,
}

/// The frequency of a value in both sets. All counts are exact.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ValueDifference {
    /// The value as text, or null for records without the field.
    #[schema(required)]
    value: Option<String>,
    /// Number of selected records with the value.
    selected: u64,
    /// Number of selected records with the field, or of all selected records if `value` is null.
    selected_total: u64,
    /// Number of baseline records with the value.
    baseline: u64,
    /// Number of baseline records with the field, or of all baseline records if `value` is null.
    baseline_total: u64,
    /// The statistically certain difference of the two shares (at 99.9 %), from -1 to 1. It is
    /// positive if the value is more frequent in the selected records.
    score: f64,
}

/// A field that was not compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct SkippedField {
    /// The name of the field in queries.
    field: String,
    /// The reason, as text.
    reason: String,
}

/// Finds the fields and values that differ most between the selected records and the baseline.
#[utoipa::path(
    get,
    path = "/api/v1/compare",
    tag = "fields",
    params(CompareParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Differences", body = CompareAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn compare(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<CompareParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("compare", parameters.q.as_deref()).await?;
    let baseline = match non_empty(parameters.baseline.clone()) {
        Some(text) => Some(web.parse("compare", Some(&text)).await?),
        None => None,
    };
    let request = parameters.request(query, baseline)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.compare(&tenant, request)).await?;
    Ok(response::json(move || CompareAnswer::from(answer)).await)
}

impl CompareParameters {
    fn request(
        self,
        query: query::Query,
        baseline: Option<query::Query>,
    ) -> Result<query::CompareRequest, ApiError> {
        let (start, end) = time_range(self.start, self.end)?;
        let limit = number("limit", self.limit, usize::MAX)?;
        Ok(query::CompareRequest { query, baseline, start, end, limit })
    }
}

impl From<query::CompareAnswer> for CompareAnswer {
    fn from(answer: query::CompareAnswer) -> CompareAnswer {
        let query::CompareAnswer {
            skipped,
            fields,
            total,
            selected_total,
            baseline_total,
            more,
            notes,
            completeness,
        } = answer;
        let skipped = skipped
            .into_iter()
            .map(|query::SkippedField { field, reason }| SkippedField { field, reason });
        CompareAnswer {
            fields: fields.into_iter().map(FieldDifference::from).collect(),
            total,
            selected_total,
            baseline_total,
            skipped: skipped.collect(),
            more,
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::FieldDifference> for FieldDifference {
    fn from(difference: query::FieldDifference) -> FieldDifference {
        let query::FieldDifference { values, field, score } = difference;
        let values = values.into_iter().map(ValueDifference::from).collect();
        FieldDifference { field, values, score }
    }
}

impl From<query::ValueDifference> for ValueDifference {
    fn from(difference: query::ValueDifference) -> ValueDifference {
        let query::ValueDifference {
            value,
            selected,
            selected_total,
            baseline,
            baseline_total,
            score,
        } = difference;
        ValueDifference { value, selected, selected_total, baseline, baseline_total, score }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model::UnixNanos;
    use serde_json::json;

    #[test]
    fn a_value_has_counts_for_both_sets() {
        let value = query::ValueDifference {
            value: None,
            selected: 1,
            selected_total: 2,
            baseline: 3,
            baseline_total: 4,
            score: -0.5,
        };
        let difference =
            query::FieldDifference { field: "zone".to_owned(), values: vec![value], score: 0.5 };
        let values = json!([{"value": null, "selected": 1, "selected_total": 2, "baseline": 3,
            "baseline_total": 4, "score": -0.5}]);
        assert_eq!(
            serde_json::to_value(FieldDifference::from(difference)).unwrap(),
            json!({"field": "zone", "values": values, "score": 0.5})
        );
    }

    #[test]
    fn all_parameters_are_passed_on() {
        let text = |text: &str| Some(text.to_owned());
        let parsed = |text| query::Query::parse(text).unwrap();
        let parameters = CompareParameters {
            q: text("a"),
            baseline: text("b"),
            start: text("5"),
            end: text("9"),
            limit: text("3"),
        };
        let request = parameters.request(parsed("a"), Some(parsed("b"))).unwrap();
        assert_eq!(
            (
                request.query.text(),
                request.baseline.as_ref().map(query::Query::text),
                request.limit
            ),
            ("a", Some("b"), Some(3))
        );
        assert_eq!((request.start, request.end), (Some(UnixNanos(5)), Some(UnixNanos(9))));
    }
}
