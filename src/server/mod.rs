//! Serves all routes of the program on all listeners, with the same timeouts and limits.
//!
//! `validated_stream` checks the bytes of a connection (with `http1_validator` and `http2_flood`).
//! `connection` passes them to hyper and handles the requests, whose bodies are in `body`. `idle`
//! tracks the activity of a connection, and `connection_limit` decides whether it may stay open.
//! `client_end` finishes the requests that bring records when their client has left.
//! `auth` authenticates requests, and `socket_owner` finds the user of a local one. `tls` encrypts
//! connections. `source_listener` serves the ports of protocols that are not HTTP.

mod auth;
mod auth_throttle;
mod body;
mod client_end;
mod connection;
mod connection_limit;
mod cookies;
mod cors;
mod credentials;
mod external_url;
mod fd_limit;
pub(crate) mod fuzzing;
mod hosts;
mod http1_validator;
mod http2_flood;
mod idle;
mod limits;
mod listener;
mod metrics;
mod oidc_routes;
pub(crate) mod peers;
mod refused;
pub(crate) mod reloader;
mod sender_faults;
mod session_routes;
mod sessions;
mod socket_owner;
mod source_listener;
pub(crate) mod starting;
mod tls;
mod validated_stream;

pub(crate) use auth::{AuthLayer, ErrorFormat, ListenerExposure, NOT_OWN_USER, ProtectedRouter};
pub(crate) use connection::SPEAKS_TLS;
pub(crate) use cors::AllowedOrigins;
pub(crate) use credentials::Credentials;
pub(crate) use external_url::ExternalUrl;
pub(crate) use fd_limit::{raise as raise_descriptors, raise_descriptor_limit};
pub(crate) use hosts::AllowedHosts;
pub(crate) use limits::ServerLimits;
pub(crate) use listener::ListenerConfig;
pub(crate) use metrics::{AuthMetrics, ServerMetrics};
pub(crate) use refused::{PROBE_USER_AGENT, RefusedSenders};
pub(crate) use source_listener::SourceListener;
pub(crate) use tls::{CERTIFICATE_POLL_INTERVAL, ServerTls, TlsFiles, TlsMetrics, end_of};

#[cfg(test)]
mod tests;
