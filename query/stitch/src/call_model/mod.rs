//! Learns a model of an application from the logs of its requests, and builds their call trees.
//!
//! The model needs no spans and no labels. It is learned in these steps, which a request takes too:
//!
//! 1. [`lines`], [`statements`], [`durations`]: find what each logging call of a program means.
//! 2. [`cuts`], [`visits`]: cut the lines into *visits*, one for each call to a service.
//! 3. [`clocks`], [`reports`]: correct small offsets, and match lines about calls with visits.
//! 4. [`facts`], [`habits`]: describe each pair of visits, in this request and in similar ones.
//! 5. [`network`], [`trees`]: score each possible call, and sum over all trees.
//!    [`roots`] and [`stated_calls`] add what needs no inference.
//! 6. [`likely_calls`]: repeat step 5 with what the likely calls add.
//! 7. [`placement`]: choose the tree.
//!
//! In one request, a visit may lie within another one by chance. Over many requests, only a caller
//! is always at work while its callee is:
//!
//! ```text
//! gateway  |--------------|   |------------|   |----------------|
//! catalog    |-------|          |---|            |-----------|
//! booking      |---|                |-----|     |------|
//! ```

mod clocks;
mod cuts;
mod durations;
mod facts;
#[cfg(test)]
mod fit;
mod habits;
mod likely_calls;
mod lines;
mod network;
mod placement;
mod reports;
mod roots;
mod stated_calls;
mod statements;
mod tables;
mod trees;
mod visits;

use std::sync::Arc;

pub(crate) use placement::PlacedVisit;
pub(crate) use stated_calls::KnownCalls;
pub(crate) use visits::Visit;

use crate::collect::LogHeader;
use durations::DurationSlots;
use facts::ObservedRequest;
use habits::{Habits, RequestSignals};
use likely_calls::{LikelyCalls, tree_facts};
use lines::{ProcessLines, Vocabulary};
use network::{NETWORKS, Network, TreeSignals};
use statements::Statements;
use tables::{TokenMap, map_bytes};
use trees::Pairs;
use visits::visits_of_process;

/// So many visits of a request are compared with each other, at a cost that is cubic. The others
/// follow the visits to their endpoints.
const COMPARED_VISITS_MAX: usize = 40;
/// A sample ends before it has so many pairs of visits.
const SAMPLE_PAIRS_MAX: usize = 30_000;
/// An endpoint is well known from so many requests.
const KNOWN_REQUESTS_MIN: f32 = 12.0;

/// What many requests of an application have in common.
#[derive(Debug, Default)]
pub struct CallModel {
    vocabulary: Vocabulary,
    statements: Statements,
    durations: DurationSlots,
    /// The milliseconds to add to the times of each process.
    offsets: TokenMap<f64>,
    habits: Habits,
    /// After each pass but the last.
    passes: Vec<LikelyCalls>,
}

impl CallModel {
    /// A model is learned from at most so many requests.
    pub const REQUESTS_MAX: usize = tables::REQUESTS_MAX;

    /// Learns from some requests. The logs of each have their texts, and are sorted by time.
    pub(crate) fn learn(requests: &[&[LogHeader]]) -> CallModel {
        CallModel::learn_passes(requests, &NETWORKS[..NETWORKS.len().saturating_sub(1)])
    }

    /// Learns what the pass after those of some networks needs.
    fn learn_passes(requests: &[&[LogHeader]], networks: &[Network]) -> CallModel {
        let requests = &requests[..requests.len().min(CallModel::REQUESTS_MAX)];
        let vocabulary = Vocabulary::learn(requests);
        let mut lines = Vec::from_iter(requests.iter().map(|logs| vocabulary.lines(logs)));
        let statements = Statements::learn(lines.iter().flatten());
        let durations = DurationSlots::learn(&lines, &statements);
        let mut model = CallModel { vocabulary, statements, durations, ..CallModel::default() };

        let mut pairs = 0;
        let compared = lines.iter_mut().map(|lines| placement::divide(model.cut(lines)).0);
        let sample = Vec::from_iter(compared.take_while(|visits| {
            pairs += visits.len().pow(2);
            pairs <= SAMPLE_PAIRS_MAX
        }));
        model.offsets = clocks::estimate_offsets(&sample);
        let sample =
            Vec::from_iter(sample.into_iter().map(|it| model.observe(model.corrected(it))));
        model.habits = Habits::learn(&sample, !model.offsets.is_empty());

        let signals = Vec::from_iter(sample.iter().map(|request| model.habits.signals(request)));
        let mut facts = Vec::new();
        for network in networks {
            let mut likely = LikelyCalls::default();
            let of_request = |(at, request): (usize, &ObservedRequest)| {
                let of_tree = model.passes.last().map(|pass| pass.signals(request, &facts[at]));
                let calls = model.calls(
                    request,
                    network.scores(&signals[at], &of_tree),
                    &KnownCalls::default(),
                );
                let facts = tree_facts(request, &calls);
                likely.add(request, &facts);
                facts
            };
            facts = sample.iter().enumerate().map(of_request).collect();
            model.passes.push(likely);
        }
        model
    }

    /// Its approximate memory.
    pub fn bytes(&self) -> usize {
        let of_lines = self.vocabulary.bytes() + self.statements.bytes() + self.durations.bytes();
        let of_passes: usize = self.passes.iter().map(LikelyCalls::bytes).sum();
        of_lines + map_bytes(&self.offsets) + self.habits.bytes() + of_passes
    }

    /// The visits of a request by their corrected starts.
    pub(crate) fn visits(&self, logs: &[LogHeader]) -> Vec<Visit> {
        self.corrected(self.cut(&mut self.vocabulary.lines(logs)))
    }

    /// Whether the sample has had the services of most of some visits.
    pub(crate) fn knows_services(&self, visits: &[Visit]) -> bool {
        2 * visits.iter().filter(|it| self.statements.knows_service(it.service)).count()
            > visits.len()
    }

    /// The rarest endpoint of some visits, if the sample has too few requests to it: their number,
    /// and its service.
    pub(crate) fn rare_endpoint<'v>(&self, visits: &'v [Visit]) -> Option<(u32, &'v Arc<str>)> {
        let requests = |visit: &Visit| self.habits.requests_with(visit.endpoint).count();
        let rare = visits.iter().filter(|visit| requests(visit) < KNOWN_REQUESTS_MIN);
        let rank =
            |visit: &&Visit| (requests(visit) as u32, visit.request.is_none(), visit.service);
        rare.min_by_key(rank).map(|visit| (requests(visit) as u32, &visit.service_name))
    }

    /// Gives each visit its caller.
    pub(crate) fn place(&self, visits: Vec<Visit>, known: &KnownCalls<'_>) -> Vec<PlacedVisit> {
        self.place_with(visits, known, &NETWORKS)
    }

    fn place_with(
        &self,
        visits: Vec<Visit>,
        known: &KnownCalls<'_>,
        networks: &[Network],
    ) -> Vec<PlacedVisit> {
        let (compared, others) = placement::divide(visits);
        let request = self.observe(compared);
        let signals = self.habits.signals(&request);
        let (last, earlier) = networks.split_last().expect("the weights have a pass");
        let of_tree = self.tree_signals(&request, &signals, known, earlier);
        let calls = self.calls(&request, last.scores(&signals, &of_tree), known);
        placement::place(request, &signals, &calls, known, others)
    }

    /// The signals after the passes of some networks.
    fn tree_signals(
        &self,
        request: &ObservedRequest,
        signals: &RequestSignals,
        known: &KnownCalls<'_>,
        networks: &[Network],
    ) -> TreeSignals {
        networks.iter().zip(&self.passes).fold(None, |of_tree, (network, pass)| {
            let calls = self.calls(request, network.scores(signals, &of_tree), known);
            Some(pass.signals(request, &tree_facts(request, &calls)))
        })
    }

    fn calls(
        &self,
        request: &ObservedRequest,
        mut scores: Pairs<f32>,
        known: &KnownCalls<'_>,
    ) -> Pairs<f32> {
        known.add_to(&mut scores, &request.visits, self.passes.last());
        roots::probabilities_with_roots(scores, &request.visits)
    }

    fn cut(&self, lines: &mut [ProcessLines<'_>]) -> Vec<Visit> {
        self.durations.apply(lines);
        let visits =
            lines.iter().map(|it| visits_of_process(it, &self.vocabulary, &self.statements));
        visits.flatten().collect()
    }

    fn corrected(&self, mut visits: Vec<Visit>) -> Vec<Visit> {
        for visit in &mut visits {
            visit.shift(self.offsets.get(&visit.process).copied().unwrap_or(0.0));
        }
        visits.sort_by(|one, other| {
            one.start.total_cmp(&other.start).then(other.end.total_cmp(&one.end))
        });
        visits
    }

    fn observe(&self, visits: Vec<Visit>) -> ObservedRequest {
        ObservedRequest::of(visits, if self.offsets.is_empty() { 1.5 } else { 2.5 })
    }
}
