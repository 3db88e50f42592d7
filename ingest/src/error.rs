//! Defines why a request is rejected, and maps each reason to its status codes.

use http::StatusCode;
use needle_storage::AppendError;

use crate::decode::DecodeError;

/// The reason why nothing of a request was stored. The text says what is wrong and what to do.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum IngestError {
    #[error("{0}")]
    Undecodable(#[from] DecodeError),
    #[error(
        "the body is not valid {encoding}: {reason}; send it complete, or without content-encoding"
    )]
    Compression { encoding: &'static str, reason: String },
    #[error(
        "the body is more than {limit} bytes {when}: send smaller batches, or raise \
         request_bytes_max"
    )]
    TooLarge { limit: usize, when: &'static str },
    #[error("it has more than {0} bytes: send less, or raise record_bytes_max")]
    MessageTooLarge(usize),
    #[error("content-type {given:?} is not supported: send {wanted}")]
    ContentType { given: String, wanted: &'static str },
    #[error("invalid gRPC call: {0}")]
    Frame(String),
    #[error("content-encoding {0:?} is not supported: send one of {ACCEPTED}")]
    Encoding(String),
    #[error("{method} is not supported at {path}: send POST")]
    Method { method: String, path: String },
    #[error("{path} does not exist: {hint}")]
    NotFound { path: String, hint: String },
    #[error("invalid request header or parameter: {0}")]
    Parameter(String),
    #[error("none of the {count} {what} can be stored: {reasons}")]
    NoneUsable { count: usize, what: &'static str, reasons: String },
    #[error("the body has no records: send at least one")]
    Nothing,
    #[error("too many bytes in flight{whose} (limit {limit}): retry later")]
    Busy { whose: &'static str, limit: usize },
    #[error(
        "this tenant sent more than {limit} bytes per second: send less, or raise \
         tenant_bytes_per_second_max"
    )]
    TenantRate { limit: u64, wait_seconds: u64 },
    #[error("{0}")]
    Store(#[from] AppendError),
    #[error("timed out while reading the request body: retry")]
    Slow,
    #[error("the connection failed while reading the request body: {0}")]
    Broken(String),
    #[error("{0}")]
    Unauthenticated(String),
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    TooOften(String),
    #[error("{0}")]
    TokensUnavailable(String),
    #[error(
        "decoding this request failed because of a bug in needle: keep the request and report \
             it"
    )]
    Fault,
}

/// The gRPC status codes that are used here (`google.rpc.Code`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i32)]
pub(crate) enum GrpcCode {
    InvalidArgument = 3,
    NotFound = 5,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    Unauthenticated = 16,
}

impl IngestError {
    /// The error for a request that was not authenticated or authorized.
    pub(crate) fn denied(status: StatusCode, why: String) -> IngestError {
        match status {
            StatusCode::UNAUTHORIZED => IngestError::Unauthenticated(why),
            StatusCode::TOO_MANY_REQUESTS => IngestError::TooOften(why),
            StatusCode::SERVICE_UNAVAILABLE => IngestError::TokensUnavailable(why),
            _ => IngestError::Forbidden(why),
        }
    }

    /// The error for a content type that OTLP does not have.
    pub(crate) fn content_type(given: &str) -> IngestError {
        IngestError::ContentType {
            given: given.to_owned(),
            wanted: "application/x-protobuf or application/json",
        }
    }

    pub(crate) fn http_status(&self) -> StatusCode {
        match self {
            IngestError::Undecodable(_)
            | IngestError::Compression { .. }
            | IngestError::NoneUsable { .. }
            | IngestError::Nothing => StatusCode::BAD_REQUEST,
            IngestError::Parameter(_) | IngestError::Frame(_) | IngestError::Broken(_) => {
                StatusCode::BAD_REQUEST
            }
            IngestError::TooLarge { .. } | IngestError::MessageTooLarge(_) => {
                StatusCode::PAYLOAD_TOO_LARGE
            }
            IngestError::ContentType { .. } | IngestError::Encoding(_) => {
                StatusCode::UNSUPPORTED_MEDIA_TYPE
            }
            IngestError::Method { .. } => StatusCode::METHOD_NOT_ALLOWED,
            IngestError::NotFound { .. } => StatusCode::NOT_FOUND,
            // 429 is only for too many failed authentications. Python's exporter up to 1.44 never
            // retries a 429, while every exporter retries a 503 (opentelemetry-python,
            // exporter/otlp/proto/http/_common, `_is_retryable`: 408 and 5xx).
            IngestError::TooOften(_) => StatusCode::TOO_MANY_REQUESTS,
            IngestError::Unauthenticated(_) => StatusCode::UNAUTHORIZED,
            IngestError::Forbidden(_) => StatusCode::FORBIDDEN,
            // A slow body gets no 408, after which the Collector 0.167 drops its batch
            // (otlphttpexporter, `isRetryableStatusCode`), as does Alloy (`loki/client`).
            IngestError::Store(_)
            | IngestError::TokensUnavailable(_)
            | IngestError::Busy { .. }
            | IngestError::TenantRate { .. }
            | IngestError::Slow => StatusCode::SERVICE_UNAVAILABLE,
            IngestError::Fault => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }

    pub(crate) fn code(&self) -> GrpcCode {
        match self {
            IngestError::TooLarge { .. } => GrpcCode::ResourceExhausted,
            _ if self.is_temporary() => GrpcCode::Unavailable,
            IngestError::Unauthenticated(_) => GrpcCode::Unauthenticated,
            IngestError::Forbidden(_) => GrpcCode::PermissionDenied,
            IngestError::Encoding(_) | IngestError::Method { .. } => GrpcCode::Unimplemented,
            IngestError::NotFound { .. } => GrpcCode::NotFound,
            IngestError::Fault => GrpcCode::Internal,
            _ => GrpcCode::InvalidArgument,
        }
    }

    /// Whether the same request may be accepted later.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(
            self,
            IngestError::Busy { .. }
                | IngestError::TenantRate { .. }
                | IngestError::Store(_)
                | IngestError::Slow
                | IngestError::TooOften(_)
                | IngestError::TokensUnavailable(_)
        )
    }

    /// The value of the label `reason` in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            IngestError::Undecodable(_)
            | IngestError::Compression { .. }
            | IngestError::Frame(_) => "undecodable",
            IngestError::TooLarge { .. } | IngestError::MessageTooLarge(_) => "too_large",
            IngestError::ContentType { .. } | IngestError::Encoding(_) => "unsupported",
            IngestError::Method { .. }
            | IngestError::NotFound { .. }
            | IngestError::Parameter(_) => "misdirected",
            IngestError::NoneUsable { .. } | IngestError::Nothing => "none_usable",
            IngestError::Busy { .. } => "busy",
            IngestError::TenantRate { .. } => "tenant_rate",
            IngestError::Store(_) | IngestError::TokensUnavailable(_) => "store",
            IngestError::Slow | IngestError::Broken(_) => "broken",
            IngestError::Unauthenticated(_) => "unauthenticated",
            IngestError::Forbidden(_) => "forbidden",
            IngestError::TooOften(_) => "too_often",
            IngestError::Fault => "fault",
        }
    }

    /// The number of seconds to wait before a retry. It varies by a few seconds, so that rejected
    /// clients do not all retry at the same time.
    pub(crate) fn retry_after_seconds(&self, entropy: u64) -> u64 {
        let wait_seconds =
            if let IngestError::TenantRate { wait_seconds, .. } = self { *wait_seconds } else { 0 };
        // Fibonacci hashing: the highest bits depend on all bits.
        wait_seconds + 1 + (entropy.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 62)
    }
}

/// The supported values of `Content-Encoding`, for error messages and headers.
pub(crate) const ACCEPTED: &str = "gzip, zstd, deflate, snappy, lz4, identity";
