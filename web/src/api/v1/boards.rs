//! Implements `/api/v1/boards`.

use axum::body::Bytes;
use axum::extract::Path;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::CurrentTenant;
use super::response::{self, blocking};
use crate::boards::{Board, Panel};
use crate::documents::SaveError;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The boards of a tenant.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct BoardsAnswer {
    /// By name.
    boards: Vec<Board>,
}

/// Whether there was such a board.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct RemovedBoard {
    /// False if there was none.
    deleted: bool,
}

/// What to save.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BoardToSave {
    /// In the order of the page.
    panels: Vec<Panel>,
    /// The version that the stored board must have; 0 if there must be none.
    #[schema(nullable = false)]
    version: Option<u64>,
    /// Renames the board of this name. `version` is then that of this board.
    #[schema(nullable = false)]
    previous_name: Option<String>,
}

/// Lists the boards. All users of a tenant share them.
#[utoipa::path(
    get,
    path = "/api/v1/boards",
    tag = "boards",
    responses((status = 200, description = "The boards", body = BoardsAnswer))
)]
pub(crate) async fn list_boards(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
) -> Result<Response, ApiError> {
    let boards = blocking(move || web.boards().list(&tenant)).await?;
    Ok(response::json(move || BoardsAnswer { boards }).await)
}

/// Creates, replaces or renames a board.
#[utoipa::path(
    put,
    path = "/api/v1/boards/{name}",
    tag = "boards",
    params(("name" = String, Path, description = "Its name")),
    request_body = BoardToSave,
    responses(
        (status = 200, description = "Saved", body = Board),
        (status = 400, description = "Bad name, query or body", body = ErrorBody),
        (status = 409, description = "The stored board has another version", body = ErrorBody)
    )
)]
pub(crate) async fn save_board(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Path(name): Path<String>,
    body: Bytes,
) -> Result<Response, ApiError> {
    let BoardToSave { panels, version, previous_name } = serde_json::from_slice(&body)
        .map_err(|error| SaveError::Refused(format!("the board cannot be read: {error}")))?;
    let save =
        move || web.boards().save(&tenant, (&name, previous_name.as_deref()), &panels, version);
    let board = blocking(save).await?;
    Ok(response::json(move || board).await)
}

/// Deletes a board.
#[utoipa::path(
    delete,
    path = "/api/v1/boards/{name}",
    tag = "boards",
    params(("name" = String, Path, description = "Its name")),
    responses((status = 200, description = "It is gone", body = RemovedBoard))
)]
pub(crate) async fn remove_board(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Path(name): Path<String>,
) -> Result<Response, ApiError> {
    let remove = move || {
        web.audit_deletion("board.delete", (&tenant, &name), web.boards().remove(&tenant, &name))
    };
    let deleted = blocking(remove).await?;
    Ok(response::json(move || RemovedBoard { deleted }).await)
}
