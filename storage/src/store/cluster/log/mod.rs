//! Takes records from their senders to shards: ingest nodes commit log objects, nodes that read
//! follow them, and index nodes claim and flush them.

pub(super) mod commit;
pub(super) mod decoded;
mod flush;
pub(super) mod follow;
mod gaps;
pub(crate) mod log_object;
pub(super) mod peers;
mod read;
mod unflushed;
pub(crate) mod unlisted;
mod write;
