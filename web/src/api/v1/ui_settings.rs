//! Implements `GET /api/v1/ui-settings`.

use axum::response::Response;

use super::response;
use crate::state::Web;
use crate::ui_settings::UiSettings;

/// Returns the columns and links that the settings give the browser UI.
#[utoipa::path(
    get,
    path = "/api/v1/ui-settings",
    tag = "operation",
    responses((status = 200, description = "The table `[ui]` of the settings", body = UiSettings))
)]
pub(crate) async fn ui_settings(web: Web) -> Response {
    response::json(move || web.ui_settings().clone()).await
}
