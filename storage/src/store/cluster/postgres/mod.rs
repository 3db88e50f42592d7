//! Keeps the catalog in PostgreSQL: the connection, the tables, and the statements that all roles
//! share.

pub(super) mod address;
mod arrivals;
pub(super) mod catalog;
pub(super) mod changes;
mod claim_end;
pub(crate) mod claims;
pub(super) mod database;
pub(super) mod documents;
pub(super) mod history;
pub(super) mod nodes;
mod parameter;
mod pool;
pub(super) mod row;
pub(super) mod schema;
pub(super) mod shards;
