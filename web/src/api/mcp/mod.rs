//! Implements `/mcp`: read-only tools for assistants, over the Model Context Protocol.
//!
//! rmcp speaks the protocol, with clients that begin with `server/discover` (revision 2026-07-28)
//! and with those that send `initialize`. The server keeps no session, so any node of a cluster can
//! answer any request. [`tools`] lists the tools, [`arguments`] reads a call, and [`records`],
//! [`summaries`] and [`journey`] write the answers as [`text`].

mod arguments;
mod journey;
mod records;
mod summaries;
mod text;
mod tools;

use std::sync::Arc;

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::ACCEPT;
use axum::response::{IntoResponse, Response};
use needle_query::QueryError;
use needle_query::model::Tenant;
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, Implementation,
    ListToolsResult, PaginatedRequestParams, ServerCapabilities, ServerConfig,
};
use rmcp::service::RequestContext;
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::{StreamableHttpServerConfig, StreamableHttpService};
use rmcp::{ErrorData, RoleServer, ServerHandler};

use super::v1::parameters::CurrentTenant;
use crate::error::ApiError;
use crate::state::Web;
use arguments::Call;
use tools::{INSTRUCTIONS, OF_FILES, OF_SERVER, TOOLS};

/// A query has at most 32 KiB, and a call has two.
const REQUEST_BYTES_MAX: usize = 256 << 10;

/// Tools for assistants, over the Model Context Protocol (Streamable HTTP, without sessions).
#[utoipa::path(
    post,
    path = "/mcp",
    tag = "assistants",
    request_body(content = Object, description = "A JSON-RPC message"),
    responses(
        (status = 200, description = "The JSON-RPC response", body = Object),
        (status = 202, description = "The notification is accepted"),
        (status = 400, description = "The message or a header is invalid"),
        (status = 406, description = "`accept` lacks `application/json` or `text/event-stream`"),
        (status = 415, description = "The body is not JSON")
    )
)]
pub(crate) async fn mcp(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    mut request: Request,
) -> Result<Response, ApiError> {
    // rmcp wants both types by name. `*/*` and no header allow them too (RFC 9110, 12.5.1).
    if request.headers().get(ACCEPT).is_none_or(|accepted| accepted == "*/*") {
        let both = HeaderValue::from_static("application/json, text/event-stream");
        request.headers_mut().insert(ACCEPT, both);
    }
    // The authentication layer checks `host`. The protocol demands 403 for a foreign `origin`
    // ("Streamable HTTP", "Security"), and no page of this server is a client.
    let config = StreamableHttpServerConfig::default()
        .disable_allowed_hosts()
        .enforce_origin_validation()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .with_max_request_body_bytes(REQUEST_BYTES_MAX);
    let server = ToolServer { web, tenant };
    let sessions = Arc::new(NeverSessionManager::default());
    let service = StreamableHttpService::new(move || Ok(server.clone()), sessions, config);
    Ok(service.handle(request).await.into_response())
}

#[derive(Clone)]
struct ToolServer {
    web: Web,
    tenant: Tenant,
}

impl ServerHandler for ToolServer {
    fn get_info(&self) -> ServerConfig {
        let source = if self.web.settings().files.is_some() { OF_FILES } else { OF_SERVER };
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(Implementation::new("needle", env!("CARGO_PKG_VERSION")))
            .with_instructions(format!("{INSTRUCTIONS} {source}"))
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        Ok(ListToolsResult::with_all_items(TOOLS.iter().map(tools::Tool::description).collect()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = TOOLS.iter().find(|tool| tool.name == request.name) else {
            let names = TOOLS.map(|tool| tool.name).join(", ");
            let message = format!("there is no tool {:?}: use one of {names}", request.name);
            return Err(ErrorData::invalid_params(message, None));
        };
        let answer = async {
            let (web, tenant) = (self.web.clone(), self.tenant.clone());
            let arguments = request.arguments.unwrap_or_default();
            (tool.run)(Call::read(web, tenant, tool.arguments, arguments).await?).await
        };
        // A client that disconnects cancels its query.
        let answer = context.ct.run_until_cancelled(answer).await;
        let answer = answer.ok_or_else(|| ErrorData::internal_error("cancelled", None))?;
        // A model sees the errors of tools, but not those of the protocol ("Tools", "Error
        // Handling"), and can correct its arguments.
        let result = match answer {
            Ok(text) => CallToolResult::success(vec![ContentBlock::text(text)]),
            Err(error) => CallToolResult::error(vec![ContentBlock::text(error_text(&error))]),
        };
        Ok(result.into())
    }
}

fn error_text(error: &ApiError) -> String {
    let mut text = match error {
        ApiError::Query(QueryError::Language { message, caret, .. }) => {
            format!("{message}\n{caret}")
        }
        other => other.to_string(),
    };
    text.truncate(text.floor_char_boundary(text::BYTES_MAX));
    text
}
