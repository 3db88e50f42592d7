//! Holds what the APIs of Loki, Tempo and Jaeger share. They only translate: requests into queries
//! of the engine, and its answers into their own forms. `docs/grafana.md` is their reference.

mod call;
pub(super) mod otlp;
mod times;

use std::sync::atomic::Ordering;

use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodFilter, on};
use futures::future::BoxFuture;
use utoipa::openapi::path::{OperationBuilder, ParameterBuilder, ParameterIn};
use utoipa::openapi::{HttpMethod, Object, Paths, Required, Type};

pub(super) use self::call::{ANSWER_SPANS_MAX, Call, range_of};
use crate::access::{Access, Routes};
use crate::api::v1::table::COMPLETENESS;
use crate::error::ApiError;
use crate::middleware::in_time;
use crate::state::Web;

/// The tag of these routes in the OpenAPI description, which leaves their forms to their tools.
const TAG: &str = "grafana";

pub(super) type Answer = Result<Response, ApiError>;
pub(super) type Handler = fn(Call) -> BoxFuture<'static, Answer>;

/// The API of another tool.
pub(super) struct ForeignApi {
    pub(super) prefix: &'static str,
    /// The rest of each path, what it returns, and its handler.
    pub(super) routes: &'static [(&'static str, &'static str, Handler)],
    /// The paths that also take their parameters as a form.
    pub(super) posted: &'static [&'static str],
    /// The response for an error.
    pub(super) refusal: fn(StatusCode, String) -> Response,
}

/// Errors in plain text, which Grafana shows as they are.
pub(super) fn plain_refusal(status: StatusCode, message: String) -> Response {
    (status, message).into_response()
}

impl ForeignApi {
    /// Adds the routes. Each needs the scope `read`, and has one timeout for all of its queries.
    pub(super) fn add_to(&self, mut routes: Routes) -> Routes {
        for &(rest, summary, handler) in self.routes {
            let (path, refusal) = (format!("{}{rest}", self.prefix), self.refusal);
            let serve = move |web: Web, request: Request| async move {
                respond(handler, web, request).await.unwrap_or_else(|error| error.in_form(refusal))
            };
            let (mut paths, mut filter) = (Paths::new(), MethodFilter::GET);
            paths.add_path_operation(
                &path,
                vec![HttpMethod::Get],
                operation("get", &path, summary),
            );
            if self.posted.contains(&rest) {
                let operation = operation("post", &path, summary);
                paths.add_path_operation(&path, vec![HttpMethod::Post], operation);
                filter = filter.or(MethodFilter::POST);
            }
            routes = routes.foreign_route(Access::Read, (Vec::new(), paths, on(filter, serve)));
        }
        routes
    }
}

/// Runs a handler. A header marks a partial answer, because not every form has a place for that.
async fn respond(handler: Handler, web: Web, request: Request) -> Answer {
    let call = Call::of(web, request).await?;
    let is_partial = call.is_partial.clone();
    let mut response = in_time(call.timeout, async { Ok(handler(call).await) }).await??;
    if is_partial.load(Ordering::Relaxed) {
        response.headers_mut().insert(COMPLETENESS, HeaderValue::from_static("partial"));
    }
    Ok(response)
}

fn operation(method: &str, path: &str, summary: &str) -> OperationBuilder {
    let names = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let parameter = |name: &str| {
        let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path);
        parameter.required(Required::True).schema(Some(Object::with_type(Type::String)))
    };
    let id = path.replace(['{', '}'], "").replace(['/', '-'], "_");
    OperationBuilder::new()
        .tag(TAG)
        .operation_id(Some(format!("{method}{id}")))
        .summary(Some(summary))
        .parameters(Some(names.map(parameter)))
        .response("200", utoipa::openapi::Response::new("In the form of that tool"))
}
