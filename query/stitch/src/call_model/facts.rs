//! Describes the visits of one request, and how each pair of them lies if the first has called the
//! second. A *fact* is a number from 0 to 1.

use std::f64::consts::TAU;

use super::reports::{Report, Sign, close_sides, match_reports};
use super::tables::{flag, many, near};
use super::trees::Pairs;
use super::visits::Visit;
use crate::collect::{Token, joined};

/// Defines an enum whose variants are the positions in an array of numbers.
macro_rules! numbers {
    ($(#[$about:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident,)* }) => {
        $(#[$about])*
        #[derive(Clone, Copy)]
        pub(super) enum $name { $($(#[$doc])* $variant,)* }

        impl $name {
            pub(super) const NAMES: &[&str] = &[$(stringify!($variant)),*];
            pub(super) const COUNT: usize = Self::NAMES.len();
        }

        impl std::ops::Index<$name> for [f32; $name::COUNT] {
            type Output = f32;

            fn index(&self, name: $name) -> &f32 {
                &self[name as usize]
            }
        }

        impl std::ops::IndexMut<$name> for [f32; $name::COUNT] {
            fn index_mut(&mut self, name: $name) -> &mut f32 {
                &mut self[name as usize]
            }
        }
    };
}
pub(super) use numbers;

numbers! {
    /// A fact about a visit.
    VisitFact {
        StartOpen,
        EndOpen,
        HasDuration,
        Coarse,
        HasPath,
        /// Its line names an upstream.
        Proxy,
        /// It has a path or a status, so it is no job.
        Answers,
        /// It has lines beside its request and its response.
        HasSteps,
        /// Its start is its end.
        Instant,
        Short,
        /// It logs a call.
        Reports,
        /// Another visit logs the call to it.
        Reported,
        /// No other visit begins before it.
        First,
        /// No other visit with a response ends after it.
        Last,
        Longest,
        /// It ends after all responses.
        Outlives,
        MentionsQueue,
        AboutJob,
        Failed,
        FramedStart,
        FramedEnd,
        /// It lies within another visit.
        Enclosed,
        /// Its endpoint has an earlier visit.
        Repeated,
        /// Another service has its path.
        SharesPath,
    }
}

numbers! {
    /// A fact about a possible caller and its callee.
    PairFact {
        /// The caller logs the path or the host of the callee.
        Reported,
        /// The caller logs the name of the callee's service.
        Mentioned,
        /// The caller logs a call to an unknown host, which fits no other visit better.
        MaybeReported,
        /// How near in time that line is.
        NearReport,
        /// The callee logs a call to the caller, or maybe does.
        ReportedBack,
        MaybeReportedBack,
        SamePath,
        /// One path ends with the other, as behind a proxy that removes a prefix.
        SimilarPath,
        SameService,
        SameProcess,
        /// Both have a rare value that few other visits have.
        SharedValue,
        BothFailed,
        /// Both were called from the same address, and so by the same process.
        SameClient,
        /// Their endpoints have equally many visits.
        SameCount,
        /// Both are the n-th visit of their endpoint.
        SameNumber,
        /// The callee begins before the caller, and whether the caller's start is known.
        Early,
        TooEarly,
        /// The callee ends after the caller, and whether the caller's end is known.
        Late,
        TooLate,
        /// The callee begins after the caller's end, or ends before its start.
        After,
        Before,
        /// The callee takes longer than the caller says that it took.
        Longer,
        AsLong,
        /// Another visit to the caller's service lies between them.
        Separated,
        Inside,
        /// The callee begins too soon for a call, which takes time to arrive, or ends too late.
        Tied,
        TiedEnd,
        StartsTogether,
        StartsSoon,
        EndsTogether,
        EndsSoon,
        JustAfter,
        SoonAfter,
        JustBefore,
        SoonBefore,
        /// The caller logs while the callee works.
        Busy,
        /// The callee begins just after an event of the caller.
        Prompt,
        /// The caller has an event just after the callee's end.
        Resumes,
        /// The caller has mentioned a queue shortly before.
        Queued,
    }
}

/// For three gaps, the cosine and the sine of an angle that turns once in [`PERIOD_MS`]. Their
/// means are far from 0 only if the gap is steady, whatever the clocks say. Then follow the number
/// of the caller's steps before the callee, and its square.
pub(super) type Rhythm = [f32; 8];
const PERIOD_MS: f64 = 14.0;

pub(super) type VisitFacts = [f32; VisitFact::COUNT];
pub(super) type PairFacts = [f32; PairFact::COUNT];

/// The visits of a request with their facts.
pub(super) struct ObservedRequest {
    /// By their starts.
    pub(super) visits: Vec<Visit>,
    /// The same for all requests with the same endpoints.
    pub(super) kind: Token,
    /// The endpoint of each visit, and that it is the n-th of m visits to it. The first and the
    /// second may have different callers.
    pub(super) slots: Vec<Token>,
    pub(super) visit_facts: Vec<VisitFacts>,
    pub(super) pair_facts: Pairs<PairFacts>,
    pub(super) rhythms: Pairs<Rhythm>,
    /// Times may be wrong by so many milliseconds.
    pub(super) slack: f64,
}

impl ObservedRequest {
    pub(super) fn of(mut visits: Vec<Visit>, slack: f64) -> ObservedRequest {
        let reports = match_reports(&visits);
        close_sides(&mut visits, &reports);

        let mut endpoints = Vec::from_iter(visits.iter().map(|visit| visit.endpoint));
        let counts = Vec::from_iter((0..visits.len()).map(|at| {
            let count = |all: &[Token]| all.iter().filter(|it| **it == endpoints[at]).count();
            (count(&endpoints[..at]), count(&endpoints))
        }));
        let slot = |(endpoint, (earlier, all)): (&Token, &(usize, usize))| {
            joined([*endpoint, *earlier.min(&3) as u64, *all.min(&4) as u64])
        };
        let slots = endpoints.iter().zip(&counts).map(slot).collect();
        endpoints.sort_unstable();
        endpoints.dedup();

        let observer = Observer { visits: &visits, reports: &reports, counts: &counts, slack };
        let size = visits.len();
        let pair_facts = Pairs::from_fn(size, |caller, callee| observer.pair_facts(caller, callee));
        let visit_facts = (0..size).map(|at| observer.visit_facts(at, &pair_facts)).collect();
        let rhythms = Pairs::from_fn(size, |caller, callee| {
            if caller == callee {
                Rhythm::default()
            } else {
                rhythm(&visits[caller], &visits[callee])
            }
        });
        let kind = joined(endpoints);
        ObservedRequest { visits, kind, slots, visit_facts, pair_facts, rhythms, slack }
    }

    /// The keys of a pair in all requests, and in those of this kind.
    pub(super) fn keys(&self, (caller, callee): (usize, usize)) -> [Token; 2] {
        let general = joined([self.slots[caller], self.slots[callee], u64::from(caller == callee)]);
        [general, joined([general, self.kind])]
    }
}

struct Observer<'a> {
    visits: &'a [Visit],
    reports: &'a [Report],
    /// For each visit, the numbers of the earlier and of all visits to its endpoint.
    counts: &'a [(usize, usize)],
    slack: f64,
}

impl Observer<'_> {
    fn visit_facts(&self, at: usize, pairs: &Pairs<PairFacts>) -> VisitFacts {
        use VisitFact as Fact;

        let visit = &self.visits[at];
        let others = (0..self.visits.len()).filter(|other| *other != at);
        let has = |fact: PairFact| others.clone().any(|other| pairs[(other, at)][fact] > 0.0);
        let timed = others.clone().map(|it| &self.visits[it]).filter(|it| !it.is_coarse);
        let responses = timed.clone().filter(|other| other.response.is_some());
        let answered = responses.map(|other| other.end).fold(f64::NEG_INFINITY, f64::max);
        let is_timed = !visit.is_coarse;

        let mut facts = [0.0; Fact::COUNT];
        for (fact, is_true) in [
            (Fact::StartOpen, visit.is_start_open),
            (Fact::EndOpen, visit.is_end_open),
            (Fact::HasDuration, visit.duration.is_some()),
            (Fact::Coarse, visit.is_coarse),
            (Fact::HasPath, visit.request.is_some()),
            (Fact::Answers, visit.response.is_some() || visit.request.is_some()),
            (Fact::Proxy, visit.is_proxy),
            (Fact::HasSteps, !visit.steps.is_empty()),
            (Fact::Instant, visit.length() <= 0.0),
            (Fact::Reports, visit.steps.iter().any(|step| step.is_report)),
            (Fact::Reported, has(PairFact::Reported)),
            (Fact::First, is_timed && timed.clone().all(|it| it.start >= visit.start)),
            (Fact::Last, is_timed && visit.end + self.slack >= answered),
            (Fact::Longest, self.visits.iter().all(|other| other.length() <= visit.length())),
            (Fact::Outlives, answered.is_finite() && visit.end > answered + 10.0),
            (Fact::MentionsQueue, visit.steps.iter().any(|step| step.text.mentions_queue)),
            (Fact::AboutJob, visit.is_about_job),
            (Fact::Failed, visit.has_failed),
            (Fact::FramedStart, visit.is_framed[0]),
            (Fact::FramedEnd, visit.is_framed[1]),
            (Fact::Enclosed, has(PairFact::Inside)),
            (Fact::Repeated, self.counts[at].0 > 0),
            (Fact::SharesPath, has(PairFact::SamePath) || has(PairFact::SimilarPath)),
        ] {
            facts[fact] = flag(is_true);
        }
        facts[Fact::Short] = near(visit.length(), 10.0);
        facts
    }

    fn pair_facts(&self, caller: usize, callee: usize) -> PairFacts {
        let mut facts = [0.0; PairFact::COUNT];
        if caller != callee {
            self.add_names(&mut facts, caller, callee);
            self.add_order(&mut facts, &self.visits[caller], &self.visits[callee]);
            self.add_gaps(&mut facts, &self.visits[caller], &self.visits[callee]);
        }
        facts
    }

    /// Adds the facts that need no clock.
    fn add_names(&self, facts: &mut PairFacts, from: usize, to: usize) {
        use PairFact as Fact;

        let (caller, callee) = (&self.visits[from], &self.visits[to]);
        let is_reported = |from, to, sign| {
            self.reports.iter().any(|it| (it.caller, it.callee, it.sign) == (from, to, sign))
        };
        let is_same_service = caller.service == callee.service;
        let paths = caller.path().zip(callee.path()).filter(|_| !is_same_service);
        let ends_with =
            |long: &str, short: &str| short.len() > 1 && long != short && long.ends_with(short);
        for (fact, is_true) in [
            (Fact::Reported, is_reported(from, to, Sign::Certain)),
            (Fact::Mentioned, is_reported(from, to, Sign::Name)),
            (Fact::ReportedBack, is_reported(to, from, Sign::Certain)),
            (Fact::MaybeReportedBack, is_reported(to, from, Sign::Time)),
            (Fact::SamePath, paths.is_some_and(|(own, other)| own == other)),
            (Fact::SimilarPath, paths.is_some_and(|(own, other)| ends_with(own, other))),
            (Fact::SameService, is_same_service),
            (Fact::SameProcess, caller.process == callee.process),
            (Fact::BothFailed, caller.has_failed && callee.has_failed),
            (Fact::SameClient, caller.client[0].is_some() && caller.client[0] == callee.client[0]),
            (Fact::SameCount, self.counts[from].1 == self.counts[to].1),
            (Fact::SameNumber, self.counts[from].0 == self.counts[to].0),
        ] {
            facts[fact] = flag(is_true);
        }

        for value in caller.values.iter().filter(|it| callee.values.binary_search(it).is_ok()) {
            let holders = self.visits.iter().filter(|it| it.values.binary_search(value).is_ok());
            facts[Fact::SharedValue] =
                facts[Fact::SharedValue].max(1.0 / (holders.count() - 1) as f32);
        }

        let guesses = self
            .reports
            .iter()
            .filter(|it| (it.caller, it.callee, it.sign) == (from, to, Sign::Time));
        for step in guesses.map(|report| &caller.steps[report.step]) {
            let shares_value = step.text.values.iter().any(|it| callee.values.contains(it));
            facts[Fact::MaybeReported] =
                facts[Fact::MaybeReported].max(if shares_value { 1.0 } else { 0.6 });
            facts[Fact::NearReport] = facts[Fact::NearReport].max(near(step.distance(callee), 8.0));
        }
    }

    /// Adds the facts that whole seconds may show too.
    fn add_order(&self, facts: &mut PairFacts, caller: &Visit, callee: &Visit) {
        use PairFact as Fact;

        // A line with whole seconds may have the time of the start of its request.
        let room = |visit: &Visit| {
            self.slack / 2.0
                + if visit.is_coarse { 1_000.0 + visit.duration.unwrap_or(0.0) } else { 0.0 }
        };
        let (caller_room, callee_room) =
            (room(caller) + self.slack / 2.0, room(callee) + self.slack / 2.0);
        let is_early = callee.start + callee_room < caller.start;
        let is_late = callee.end > caller.end + caller_room;
        let is_between = |other: &Visit| {
            let (first, second) = if is_early { (callee, caller) } else { (caller, callee) };
            other.service == caller.service
                && first.start < other.end
                && other.end < second.start
                && first.end < other.end
        };

        // A duration limits both sides, also if its line has whole seconds.
        let reach = caller.duration.map_or(f64::INFINITY, |it| (it - caller.length()).max(0.0));
        let is_too_early =
            !caller.is_start_open || callee.start + callee_room + reach < caller.start;
        let is_too_late = !caller.is_end_open || callee.end > caller.end + caller_room + reach;
        let length =
            callee.duration.unwrap_or(if callee.is_coarse { 0.0 } else { callee.length() });
        for (fact, is_true) in [
            (Fact::Early, is_early),
            (Fact::TooEarly, is_early && is_too_early),
            (Fact::Late, is_late),
            (Fact::TooLate, is_late && is_too_late),
            (Fact::After, callee.start > caller.end + caller_room),
            (Fact::Before, callee.end + callee_room < caller.start),
            (Fact::Longer, caller.duration.is_some_and(|duration| length > duration + 1.0)),
            (Fact::Separated, !callee.is_coarse && self.visits.iter().any(is_between)),
        ] {
            facts[fact] = flag(is_true);
        }
        facts[Fact::AsLong] = caller.duration.map_or(0.0, |duration| near(duration - length, 4.0));
    }

    fn add_gaps(&self, facts: &mut PairFacts, caller: &Visit, callee: &Visit) {
        use PairFact as Fact;

        if caller.is_coarse || callee.is_coarse {
            return;
        }
        let (lead, lag) = (callee.start - caller.start, caller.end - callee.end);
        let (delay, advance) = (callee.start - caller.end, caller.start - callee.end);
        let slack = self.slack;
        let soon = |gap: f64, scale: f64| if gap >= -slack { near(gap, scale) } else { 0.0 };
        facts[Fact::Inside] = flag(lead.min(lag) >= -slack);
        facts[Fact::Tied] = (1.0 - lead as f32 / 1.5).clamp(0.0, 1.0);
        facts[Fact::TiedEnd] = (0.5 - lag as f32 / 2.0).clamp(0.0, 1.0);
        facts[Fact::StartsTogether] = near(lead, 1.5);
        facts[Fact::StartsSoon] = soon(lead, 30.0);
        facts[Fact::EndsTogether] = near(lag, 2.0);
        facts[Fact::EndsSoon] = soon(lag, 30.0);
        facts[Fact::JustAfter] = near(delay, 3.0);
        facts[Fact::SoonAfter] = soon(delay, 40.0);
        facts[Fact::JustBefore] = near(advance, 3.0);
        facts[Fact::SoonBefore] = soon(advance, 40.0);

        // A callee begins soon after an event of its caller, and a caller that waits logs nothing.
        let steps = caller.steps.iter().filter(|step| !step.is_coarse);
        let moments = steps.clone().flat_map(|step| [step.start, step.end]);
        for moment in moments.chain([caller.start, caller.end]) {
            facts[Fact::Prompt] = facts[Fact::Prompt].max(soon(callee.start - moment, 3.0));
            facts[Fact::Resumes] = facts[Fact::Resumes].max(soon(moment - callee.end, 6.0));
        }
        for step in steps.filter(|step| !step.is_report) {
            if (callee.start + slack..callee.end - slack).contains(&step.end) {
                facts[Fact::Busy] = 1.0;
            }
            if step.text.mentions_queue && step.end < callee.start + 20.0 {
                facts[Fact::Queued] =
                    facts[Fact::Queued].max(0.4 + 0.6 * near(callee.start - step.end, 20.0));
            }
        }
    }
}

fn rhythm(caller: &Visit, callee: &Visit) -> Rhythm {
    let mut rhythm = Rhythm::default();
    if caller.is_coarse || callee.is_coarse {
        return rhythm;
    }
    let gaps = [callee.start - caller.start, caller.end - callee.end, callee.start - caller.end];
    for (angle, gap) in rhythm.as_chunks_mut::<2>().0.iter_mut().zip(gaps) {
        let (sine, cosine) = (((gap / PERIOD_MS).fract() * TAU) as f32).sin_cos();
        *angle = [cosine, sine];
    }

    // A program runs in a fixed order. An order that varies means parallel work.
    let earlier =
        caller.steps.iter().filter(|step| !step.is_report && step.end <= callee.start + 0.5);
    rhythm[6] = many(earlier.count() as f32, 8.0) * 8.0;
    rhythm[7] = rhythm[6] * rhythm[6];
    rhythm
}
