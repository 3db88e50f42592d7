//! Makes records of the pieces of a request, with the help of all other steps.

pub(crate) mod body_filter;
pub(crate) mod carried;
pub(crate) mod input_reader;
pub(crate) mod joining;
pub(crate) mod named_fields;
pub(crate) mod options;
pub(crate) mod otlp;
pub(crate) mod otlp_complete;
pub(crate) mod pushing;
pub(crate) mod reader;
pub(crate) mod records;
pub(crate) mod request;
pub(crate) mod stored_body;
