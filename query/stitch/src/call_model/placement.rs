//! Chooses the tree of a request from the probabilities of its calls, and says why.
//!
//! The tree grows from the likeliest root by the likeliest calls. A visit whose caller is more
//! likely wrong than right moves up to the nearest ancestor that is certain.

use std::collections::BTreeMap;

use super::COMPARED_VISITS_MAX;
use super::facts::{ObservedRequest, PairFact, VisitFact};
use super::habits::RequestSignals;
use super::stated_calls::KnownCalls;
use super::tables::TokenMap;
use super::trees::{Pairs, ancestor_probabilities};
use super::visits::Visit;
use crate::collect::Token;

/// A visit stays below a service that has called it with this probability.
const LIKELY: f32 = 0.5;
const CERTAIN: f32 = 0.9;
/// A caller with this probability is named as a candidate.
const POSSIBLE: f32 = 0.1;

/// A visit in a tree. Other visits are named by their positions.
#[derive(Debug)]
pub(crate) struct PlacedVisit {
    pub(crate) visit: Visit,
    pub(crate) parent: Option<usize>,
    /// The probability that its parent has called it, or that it is a root.
    pub(crate) confidence: f32,
    /// Its possible callers, the likeliest first, if it stands above them.
    pub(crate) candidates: Vec<usize>,
    /// Whether it is more of the work of its parent, and no call.
    pub(crate) is_continuation: bool,
    /// Whether its parent does not wait for it.
    pub(crate) is_job: bool,
    /// The main reason for its parent.
    pub(crate) because: String,
    /// What the logs lack to settle an uncertain parent.
    pub(crate) lack: Option<String>,
}

/// Divides visits into those that are compared with each other, and the others. The first visits to
/// each endpoint are compared.
pub(super) fn divide(visits: Vec<Visit>) -> (Vec<Visit>, Vec<Visit>) {
    if visits.len() <= COMPARED_VISITS_MAX {
        return (visits, Vec::new());
    }
    let mut earlier: TokenMap<usize> = TokenMap::default();
    let mut ranked = Vec::from_iter(visits.iter().enumerate().map(|(at, visit)| {
        let count = earlier.entry(visit.endpoint).or_default();
        *count += 1;
        (*count, -visit.length() as i64, at)
    }));
    ranked.sort_unstable();
    let compared = Vec::from_iter(ranked[..COMPARED_VISITS_MAX].iter().map(|(.., at)| *at));
    let mut positions = 0..;
    visits.into_iter().partition(|_| positions.next().is_some_and(|at| compared.contains(&at)))
}

pub(super) fn place(
    request: ObservedRequest,
    signals: &RequestSignals,
    calls: &Pairs<f32>,
    known: &KnownCalls<'_>,
    others: Vec<Visit>,
) -> Vec<PlacedVisit> {
    // Rounding lets no difference between machines decide a tie.
    let calls = &Pairs::from_fn(calls.size, |from, to| (calls[(from, to)] * 1e3).round() / 1e3);
    let tree = ChosenTree {
        request: &request,
        signals,
        known,
        calls,
        above: ancestor_probabilities(calls),
        parents: grow_tree(calls),
    };
    let mut placed = Vec::from_iter((0..calls.size).map(|visit| tree.place(visit)));
    placed.iter_mut().zip(request.visits).for_each(|(placed, visit)| placed.visit = visit);
    place_like_compared(&mut placed, others);
    placed
}

fn grow_tree(calls: &Pairs<f32>) -> Vec<Option<usize>> {
    let mut parents = vec![None; calls.size];
    // For each visit outside of the tree, its likeliest caller in it, or itself as a root.
    let mut waiting = Vec::from_iter((0..calls.size).map(|visit| (visit, visit)));
    while let Some(next) =
        (0..waiting.len()).rev().max_by(|a, b| calls[waiting[*a]].total_cmp(&calls[waiting[*b]]))
    {
        let (caller, visit) = waiting.remove(next);
        parents[visit] = (caller != visit).then_some(caller);
        for pair in waiting.iter_mut().filter(|pair| calls[(visit, pair.1)] > calls[**pair]) {
            pair.0 = visit;
        }
    }
    parents
}

struct ChosenTree<'a> {
    request: &'a ObservedRequest,
    signals: &'a RequestSignals,
    known: &'a KnownCalls<'a>,
    calls: &'a Pairs<f32>,
    above: Pairs<f32>,
    parents: Vec<Option<usize>>,
}

impl ChosenTree<'_> {
    fn place(&self, visit: usize) -> PlacedVisit {
        let visits = &self.request.visits;
        let of_service = |caller: usize| {
            let alike =
                (0..visits.len()).filter(|it| visits[*it].service == visits[caller].service);
            alike.filter(|it| *it != visit).map(|it| self.calls[(it, visit)]).sum::<f32>()
        };
        let mut possible = Vec::from_iter(
            (0..visits.len()).filter(|it| *it != visit && self.calls[(*it, visit)] >= POSSIBLE),
        );
        possible.sort_by(|a, b| self.calls[(*b, visit)].total_cmp(&self.calls[(*a, visit)]));

        let chosen = self.parents[visit];
        let parent = match chosen {
            Some(caller) if of_service(caller) < LIKELY && !self.is_continuation(visit) => {
                let mut ancestors = std::iter::successors(chosen, |it| self.parents[*it]);
                let top =
                    ancestors.clone().last().filter(|top| self.above[(*top, visit)] >= LIKELY);
                ancestors.find(|it| self.above[(*it, visit)] >= CERTAIN).or(top)
            }
            Some(caller) if self.is_toss_up(caller, visit) => None,
            _ => chosen,
        };
        let confidence = parent.map_or(self.calls[(visit, visit)], |parent| {
            let parts = (0..visits.len())
                .filter(|it| *it != visit && self.whole(*it) == self.whole(parent));
            parts.map(|part| self.calls[(part, visit)]).sum::<f32>().min(1.0)
        });
        let is_job = parent.is_some_and(|parent| self.is_job(parent, visit));
        PlacedVisit {
            visit: Visit::default(),
            parent,
            confidence,
            is_continuation: self.is_continuation(visit),
            is_job,
            because: parent.map_or_else(String::new, |it| self.because(it, visit, is_job)),
            lack: match parent {
                Some(parent) if self.contradicts_statement(parent, visit) => {
                    Some("the times contradict that".to_owned())
                }
                _ if confidence >= CERTAIN => None,
                Some(parent) if of_service(parent) >= CERTAIN => {
                    Some(format!("several calls to {} fit", visits[parent].service_name))
                }
                _ => self.lack(visit, &possible, is_job),
            },
            candidates: if parent == chosen { Vec::new() } else { possible },
        }
    }

    /// Whether a root and its callee begin in the same second, and nothing else tells which of them
    /// has called.
    fn is_toss_up(&self, caller: usize, callee: usize) -> bool {
        let [one, other] = [caller, callee].map(|at| &self.request.visits[at]);
        let are_tied = one.is_coarse && other.is_coarse && one.start >= other.start;
        let has_no_sign = one.request.is_none() && other.request.is_none();
        are_tied
            && has_no_sign
            && self.parents[caller].is_none()
            && self.calls[(caller, caller)] < 0.98
    }

    /// Whether the lines of one visit were cut in two.
    fn is_continuation(&self, visit: usize) -> bool {
        let own = &self.request.visits[visit];
        self.parents[visit].map(|parent| &self.request.visits[parent]).is_some_and(|parent| {
            parent.process == own.process && parent.response.is_none() && own.response.is_none()
        })
    }

    /// The first part of a visit that was cut.
    fn whole(&self, visit: usize) -> usize {
        let earlier = |part: &usize| self.parents[*part].filter(|_| self.is_continuation(*part));
        std::iter::successors(Some(visit), earlier).last().unwrap_or(visit)
    }

    fn is_job(&self, caller: usize, callee: usize) -> bool {
        let has_ended = self.signals.usual((caller, callee), PairFact::TooLate) > 0.15;
        let outlives = self.signals.usual_of_visit(callee, VisitFact::Outlives) > 0.15
            && self.signals.usual_of_visit(caller, VisitFact::Outlives) < 0.15
            && self.signals.usual((caller, callee), PairFact::Late) > 0.15;
        let visit = &self.request.visits[callee];
        visit.response.is_none() && visit.request.is_none() && (has_ended || outlives)
    }

    fn because(&self, from: usize, to: usize, is_job: bool) -> String {
        let (caller, callee) = (&self.request.visits[from], &self.request.visits[to]);
        let (facts, name) = (&self.request.pair_facts[(from, to)], &caller.service_name);
        if self.known.statement(caller, callee).is_some_and(|call| !call.never) {
            format!("it is stated that {name} calls {}", callee.service_name)
        } else if self.known.is_upstream(caller, callee) {
            format!("{name} logged it as its upstream")
        } else if facts[PairFact::Reported] > 0.0 {
            format!("{name} logged the call")
        } else if facts[PairFact::SamePath] + facts[PairFact::SimilarPath] > 0.0 {
            format!("{name} logged the same request")
        } else if is_job && facts[PairFact::Queued] > 0.0 {
            format!("{name} logged a job before it began")
        } else if is_job {
            format!("it follows {name}, which does not wait for it")
        } else if facts[PairFact::Inside] > 0.0 {
            format!("it ran while {name} was at work")
        } else {
            format!("its times and values fit {name} best")
        }
    }

    fn contradicts_statement(&self, from: usize, to: usize) -> bool {
        let (caller, callee) = (&self.request.visits[from], &self.request.visits[to]);
        let is_stated = self.known.statement(caller, callee).is_some_and(|call| !call.never);
        is_stated && self.signals.usual((from, to), PairFact::TooEarly) > 0.5
    }

    fn lack(&self, visit: usize, callers: &[usize], is_job: bool) -> Option<String> {
        let involved = callers.iter().take(2).chain([&visit]).map(|it| &self.request.visits[*it]);
        let lacks = |test: &dyn Fn(&Visit) -> bool, what: &str| {
            let found = involved.clone().find(|visit| test(visit))?;
            Some(format!("{} logs {what}", found.service_name))
        };
        let name = &self.request.visits[visit].service_name;
        if is_job {
            return Some(format!("no service logs that it sends the job of {name}"));
        }
        let is_open = |visit: &Visit| visit.is_start_open || visit.is_end_open;
        lacks(&|visit| is_open(visit) && visit.duration.is_none(), "no duration")
            .or_else(|| lacks(&|visit| is_open(visit) || visit.is_coarse, "whole seconds"))
            .or_else(|| {
                (!callers.is_empty()).then(|| format!("no service logs its call to {name}"))
            })
    }
}

/// Places each visit that was not compared as the last compared visit to its endpoint is.
fn place_like_compared(placed: &mut Vec<PlacedVisit>, others: Vec<Visit>) {
    let compared = placed.len();
    let mut examples: TokenMap<usize> = TokenMap::default();
    for (at, own) in placed.iter().enumerate().filter(|(_, own)| !own.is_continuation) {
        examples.extend([(own.visit.service, at), (own.visit.endpoint, at)]);
    }
    let example =
        |visit: &Visit| examples.get(&visit.endpoint).or(examples.get(&visit.service)).copied();
    let depths = Vec::from_iter(
        (0..compared).map(|at| std::iter::successors(Some(at), |it| placed[*it].parent).count()),
    );

    // The visits of each endpoint by their ends.
    let mut by_endpoint: BTreeMap<Token, Vec<(f64, usize)>> = BTreeMap::new();
    for (at, visit) in placed.iter().map(|own| &own.visit).chain(&others).enumerate() {
        by_endpoint.entry(visit.endpoint).or_default().push((visit.end, at));
    }
    by_endpoint.values_mut().for_each(|ends| ends.sort_by(|a, b| a.0.total_cmp(&b.0)));

    for visit in others {
        let like = example(&visit);
        let mut parent = like.and_then(|like| placed[like].parent);
        let mut confidence = like.map_or(0.0, |like| placed[like].confidence);
        if let Some((like, caller)) = like.zip(parent) {
            // A caller whose example is not higher up could close a circle.
            let caller = &placed[caller].visit;
            let callers = &by_endpoint[&caller.endpoint];
            if callers.len() > 1 && example(caller).is_some_and(|it| depths[it] < depths[like]) {
                let next = callers.partition_point(|(end, _)| *end < visit.end - 1.0);
                parent = Some(callers[next.min(callers.len() - 1)].1);
            }
            confidence *= if callers.len() > 1 { 0.8 } else { 1.0 };
        }
        placed.push(PlacedVisit {
            visit,
            parent,
            confidence,
            candidates: Vec::new(),
            is_continuation: false,
            is_job: like.is_some_and(|like| placed[like].is_job),
            because: parent
                .map_or_else(String::new, |_| "earlier calls like it stand there".to_owned()),
            lack: None,
        });
    }
}
