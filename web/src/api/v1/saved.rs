//! `/api/v1/saved-searches`.

use axum::body::Bytes;
use axum::extract::Path;
use axum::response::Response;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::CurrentTenant;
use super::response::{self, blocking};
use crate::documents::SaveError;
use crate::error::{ApiError, ErrorBody};
use crate::saved;
use crate::state::Web;

/// Saved searches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct SavedSearchesAnswer {
    /// By name.
    searches: Vec<SavedSearch>,
}

/// One saved search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct SavedSearch {
    /// Its name.
    name: String,
    /// In the query language.
    query: String,
    /// The page of the UI that shows it, relative to this server.
    link: String,
    /// When it was saved: RFC 3339.
    #[schema(value_type = String, format = DateTime)]
    saved: Timestamp,
}

/// What to save.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SearchToSave {
    /// In the query language.
    #[serde(default)]
    #[schema(example = "service:checkout status:error")]
    query: String,
    /// The page of the UI that shows it, relative to this server.
    #[schema(example = "/explore?q=service%3Acheckout+status%3Aerror&from=1h")]
    link: String,
}

/// Searches that were saved under a name. Everybody of a tenant has the same ones.
#[utoipa::path(
    get,
    path = "/api/v1/saved-searches",
    tag = "fields",
    responses((status = 200, description = "Saved searches", body = SavedSearchesAnswer))
)]
pub(crate) async fn list(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
) -> Result<Response, ApiError> {
    let searches = blocking(move || web.saved().list(&tenant)).await?;
    let search = |(name, saved::SavedSearch { query, link, saved })| SavedSearch {
        name,
        query,
        link,
        saved,
    };
    Ok(response::json(move || SavedSearchesAnswer {
        searches: searches.into_iter().map(search).collect(),
    })
    .await)
}

/// Saves a search under a name, in place of one that has it.
#[utoipa::path(
    put,
    path = "/api/v1/saved-searches/{name}",
    tag = "fields",
    params(("name" = String, Path, description = "Its name")),
    request_body = SearchToSave,
    responses(
        (status = 200, description = "Saved", body = SavedSearch),
        (status = 400, description = "Bad name, link or body", body = ErrorBody)
    )
)]
pub(crate) async fn save(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Path(name): Path<String>,
    body: Bytes,
) -> Result<Response, ApiError> {
    let SearchToSave { query, link } = serde_json::from_slice(&body).map_err(|error| {
        ApiError::Save(SaveError::Refused(format!("the body cannot be used: {error}")))
    })?;
    let search = saved::SavedSearch { query, link, saved: Timestamp::now() };
    let answer = search.clone();
    let named = name.clone();
    blocking(move || web.saved().save(&tenant, &named, &search)).await?;
    let saved::SavedSearch { query, link, saved } = answer;
    Ok(response::json(move || SavedSearch { name, query, link, saved }).await)
}

/// Whether there was such a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct RemovedSearch {
    /// False: there was none.
    deleted: bool,
}

/// Deletes a saved search.
#[utoipa::path(
    delete,
    path = "/api/v1/saved-searches/{name}",
    tag = "fields",
    params(("name" = String, Path, description = "Its name")),
    responses((status = 200, description = "It is gone", body = RemovedSearch))
)]
pub(crate) async fn remove(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Path(name): Path<String>,
) -> Result<Response, ApiError> {
    let remove = move || {
        web.audit_deletion("search.delete", (&tenant, &name), web.saved().remove(&tenant, &name))
    };
    let deleted = blocking(remove).await?;
    Ok(response::json(move || RemovedSearch { deleted }).await)
}
