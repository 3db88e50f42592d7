//! Attaches a node to its most likely parent.
//!
//! If several parents are about equally likely, the node goes under their common ancestor and names
//! them as candidates. A random choice among them would look like a fact.

use std::collections::HashMap;

use needle_api::Inference;

use crate::limits::{CANDIDATES_MAX, DECIDED_BY};
use crate::tree::{NodeKind, Tree};

/// A possible parent, and how likely it is compared with others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParentCandidate {
    pub(crate) node: usize,
    pub(crate) weight: f64,
}

/// A node that is about to be attached.
pub(crate) struct PendingAttachment {
    /// The most likely parent comes first.
    pub(crate) candidates: Vec<ParentCandidate>,
    /// What the node is, in words.
    pub(crate) subject: String,
    /// Why the first candidate is the parent, and how certain that is.
    pub(crate) inference: Inference,
}

/// Candidates that are named in a reason.
const NAMED_MAX: usize = 3;

impl PendingAttachment {
    /// Attaches the node to the first candidate, or above all candidates that are as likely.
    pub(crate) fn attach(mut self, tree: &mut Tree, node: usize) {
        let best = self.candidates[0];
        self.candidates[1..]
            .sort_by(|a, b| b.weight.total_cmp(&a.weight).then(a.node.cmp(&b.node)));
        let is_likely = |other: &&ParentCandidate| other.weight * DECIDED_BY > best.weight;
        let likely = self.candidates.iter().filter(is_likely);
        let mut likely: Vec<usize> = likely.map(|candidate| candidate.node).collect();
        likely.dedup();
        let ancestor = lowest_common_ancestor(tree, best.node, likely[1..].iter().copied());
        let is_decided = likely.len() == 1 || ancestor == best.node;
        let reason = if is_decided {
            self.inference.reason
        } else {
            format!("{} {}", self.subject, describe_candidates(tree, &likely))
        };
        if is_decided {
            likely.clear();
        }
        likely.truncate(CANDIDATES_MAX);
        let node = &mut tree.nodes[node];
        node.parent = Some(if is_decided { best.node } else { ancestor });
        node.candidates = likely;
        node.inferred = Some(Inference::of(reason, self.inference.confidence));
    }
}

fn describe_candidates(tree: &Tree, candidates: &[usize]) -> String {
    let count = candidates.len();
    let named = candidates.iter().take(NAMED_MAX).map(|candidate| tree.describe(*candidate));
    let named = named.collect::<Vec<_>>().join(", ");
    let more = if count > NAMED_MAX { " and others" } else { "" };
    format!("Placed above {count} possible callers that are about as likely: {named}{more}.")
}

/// The innermost span at or above all these nodes that does its own work, which a calling span does
/// not.
pub(crate) fn lowest_common_ancestor(
    tree: &Tree,
    best: usize,
    others: impl Iterator<Item = usize>,
) -> usize {
    let upward = |from: usize| std::iter::successors(Some(from), |&index| tree.nodes[index].parent);
    let path: Vec<usize> = upward(best).collect();
    let position: HashMap<usize, usize> = path.iter().copied().zip(0..).collect();
    let meeting_point = |other: usize| {
        let shared = upward(other).find_map(|index| position.get(&index).copied());
        shared.unwrap_or(path.len() - 1)
    };
    let beside = others.filter(|other| !position.contains_key(other));
    let first = beside.map(meeting_point).max().unwrap_or(0);
    let does_own_work = |&&index: &&usize| {
        let node = &tree.nodes[index];
        node.node_kind == NodeKind::Span && !node.is_calling()
    };
    path[first..].iter().find(does_own_work).copied().unwrap_or(path[path.len() - 1])
}
