//! Finds out what a sender did wrong, from its request and the response.
//!
//! Many exporters do not report error responses, and an application without logging shows nothing
//! at all. So the server counts and logs requests to a wrong port, path or protocol, and lists the
//! senders that it has refused.

use std::net::SocketAddr;

use axum::extract::Request;
use axum::http::header::{CONTENT_TYPE, USER_AGENT};
use axum::http::{Method, StatusCode};
use axum::response::Response;
use needle_ingest::{RejectedRecords, Source};

use super::hosts::is_from_a_page;

/// The largest number of characters of a path or a user agent that are shown.
const SHOWN_CHARS_MAX: usize = 200;

/// The parts of a request that show what the client wanted.
pub(super) struct Asked {
    pub(super) listener: &'static str,
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) user_agent: String,
    is_grpc: bool,
    /// Whether it reads from the API or comes from a page.
    is_from_the_ui: bool,
}

impl Asked {
    pub(super) fn of(listener: &'static str, request: &Request) -> Asked {
        let header = |name| request.headers().get(name).map_or(&[][..], |it| it.as_bytes());
        let shown =
            |text: &str| text.chars().filter(|c| !c.is_control()).take(SHOWN_CHARS_MAX).collect();
        Asked {
            listener,
            method: request.method().clone(),
            path: shown(request.uri().path()),
            user_agent: shown(&String::from_utf8_lossy(header(USER_AGENT))),
            is_grpc: header(CONTENT_TYPE).starts_with(b"application/grpc"),
            is_from_the_ui: matches!(*request.method(), Method::GET | Method::HEAD)
                && (request.uri().path().contains("/api/") || is_from_a_page(request.headers())),
        }
    }

    /// Why no route has taken the request: the label of the metric, and what the client does.
    /// `otlp` is where OTLP is accepted, over gRPC and over HTTP.
    pub(super) fn misdirection(
        &self,
        response: &Response,
        otlp: Option<[SocketAddr; 2]>,
    ) -> Option<(&'static str, String)> {
        let [grpc, http] = otlp.map_or([4317, 4318], |otlp| otlp.map(|address| address.port()));
        // `UNIMPLEMENTED`. An unsupported compression has this status too, with a list of supported
        // ones.
        let is_unimplemented = has_grpc_status(response, "12")
            && !response.headers().contains_key("grpc-accept-encoding");
        let is_grpc_port = self.listener == "otlp-grpc";
        let (label, fault) = match response.status() {
            _ if is_grpc_port && !self.is_grpc && !response.status().is_success() => (
                "http_to_grpc_port",
                format!("sends HTTP to the gRPC port: use port {http}, or the protocol grpc"),
            ),
            _ if !is_grpc_port && self.is_grpc => (
                "grpc_to_http_port",
                format!(
                    "sends gRPC to an HTTP port: use port {grpc}, or the protocol http/protobuf"
                ),
            ),
            _ if is_unimplemented => (
                "unknown_grpc_method",
                "calls an unsupported gRPC method: needle accepts OTLP logs and traces".to_owned(),
            ),
            // An id without records, or a missing icon of a page.
            StatusCode::NOT_FOUND if self.listener == "http" && self.is_from_the_ui => return None,
            StatusCode::NOT_FOUND => {
                let usual = || "use /v1/traces, /v1/logs or /api/v1/logs".to_owned();
                let hint = Source::meant_by(&self.path).map_or_else(usual, Source::hint);
                ("unknown_path", format!("sends to {}: {hint}", self.path))
            }
            StatusCode::METHOD_NOT_ALLOWED => (
                "wrong_method",
                "uses an unsupported HTTP method: send records with POST".to_owned(),
            ),
            StatusCode::UNSUPPORTED_MEDIA_TYPE => (
                "content_type_or_encoding",
                "sends an unsupported content type or compression".to_owned(),
            ),
            _ => return None,
        };
        Some((label, fault))
    }

    /// What a sender did wrong; none if its request was accepted, or was not about sending.
    pub(super) fn refusal(
        &self,
        response: &Response,
        otlp: Option<[SocketAddr; 2]>,
    ) -> Option<String> {
        let source = Source::at(&self.path);
        let sends = self.listener != "http" || source.or(Source::meant_by(&self.path)).is_some();
        if let Some(RejectedRecords(reason)) = response.extensions().get() {
            return Some(format!("sent a record that was rejected: {reason}"));
        } else if !sends && !self.is_grpc {
            return None;
        } else if otlp.is_none() {
            let fault = "sends to a node that accepts no records: use one with the role ingest";
            return Some(fault.to_owned());
        } else if let Some((_, fault)) = self.misdirection(response, otlp) {
            return Some(fault);
        }
        // 16 is `UNAUTHENTICATED`.
        match response.status() {
            status if status == StatusCode::UNAUTHORIZED || has_grpc_status(response, "16") => {
                Some("has no valid token: create one with `needle token create`".to_owned())
            }
            // It is to try again, and does.
            StatusCode::TOO_MANY_REQUESTS => None,
            status if status.is_client_error() => {
                let place = source.filter(|_| self.listener == "http");
                let place = place.map_or_else(String::new, |it| format!(" at {}", it.paths[0]));
                let status = status.as_u16();
                Some(format!("was refused with status {status}{place}: its own log has the reason"))
            }
            _ => None,
        }
    }
}

fn has_grpc_status(response: &Response, code: &str) -> bool {
    response.headers().get("grpc-status").is_some_and(|own| own == code)
}
