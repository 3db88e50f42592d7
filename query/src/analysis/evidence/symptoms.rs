//! Drafts the query for the bad rows of a finding.

use std::collections::BTreeSet;

use needle_storage::model::UnixNanos;

use super::conditions::{
    any, duration, failed, named, of_party, one_of, since, threshold, until, words,
};
use super::draft::{Draft, Relations, Role, Wanted};
use crate::analysis::causes::{
    Call, CallKey, Ends, Failure, FailureSign, Finding, Measure, Name, Party, Point, Step, Symptom,
    Timeline,
};
use crate::language::{LABEL, STATEMENT_PATTERN, TARGET, quoted_text};

/// So many words of a message are one condition.
const WORDS_TOGETHER: usize = 4;
/// A query lists at most so many messages.
const MESSAGES_MAX: usize = 4;
/// The end of a producer span, as an aggregation of a relation.
const SENT: &str = "max(timestamp + duration)";

struct Writer<'f> {
    timeline: &'f Timeline,
    finding: &'f Finding,
    draft: Draft<'f>,
}

pub(super) fn draft<'f>(timeline: &'f Timeline, finding: &'f Finding) -> Draft<'f> {
    // A silence has only the rows before it.
    let rows = if finding.shown.bad.is_empty() { &finding.spared } else { &finding.shown.bad };
    let wanted = rows.iter().map(|point| record_of(timeline, finding, point)).collect();
    let mut writer = Writer { timeline, finding, draft: Draft::new(timeline, finding, wanted) };
    match finding.symptom {
        Symptom::Errors { group, .. } => writer.add_errors(group),
        Symptom::Slow { measure, limit, .. } => writer.add_delay(measure, limit),
        Symptom::Unanswered => writer.add_unanswered(),
        Symptom::MissingStep { step, beside, .. } => writer.add_missing_step(step, beside),
        Symptom::Silent { last, for_ns, .. } => writer.add_silence(last, for_ns),
        Symptom::Surge { .. } => writer.add_visit(Role::Series),
    }
    writer.add_party();
    // A log without ids has no related records.
    if rows.iter().all(|point| !timeline.request(point).has_id()) {
        writer.draft.relations = Relations::default();
    }
    writer.draft
}

/// The record that has the symptom of a row, or would have it.
pub(super) fn record_of(timeline: &Timeline, finding: &Finding, point: &Point) -> Wanted {
    let visit = timeline.visit(point);
    // A proxy has no span for its call.
    let visit = timeline.caller(point).filter(|_| visit.is_unanswered).unwrap_or(visit);
    let own = match call_of(timeline, finding, point) {
        Some(call) => Wanted::of_call(point.request, call),
        None => Wanted::of_visit(point.request, visit),
    };
    let failure = failure_of(timeline, finding, point);
    failure.map_or(own, |it| Wanted { record: it.record, is_match: it.is_match, ..own })
}

fn call_of<'t>(timeline: &'t Timeline, finding: &Finding, point: &Point) -> Option<&'t Call> {
    let failure = failure_of(timeline, finding, point);
    let is_meant =
        |call: &&Call| failure.map_or(finding.is_on_the_way(), |it| it.record == call.record);
    timeline.call(point).or(timeline.visit(point).call.as_ref().filter(is_meant))
}

/// The error of a row. A finding of rare or of varying errors has several kinds.
fn failure_of<'t>(timeline: &'t Timeline, finding: &Finding, point: &Point) -> Option<&'t Failure> {
    let is_error = matches!(finding.symptom, Symptom::Errors { .. });
    let mut others = timeline.failures(point).iter().filter(|_| is_error);
    finding.failure_at(timeline, point).or_else(|| others.find(|it| it.is_new || !finding.is_rare))
}

impl<'f> Writer<'f> {
    fn text(&self, name: Name) -> &'f str {
        self.timeline.names.text(name)
    }

    /// The condition for the service of the finding.
    fn service(&self) -> String {
        one_of("service", [self.text(self.finding.service)])
    }

    fn test(&mut self, test: String) {
        self.draft.relations.tests.push(test);
    }

    /// The threshold between the bad and the good rows, by one of their values.
    fn threshold(&self, limit: i64, value: impl Fn(&Point) -> i64) -> i64 {
        let rows = &self.finding.shown;
        threshold(limit, rows.bad.iter().map(&value), rows.good.iter().map(&value))
    }

    /// Offers the conditions for the operation: the name of a span, or the label of an access line.
    fn add_operation(&mut self, role: Role) {
        let operation = self.text(self.finding.operation);
        let condition = match self.has_spans() {
            true => named("name", operation),
            false => named(LABEL, operation),
        };
        self.draft.offer(role, (!operation.is_empty()).then_some(condition));
        self.draft.offer_kinds();
    }

    fn has_spans(&self) -> bool {
        self.finding.shown.bad.iter().all(|point| self.timeline.visit(point).is_span)
    }

    /// Offers the conditions for the first record of each visit.
    fn add_visit(&mut self, role: Role) {
        self.add_operation(role);
        // Another log may come before the access line.
        if self.finding.operation.is_some() && !self.has_spans() {
            self.test(format!("node({})", named(LABEL, self.text(self.finding.operation))));
        }
        let first = self.finding.shown.bad.first().filter(|_| !self.has_spans());
        if let Some(Step::Log(log)) = first.and_then(|it| self.timeline.visit(it).steps.get(1)) {
            self.draft.offer(Role::Series, [words(self.text(*log)).join(" ")]);
        }
    }

    /// Offers the conditions for calls. Returns false if the rows are none.
    fn add_calls(&mut self, role_of_label: Role) -> bool {
        let first = self.finding.shown.bad.first();
        let Some(call) = first.and_then(|point| call_of(self.timeline, self.finding, point)) else {
            return false;
        };
        let text = |name: Name| name.is_some().then(|| self.timeline.names.text(name));
        self.draft.offer(Role::Subject, text(call.target).map(|it| one_of(TARGET, [it])));
        self.draft.offer(role_of_label, text(call.name).map(|it| named(LABEL, it)));
        self.draft
            .offer(Role::Series, text(call.statement).map(|it| one_of(STATEMENT_PATTERN, [it])));
        self.draft.offer_kinds();
        true
    }

    fn add_errors(&mut self, group: Option<Name>) {
        let Writer { timeline, finding, .. } = *self;
        let failures =
            || finding.shown.bad.iter().filter_map(|it| failure_of(timeline, finding, it));
        self.draft.symptom = Some(any(failures().map(|it| failed(it.sign))));
        // A word alone does not search the attributes of OTLP.
        let searched = |failure: &Failure| match failure.reason {
            Name::NONE => ("", timeline.names.text(failure.statement)),
            reason => ("*:", timeline.names.text(reason)),
        };
        let conditions = |failure: &Failure| -> Vec<String> {
            let (field, text) = searched(failure);
            let code = failure.code.filter(|code| text == format!("HTTP {code}"));
            let words = || words(text).iter().map(|word| format!("{field}{word}")).collect();
            code.map_or_else(words, |code| vec![failed(FailureSign::Code(code))])
        };
        let messages = Vec::from_iter(BTreeSet::from_iter(failures().map(conditions)));
        // A sample may lack some of the messages that have risen together.
        let are_known = group.is_some() || !timeline.is_sampled();
        let are_few = messages.len() <= MESSAGES_MAX && !messages.contains(&Vec::new());
        match &messages[..] {
            _ if !are_known || !are_few => {}
            [one] => {
                // The words are a phrase, unless a masked part stood between them.
                let phrase = failures()
                    .next()
                    .map(searched)
                    .map(|(field, text)| format!("{field}{}", quoted_text(text)));
                self.draft.offer(Role::Message, phrase.filter(|_| one.len() > 1));
                self.draft.offer(Role::Message, one.chunks(WORDS_TOGETHER).map(|it| it.join(" ")));
            }
            all => self.draft.offer(Role::Message, [any(all.iter().map(|it| it.join(" ")))]),
        }
        self.add_other_errors(&messages.concat());
        // The failure has begun here, and not in a callee.
        if self.add_calls(Role::Series) {
            self.test("-descendant(has:error OR status>=400)".to_owned());
        } else {
            self.add_operation(Role::Series);
            let others = format!("(kind:client OR -{})", self.draft.services);
            self.test(format!("-descendant({others} (status:error OR status>=400))"));
            if finding.operation.is_some() && self.has_spans() {
                let operation = named("name", self.text(finding.operation));
                self.test(format!("(node({operation}) OR ancestor({operation}))"));
            }
        }
    }

    /// Offers to leave out the other errors of the series, each by a word that `own` lacks.
    fn add_other_errors(&mut self, own: &[String]) {
        let others = self.finding.shown.good.iter().flat_map(|it| self.timeline.failures(it));
        let statements = BTreeSet::from_iter(others.map(|it| self.text(it.statement)));
        let alike =
            statements.into_iter().map(words).filter(|it| own.iter().all(|word| it.contains(word)));
        let telling = alike.filter_map(|words| words.into_iter().find(|word| !own.contains(word)));
        self.draft.offer(Role::Message, telling.take(MESSAGES_MAX).map(|word| format!("-{word}")));
    }

    fn add_delay(&mut self, measure: Measure, limit: i64) {
        let Writer { timeline, finding, .. } = *self;
        let is_call = matches!(measure, Measure::OutsideCall(_));
        let has_calls = self.add_calls(if is_call { Role::Subject } else { Role::Series });
        if has_calls {
            // The duration of a failed call is that of a timeout or of a refusal.
            self.draft.offer(Role::Message, ["-status:error".to_owned()]);
        } else {
            self.add_visit(Role::Subject);
        }
        let has_duration = has_calls || self.has_spans() || measure == Measure::Stated;
        let least_ns = self.threshold(limit, |it| record_of(timeline, finding, it).duration_ns);
        let is_long = format!("duration>={}", duration(least_ns));
        match measure {
            Measure::Queue(_) => {}
            _ if has_duration => self.draft.symptom = Some(is_long),
            _ => self.draft.offer(Role::Message, [is_long]),
        }
        let least = duration(self.threshold(limit, |point| point.value));
        match measure {
            Measure::OwnTime => self.test(format!("own_time()>={least}")),
            Measure::Gap(_) => self.test(format!("child({}) own_time()>={least}", self.service())),
            Measure::Queue(_) => self.add_wait(&least),
            Measure::Calls | Measure::Waits => self.add_repeated_call(),
            _ => {}
        }
    }

    /// Tests the time from the end of the producer span, which is the parent or a link.
    fn add_wait(&mut self, least: &str) {
        let is_child = |point: &Point| self.timeline.caller(point).is_some();
        self.draft.relations.fields = match self.finding.shown.bad.iter().any(is_child) {
            true if self.timeline.visit(&self.finding.rise.hurt[0]).queued_ns.is_some() => {
                vec!["wait = timestamp - parent(kind:log | max(timestamp))".to_owned()]
            }
            true => vec![format!("wait = timestamp - parent(kind:span | {SENT})")],
            false => vec![
                "producer = coalesce(link.span_id, span_id)".to_owned(),
                format!("wait = timestamp - same(producer, kind:producer | {SENT})"),
            ],
        };
        self.test(format!("wait>={least}"));
    }

    /// Tests how often a visit makes the call that the hurt ones have added.
    fn add_repeated_call(&mut self) {
        let Some(added) = self.finding.added_call(self.timeline) else { return };
        let is_added =
            |call: &Call| CallKey { statement: added.statement, ..CallKey::of(call) } == added;
        let least = self.threshold(0, |point| {
            let calls = self.timeline.request(point).calls();
            calls.filter(|(at, _, call)| *at == point.visit as usize && is_added(call)).count()
                as i64
        });
        let label = named(LABEL, self.text(added.label));
        self.test(format!("descendant({} {label} | count())>={least}", self.service()));
    }

    fn add_unanswered(&mut self) {
        self.add_calls(Role::Subject);
        self.draft.offer(Role::Message, ["-status:error".to_owned()]);
        self.test(format!("-descendant({})", self.service()));
    }

    fn add_missing_step(&mut self, missing: Step, beside: Step) {
        self.add_visit(Role::Subject);
        self.draft.offer(Role::Message, ["-has:error", "-status>=400"].map(str::to_owned));
        self.draft.relations.tests.extend(self.has_step(beside));
        self.draft.relations.tests.extend(self.has_step(missing).map(|test| format!("-{test}")));
        self.test("-node(has:error)".to_owned());
    }

    /// The test that the visit of a record has a step. None for the step of all visits.
    fn has_step(&self, step: Step) -> Option<String> {
        let service = self.service();
        Some(match step {
            Step::Start => return None,
            Step::Span(label) => {
                format!("descendant({service} {})", named(LABEL, self.text(label)))
            }
            Step::Callee(callee) => {
                format!("descendant({} parent({service}))", one_of("service", [self.text(callee)]))
            }
            Step::Log(log) => {
                let words = words(self.text(log)).join(" ");
                format!("(node(kind:log {words}) OR descendant({service} kind:log {words}))")
            }
        })
    }

    /// Selects the time between two records, in which the query finds nothing.
    fn add_silence(&mut self, last: UnixNanos, for_ns: i64) {
        const ROUNDING_NS: i64 = 1_000_000_000;
        let next = last.saturating_add_signed(for_ns);
        let mut conditions = vec![since(last.saturating_add_signed(ROUNDING_NS), last)];
        if next < self.timeline.periods.range.end {
            conditions.push(until(next.saturating_add_signed(-ROUNDING_NS), next));
        }
        self.draft.symptom = Some(conditions.join(" "));
    }

    fn add_party(&mut self) {
        let Some((party, ends)) = self.finding.shown.party else { return };
        let condition = of_party(&self.timeline.names, party);
        if condition == self.draft.services {
            return;
        }
        // The record of the way of a call is that of the caller.
        self.draft.party_test = match (party, ends) {
            (Party::Customer(_), _) => Some(format!("journey({condition})")),
            (Party::Caller(_), _) => Some(format!("ancestor({condition})")),
            (_, Ends::Either) => Some(format!("({condition} OR child({condition}))")),
            (_, Ends::Own) if self.finding.is_on_the_way() => Some(format!("child({condition})")),
            _ => None,
        };
        self.draft.offer(Role::Party, [condition]);
    }
}
