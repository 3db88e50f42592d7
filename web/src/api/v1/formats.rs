//! Implements `/api/v1/formats` and `POST /api/v1/formats/preview`.

use std::sync::Arc;

use axum::body::Bytes;
use axum::response::Response;
use needle_api::{FormatPreview, FormatsAnswer};
use needle_query::model::Record;
use needle_query::{Order, SearchRequest};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use utoipa::ToSchema;

use super::parameters::{
    CurrentTenant, NoParameters, Parameters, QueryWithTimeout, TimeoutParameter,
};
use super::response::{self, blocking};
use crate::error::{ApiError, ErrorBody};
use crate::formats::{FormatError, LineFormats, source_query};
use crate::state::Web;

/// A preview reads so many records again.
const PREVIEWED_RECORDS: usize = 20;

/// Parameters of the list of formats.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FormatsParameters {
    /// Only the sources of this service.
    service: Option<String>,
}

/// Formats to save.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SaveFormatsRequest {
    /// Tables `[[ingest.line_formats]]` in TOML.
    settings: String,
}

/// Formats to try on the latest records of a source.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FormatPreviewRequest {
    /// The service of the source.
    service: String,
    /// Its file, if it has one.
    file: Option<String>,
    /// Tables `[[ingest.line_formats]]` in TOML.
    settings: String,
}

/// How the log lines of each source are read.
#[utoipa::path(
    get,
    path = "/api/v1/formats",
    operation_id = "list_formats",
    tag = "import",
    params(FormatsParameters),
    responses(
        (status = 200, description = "The formats", body = FormatsAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody)
    )
)]
pub(crate) async fn list(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(FormatsParameters { service }): Parameters<FormatsParameters>,
) -> Result<Response, ApiError> {
    web.require_no_filter()?;
    let formats = web.formats.clone();
    let listed = blocking(move || formats.map(|it| it.list(&tenant)).transpose()).await?;
    let mut answer = listed.unwrap_or_default();
    answer.sources.retain(|it| service.as_ref().is_none_or(|name| *name == it.service));
    Ok(response::json(move || answer).await)
}

/// Saves formats, each in place of the saved one for the same service and file. A table with
/// nothing but these two removes it. All nodes read new lines with them within seconds.
#[utoipa::path(
    put,
    path = "/api/v1/formats",
    operation_id = "save_formats",
    tag = "import",
    request_body = SaveFormatsRequest,
    responses(
        (status = 200, description = "The formats after the change", body = FormatsAnswer),
        (status = 400, description = "A format is invalid", body = ErrorBody)
    )
)]
pub(crate) async fn save(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    body: Bytes,
) -> Result<Response, ApiError> {
    let (SaveFormatsRequest { settings }, formats) = (read(&body)?, formats_of(&web)?);
    let save = move || {
        formats.save(&tenant, &settings)?;
        web.audit("format.save", &tenant, settings);
        formats.list(&tenant)
    };
    let answer = blocking(save).await?;
    Ok(response::json(move || answer).await)
}

/// Reads the latest lines of a source again with other formats. It saves nothing.
#[utoipa::path(
    post,
    path = "/api/v1/formats/preview",
    operation_id = "preview_formats",
    tag = "import",
    params(TimeoutParameter),
    request_body = FormatPreviewRequest,
    responses(
        (status = 200, description = "The records", body = FormatPreview),
        (status = 400, description = "A format is invalid", body = ErrorBody)
    )
)]
pub(crate) async fn preview(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { timeout, .. }: QueryWithTimeout<NoParameters>,
    body: Bytes,
) -> Result<Response, ApiError> {
    let (FormatPreviewRequest { service, file, settings }, formats) =
        (read(&body)?, formats_of(&web)?);
    let query = web.parse("search", Some(&source_query(&service, file.as_deref()))).await?;
    let latest = SearchRequest {
        query,
        limit: PREVIEWED_RECORDS,
        order: Order::Descending,
        ..Default::default()
    };
    let found = web.within(timeout, web.engine().search(&tenant, latest)).await?;

    let line_of = |record: &Record| match record {
        Record::Log(log) => Some(format!("{}\n", log.line()?)),
        Record::Span(_) => None,
    };
    let lines = String::from_iter(found.records.iter().rev().filter_map(line_of));
    let read = move || formats.preview((&service, file.as_deref()), &settings, &lines);
    let answer = blocking(read).await?;
    Ok(response::json(move || answer).await)
}

fn formats_of(web: &Web) -> Result<Arc<dyn LineFormats>, FormatError> {
    web.formats.clone().ok_or_else(|| FormatError::Refused("this server reads no lines".into()))
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, FormatError> {
    let refused = |error| FormatError::Refused(format!("invalid request body: {error}"));
    serde_json::from_slice(body).map_err(refused)
}
