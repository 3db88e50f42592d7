//! The commands that examine, copy or change a server and its data.

pub(crate) mod backup;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod delete;
pub(crate) mod doctor;
pub(crate) mod flush;
pub(crate) mod repair;
pub(crate) mod shard;
pub(crate) mod token;
pub(crate) mod usage;
