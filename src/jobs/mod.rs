//! Runs what the server does on a schedule. In a cluster, the node with the `lease` of a job runs
//! it.

mod alerts;
mod lease;

pub(crate) use alerts::{AlertJob, RuleFile};
