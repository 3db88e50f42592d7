//! Serializes tables: as JSON, or as a file in the format that the `accept` header selects.

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use bytes::BufMut as _;
use needle_api::record::AnyValue;
use needle_api::{Completeness, name_of};
use needle_query as query;
use query::Cell;
use serde::ser::SerializeSeq;
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::response::blocking;
use crate::error::ApiError;

/// A table.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TableAnswer {
    /// The name and type of each column.
    columns: Vec<TableColumn>,
    /// The rows, with a cell for each column. A cell without a value is null.
    #[schema(value_type = Vec<Vec<AnyValue>>)]
    rows: Rows,
    /// Which data was searched.
    completeness: Completeness,
    /// False if `approximate` let its percentiles come from sketches. Absent if they are exact.
    #[serde(skip_serializing_if = "Option::is_none")]
    percentiles_exact: Option<bool>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    notes: needle_api::Notes,
}

/// A column of a table.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TableColumn {
    /// The name in the query or statement.
    name: String,
    /// `string`, `int`, `uint`, `double`, `bool`, `timestamp`, `duration` (nanoseconds), `json`,
    /// `list`, or the name of another Arrow type, whose values are text.
    r#type: String,
}

#[derive(Debug)]
struct Rows(query::Table);

/// The format of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResponseFormat {
    Json,
    Csv,
    Arrow,
    Parquet,
}

const FORMS: [(&str, ResponseFormat); 4] = [
    ("application/json", ResponseFormat::Json),
    ("text/csv", ResponseFormat::Csv),
    ("application/vnd.apache.arrow.stream", ResponseFormat::Arrow),
    ("application/vnd.apache.parquet", ResponseFormat::Parquet),
];

impl ResponseFormat {
    /// The first supported format in the `accept` header, or JSON if any is accepted.
    pub(crate) fn of(headers: &HeaderMap) -> Result<ResponseFormat, ApiError> {
        let accepted = headers
            .get_all(header::ACCEPT)
            .iter()
            .filter_map(|value| value.to_str().ok())
            .collect::<Vec<_>>()
            .join(",");
        let mut wanted = accepted
            .split(',')
            .map(|range| range.split(';').next().unwrap_or("").trim())
            .filter(|range| !range.is_empty());
        let form = |range: &str| match range {
            "*/*" | "application/*" => Some(ResponseFormat::Json),
            "text/*" => Some(ResponseFormat::Csv),
            _ => FORMS
                .into_iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(range))
                .map(|(_, form)| form),
        };
        match wanted.clone().next() {
            None => Ok(ResponseFormat::Json),
            Some(_) => wanted.find_map(form).ok_or(ApiError::Accept { accepted }),
        }
    }

    fn content_type(self) -> HeaderValue {
        let (name, _) =
            FORMS.into_iter().find(|(_, form)| *form == self).expect("every form has a name");
        HeaderValue::from_static(name)
    }
}

/// Says whether the result is complete, for formats that cannot contain this.
pub(in crate::api) const COMPLETENESS: HeaderName = HeaderName::from_static("needle-completeness");

/// Serializes a table in a format. This happens on a blocking thread, because a large table would
/// delay other requests.
pub(crate) async fn answer(
    table: query::Table,
    form: ResponseFormat,
    bytes_max: usize,
) -> Result<Response, ApiError> {
    let completeness = HeaderValue::try_from(name_of(table.completeness.state));
    let completeness = completeness.expect("the name of a state is a word");
    let written = blocking(move || match form {
        ResponseFormat::Json => json(&TableAnswer::from(table), bytes_max),
        ResponseFormat::Csv => table.csv(),
        ResponseFormat::Arrow => table.arrow_stream(),
        ResponseFormat::Parquet => table.parquet(),
    });
    let headers = [(header::CONTENT_TYPE, form.content_type()), (COMPLETENESS, completeness)];
    Ok((headers, written.await?).into_response())
}

/// Serializes a table. Escapes can make its JSON six times as large as its texts.
fn json(table: &TableAnswer, bytes_max: usize) -> Result<Vec<u8>, query::QueryError> {
    let mut writer = Vec::new().limit(bytes_max).writer();
    serde_json::to_writer(&mut writer, table).map_err(|_| {
        query::QueryError::TooLarge(
            "the response needs more memory than one query may have (--memory-limit): ask for fewer \
             rows, or for Arrow or Parquet"
                .to_owned(),
        )
    })?;
    Ok(writer.into_inner().into_inner())
}

impl From<query::Table> for TableAnswer {
    fn from(table: query::Table) -> TableAnswer {
        let columns = table
            .columns
            .iter()
            .map(|column| TableColumn { name: column.name.clone(), r#type: column.kind.clone() });
        let (completeness, notes) = (table.completeness.clone(), table.notes.clone());
        let (columns, percentiles_exact) =
            (columns.collect(), (!table.percentiles_exact).then_some(false));
        TableAnswer { columns, completeness, percentiles_exact, notes, rows: Rows(table) }
    }
}

impl Serialize for Rows {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut rows = serializer.serialize_seq(Some(self.0.len()))?;
        for row in self.0.rows() {
            rows.serialize_element(&row.iter().map(Json).collect::<Vec<_>>())?;
        }
        rows.end()
    }
}

struct Json<'a>(&'a Cell<'a>);

impl Serialize for Json<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Cell::Null => serializer.serialize_unit(),
            Cell::Bool(boolean) => serializer.serialize_bool(*boolean),
            Cell::Int(number) => serializer.serialize_i64(*number),
            Cell::UInt(number) => serializer.serialize_u64(*number),
            Cell::Double(number) if number.is_finite() => serializer.serialize_f64(*number),
            // The names of the protobuf JSON mapping, as in attributes.
            Cell::Double(number) if number.is_nan() => serializer.serialize_str("NaN"),
            Cell::Double(number) => {
                serializer.serialize_str(if *number > 0.0 { "Infinity" } else { "-Infinity" })
            }
            Cell::Text(text) => serializer.serialize_str(text),
            Cell::Json(json) => match serde_json::from_str::<&RawValue>(json) {
                Ok(value) => value.serialize(serializer),
                Err(_) => serializer.serialize_str(json),
            },
            Cell::Time(nanos) => match jiff::Timestamp::from_nanosecond(i128::from(*nanos)) {
                Ok(time) => serializer.collect_str(&format_args!("{time:.9}")),
                Err(_) => serializer.serialize_i64(*nanos),
            },
            Cell::List(cells) => serializer.collect_seq(cells.iter().map(Json)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(cell: &Cell<'_>) -> String {
        serde_json::to_string(&Json(cell)).unwrap()
    }

    #[test]
    fn cells_are_json() {
        assert_eq!(written(&Cell::Null), "null");
        assert_eq!(written(&Cell::Int(i64::MIN)), "-9223372036854775808");
        assert_eq!(written(&Cell::UInt(u64::MAX)), "18446744073709551615");
        assert_eq!(written(&Cell::Double(0.5)), "0.5");
        assert_eq!(written(&Cell::Double(f64::NAN)), "\"NaN\"");
        assert_eq!(written(&Cell::Double(f64::NEG_INFINITY)), "\"-Infinity\"");
        assert_eq!(
            written(&Cell::Time(1_772_334_000_120_000_000)),
            "\"2026-03-01T03:00:00.120000000Z\""
        );
        assert_eq!(written(&Cell::Time(-1)), "\"1969-12-31T23:59:59.999999999Z\"");
        assert_eq!(written(&Cell::Json(r#"{"code":500}"#)), r#"{"code":500}"#);
        assert_eq!(written(&Cell::Json("no json")), "\"no json\"");
        assert_eq!(written(&Cell::List(vec![Cell::Text("a".into()), Cell::Null])), "[\"a\",null]");
    }

    #[test]
    fn the_accept_header_selects_the_format() {
        let form = |accept: &'static str| {
            let headers =
                HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static(accept))]);
            ResponseFormat::of(&headers).map_err(|error| error.to_string())
        };
        assert_eq!(ResponseFormat::of(&HeaderMap::new()).unwrap(), ResponseFormat::Json);
        assert_eq!(form("*/*"), Ok(ResponseFormat::Json));
        assert_eq!(form("text/csv; charset=utf-8"), Ok(ResponseFormat::Csv));
        assert_eq!(
            form("image/png, application/vnd.apache.arrow.stream"),
            Ok(ResponseFormat::Arrow)
        );
        assert_eq!(form("application/vnd.apache.parquet;q=0.9"), Ok(ResponseFormat::Parquet));
        let error = form("image/png").unwrap_err();
        assert!(error.contains("image/png") && error.contains("text/csv"), "{error}");
    }
}
