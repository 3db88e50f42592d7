//! Implements OTLP: both encodings, and the routes for gRPC and HTTP.

mod discard_metrics;
pub(crate) mod grpc;
pub(crate) mod grpc_health;
pub(crate) mod http;
pub(crate) mod json;
mod json_any;
mod json_scalar;
mod json_text;
pub(crate) mod logs;
mod protobuf_reader;
pub(crate) mod response;
pub(crate) mod spans;
pub(crate) mod status;
pub(crate) mod typed_json;
mod value;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use protobuf_reader::{ProtobufReader, WireValue};

pub(crate) use crate::decode::{DecodeBudget, DecodeError};
