//! Reads records and their columns: by id, in an order, or with computed fields.

pub(crate) mod by_id;
pub(crate) mod by_sequence;
pub(crate) mod derived;
pub(crate) mod page;
pub(crate) mod places;
mod table;
mod time_bounds;
pub(crate) mod top_k;
