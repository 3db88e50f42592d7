//! Turns the likely calls of one pass into signals for the next.
//!
//! A pair alone does not show that a callee begins just when its sibling has ended, or that the
//! caller's own caller had gone on by then. Likely calls on other routes show who calls whom, and
//! from which address.

use super::facts::{ObservedRequest, PairFact, numbers};
use super::habits::{OTHER_KIND_WEIGHT, concatenated};
use super::tables::{FactSums, TokenMap, flag, many, map_bytes, near};
use super::trees::{Pairs, ancestor_probabilities};
use super::visits::Visit;
use crate::collect::{Token, joined};

/// A call that is less likely adds nothing.
const NEGLIGIBLE: f32 = 0.01;

numbers! {
    /// A fact about a pair, given the likely calls of its request. A *sibling* is another callee of
    /// the caller.
    TreeFact {
        Likely,
        CallerIsAbove,
        CalleeIsAbove,
        /// The caller is a root. For a root: another visit is one.
        Root,
        HasSiblings,
        SiblingHasEndpoint,
        /// The callee begins when a sibling, or a visit below it, has just ended.
        FollowsSibling,
        PrecedesSibling,
        StartsWithSibling,
        OverlapsSibling,
        InsideSibling,
        SiblingHasAddress,
        SiblingHasOtherAddress,
        SiblingHasAgent,
        SiblingHasOtherAgent,
        /// The callee lies outside of a visit above the caller.
        OutsideAncestor,
        /// The caller's caller logs between the two, or calls a third visit.
        GrandparentLogsBetween,
        GrandparentCallsBetween,
        /// A visit below the callee lies outside of the caller.
        DescendantOutside,
        /// The caller logs while a visit below the callee works, or between it and the callee.
        DescendantInterrupted,
    }
}

numbers! {
    /// What the likely calls to other endpoints say about a pair.
    CallHabit {
        /// The logarithm of the odds of the pass before.
        Odds,
        CallsElsewhere,
        CalledElsewhere,
        /// The caller's service calls any other endpoint.
        CallsAnything,
        /// Another service calls the callee's service.
        OthersCall,
        /// The callee's client has been the caller, or another process.
        AddressAgrees,
        ConnectionAgrees,
        AgentAgrees,
        AddressIsOthers,
        ConnectionIsOthers,
        AgentIsOthers,
        /// The caller has been another client.
        AddressDiffers,
        ConnectionDiffers,
        AgentDiffers,
    }
}

pub(super) const TREE_SIGNALS: usize = 2 * TreeFact::COUNT + CallHabit::COUNT;
pub(super) type TreeFacts = [f32; TreeFact::COUNT];

/// The likely calls of a sample after one pass.
#[derive(Debug, Default)]
pub(super) struct LikelyCalls {
    facts: FactSums<{ TreeFact::COUNT }>,
    /// The number of calls with some property, in all and for each endpoint of the callee.
    counts: TokenMap<f32>,
}

/// A property of a call, by which calls are counted.
#[derive(Clone, Copy)]
enum Counted {
    Services,
    Caller,
    Callee,
    ClientOfCaller(usize),
    Client(usize),
    CallerWithClient(usize),
}

impl Counted {
    fn key(self, caller: &Visit, callee: &Visit) -> Option<Token> {
        let sender = |mark| if mark == 2 { caller.service } else { caller.process };
        Some(joined(match self {
            Counted::Services => [0, caller.service, callee.service],
            Counted::Caller => [1, caller.service, 0],
            Counted::Callee => [2, 0, callee.service],
            Counted::ClientOfCaller(mark) => [3, sender(mark), callee.client[mark]?],
            Counted::Client(mark) => [4, 0, callee.client[mark]?],
            Counted::CallerWithClient(mark) => {
                [5, sender(mark), callee.client[mark].and(Some(mark as u64))?]
            }
        }))
    }
}

impl LikelyCalls {
    pub(super) fn add(&mut self, request: &ObservedRequest, facts: &Pairs<TreeFacts>) {
        for pair in facts.positions() {
            request.keys(pair).into_iter().for_each(|key| self.facts.add(key, &facts[pair]));
            let weight = facts[pair][TreeFact::Likely].powi(4);
            if pair.0 == pair.1 || weight < NEGLIGIBLE {
                continue;
            }

            let (caller, callee) = (&request.visits[pair.0], &request.visits[pair.1]);
            let of_mark = |mark| {
                [
                    Counted::ClientOfCaller(mark),
                    Counted::Client(mark),
                    Counted::CallerWithClient(mark),
                ]
            };
            let all = [Counted::Services, Counted::Caller, Counted::Callee].into_iter();
            for key in all.chain((0..3).flat_map(of_mark)).filter_map(|it| it.key(caller, callee)) {
                *self.counts.entry(key).or_default() += weight;
                *self.counts.entry(joined([key, callee.endpoint])).or_default() += weight;
            }
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.facts.bytes() + map_bytes(&self.counts)
    }

    /// Whether some requests show that one visit's service calls the other's.
    pub(super) fn has_call(&self, caller: &Visit, callee: &Visit) -> bool {
        let key = Counted::Services.key(caller, callee);
        key.and_then(|key| self.counts.get(&key)).is_some_and(|calls| *calls >= 3.0)
    }

    /// The calls with a property that go to other endpoints. So no guess confirms itself.
    fn elsewhere(&self, counted: Counted, caller: &Visit, callee: &Visit) -> f32 {
        let Some(key) = counted.key(caller, callee) else { return 0.0 };
        let Some(all) = self.counts.get(&key) else { return 0.0 };
        (all - self.counts.get(&joined([key, callee.endpoint])).unwrap_or(&0.0)).max(0.0)
    }

    pub(super) fn signals(
        &self,
        request: &ObservedRequest,
        facts: &Pairs<TreeFacts>,
    ) -> Pairs<[f32; TREE_SIGNALS]> {
        Pairs::from_fn(facts.size, |caller, callee| {
            let own = &facts[(caller, callee)];
            let [general, of_kind] = request.keys((caller, callee));
            let keys = [(general, OTHER_KIND_WEIGHT), (of_kind, 1.0 - OTHER_KIND_WEIGHT)];
            let mut habits = [0.0; CallHabit::COUNT];
            let likely = own[TreeFact::Likely];
            habits[CallHabit::Odds] = ((likely + 1e-3) / (1.001 - likely)).ln() / 4.0;
            if caller != callee {
                self.add_habits(&mut habits, &request.visits[caller], &request.visits[callee]);
            }
            concatenated([own, &self.facts.mean(own, &keys).0, &habits])
        })
    }

    fn add_habits(&self, habits: &mut [f32; CallHabit::COUNT], caller: &Visit, callee: &Visit) {
        use CallHabit as Habit;

        let count = |counted| self.elsewhere(counted, caller, callee);
        let calls = count(Counted::Services);
        habits[Habit::CallsElsewhere] = many(calls, 5.0);
        habits[Habit::CalledElsewhere] =
            many(self.elsewhere(Counted::Services, callee, caller), 5.0);
        habits[Habit::CallsAnything] = many(count(Counted::Caller), 5.0);
        habits[Habit::OthersCall] = many((count(Counted::Callee) - calls).max(0.0), 5.0);

        let marks = [
            [Habit::AddressAgrees, Habit::AddressIsOthers, Habit::AddressDiffers],
            [Habit::ConnectionAgrees, Habit::ConnectionIsOthers, Habit::ConnectionDiffers],
            [Habit::AgentAgrees, Habit::AgentIsOthers, Habit::AgentDiffers],
        ];
        for (mark, [agrees, is_others, differs]) in marks.into_iter().enumerate() {
            let own = count(Counted::ClientOfCaller(mark));
            let (of_client, of_caller) =
                (count(Counted::Client(mark)), count(Counted::CallerWithClient(mark)));
            habits[agrees] = many(own, 2.0) * own / of_client.max(own).max(NEGLIGIBLE);
            habits[is_others] = (of_client - own).max(0.0) / (of_client + 2.0);
            habits[differs] = (of_caller - own).max(0.0) / (of_caller + 3.0);
        }
    }
}

/// The facts of all pairs, given the probabilities of the calls.
pub(super) fn tree_facts(request: &ObservedRequest, calls: &Pairs<f32>) -> Pairs<TreeFacts> {
    let above = ancestor_probabilities(calls);
    let mut facts = Pairs::from_fn(calls.size, |caller, callee| {
        let mut facts = [0.0; TreeFact::COUNT];
        facts[TreeFact::Likely] = calls[(caller, callee)];
        if caller == callee {
            let others = (0..calls.size).filter(|other| *other != callee);
            facts[TreeFact::Root] = others.map(|other| calls[(other, other)]).sum();
        } else {
            facts[TreeFact::CallerIsAbove] = above[(caller, callee)];
            facts[TreeFact::CalleeIsAbove] = above[(callee, caller)];
            facts[TreeFact::Root] = calls[(caller, caller)];
        }
        facts
    });

    for (upper, lower) in calls.positions().filter(|pair| pair.0 != pair.1) {
        let relation = Relation { request, upper, lower, calls, above: above[(upper, lower)] };
        if relation.above < NEGLIGIBLE {
            continue;
        }
        for third in (0..calls.size).filter(|third| ![upper, lower].contains(third)) {
            // A visit below the third one is no sibling of it.
            let is_beside = 1.0 - above[(third, lower)];
            relation.add_sibling(&mut facts[(upper, third)], third, is_beside);
            relation.add_ancestor(&mut facts[(lower, third)], third);
            relation.add_descendant(&mut facts[(third, upper)], third);
        }
    }
    facts.cells.iter_mut().flatten().for_each(|fact| *fact = fact.min(1.0));
    facts
}

/// Two visits of which the first may stand above the second.
struct Relation<'a> {
    request: &'a ObservedRequest,
    upper: usize,
    lower: usize,
    calls: &'a Pairs<f32>,
    above: f32,
}

impl Relation<'_> {
    /// Adds what the lower visit says about another callee of the upper one.
    fn add_sibling(&self, facts: &mut TreeFacts, callee: usize, is_beside: f32) {
        use TreeFact as Fact;

        let pairs = &self.request.pair_facts;
        let (own, sibling) = (&self.request.visits[callee], &self.request.visits[self.lower]);
        let (pair, back) = (&pairs[(self.lower, callee)], &pairs[(callee, self.lower)]);
        let (above, direct) =
            (self.above * is_beside, self.calls[(self.upper, self.lower)] * is_beside);
        let is_timed = !own.is_coarse && !sibling.is_coarse;
        let overlaps = own.start.max(sibling.start) + self.request.slack < own.end.min(sibling.end);
        let marks = |mark: usize| own.client[mark].zip(sibling.client[mark]).map(|(a, b)| a == b);

        facts[Fact::FollowsSibling] =
            facts[Fact::FollowsSibling].max(above * pair[PairFact::JustAfter]);
        facts[Fact::PrecedesSibling] =
            facts[Fact::PrecedesSibling].max(above * back[PairFact::JustAfter]);
        for (fact, value) in [
            (Fact::HasSiblings, 0.5),
            (Fact::SiblingHasEndpoint, flag(own.endpoint == sibling.endpoint)),
            (Fact::StartsWithSibling, pair[PairFact::StartsTogether].powi(2)),
            (
                Fact::OverlapsSibling,
                flag(is_timed && overlaps) * (1.0 - near(own.start - sibling.start, 5.0)),
            ),
            (Fact::InsideSibling, pair[PairFact::Inside]),
            (Fact::SiblingHasAddress, flag(marks(0) == Some(true))),
            (Fact::SiblingHasOtherAddress, flag(marks(0) == Some(false))),
            (Fact::SiblingHasAgent, flag(marks(2) == Some(true))),
            (Fact::SiblingHasOtherAgent, flag(marks(2) == Some(false))),
        ] {
            facts[fact] += direct * value;
        }
    }

    /// Adds what the upper visit says about a callee of the lower one.
    fn add_ancestor(&self, facts: &mut TreeFacts, callee: usize) {
        let visits = &self.request.visits;
        let pair = &self.request.pair_facts[(self.upper, callee)];
        let is_outside = pair[PairFact::TooEarly].max(pair[PairFact::TooLate]);
        facts[TreeFact::OutsideAncestor] =
            facts[TreeFact::OutsideAncestor].max(self.above * is_outside);

        let direct = self.calls[(self.upper, self.lower)];
        let Some(gap) = self.gap(self.lower, callee).filter(|_| direct >= NEGLIGIBLE) else {
            return;
        };
        facts[TreeFact::GrandparentLogsBetween] += direct * flag(logs_in(&visits[self.upper], gap));
        let is_between = |uncle: &usize| {
            let visit = &visits[*uncle];
            ![self.upper, self.lower, callee].contains(uncle)
                && gap.0 < visit.start
                && visit.end < gap.1
        };
        let uncles = (0..visits.len()).filter(is_between).map(|it| self.calls[(self.upper, it)]);
        facts[TreeFact::GrandparentCallsBetween] += direct * uncles.fold(0.0, f32::max);
    }

    /// Adds what the lower visit says about a caller of the upper one.
    fn add_descendant(&self, facts: &mut TreeFacts, caller: usize) {
        let pair = &self.request.pair_facts[(caller, self.lower)];
        let is_outside = pair[PairFact::TooEarly].max(pair[PairFact::TooLate]);
        let gap = self.gap(self.upper, self.lower);
        let logs_between = gap.is_some_and(|gap| logs_in(&self.request.visits[caller], gap));
        for (fact, value) in [
            (TreeFact::DescendantOutside, is_outside),
            (TreeFact::DescendantInterrupted, pair[PairFact::Busy].max(flag(logs_between))),
        ] {
            facts[fact] = facts[fact].max(self.above * value);
        }
    }

    /// The time between two visits that do not overlap.
    fn gap(&self, one: usize, other: usize) -> Option<(f64, f64)> {
        let (one, other) = (&self.request.visits[one], &self.request.visits[other]);
        let gap = (one.end.min(other.end), one.start.max(other.start));
        (!one.is_coarse && !other.is_coarse && gap.0 < gap.1).then_some(gap)
    }
}

fn logs_in(visit: &Visit, (start, end): (f64, f64)) -> bool {
    visit.steps.iter().any(|step| !step.is_coarse && start <= step.end && step.end <= end)
}
