//! Parses query strings. All values are first read as text, so that the error for an invalid value
//! can contain the name of the parameter.

use std::time::Duration;

use axum::extract::{FromRequestParts, Query};
use axum::http::Uri;
use axum::http::request::Parts;
use needle_query::model::UnixNanos;
use needle_query::{Order, Scope, SearchRequest, Suggest};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use utoipa::IntoParams;

use crate::error::ApiError;
pub(crate) use crate::identity::CurrentTenant;
use crate::settings::WebSettings;
use crate::state::Timeout;

/// The parsed query string. Unknown and repeated parameters are rejected with their names.
pub(crate) struct Parameters<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Parameters<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        read(&parts.uri).map(Parameters)
    }
}

/// The parsed query string of a query: its own parameters and the timeout.
pub(crate) struct QueryWithTimeout<T> {
    pub(crate) parameters: T,
    pub(crate) timeout: Timeout,
}

/// The parameters that all queries have.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct TimeoutParameter {
    /// Maximum time for the response, such as `5s`. After that, the request fails. The server has a
    /// default and a maximum.
    timeout: Option<String>,
    /// Whether a count or a table that times out may answer for a part of its time range, in place
    /// of status 504. `completeness.covered` names that part. False by default.
    #[param(value_type = Option<bool>)]
    allow_partial: Option<String>,
}

/// The time range of a query.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct RangeParameters {
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    pub(super) start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    pub(super) end: Option<String>,
}

/// The parameters of a query without any.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoParameters {}

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for QueryWithTimeout<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        QueryWithTimeout::read(&parts.uri, &[])
    }
}

impl<T: DeserializeOwned> QueryWithTimeout<T> {
    /// Parses a query string that may also have the `shared` parameters.
    pub(super) fn read(uri: &Uri, shared: &[&str]) -> Result<Self, ApiError> {
        let TimeoutParameter { timeout, allow_partial } = read(uri)?;
        let shared = [shared, &["timeout", "allow_partial"]].concat();
        let is_own = |pair: &&str| !shared.contains(&pair.split('=').next().unwrap_or(pair));
        let own: Vec<&str> = uri.query().unwrap_or_default().split('&').filter(is_own).collect();
        let own: Uri = format!("/?{}", own.join("&"))
            .parse()
            .map_err(|error| ApiError::QueryString(format!("{error}")))?;
        let parameters = read(&own).map_err(|error| match error {
            ApiError::QueryString(cause) if cause.contains("unknown field") => {
                ApiError::QueryString(format!("{cause}, or `{}`", shared.join("`, `")))
            }
            other => other,
        })?;
        let timeout = Timeout {
            asked: duration("timeout", timeout)?,
            allows_partial: boolean("allow_partial", allow_partial, false)?,
        };
        Ok(QueryWithTimeout { parameters, timeout })
    }
}

pub(super) fn read<T: DeserializeOwned>(uri: &Uri) -> Result<T, ApiError> {
    let Query(parameters) = Query::try_from_uri(uri).map_err(|rejection| {
        let cause = std::error::Error::source(&rejection)
            .map_or_else(|| rejection.to_string(), ToString::to_string);
        ApiError::QueryString(cause)
    })?;
    Ok(parameters)
}

/// Parameters of a search.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SearchParameters {
    /// The query. An empty one and `*` match everything.
    pub(super) q: Option<String>,
    /// Maximum number of records on a page.
    #[param(value_type = Option<usize>, minimum = 1)]
    pub(super) limit: Option<String>,
    /// `next_cursor` of the previous page.
    pub(super) cursor: Option<String>,
    /// The order by time: `desc`, newest first, is the default.
    #[param(inline, value_type = Option<OrderName>)]
    pub(super) order: Option<String>,
    /// Names of fields, separated by commas. Each entry gets their values in `fields`.
    pub(super) fields: Option<String>,
    /// Whether each record and each span event gets its `row`; `false` by default.
    #[param(value_type = Option<bool>)]
    pub(super) rows: Option<String>,
    /// Whether each record is an OTLP request in JSON, which keeps the type of each value; `false`
    /// by default.
    #[param(value_type = Option<bool>)]
    pub(super) otlp: Option<String>,
    /// How long an empty search tries other queries, to suggest one in `notes`: with `quick` five
    /// times as long as the search took, with `true` up to a second. Without it, they are tried
    /// only among up to 10,000 records. `GET /api/v1/suggestions` does not delay the answer.
    pub(super) suggest: Option<String>,
}

/// The parameter of a route that takes only a query.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct QueryParameter {
    /// The query. An empty one and `*` match everything.
    pub(super) q: Option<String>,
}

/// The order by time, then by record id.
#[derive(utoipa::ToSchema)]
#[schema(rename_all = "snake_case")]
#[expect(dead_code, reason = "describes the parameter; its text is read by `order`")]
pub(crate) enum OrderName {
    /// Oldest first.
    Asc,
    /// Newest first.
    Desc,
}

impl SearchParameters {
    /// The request for the query engine.
    pub(crate) fn request(
        self,
        Scope { query, start, end }: Scope,
        settings: &WebSettings,
    ) -> Result<SearchRequest, ApiError> {
        let limit = number("limit", self.limit, settings.search_limit_max)?
            .unwrap_or(settings.search_limit_default);
        if limit == 0 {
            let hint = "use 1 or more, or /api/v1/count for the number only".to_owned();
            return Err(ApiError::Parameter { name: "limit", value: "0".to_owned(), hint });
        }
        Ok(SearchRequest {
            query,
            start,
            end,
            limit,
            cursor: non_empty(self.cursor),
            order: order(self.order)?,
            suggest: suggest(self.suggest)?,
            only: None,
        })
    }
}

fn suggest(text: Option<String>) -> Result<Suggest, ApiError> {
    match non_empty(text).as_deref() {
        None | Some("false") => Ok(Suggest::Untried),
        Some("quick") => Ok(Suggest::Quick),
        Some("true") => Ok(Suggest::Thorough),
        Some(other) => {
            let hint = "use true, quick or false".to_owned();
            Err(ApiError::Parameter { name: "suggest", value: other.to_owned(), hint })
        }
    }
}

/// Treats an empty parameter like a missing one.
pub(crate) fn non_empty(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

/// The names in a list with commas.
pub(crate) fn names(text: Option<&str>) -> Vec<String> {
    let names = text.unwrap_or_default().split(',').map(str::trim);
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Parses a time.
pub(crate) fn point(
    name: &'static str,
    text: Option<String>,
) -> Result<Option<UnixNanos>, ApiError> {
    let Some(value) = non_empty(text) else { return Ok(None) };
    needle_api::time::parse(&value).map(Some).map_err(|hint| ApiError::Parameter {
        name,
        value,
        hint,
    })
}

/// Parses both ends of a time range, and checks their order.
pub(crate) fn time_range(
    start: Option<String>,
    end: Option<String>,
) -> Result<(Option<UnixNanos>, Option<UnixNanos>), ApiError> {
    let start_text = start.clone().unwrap_or_default();
    let (start, end) = (point("start", start)?, point("end", end)?);
    match (start, end) {
        (Some(from), Some(to)) if from > to => {
            let hint = "it is after `end`: swap the two".to_owned();
            Err(ApiError::Parameter { name: "start", value: start_text, hint })
        }
        range => Ok(range),
    }
}

/// Parses a whole number up to `max`.
pub(crate) fn number(
    name: &'static str,
    text: Option<String>,
    max: usize,
) -> Result<Option<usize>, ApiError> {
    let Some(value) = non_empty(text) else { return Ok(None) };
    match value.parse() {
        Ok(number) if number <= max => Ok(Some(number)),
        _ => {
            let hint = if max == usize::MAX {
                "use a whole number".to_owned()
            } else {
                format!("use a whole number up to {max}")
            };
            Err(ApiError::Parameter { name, value, hint })
        }
    }
}

/// Parses a duration.
fn duration(name: &'static str, text: Option<String>) -> Result<Option<Duration>, ApiError> {
    let read = |value: String| {
        needle_query::duration_of(&value).map_err(|hint| ApiError::Parameter { name, value, hint })
    };
    non_empty(text).map(read).transpose()
}

/// Parses `true` or `false`.
pub(crate) fn boolean(
    name: &'static str,
    text: Option<String>,
    default: bool,
) -> Result<bool, ApiError> {
    match non_empty(text) {
        None => Ok(default),
        Some(value) => value.parse().map_err(|_| ApiError::Parameter {
            name,
            value,
            hint: "use true or false".to_owned(),
        }),
    }
}

fn order(text: Option<String>) -> Result<Order, ApiError> {
    match non_empty(text) {
        None => Ok(Order::default()),
        Some(value) => match value.as_str() {
            "desc" => Ok(Order::Descending),
            "asc" => Ok(Order::Ascending),
            _ => Err(ApiError::Parameter {
                name: "order",
                value,
                hint: "use desc (newest first) or asc".to_owned(),
            }),
        },
    }
}

/// The owner of a board or a saved search. These routes ignore unknown parameters, as released.
#[derive(Debug, serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct RoleParameter {
    /// The role that owns it. By default the tenant, or for a client with a filter its own role.
    pub(crate) role: Option<String>,
}

#[cfg(test)]
mod tests {
    use needle_query::model::Tenant;

    use super::*;
    use axum::http::Request;

    async fn timed<T: DeserializeOwned>(uri: &str) -> Result<QueryWithTimeout<T>, ApiError> {
        let (mut parts, ()) = Request::builder().uri(uri).body(()).unwrap().into_parts();
        QueryWithTimeout::from_request_parts(&mut parts, &()).await
    }

    fn search(uri: &str) -> Result<SearchRequest, String> {
        let settings = WebSettings {
            search_limit_default: 100,
            search_limit_max: 1000,
            ..WebSettings::default()
        };
        let uri = uri.parse().unwrap();
        let request = || {
            let timed = QueryWithTimeout::<SearchParameters>::read(&uri, &["start", "end"])?;
            let RangeParameters { start, end } = read(&uri)?;
            let (start, end) = time_range(start, end)?;
            let query = needle_query::Query::parse(timed.parameters.q.as_deref().unwrap_or(""))?;
            timed.parameters.request(Scope { query, start, end }, &settings)
        };
        request().map_err(|error: ApiError| error.to_string())
    }

    #[test]
    fn by_default_everything_is_searched() {
        for uri in ["/", "/?", "/?q=&start=&end=&limit=&cursor=&order="] {
            let request = search(uri).unwrap();
            assert_eq!(
                (request.query.text(), request.start, request.end),
                ("", None, None),
                "{uri}"
            );
            assert_eq!(
                (request.limit, request.cursor, request.order),
                (100, None, Order::Descending),
                "{uri}"
            );
        }
    }

    #[test]
    fn all_parameters_are_passed_on() {
        let request =
            search("/?q=level%3E%3Dwarn+%22a+b%22&start=5&end=1970-01-01T00:00:01Z&limit=7&cursor=c%2F1&order=asc").unwrap();
        assert_eq!(request.query.text(), "level>=warn \"a b\"");
        assert_eq!(
            (request.start, request.end),
            (Some(UnixNanos(5)), Some(UnixNanos(1_000_000_000)))
        );
        assert_eq!(
            (request.limit, request.cursor.as_deref(), request.order),
            (7, Some("c/1"), Order::Ascending)
        );
    }

    #[test]
    fn an_error_contains_the_name_of_the_parameter() {
        for (uri, message) in [
            ("/?limit=many", "limit is \"many\": use a whole number up to 1000"),
            ("/?limit=1001", "limit is \"1001\": use a whole number up to 1000"),
            ("/?limit=-1", "limit is \"-1\": use a whole number up to 1000"),
            ("/?limit=0", "limit is \"0\": use 1 or more, or /api/v1/count for the number only"),
            (
                "/?timeout=soon",
                "timeout is \"soon\": `soon` is not a duration: write it as 500ms, 1.5s or 2m (ns, \
                 us, ms, s, m, h, d)",
            ),
            ("/?order=up", "order is \"up\": use desc (newest first) or asc"),
            ("/?start=2&end=1", "start is \"2\": it is after `end`: swap the two"),
        ] {
            assert_eq!(search(uri).map(|_| ()), Err(message.to_owned()), "{uri}");
        }
        let error = search("/?end=soon").expect_err("no time");
        assert!(error.starts_with("end is \"soon\": give RFC 3339"), "{error}");
    }

    #[test]
    fn unknown_and_repeated_parameters_are_rejected_with_their_names() {
        let unknown = search("/?limt=5").expect_err("misspelled");
        assert!(unknown.contains("`limt`") && unknown.contains("`limit`"), "{unknown}");
        for (uri, name) in [("/?q=a&q=b", "`q`"), ("/?timeout=1s&q=a&timeout=2s", "`timeout`")] {
            let twice = search(uri).expect_err("twice");
            assert!(twice.contains(name), "{twice}");
        }
    }

    #[tokio::test]
    async fn a_query_can_have_a_timeout() {
        for (uri, expected) in [
            ("/", None),
            ("/?timeout=", None),
            ("/?timeout=5s", Some(5)),
            ("/?timeout=2m", Some(120)),
        ] {
            let timed =
                timed::<NoParameters>(uri).await.unwrap_or_else(|error| panic!("{uri}: {error}"));
            assert_eq!(timed.timeout.asked, expected.map(Duration::from_secs), "{uri}");
        }
    }

    #[tokio::test]
    async fn booleans_are_true_or_false() {
        assert!(boolean("inferred", None, true).unwrap());
        assert!(!boolean("inferred", Some("false".to_owned()), true).unwrap());
        assert!(boolean("inferred", Some("yes".to_owned()), true).is_err());
    }

    #[tokio::test]
    async fn a_request_needs_the_tenant_of_the_authentication_layer() {
        let (mut parts, ()) = Request::builder().uri("/").body(()).unwrap().into_parts();
        assert!(matches!(
            CurrentTenant::from_request_parts(&mut parts, &()).await,
            Err(ApiError::NoTenant)
        ));
        parts.extensions.insert(Tenant::new("acme").unwrap());
        let CurrentTenant(tenant) = CurrentTenant::from_request_parts(&mut parts, &())
            .await
            .map_err(|error| error.to_string())
            .unwrap();
        assert_eq!(tenant.as_str(), "acme");
    }
}
