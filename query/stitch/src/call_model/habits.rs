//! Counts the facts of a sample, and turns those of a request into signals.
//!
//! A *signal* is a number that speaks for or against a caller: a fact of the request, its mean in
//! similar requests, or how often two things occur together.

use super::facts::{ObservedRequest, PairFact, Rhythm, VisitFact, numbers};
use super::tables::{FactSums, RequestSet, TokenMap, flag, many, map_bytes, near};
use super::trees::Pairs;
use super::visits::Visit;
use crate::collect::{Token, joined};

/// A request of another kind counts so much for the mean of a pair.
pub(super) const OTHER_KIND_WEIGHT: f32 = 0.15;

numbers! {
    /// What the sample says about a visit.
    VisitHabit {
        /// How many visits its endpoint has had.
        Known,
        /// The share of the visits to its service that log a call.
        ServiceReports,
        ServiceHasSteps,
        ServiceOutlives,
        /// The share of the requests with its endpoint that have no other.
        Alone,
        /// Whether clocks were corrected.
        Skewed,
    }
}

numbers! {
    /// What the sample says about a pair.
    PairHabit {
        IsRoot,
        /// How many similar requests have had the pair.
        Known,
        /// How steady the gaps are: of the starts, of the ends, and from the caller's end on.
        SteadyStarts,
        SteadyEnds,
        SteadyDelay,
        /// Whether the request has these usual gaps.
        UsualStarts,
        UsualEnds,
        UsualDelay,
        /// The callee begins between different steps of the caller.
        OrderVaries,
        /// The share of the requests with the caller's endpoint that have the callee's.
        Implies,
        ImpliedBy,
        ServiceImplies,
        /// The share of the requests with the callee's endpoint that reach the caller's service.
        NeedsService,
        ServiceNeedsService,
        /// How many requests of some route have the caller's endpoint, and never the callee's.
        Avoids,
        /// The share of the requests with the callee's client that reach the caller's process.
        AddressPresent,
        ConnectionPresent,
        AgentPresent,
        /// A step of the caller occurs in just the requests that have the callee.
        StepGoesWith,
    }
}

pub(super) const VISIT_SIGNALS: usize = 2 * VisitFact::COUNT + VisitHabit::COUNT;
pub(super) const PAIR_SIGNALS: usize = 2 * PairFact::COUNT + PairHabit::COUNT;

/// The signals of a request that do not depend on its tree. Each list has the facts, the roots of
/// their means, and the habits. A rule that is broken in one request of ten is no rule, so small
/// shares count much.
pub(super) struct RequestSignals {
    pub(super) visits: Vec<[f32; VISIT_SIGNALS]>,
    pub(super) pairs: Pairs<[f32; PAIR_SIGNALS]>,
}

impl RequestSignals {
    pub(super) fn usual(&self, pair: (usize, usize), fact: PairFact) -> f32 {
        self.pairs[pair][PairFact::COUNT + fact as usize].powi(2)
    }

    pub(super) fn usual_of_visit(&self, visit: usize, fact: VisitFact) -> f32 {
        self.visits[visit][VisitFact::COUNT + fact as usize].powi(2)
    }
}

/// What the requests of a sample have in common.
#[derive(Debug, Default)]
pub(super) struct Habits {
    /// By endpoint and by service.
    visits: FactSums<{ VisitFact::COUNT }>,
    pairs: FactSums<{ PairFact::COUNT }>,
    rhythms: FactSums<{ size_of::<Rhythm>() / size_of::<f32>() }>,
    /// The requests with each endpoint, service, process, client and kind of step.
    present: TokenMap<RequestSet>,
    /// The requests with only one visit.
    single: RequestSet,
    /// By the endpoints of a caller and a callee.
    avoids: TokenMap<f32>,
    is_skewed: bool,
}

impl Habits {
    pub(super) fn learn(sample: &[ObservedRequest], is_skewed: bool) -> Habits {
        let mut habits = Habits { is_skewed, ..Habits::default() };
        for (number, request) in sample.iter().enumerate() {
            for (visit, facts) in request.visits.iter().zip(&request.visit_facts) {
                habits.visits.add(visit.endpoint, facts);
                habits.visits.add(visit.service, facts);
                let marks = visit.client.into_iter().flatten();
                let steps = visit.steps.iter().map(|step| step.kind);
                for key in [visit.endpoint, visit.service, visit.process]
                    .into_iter()
                    .chain(marks)
                    .chain(steps)
                {
                    habits.present.entry(key).or_default().insert(number);
                }
            }
            if request.visits.len() == 1 {
                habits.single.insert(number);
            }
            for pair in request.pair_facts.positions() {
                for key in request.keys(pair) {
                    habits.pairs.add(key, &request.pair_facts[pair]);
                    habits.rhythms.add(key, &request.rhythms[pair]);
                }
            }
        }
        habits.count_avoided_callees(sample);
        habits
    }

    /// An endpoint makes the same calls, whichever route has reached it.
    fn count_avoided_callees(&mut self, sample: &[ObservedRequest]) {
        let visits = || sample.iter().flat_map(|request| &request.visits);
        let mut endpoints = Vec::from_iter(visits().map(|visit| visit.endpoint));
        endpoints.sort_unstable();
        endpoints.dedup();
        let sets = endpoints.iter().map(|endpoint| self.present[endpoint]);
        let routes = Vec::from_iter(sets.filter(|set| set.count() >= 3.0));

        for request in sample {
            for (caller, callee) in request.pair_facts.positions() {
                let endpoints = [caller, callee].map(|at| request.visits[at].endpoint);
                let [own, other] = endpoints.map(|endpoint| self.present[&endpoint]);
                self.avoids.entry(joined(endpoints)).or_insert_with(|| {
                    let shared = routes.iter().map(|route| route.and(own));
                    let without = shared.filter(|set| set.and(other) == RequestSet::default());
                    many(without.map(RequestSet::count).fold(0.0, f32::max), 6.0)
                });
            }
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let sums = self.visits.bytes() + self.pairs.bytes() + self.rhythms.bytes();
        sums + map_bytes(&self.present) + map_bytes(&self.avoids)
    }

    /// The requests of the sample that have an endpoint, or anything else.
    pub(super) fn requests_with(&self, key: Token) -> RequestSet {
        self.present.get(&key).copied().unwrap_or_default()
    }

    pub(super) fn signals(&self, request: &ObservedRequest) -> RequestSignals {
        let size = request.visits.len();
        let sets = Vec::from_iter(request.visits.iter().map(|visit| self.sets_of(visit)));
        RequestSignals {
            visits: (0..size).map(|at| self.visit_signals(request, at)).collect(),
            pairs: Pairs::from_fn(size, |caller, callee| {
                self.pair_signals(request, &sets, (caller, callee))
            }),
        }
    }

    fn sets_of(&self, visit: &Visit) -> VisitSets {
        let steps = visit.steps.iter().map(|step| self.requests_with(step.kind));
        let endpoint = self.requests_with(visit.endpoint);
        VisitSets {
            endpoint,
            service: self.requests_with(visit.service),
            process: self.requests_with(visit.process),
            client: visit.client.map(|mark| self.requests_with(mark.unwrap_or_default())),
            optional_steps: steps.filter(|step| endpoint.implies(*step) < 0.9).collect(),
        }
    }

    fn visit_signals(&self, request: &ObservedRequest, at: usize) -> [f32; VISIT_SIGNALS] {
        let (visit, facts) = (&request.visits[at], &request.visit_facts[at]);
        let (usual, count) = self.visits.mean(facts, &[(visit.endpoint, 1.0)]);
        let (of_service, _) = self.visits.mean(facts, &[(visit.service, 1.0)]);
        let requests = self.requests_with(visit.endpoint);

        let mut habits = [0.0; VisitHabit::COUNT];
        habits[VisitHabit::Known] = many(count - 1.0, 8.0);
        habits[VisitHabit::ServiceReports] = of_service[VisitFact::Reports].sqrt();
        habits[VisitHabit::ServiceHasSteps] = of_service[VisitFact::HasSteps].sqrt();
        habits[VisitHabit::ServiceOutlives] = of_service[VisitFact::Outlives].sqrt();
        habits[VisitHabit::Alone] = requests.and(self.single).count() / (requests.count() + 1.0);
        habits[VisitHabit::Skewed] = flag(self.is_skewed);
        concatenated([facts, &usual.map(f32::sqrt), &habits])
    }

    fn pair_signals(
        &self,
        request: &ObservedRequest,
        sets: &[VisitSets],
        pair: (usize, usize),
    ) -> [f32; PAIR_SIGNALS] {
        use PairHabit as Habit;

        let [general, of_kind] = request.keys(pair);
        let keys = [(general, OTHER_KIND_WEIGHT), (of_kind, 1.0 - OTHER_KIND_WEIGHT)];
        let facts = &request.pair_facts[pair];
        let (usual, count) = self.pairs.mean(facts, &keys);
        let mut habits = [0.0; Habit::COUNT];
        habits[Habit::Known] = many(count - 1.0, 6.0);
        if pair.0 == pair.1 {
            habits[Habit::IsRoot] = 1.0;
            return concatenated([facts, &usual, &habits]);
        }

        let own = &request.rhythms[pair];
        let (rhythm, _) = self.rhythms.mean(own, &keys);
        let gaps = [
            (Habit::SteadyStarts, Habit::UsualStarts),
            (Habit::SteadyEnds, Habit::UsualEnds),
            (Habit::SteadyDelay, Habit::UsualDelay),
        ];
        for (at, (steady, is_usual)) in (0..).step_by(2).zip(gaps) {
            // Random angles have a mean whose square is 1 / count.
            let square = rhythm[at].powi(2) + rhythm[at + 1].powi(2);
            habits[steady] = (square - 1.0 / count).max(0.0);
            habits[is_usual] =
                habits[steady] * (rhythm[at] * own[at] + rhythm[at + 1] * own[at + 1]);
        }
        habits[Habit::OrderVaries] = 1.0 - near(f64::from(rhythm[7] - rhythm[6].powi(2)), 0.1);

        let (caller, callee) = (&sets[pair.0], &sets[pair.1]);
        habits[Habit::Implies] = caller.endpoint.implies(callee.endpoint).powi(2);
        habits[Habit::ImpliedBy] = callee.endpoint.implies(caller.endpoint).powi(2);
        habits[Habit::ServiceImplies] = caller.endpoint.implies(callee.service).powi(2);
        habits[Habit::NeedsService] = callee.endpoint.implies(caller.service).powi(2);
        habits[Habit::ServiceNeedsService] = callee.service.implies(caller.service).powi(2);
        let endpoints = [pair.0, pair.1].map(|at| request.visits[at].endpoint);
        habits[Habit::Avoids] = self.avoids.get(&joined(endpoints)).copied().unwrap_or(0.0);
        let marks = [Habit::AddressPresent, Habit::ConnectionPresent, Habit::AgentPresent];
        for (habit, mark) in marks.into_iter().zip(callee.client) {
            let sender =
                if matches!(habit, Habit::AgentPresent) { caller.service } else { caller.process };
            // To be present where the callee's endpoint is present anyway says little.
            let surprise =
                mark.implies(sender).powi(4) - 0.5 * callee.endpoint.implies(sender).powi(4);
            habits[habit] = many(mark.count(), 4.0) * (2.0 * surprise - 0.5);
        }
        let with_caller = callee.endpoint.and(caller.endpoint);
        let goes_with = |step: &RequestSet| {
            let step = step.and(caller.endpoint);
            (step.implies(with_caller) * with_caller.implies(step)).powi(2)
                * many(step.count(), 2.0)
        };
        habits[Habit::StepGoesWith] =
            caller.optional_steps.iter().map(goes_with).fold(0.0, f32::max);
        concatenated([facts, &usual.map(f32::sqrt), &habits])
    }
}

/// The requests of the sample that have something in common with a visit.
struct VisitSets {
    endpoint: RequestSet,
    service: RequestSet,
    process: RequestSet,
    client: [RequestSet; 3],
    /// For each step that not all visits to its endpoint have, such as "cache miss".
    optional_steps: Vec<RequestSet>,
}

pub(super) fn concatenated<const N: usize>(parts: [&[f32]; 3]) -> [f32; N] {
    let mut all = [0.0; N];
    let mut rest = &mut all[..];
    for part in parts {
        let (head, tail) = rest.split_at_mut(part.len());
        head.copy_from_slice(part);
        rest = tail;
    }
    all
}
