//! Applies stated calls to a journey with spans or with the lines of a mesh.
//!
//! A parent that a record or a call names stays. A statement only replaces a guess.

use needle_api::{Inference, StatedCall};

use crate::tree::{Tree, TreeNode};

/// A parent with this confidence is no guess.
const CERTAIN: f64 = 0.9;
/// So many nodes are moved, because each is compared with all others. See the limits in
/// `docs/internals/call-model.md`.
const MOVED_MAX: usize = 1_000;

pub(crate) fn move_under_stated_callers(tree: &mut Tree, stated: &[StatedCall]) {
    let is_about = |node: &TreeNode| {
        node.inferred.is_some() && stated.iter().any(|it| *it.to == *node.service)
    };
    let nodes = (0..tree.nodes.len()).filter(|at| is_about(&tree.nodes[*at]));
    let mut compared = 0;
    for at in Vec::from_iter(nodes) {
        let node = &tree.nodes[at];
        let never = |caller: usize| {
            StatedCall::find(stated, &tree.nodes[caller].service, &node.service).map(|it| it.never)
        };
        let is_denied = node.parent.and_then(never) == Some(true);
        let is_guess = node.parent.and_then(never).is_none()
            && node
                .inferred
                .as_ref()
                .is_some_and(|why| why.confidence < CERTAIN || !node.candidates.is_empty());
        if (!is_denied && !is_guess) || compared == MOVED_MAX {
            continue;
        }
        compared += 1;

        // The innermost node of a stated caller that is at work when the callee begins, or else the
        // nearest.
        let start = node.corrected_start();
        let distance_ns = |it: &TreeNode| {
            it.corrected_start().since(start).max(start.since(it.corrected_end())).max(0)
        };
        let callers = (0..tree.nodes.len())
            .filter(|it| never(*it) == Some(false) && !tree.is_ancestor(at, *it));
        let callers = callers.filter(|it| !tree.nodes[*it].is_statement());
        let caller =
            callers.min_by_key(|it| (distance_ns(&tree.nodes[*it]), tree.nodes[*it].duration_ns()));
        let (parent, inference) = match caller {
            Some(caller) => {
                let because = format!(
                    "it is stated that {} calls {}",
                    tree.nodes[caller].service, node.service
                );
                (Some(caller), Inference::placed("", &because, 0.95))
            }
            None if is_denied => {
                let mut above = std::iter::successors(node.parent, |it| tree.nodes[*it].parent);
                let because =
                    format!("it is stated that the service below never calls {}", node.service);
                (above.find(|it| never(*it) != Some(true)), Inference::placed("", &because, 0.5))
            }
            None => continue,
        };
        let node = &mut tree.nodes[at];
        (node.parent, node.inferred, node.candidates) = (parent, Some(inference), Vec::new());
    }
}
