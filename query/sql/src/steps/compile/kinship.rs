//! Computes a function over the related records of each record of one journey.
//!
//! Pairs of related records would be quadratic in the size of a journey. So each node has a fold of
//! its own records, and the folds are merged along the tree.

use std::collections::HashMap;

use needle_storage::model::{RecordId, Scalar};

use crate::error::SqlError;
use crate::limits::RELATION_WORK_BYTES_MAX;
use crate::steps::compute::{Fold, Sample};
use crate::steps::journeys::{JourneyMember, JourneyTree};
use crate::steps::tree::{AggregateFunction, Kinship};

/// The records that match the condition of a relation, each with its value.
pub(super) type Matches = HashMap<RecordId, Scalar<'static>, ahash::RandomState>;

/// A number for the trace id of each record that has one.
pub(super) type Traces = HashMap<RecordId, usize, ahash::RandomState>;

/// One relation in one journey.
pub(super) struct Kin<'a> {
    pub(super) tree: &'a JourneyTree,
    pub(super) matches: &'a Matches,
    /// Only for [`Kinship::Trace`].
    pub(super) traces: &'a Traces,
    pub(super) function: AggregateFunction,
    /// Whether a node with an inferred parent has that parent.
    pub(super) follows_inferred: bool,
    /// The bytes of values that were copied or sorted for this journey. Percentiles and distinct
    /// values need all of them again for each node.
    pub(super) work_bytes: usize,
}

type Results = Vec<Scalar<'static>>;

impl Kin<'_> {
    /// The result for each seed of the journey, in their order.
    pub(super) fn results(mut self, kinship: Kinship) -> Result<Results, SqlError> {
        let tree = self.tree;
        let seeds = tree.members.iter().filter(|member| member.is_seed);
        let by_node = match kinship {
            Kinship::All => {
                let mut fold = self.empty();
                tree.members.iter().for_each(|member| self.add(&mut fold, member));
                return Ok(vec![fold.result(); seeds.count()]);
            }
            Kinship::Trace => return Ok(self.by_trace()),
            Kinship::Earlier | Kinship::Later => return self.by_time(kinship == Kinship::Later),
            Kinship::Node => self.own().iter_mut().map(Fold::result).collect(),
            Kinship::Parent => {
                let own: Results = self.own().iter_mut().map(Fold::result).collect();
                let of_parent = |node| self.parent(node).map(|parent| own[parent].clone());
                (0..own.len())
                    .map(|node| of_parent(node).unwrap_or(self.empty().result()))
                    .collect()
            }
            Kinship::Child => {
                let mut below = vec![self.empty(); tree.nodes.len()];
                for (node, own) in self.own().iter().enumerate() {
                    self.parent(node).inspect(|parent| below[*parent].merge(own));
                }
                below.iter_mut().map(Fold::result).collect()
            }
            Kinship::Ancestor => self.ancestors()?,
            Kinship::Descendant => self.descendants()?,
            Kinship::Sibling => self.siblings()?,
        };
        Ok(seeds.map(|seed| by_node[seed.node as usize].clone()).collect())
    }

    fn empty(&self) -> Fold {
        Fold::new(self.function)
    }

    fn add(&self, fold: &mut Fold, member: &JourneyMember) {
        if let Some(value) = self.matches.get(&member.record_id).filter(|_| !member.is_copy) {
            let position = (member.time.saturating_i64(), member.record_id.0 as i64);
            fold.add(&Sample { position, ..Sample::of(value.clone()) });
        }
    }

    fn parent(&self, node: usize) -> Option<usize> {
        let node = self.tree.nodes[node];
        node.parent
            .filter(|_| self.follows_inferred || !node.is_inferred)
            .map(|parent| parent as usize)
    }

    /// For each node, the fold of its own records.
    fn own(&self) -> Vec<Fold> {
        let mut folds = vec![self.empty(); self.tree.nodes.len()];
        self.tree
            .members
            .iter()
            .for_each(|member| self.add(&mut folds[member.node as usize], member));
        folds
    }

    /// Counts the work of reading all values of a fold.
    fn charge(&mut self, fold: &Fold) -> Result<(), SqlError> {
        self.work_bytes += fold.heap_bytes();
        if self.work_bytes <= RELATION_WORK_BYTES_MAX {
            return Ok(());
        }
        Err(SqlError::TooLarge(format!(
            "a relation reads more than {} MiB of values for one journey: use count, sum, avg, min \
             or max in it, or select fewer records",
            RELATION_WORK_BYTES_MAX >> 20
        )))
    }

    fn by_trace(&self) -> Results {
        let (members, mut folds) = (&self.tree.members, HashMap::new());
        let trace = |member: &JourneyMember| self.traces.get(&member.record_id);
        for member in members {
            let fold = folds.entry(trace(member)).or_insert_with(|| self.empty());
            trace(member).inspect(|_| self.add(fold, member));
        }
        let results: HashMap<_, _> =
            folds.into_iter().map(|(trace, mut fold)| (trace, fold.result())).collect();
        let seeds = members.iter().filter(|member| member.is_seed);
        seeds.map(|seed| results[&trace(seed)].clone()).collect()
    }

    fn by_time(&mut self, is_later: bool) -> Result<Results, SqlError> {
        let members = &self.tree.members;
        let mut order: Vec<usize> = (0..members.len()).collect();
        order.sort_unstable_by_key(|member| members[*member].time);
        if is_later {
            order.reverse();
        }
        let (mut fold, mut results) = (self.empty(), vec![Scalar::Null; members.len()]);
        for at_one_time in order.chunk_by(|one, other| members[*one].time == members[*other].time) {
            if at_one_time.iter().any(|member| members[*member].is_seed) {
                self.charge(&fold)?;
                let result = fold.result();
                at_one_time.iter().for_each(|member| results[*member] = result.clone());
            }
            at_one_time.iter().for_each(|member| self.add(&mut fold, &members[*member]));
        }
        let of_seeds = results.into_iter().zip(members).filter(|(_, member)| member.is_seed);
        Ok(of_seeds.map(|(result, _)| result).collect())
    }

    fn ancestors(&mut self) -> Result<Results, SqlError> {
        // Each becomes the fold of its node and those above, and its result is that of its
        // children.
        let mut folds = self.own();
        let mut for_children: Vec<Option<Scalar<'static>>> = vec![None; folds.len()];
        let mut results = vec![self.empty().result(); folds.len()];
        for (node, result) in results.iter_mut().enumerate() {
            let Some(parent) = self.parent(node) else { continue };
            if for_children[parent].is_none() {
                if let Some(above) = self.parent(parent) {
                    let (earlier, later) = folds.split_at_mut(parent);
                    later[0].merge(&earlier[above]);
                }
                self.charge(&folds[parent])?;
                for_children[parent] = Some(folds[parent].result());
            }
            *result = for_children[parent].clone().unwrap_or_default();
        }
        Ok(results)
    }

    fn descendants(&mut self) -> Result<Results, SqlError> {
        let mut own = self.own();
        let mut below = vec![self.empty(); own.len()];
        let mut results = vec![Scalar::Null; own.len()];
        // In pre-order, all descendants of a node come after it.
        while let (Some(own), Some(mut fold)) = (own.pop(), below.pop()) {
            let node = below.len();
            self.charge(&fold)?;
            results[node] = fold.result();
            if let Some(parent) = self.parent(node) {
                below[parent].merge(&fold);
                below[parent].merge(&own);
            }
        }
        Ok(results)
    }

    fn siblings(&mut self) -> Result<Results, SqlError> {
        let own = self.own();
        let mut results = vec![self.empty().result(); own.len()];
        let mut children: Vec<(usize, usize)> =
            (0..own.len()).filter_map(|node| Some((self.parent(node)?, node))).collect();
        children.sort_unstable();
        for family in children.chunk_by(|one, other| one.0 == other.0) {
            self.leave_each_out(family, self.empty(), &own, &mut results)?;
        }
        Ok(results)
    }

    /// Gives each of some children the result of all others. `outside` has their other siblings.
    fn leave_each_out(
        &mut self,
        children: &[(usize, usize)],
        mut outside: Fold,
        own: &[Fold],
        results: &mut Results,
    ) -> Result<(), SqlError> {
        self.charge(&outside)?;
        if let [(_, node)] = children {
            results[*node] = outside.result();
            return Ok(());
        }
        let (first, second) = children.split_at(children.len() / 2);
        for (inside, others) in [(first, second), (second, first)] {
            let mut outside = outside.clone();
            others.iter().for_each(|(_, node)| outside.merge(&own[*node]));
            self.leave_each_out(inside, outside, own, results)?;
        }
        Ok(())
    }
}
