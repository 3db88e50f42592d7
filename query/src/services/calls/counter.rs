//! Counts the calls of some groups of spans by their label, target and statement pattern.

use std::collections::HashMap;
use std::sync::LazyLock;

use indexmap::{IndexMap, IndexSet};
use needle_storage::model::conventions::{
    Convention, DATABASE_SYSTEM, INPUT_TOKENS, OUTPUT_TOKENS,
};
use needle_storage::model::failure::{FailureReader, IS_FAILURE};
use needle_storage::model::labels::{Derived, LabelSource, LabelSourceReader, Target, TargetKind};
use needle_storage::model::{RecordsView, Signal, SpanKind, TraceId, column};
use needle_storage::predicate::{Comparison, Field, FieldReader, FieldTest, Predicate};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::callees::Examples;
use super::repeats::{MostRepeated, Repeats};
use crate::language::background_calls;
use crate::limits::{CALL_ENTRIES_MAX, CALL_LABEL_BYTES_MAX, CALL_STATEMENTS_AT_ONCE};
use crate::rollups::sketch::SketchBuilder;
use crate::stitch::duplicate_statements::{Statement, Text, duplicates, product_of};

pub(super) const COLUMNS: [&str; 7] = [
    column::SERVICE_NAME,
    column::TRACE_ID,
    column::DURATION,
    column::SCOPE,
    column::TIMESTAMP,
    column::SPAN_ID,
    column::PARENT_SPAN_ID,
];

/// The conditions and the fields that a scan of calls reads.
pub(super) struct CallFields {
    pub(super) is_call: Predicate,
    is_background: Predicate,
    /// The input tokens and the output tokens.
    tokens: [[Field; 1]; 2],
    /// It needs the columns of all of them, and those of labels and failures.
    pub(super) columns: Predicate,
}

pub(super) static FIELDS: LazyLock<CallFields> = LazyLock::new(|| {
    let field = |it: Convention| Field::Attribute(it.keys().map(str::to_owned).collect());
    let has = |field| Predicate::Field { field, test: FieldTest::Exists };
    let is = |kind: SpanKind| Predicate::compare(Field::SpanKind, Comparison::Equal, kind.name());
    let is_served = Predicate::Or(vec![is(SpanKind::SERVER), is(SpanKind::CONSUMER)]);
    let is_statement = vec![has(field(DATABASE_SYSTEM)), Predicate::Not(Box::new(is_served))];
    let kinds = vec![is(SpanKind::CLIENT), is(SpanKind::PRODUCER), Predicate::And(is_statement)];
    let tokens = [INPUT_TOKENS, OUTPUT_TOKENS].map(field);
    let read = tokens.iter().cloned().chain([Field::Derived(Derived::Label)]).map(has);
    CallFields {
        is_call: Predicate::And(vec![Predicate::Signal(Signal::Spans), Predicate::Or(kinds)]),
        is_background: background_calls(),
        columns: Predicate::Or(read.chain([background_calls(), IS_FAILURE.clone()]).collect()),
        tokens: tokens.map(|field| [field]),
    }
});

/// What equal calls have in common.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct CallKey {
    pub(super) target: Option<Target>,
    /// None for the calls beyond the limit, and for a label that is too long.
    pub(super) label: Option<String>,
    pub(super) statement: Option<String>,
    pub(super) is_background: bool,
}

impl CallKey {
    fn of(source: &LabelSource<'_>, is_background: bool) -> CallKey {
        let label = source.label().filter(|label| label.len() <= CALL_LABEL_BYTES_MAX);
        let is_short = |target: &Target| target.to_string().len() <= CALL_LABEL_BYTES_MAX;
        let target = source.target().filter(is_short);
        CallKey {
            target,
            statement: source.statement_pattern().filter(|_| label.is_some()),
            label: label.map(String::from),
            is_background,
        }
    }

    /// The key that takes the place of a new one when there are too many `entries`: first without
    /// the label, then without the target. None if it has to stay.
    pub(super) fn wider(&self, entries: usize) -> Option<CallKey> {
        let target = self.target.clone().filter(|_| self.label.is_some());
        let is_wider =
            self.label.is_some() || self.target.is_some() && entries >= 2 * CALL_ENTRIES_MAX;
        let is_background = self.is_background;
        is_wider.then_some(CallKey { target, is_background, ..CallKey::default() })
    }

    pub(super) fn target_kind(&self) -> Option<TargetKind> {
        self.target.as_ref().map(|target| target.kind)
    }

    /// Whether a target has this name, or an address that the name ends with.
    pub(super) fn may_go_to(&self, name: &str) -> bool {
        let has_address = |target: &Target| {
            let address = target.address.as_deref();
            address.is_some_and(|address| name.ends_with(address) || address.ends_with(name))
        };
        self.target.as_ref().is_some_and(|target| has_address(target) || target.to_string() == name)
    }
}

/// The sums of some calls.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Totals {
    pub(super) calls: u64,
    pub(super) errors: u64,
    /// The further spans by which another instrumentation records them.
    pub(super) duplicates: u64,
    pub(super) total_ns: i64,
    /// The input tokens and the output tokens, if a call states them.
    pub(super) tokens: [Option<u64>; 2],
    pub(super) repeated: Option<MostRepeated>,
    /// Only calls to an endpoint or a queue have them.
    pub(super) examples: Option<Examples>,
}

impl Totals {
    fn of_call(duration_ns: i64, has_failed: bool) -> Totals {
        let total_ns = duration_ns.max(0);
        Totals { calls: 1, errors: u64::from(has_failed), total_ns, ..Totals::default() }
    }

    pub(super) fn add(&mut self, other: &Totals) {
        self.calls += other.calls;
        self.errors += other.errors;
        self.duplicates += other.duplicates;
        self.total_ns = self.total_ns.saturating_add(other.total_ns);
        for (sum, tokens) in self.tokens.iter_mut().zip(other.tokens) {
            *sum = sum.iter().copied().chain(tokens).reduce(u64::saturating_add);
        }
        self.repeated = self.repeated.max(other.repeated);
        self.examples = self.examples.into_iter().chain(other.examples).reduce(Examples::unite);
    }
}

/// The calls of one group that have one key.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredCalls {
    pub(super) key: CallKey,
    pub(super) totals: Totals,
    pub(super) sketch: Vec<u8>,
}

#[derive(Default)]
pub(super) struct CallCounter {
    keys: IndexSet<CallKey, ahash::RandomState>,
    /// For each key, the hash of the product of its target, and its statement.
    statements: Vec<(u64, Text)>,
    /// The statements that are not counted yet, because their duplicates may follow. The group is
    /// the trace, the service and the product, and the number is the place in this list.
    waiting: Vec<Statement<(TraceId, u64, u64), u64>>,
    /// The entry of each of them.
    waiting_entries: Vec<usize>,
    /// By the numbers of the group and of the key.
    entries: IndexMap<(u32, usize), (Totals, SketchBuilder), ahash::RandomState>,
    repeats: Repeats,
}

impl CallCounter {
    /// Whether further labels are counted together.
    pub(super) fn is_full(&self) -> bool {
        self.keys.len() >= CALL_ENTRIES_MAX
    }

    /// Counts some calls, each in its group.
    pub(super) fn add(&mut self, view: &RecordsView<'_>, rows: &[u32], groups: &[u32]) {
        let sources = LabelSourceReader::new(view);
        let failures = FailureReader::new(view);
        let mut tokens = FIELDS.tokens.each_ref().map(|field| FieldReader::new(field, view));
        let mut background = FIELDS.is_background.select(view, rows).into_iter().peekable();
        let mut known: HashMap<_, usize, ahash::RandomState> = HashMap::default();
        for (row, group) in rows.iter().zip(groups) {
            let is_background = background.next_if_eq(row).is_some();
            let row = *row as usize;
            let source = sources.get(row);
            let new = || self.number(CallKey::of(&source, is_background));
            let number = *known.entry((source, is_background)).or_insert_with(new);
            let slot = self.entries.entry((*group, number));
            let entry = slot.index();
            slot.or_default();
            let has_failed = failures.is_failure(row);
            let mut call = Totals::of_call(view.duration_ns(row).unwrap_or(0), has_failed);
            match (self.keys[number].target_kind(), view.trace_id(row).zip(view.span_id(row))) {
                (Some(TargetKind::Database | TargetKind::Cache), Some((trace_id, id))) => {
                    let (product, text) = self.statements[number];
                    let scope = view.scope().and_then(|scopes| scopes.get(row));
                    let hash = |text: &str| XxHash3_64::oneshot(text.as_bytes());
                    self.waiting.push(Statement {
                        group: (trace_id, hash(view.service(row)), product),
                        text,
                        scope: hash(scope.unwrap_or_default()),
                        id,
                        parent: view.parent_span_id(row),
                        has_failed,
                        time: view.time(row)..view.time(row).saturating_add_signed(call.total_ns),
                        number: self.waiting.len(),
                    });
                    self.waiting_entries.push(entry);
                    continue;
                }
                (Some(TargetKind::Model), _) => {
                    call.tokens = tokens.each_mut().map(|reader| reader.text(row)?.parse().ok());
                }
                (Some(TargetKind::Endpoint | TargetKind::Queue), _) => {
                    call.examples = Examples::of_row(view, row, has_failed);
                }
                _ => {}
            }
            self.count(entry, &call, view.trace_id(row));
        }
    }

    /// Adds the calls of other spans. `groups` has the number here of each of their groups. Their
    /// statements still wait, because a duplicate may be in another part.
    pub(super) fn add_part(&mut self, part: &CallCounter, groups: &[u32]) {
        let keys = Vec::from_iter(part.keys.iter().map(|key| self.number(key.clone())));
        let mut entries = Vec::with_capacity(part.entries.len());
        for ((group, key), (totals, sketch)) in &part.entries {
            let slot = self.entries.entry((groups[*group as usize], keys[*key]));
            entries.push(slot.index());
            let (own_totals, own_sketch) = slot.or_default();
            own_totals.add(totals);
            own_sketch.add_all(sketch);
        }

        // An entry that has lost its label here has different calls.
        let has_label = |entry: &usize| {
            let ((_, key), _) = self.entries.get_index(*entry).expect("an entry");
            self.keys[*key].label.is_some()
        };
        let labelled = Vec::from_iter(entries.iter().map(|entry| Some(*entry).filter(has_label)));
        self.repeats.add_part(&part.repeats, &labelled);

        for (statement, entry) in part.waiting.iter().zip(&part.waiting_entries) {
            self.waiting.push(Statement { number: self.waiting.len(), ..statement.clone() });
            self.waiting_entries.push(entries[*entry]);
        }
    }

    /// Frees the spare room of its long lists, and returns its approximate memory.
    pub(super) fn shrink(&mut self) -> usize {
        self.waiting.shrink_to_fit();
        self.waiting_entries.shrink_to_fit();
        let texts = self.keys.iter().flat_map(|key| key.label.iter().chain(&key.statement));
        let sketches = self.entries.values().map(|(_, sketch)| sketch.bytes());
        texts.map(String::len).chain(sketches).sum::<usize>()
            + self.keys.len() * (size_of::<CallKey>() + CALL_LABEL_BYTES_MAX)
            + self.entries.len() * size_of::<(u32, usize, Totals, SketchBuilder)>()
            + size_of_val(self.waiting.as_slice())
            + size_of_val(self.waiting_entries.as_slice())
            + self.repeats.shrink()
    }

    /// Counts the older of the waiting statements, if there are many.
    pub(super) fn limit_waiting(&mut self) {
        if self.waiting.len() >= CALL_STATEMENTS_AT_ONCE {
            self.count_statements(CALL_STATEMENTS_AT_ONCE / 4);
        }
    }

    fn count(&mut self, entry: usize, call: &Totals, trace_id: Option<TraceId>) {
        let ((_, key), (totals, sketch)) = self.entries.get_index_mut(entry).expect("an entry");
        totals.add(call);
        sketch.add(call.total_ns);
        if let Some(trace_id) = trace_id.filter(|_| self.keys[*key].label.is_some()) {
            self.repeats.add(trace_id, entry);
        }
    }

    /// Counts the waiting statements. Those with a span among the last `kept` wait on.
    fn count_statements(&mut self, kept: usize) {
        let statements = std::mem::take(&mut self.waiting);
        let entries = std::mem::take(&mut self.waiting_entries);
        let mut waits = Vec::from_iter((0..entries.len()).map(|at| at + kept >= entries.len()));
        let mut is_duplicate = vec![false; entries.len()];
        for recordings in duplicates(&statements) {
            let may_grow = recordings.spans.iter().any(|span| waits[*span]);
            recordings.spans.iter().for_each(|span| waits[*span] = may_grow);
            recordings.duplicates().for_each(|span| is_duplicate[span] = true);
        }
        for (at, statement) in statements.into_iter().enumerate() {
            if waits[at] {
                self.waiting.push(Statement { number: self.waiting.len(), ..statement });
                self.waiting_entries.push(entries[at]);
            } else if is_duplicate[at] {
                self.entries[entries[at]].0.duplicates += 1;
            } else {
                let Statement { time, has_failed, group: (trace_id, ..), .. } = statement;
                let call = Totals::of_call(time.end.since(time.start), has_failed);
                self.count(entries[at], &call, Some(trace_id));
            }
        }
    }

    fn number(&mut self, mut key: CallKey) -> usize {
        while self.is_full() && !self.keys.contains(&key) {
            let Some(wider) = key.wider(self.keys.len()) else { break };
            key = wider;
        }
        let (number, is_new) = self.keys.insert_full(key);
        if is_new {
            let CallKey { target, label, statement, .. } = &self.keys[number];
            let product = target.as_ref().and_then(|it| it.system.as_deref()).map(product_of);
            let text = Text::of(label.as_deref().unwrap_or_default(), statement.as_deref());
            self.statements
                .push((XxHash3_64::oneshot(product.unwrap_or_default().as_bytes()), text));
        }
        number
    }

    /// The calls of each of so many groups, by their keys.
    pub(super) fn finish(mut self, groups: usize) -> Vec<Vec<StoredCalls>> {
        self.count_statements(0);
        self.repeats.for_each(|entry, repeated| {
            let (totals, _) = &mut self.entries[entry];
            totals.repeated = totals.repeated.max(Some(repeated));
        });
        let mut by_group = Vec::from_iter(std::iter::repeat_with(Vec::new).take(groups));
        for ((group, key), (totals, sketch)) in self.entries {
            let key = self.keys[key].clone();
            by_group[group as usize].push(StoredCalls { key, totals, sketch: sketch.finish() });
        }
        by_group.iter_mut().for_each(|all| all.sort_by(|one, other| one.key.cmp(&other.key)));
        by_group
    }
}
