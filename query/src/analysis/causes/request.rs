//! Reduces the tree of a request to its visits.

use std::ops::Range;

use needle_storage::model::{RecordId, SpanId, SpanKind, UnixNanos};

use super::names::{Name, Names};
use crate::response::TargetKind;

/// A stored record.
pub(crate) type RecordKey = (RecordId, UnixNanos);

/// A node of a stitched tree, with what its records say.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestNode {
    pub(crate) depth: usize,
    pub(crate) service: Name,
    /// None for a node that consists of logs.
    pub(crate) name: Name,
    /// Its label, which tells it from the other steps of its visit.
    pub(crate) step: Name,
    pub(crate) kind: SpanKind,
    /// By the corrected clocks.
    pub(crate) time: Range<i64>,
    pub(crate) is_missing: bool,
    /// Whether it is the access line of a proxy.
    pub(crate) is_proxy: bool,
    /// The address to which that proxy has sent the request.
    pub(crate) upstream: Name,
    /// Whether it consists of logs, and its parent does not wait for it.
    pub(crate) is_job: bool,
    pub(crate) is_span: bool,
    /// Its span, or its first log.
    pub(crate) record: RecordKey,
    /// Whether that record matches the query.
    pub(crate) is_match: bool,
    pub(crate) process: Process,
    /// What it calls.
    pub(crate) target: Name,
    pub(crate) target_kind: Option<TargetKind>,
    /// The pattern of its SQL.
    pub(crate) statement: Name,
    /// Whether another instrumentation has recorded it too.
    pub(crate) is_duplicate: bool,
    /// The span that a consumer span links to.
    pub(crate) link: Option<SpanId>,
    /// What the status of its span or its response says.
    pub(crate) failure: Option<Failure>,
    /// Whether its journey marks it as failed.
    pub(crate) is_failed: bool,
    /// The time and the step of each log.
    pub(crate) logs: Vec<(i64, Name)>,
    pub(crate) logged_errors: Vec<Failure>,
}

/// Where a service runs. Each part may be unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Process {
    pub(crate) instance: Name,
    pub(crate) version: Name,
    pub(crate) zone: Name,
    pub(crate) machine: Name,
}

/// An error that a record reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The text of its error group, or else its status.
    pub(crate) group: Name,
    /// Its first words, by which a query finds it.
    pub(crate) statement: Name,
    /// Whether it says more than a status.
    pub(crate) has_text: bool,
    pub(crate) kind: FailureKind,
    pub(crate) sign: FailureSign,
    /// The end of the statement, if a log has its error in an attribute.
    pub(crate) reason: Name,
    /// The address of the failed call that it is about.
    pub(crate) address: Name,
    /// The path of the URL in an attribute, if the address comes from that.
    pub(crate) url_path: Name,
    /// The status of its HTTP response.
    pub(crate) code: Option<u16>,
    /// Whether it says that something took too long, or had no capacity left.
    pub(crate) is_overload: bool,
    /// Whether a rejection has made the caller fail.
    pub(crate) is_fatal: bool,
    /// Whether no error of the times before the range has its group.
    pub(crate) is_new: bool,
    pub(crate) record: RecordKey,
    /// Whether that record matches the query.
    pub(crate) is_match: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum FailureKind {
    /// A span or a response has failed.
    Status,
    /// A response has a status of 4xx.
    Rejected,
    /// A log has the level error or above.
    Logged,
    /// The caller reports it, and the service does not.
    OfCaller,
}

/// The part of a record that shows a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FailureSign {
    SpanStatus,
    Level,
    /// A warning without ids that has the address of a failed call. It only tells the culprit of
    /// other symptoms.
    Warning,
    Exception,
    /// The status of an HTTP response.
    Code(u16),
    /// A response that has failed without such a status: it has a code of gRPC, or is missing.
    Response,
}

/// A request, or a log without ids.
#[derive(Clone, Debug, Default)]
pub(crate) struct Request {
    /// The id that opens its journey; empty for a log without ids.
    pub(crate) id: Box<str>,
    /// In a sample, a time within the stretch that it stands for.
    pub(crate) time: UnixNanos,
    pub(crate) duration_ns: i64,
    /// How many requests it stands for, with itself.
    pub(crate) weight: f32,
    /// If these were counted one by one: the time of each, and the hash of its id.
    pub(crate) counted: Vec<(UnixNanos, Option<u64>)>,
    /// The number of the list that has counted it.
    pub(crate) list: Option<usize>,
    pub(crate) customer: Name,
    /// Whether it is a poll or a job, which is judged but counts as no request.
    pub(crate) is_background: bool,
    /// Whether records of it may still arrive, so that nothing counts as missing.
    pub(crate) is_arriving: bool,
    /// Callers come before their callees.
    pub(crate) visits: Vec<Visit>,
    /// Ascending, and at least one.
    pub(crate) records: Vec<RecordId>,
}

impl Request {
    /// Whether it is a request, and no log without ids.
    pub(crate) fn has_id(&self) -> bool {
        !self.id.is_empty()
    }

    /// Whether it has spans. Without them, the time of a service includes that of its calls.
    pub(crate) fn is_traced(&self) -> bool {
        self.visits.iter().any(|visit| visit.is_span)
    }

    /// Its calls that succeeded, each with its visit and its callee.
    pub(crate) fn calls(&self) -> impl Iterator<Item = (usize, Name, &Call)> {
        let all = self.visits.iter().enumerate().flat_map(|(at, visit)| {
            let to_it = visit.caller.zip(visit.call.as_ref()).filter(|(_, call)| !call.is_message);
            let to_it = to_it.map(|(caller, call)| (caller as usize, visit.service, call));
            let outside = visit.outside_calls.iter().map(move |call| (at, Name::NONE, call));
            to_it.into_iter().chain(outside)
        });
        all.filter(|(.., call)| call.failure.is_none())
    }

    /// A visit and those above it, the nearest first.
    pub(crate) fn above(&self, visit: u32) -> impl Iterator<Item = u32> {
        std::iter::successors(Some(visit), |visit| self.visits[*visit as usize].caller)
    }

    /// Frees the spare room of its lists.
    pub(crate) fn shrink(&mut self) {
        self.visits.shrink_to_fit();
        for visit in &mut self.visits {
            visit.steps.shrink_to_fit();
            visit.outside_calls.shrink_to_fit();
            visit.failures.shrink_to_fit();
        }
    }

    /// Its approximate memory outside of itself.
    pub(crate) fn bytes(&self) -> usize {
        let of_visit = |visit: &Visit| {
            visit.steps.capacity() * size_of::<Step>()
                + visit.outside_calls.capacity() * size_of::<Call>()
                + visit.failures.capacity() * size_of::<Failure>()
        };
        self.id.len()
            + self.records.capacity() * size_of::<RecordId>()
            + self.visits.capacity() * size_of::<Visit>()
            + self.visits.iter().map(of_visit).sum::<usize>()
    }

    /// Replaces all its names, which are those of another [`Names`](super::Names).
    pub(crate) fn rename(&mut self, renamed: &impl Fn(Name) -> Name) {
        let rename = |name: &mut Name| *name = renamed(*name);
        let of_failure = |failure: &mut Failure| {
            let Failure { group, statement, reason, address, url_path, .. } = failure;
            [group, statement, reason, address, url_path].into_iter().for_each(rename);
        };
        rename(&mut self.customer);
        for visit in &mut self.visits {
            let Visit { service, operation, upstream, process, .. } = visit;
            let Process { instance, version, zone, machine } = process;
            let names = [service, operation, upstream, instance, version, zone, machine];
            names.into_iter().for_each(rename);
            visit.failures.iter_mut().for_each(of_failure);
            for call in visit.call.iter_mut().chain(&mut visit.outside_calls) {
                let Call { service, name, target, statement, failure, .. } = call;
                [service, name, target, statement].into_iter().for_each(rename);
                failure.iter_mut().for_each(of_failure);
            }
            for step in &mut visit.steps {
                if let Step::Span(name) | Step::Log(name) | Step::Callee(name) = step {
                    rename(name);
                }
            }
        }
    }
}

/// What one service did for one call.
#[derive(Clone, Debug, Default)]
pub(crate) struct Visit {
    pub(crate) service: Name,
    /// None if the service only logs.
    pub(crate) operation: Name,
    pub(crate) process: Process,
    /// Of a proxy: the address to which it has sent the request.
    pub(crate) upstream: Name,
    pub(crate) caller: Option<u32>,
    /// The caller's span.
    pub(crate) call: Option<Call>,
    pub(crate) record: RecordKey,
    pub(crate) is_span: bool,
    pub(crate) is_match: bool,
    /// Whether only the call is known: the service that usually answers it has recorded nothing.
    pub(crate) is_unanswered: bool,
    pub(crate) duration_ns: i64,
    /// Its duration less the time in which it waited for calls.
    pub(crate) own_ns: i64,
    /// Of a job that only logs: the time from the end of its sender to its start.
    pub(crate) queued_ns: Option<i64>,
    /// Each once, in the order of their first occurrence.
    pub(crate) steps: Vec<Step>,
    pub(crate) calls: u32,
    /// The number of its spans and logs.
    pub(crate) records: u32,
    /// The producer span that it links to.
    pub(crate) link: Option<SpanId>,
    /// Its messages, and the calls that no visit answers, such as those to a database.
    pub(crate) outside_calls: Vec<Call>,
    /// Its errors, except those that pass on the failure of a callee.
    pub(crate) failures: Vec<Failure>,
    /// Whether it is a failed request of its service, as `is:failed` finds them.
    pub(crate) is_failed_request: bool,
    /// Whether it has any error or rejection, or its caller reports one.
    pub(crate) has_failed: bool,
    /// Whether the status of its span or of its response is a failure, and no rejection.
    pub(crate) has_broken: bool,
}

/// A span in which a service waits for another one, or sends it a message.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Call {
    /// The caller.
    pub(crate) service: Name,
    /// Its label.
    pub(crate) name: Name,
    pub(crate) target: Name,
    pub(crate) target_kind: Option<TargetKind>,
    pub(crate) statement: Name,
    pub(crate) is_answered: bool,
    pub(crate) record: RecordKey,
    pub(crate) is_match: bool,
    pub(crate) is_message: bool,
    pub(crate) duration_ns: i64,
    /// The time of the call outside of the callee, or the time that a message has waited.
    pub(crate) gap_ns: i64,
    pub(crate) failure: Option<Failure>,
}

/// Something that a visit has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Step {
    /// Every visit begins with it.
    Start,
    Span(Name),
    Log(Name),
    /// It has reached this service.
    Callee(Name),
}

/// A visit while its nodes are read.
#[derive(Default)]
struct Work {
    time: Range<i64>,
    steps: Vec<(i64, Step)>,
    waits: Vec<Range<i64>>,
    /// The nodes of its calls, and whether a visit answers each.
    calls: Vec<(usize, bool)>,
    /// Whether a callee has answered with a failure.
    has_failed_callee: bool,
}

/// A received ancestor of a node.
#[derive(Clone, Copy)]
struct Ancestor {
    node: usize,
    visit: usize,
    /// The call to a database or a model that it is a part of, or else itself.
    call: usize,
}

/// The visits of a tree whose nodes are in pre-order.
pub(crate) fn visits(nodes: &[RequestNode]) -> Vec<Visit> {
    let mut visits: Vec<Visit> = Vec::new();
    let mut works: Vec<Work> = Vec::new();
    let mut above: Vec<Ancestor> = Vec::new();
    for (at, node) in nodes.iter().enumerate() {
        above.truncate(above.partition_point(|other| nodes[other.node].depth < node.depth));
        if node.is_missing || node.is_duplicate && node.logs.is_empty() {
            continue;
        }
        let is_entry = matches!(node.kind, SpanKind::SERVER | SpanKind::CONSUMER);
        let parent = above.last().copied();
        let mut call = at;
        let number = match parent {
            Some(parent) if nodes[parent.node].service == node.service && !is_entry => {
                let work = &mut works[parent.visit];
                work.steps.extend(
                    node.name.is_some().then_some((node.time.start, Step::Span(node.step))),
                );
                if is_transport(node, &nodes[parent.call]) {
                    call = parent.call;
                } else if is_call(node) && !node.is_duplicate {
                    work.calls.push((at, false));
                }
                parent.visit
            }
            _ => {
                let mut visit = Visit::of(node);
                if let Some(Ancestor { visit: caller, call, .. }) = parent {
                    visit.caller = Some(caller as u32);
                    let queued = works[caller].time.end..node.time.start;
                    visit.queued_ns = node.is_job.then(|| length(&queued));
                    visit.call = works[caller].add_callee((call, &nodes[call]), node);
                }
                let calls = Vec::from_iter(is_call(node).then_some((at, false)));
                works.push(Work { time: node.time.clone(), calls, ..Work::default() });
                visits.push(visit);
                visits.len() - 1
            }
        };
        let visit = &mut visits[number];
        visit.records += u32::from(node.is_span) + node.logs.len() as u32;
        works[number].steps.extend(node.logs.iter().map(|(time, step)| (*time, Step::Log(*step))));
        visit.failures.extend(node.failure.filter(|_| !is_call(node)));
        visit.failures.extend(&node.logged_errors);
        above.push(Ancestor { node: at, visit: number, call });
    }
    for number in (0..visits.len()).rev() {
        let visit = &mut visits[number];
        let tells_caller = visit.finish(std::mem::take(&mut works[number]), nodes);
        if let Some(caller) = visit.caller.filter(|_| tells_caller) {
            works[caller as usize].has_failed_callee = true;
        }
    }
    mark_fatal_rejections(&mut visits);
    visits
}

/// Marks the rejections that a caller has answered with a failure of its own.
fn mark_fatal_rejections(visits: &mut [Visit]) {
    for number in 0..visits.len() {
        let is_fatal = visits[number].caller.is_some_and(|it| visits[it as usize].has_broken);
        let visit = &mut visits[number];
        let is_rejection = |failure: &&mut Failure| failure.is_rejection();
        visit.failures.iter_mut().filter(is_rejection).for_each(|it| it.is_fatal = is_fatal);
        let of_calls = visit.outside_calls.iter_mut().filter_map(|call| call.failure.as_mut());
        of_calls.filter(is_rejection).for_each(|failure| failure.is_fatal = visit.has_broken);
    }
}

impl Failure {
    pub(crate) fn is_warning(&self) -> bool {
        self.sign == FailureSign::Warning
    }

    /// Whether a response has a status of 4xx.
    pub(crate) fn is_rejection(&self) -> bool {
        self.kind != FailureKind::Logged && self.code.is_some_and(|code| code < 500)
    }
}

fn is_call(node: &RequestNode) -> bool {
    matches!(node.kind, SpanKind::CLIENT | SpanKind::PRODUCER) || node.target.is_some()
}

/// Whether a node is the HTTP request by which the client of a database or a model makes a call.
fn is_transport(node: &RequestNode, call: &RequestNode) -> bool {
    let is_system = |it: &RequestNode| it.target_kind.is_some_and(|it| it != TargetKind::Endpoint);
    is_system(call) && !is_system(node)
}

fn call_of(node: &RequestNode, is_answered: bool) -> Call {
    Call {
        service: node.service,
        name: node.step,
        target: node.target,
        target_kind: node.target_kind,
        statement: node.statement,
        is_answered,
        record: node.record,
        is_match: node.is_match,
        is_message: node.kind == SpanKind::PRODUCER,
        duration_ns: length(&node.time),
        gap_ns: 0,
        failure: node.failure,
    }
}

fn length(time: &Range<i64>) -> i64 {
    time.end.saturating_sub(time.start).max(0)
}

impl Work {
    /// Notes that a node of another visit is the child of a node of this one. Returns the call.
    fn add_callee(
        &mut self,
        (at, parent): (usize, &RequestNode),
        callee: &RequestNode,
    ) -> Option<Call> {
        self.steps.push((callee.time.start, Step::Callee(callee.service)));
        // Nobody waits for the consumer of a message.
        self.waits.extend((callee.kind != SpanKind::CONSUMER).then(|| callee.time.clone()));
        // A span without a kind is a call if it has a callee, unless it is the visit itself.
        let is_inner = parent.name.is_some() && parent.time != self.time;
        match self.calls.iter_mut().rev().find(|(call, _)| *call == at) {
            Some((_, is_answered)) => *is_answered = true,
            None if parent.is_proxy => self.calls.push((at, true)),
            None if is_inner && parent.kind == SpanKind::default() => self.calls.push((at, true)),
            None => return None,
        }
        let call = call_of(parent, true);
        let is_message = call.is_message || callee.kind == SpanKind::CONSUMER;
        let gap_ns = match is_message {
            true => length(&(parent.time.end..callee.time.start)),
            false => (call.duration_ns - length(&callee.time)).max(0),
        };
        Some(Call { gap_ns, is_message, ..call })
    }
}

impl Visit {
    pub(crate) fn of(node: &RequestNode) -> Visit {
        let RequestNode { service, name, process, record, is_span, is_match, .. } = *node;
        let duration_ns = length(&node.time);
        Visit {
            service,
            operation: name,
            process,
            upstream: if node.is_proxy { node.upstream } else { Name::NONE },
            link: node.link,
            is_failed_request: node.is_failed,
            record,
            is_span,
            is_match,
            duration_ns,
            ..Visit::default()
        }
    }

    /// The address of the failed call that its errors name.
    pub(crate) fn failed_address(&self, names: &Names) -> Option<Name> {
        // An application may log the URL of the request that it serves.
        let path = names.text(self.operation).split_once(' ').map(|(_, path)| path);
        let of_calls = self.failures.iter().filter(|it| Some(names.text(it.url_path)) != path);
        of_calls.map(|failure| failure.address).find(|address| address.is_some())
    }

    /// Lets a broken visit count once: by its first error that has a text, a new one if it has any.
    fn keep_one_failure(&mut self) {
        let Some(status) = self.failures.iter().find(|it| it.kind == FailureKind::Status) else {
            return;
        };
        let says_more = |it: &&Failure| it.has_text && (!status.has_text || it.reason.is_some());
        let logged = self.failures.iter().filter(|it| it.kind == FailureKind::Logged);
        let error = logged.filter(says_more).min_by_key(|it| !it.is_new).unwrap_or(status);
        self.failures = vec![Failure { kind: FailureKind::Status, code: status.code, ..*error }];
    }

    /// Returns whether its caller has got a failure as its answer.
    fn finish(&mut self, mut work: Work, nodes: &[RequestNode]) -> bool {
        work.waits.extend(work.calls.iter().map(|(at, _)| nodes[*at].time.clone()));
        work.waits.sort_unstable_by_key(|wait| wait.start);
        let mut free_from = work.time.start;
        for wait in work.waits.iter().chain([&(work.time.end..work.time.end)]) {
            self.own_ns += length(&(free_from..wait.start.min(work.time.end)));
            free_from = free_from.max(wait.end);
        }
        work.steps.sort_by_key(|(time, _)| *time);
        let steps = [Step::Start].into_iter().chain(work.steps.iter().map(|(_, step)| *step));
        self.steps =
            steps.collect::<indexmap::IndexSet<_, ahash::RandomState>>().into_iter().collect();
        self.calls = work.calls.len() as u32;
        let calls = work.calls.iter().map(|(at, is_answered)| call_of(&nodes[*at], *is_answered));
        self.outside_calls = calls.filter(|call| call.is_message || !call.is_answered).collect();

        // A status says less about an error than its log does.
        let is_overload = self.failures.iter().any(|failure| failure.is_overload);
        self.failures.iter_mut().for_each(|failure| failure.is_overload = is_overload);
        let of_caller = self.call.and_then(|call| call.failure);
        let is_status = |failure: &Failure| failure.kind != FailureKind::Logged;
        let waits = self.call.is_none_or(|call| !call.is_message);
        let tells_caller = waits && (of_caller.is_some() || self.failures.iter().any(is_status));
        self.has_broken = self.failures.iter().any(|it| it.kind == FailureKind::Status);
        self.has_failed = of_caller.is_some() || !self.failures.is_empty();

        // A span and its logs are two pieces of evidence, each with its own query.
        if !self.is_span {
            self.keep_one_failure();
        }
        let has_failed_call = self.outside_calls.iter().any(|call| call.failure.is_some());
        if work.has_failed_callee || has_failed_call {
            self.failures.clear();
        } else if self.failures.is_empty() {
            self.failures.extend(of_caller.map(|it| Failure { kind: FailureKind::OfCaller, ..it }));
        }
        tells_caller
    }
}
