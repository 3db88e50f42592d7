//! Implements `POST /api/v1/admin/flush`.

use axum::http::HeaderMap;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::{Parameters, boolean};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a flush.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FlushParameters {
    /// Whether to merge shards afterwards, until no merge is due; `false` by default.
    #[param(value_type = Option<bool>)]
    merge: Option<String>,
}

/// The result of a flush.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FlushAnswer {
    /// Whether the records in memory were flushed.
    flushed: bool,
    /// Whether shards were merged.
    merged: bool,
}

/// Flushes the records in memory to shards. The response is sent when this is finished.
#[utoipa::path(
    post,
    path = "/api/v1/admin/flush",
    tag = "operation",
    params(FlushParameters),
    responses(
        (status = 200, description = "The flush is finished", body = FlushAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody),
        (status = 403, description = "The request comes from another website", body = ErrorBody)
    )
)]
pub(crate) async fn flush(
    web: Web,
    headers: HeaderMap,
    Parameters(parameters): Parameters<FlushParameters>,
) -> Result<Response, ApiError> {
    refuse_cross_site(&headers)?;
    let merge = boolean("merge", parameters.merge, false)?;
    web.engine().flush(merge).await?;
    Ok(response::json(move || FlushAnswer { flushed: true, merged: merge }).await)
}

/// Rejects requests that another website sends through a browser. Any page in a browser on this
/// machine can send a plain POST request here. Browsers add the origin of such a request (Fetch
/// Metadata, `Sec-Fetch-Site`), while other programs do not send this header.
pub(crate) fn refuse_cross_site(headers: &HeaderMap) -> Result<(), ApiError> {
    match headers.get("sec-fetch-site").map(|site| site.as_bytes()) {
        None | Some(b"same-origin" | b"none") => Ok(()),
        Some(_) => Err(ApiError::CrossSite),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderValue;

    #[test]
    fn requests_of_other_websites_are_rejected() {
        let from = |site| {
            HeaderMap::from_iter([(
                "sec-fetch-site".parse().unwrap(),
                HeaderValue::from_static(site),
            )])
        };
        assert!(refuse_cross_site(&HeaderMap::new()).is_ok());
        assert!(refuse_cross_site(&from("same-origin")).is_ok());
        for site in ["cross-site", "same-site"] {
            assert!(matches!(refuse_cross_site(&from(site)), Err(ApiError::CrossSite)), "{site}");
        }
    }
}
