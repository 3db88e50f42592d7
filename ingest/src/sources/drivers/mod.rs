//! Brings the messages of all protocols to the store: from requests, streams and datagrams.

pub(crate) mod batch;
mod datagram;
pub(crate) mod delimited;
pub(crate) mod http;
pub(crate) mod stream;
