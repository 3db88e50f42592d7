//! Defines what steps need to know of journeys. The query crate stitches them.

use needle_api::JourneySummary;
use needle_storage::Coverage;
use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::{Predicate, RecordSet};

use crate::error::SqlError;
pub use crate::named_journeys::Seeds;

/// Receives some journeys.
pub type JourneyVisitor<'a> = dyn FnMut(&[JourneyTree]) -> Result<(), SqlError> + 'a;

/// Stitches the journeys of many records.
pub trait JourneySource {
    /// Passes the journeys of the seeds to `visit`, in chunks of bounded size. Each seed that has
    /// an id is a seed of exactly one of them. A journey without a record that matches
    /// `trees_with` may lack its nodes. In a shape, a record that is no seed and does not match may
    /// be at any node, and the nodes that hold only such records may be missing.
    fn journeys(
        &self,
        seeds: &Seeds,
        detail: JourneyDetail,
        trees_with: &Predicate,
        visit: &mut JourneyVisitor<'_>,
    ) -> Result<Coverage, SqlError>;

    /// Passes each seed that has an own time to `visit`, with that time in nanoseconds.
    fn own_times(
        &self,
        seeds: &Seeds,
        visit: &mut dyn FnMut(RecordId, i64) -> Result<(), SqlError>,
    ) -> Result<Coverage, SqlError>;

    /// At least the records whose journey contains one of the seeds; none if it is expensive to
    /// find them.
    fn reaching(&self, seeds: &Seeds) -> Result<Option<(RecordSet, Coverage)>, SqlError>;

    /// Gives `is:request` and `is:failed` their records.
    fn prepare(&self, predicate: &mut Predicate);
}

/// How much of a journey is wanted. Each level includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum JourneyDetail {
    /// Its records.
    Members,
    /// Its nodes and their parents. Siblings are in no order.
    Shape,
    /// The self times of its nodes.
    Tree,
    /// Its row in a list.
    Summary,
}

/// A journey without the contents of its records.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JourneyTree {
    /// Its records.
    pub members: Vec<JourneyMember>,
    /// Its nodes in pre-order; empty for [`JourneyDetail::Members`].
    pub nodes: Vec<TreeNode>,
    /// Whether it is still arriving or lacks parents.
    pub is_open: bool,
    /// Only for [`JourneyDetail::Summary`].
    pub summary: Option<JourneySummary>,
}

/// A record of a journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JourneyMember {
    /// The record.
    pub record_id: RecordId,
    /// Its recorded time.
    pub time: UnixNanos,
    /// The index of its node; 0 if the journey has no nodes.
    pub node: u32,
    /// Whether it is a seed, and this is its journey.
    pub is_seed: bool,
    /// Whether it is the span of its node.
    pub is_span: bool,
    /// Whether it repeats another span. A journey shows such a span once, so a copy has the node
    /// and the relatives of the original, and is nobody's relative.
    pub is_copy: bool,
}

/// A node of a journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TreeNode {
    /// The index of its parent.
    pub parent: Option<u32>,
    /// Whether the parent is inferred.
    pub is_inferred: bool,
    /// The time in which none of its children ran.
    pub self_time_ns: i64,
}
