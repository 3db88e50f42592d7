//! Counts the calls of some groups of spans by their label, target and statement pattern.

use std::collections::HashMap;
use std::sync::LazyLock;

use indexmap::{IndexMap, IndexSet};
use needle_storage::model::conventions::{
    Convention, DATABASE_SYSTEM, INPUT_TOKENS, OUTPUT_TOKENS,
};
use needle_storage::model::labels::{Derived, LabelSource, LabelSourceReader, Target, TargetKind};
use needle_storage::model::{RecordsView, Signal, SpanKind, StatusCode, Within, column};
use needle_storage::predicate::{Comparison, Field, FieldReader, FieldTest, Predicate};
use serde::{Deserialize, Serialize};

use super::repeats::{MostRepeated, Repeats};
use crate::language::background_calls;
use crate::limits::{CALL_ENTRIES_MAX, CALL_LABEL_BYTES_MAX};
use crate::rollups::sketch::SketchBuilder;
use crate::stitch::duplicate_statements::{Statement, duplicates};

pub(super) const COLUMNS: [&str; 7] = [
    column::SERVICE_NAME,
    column::TRACE_ID,
    column::STATUS_CODE,
    column::DURATION,
    column::SCOPE,
    column::TIMESTAMP,
    column::PARENT_SPAN_ID,
];

pub(super) const SCOPE_NAME: &str = "scope.name";

/// The conditions and the fields that a scan of calls reads.
pub(super) struct CallFields {
    pub(super) is_call: Predicate,
    is_background: Predicate,
    /// The input tokens and the output tokens.
    tokens: [[Field; 1]; 2],
    /// It needs the columns of all of them, and those of labels.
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
        columns: Predicate::Or(read.chain([background_calls()]).collect()),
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
    /// The instrumentation that has recorded a statement.
    pub(super) scope_name: Option<String>,
}

impl CallKey {
    /// `scope` is typed JSON.
    fn of(source: &LabelSource<'_>, is_background: bool, scope: Option<&str>) -> CallKey {
        let label = source.label().filter(|label| label.len() <= CALL_LABEL_BYTES_MAX);
        let is_short = |target: &Target| target.to_string().len() <= CALL_LABEL_BYTES_MAX;
        let target = source.target().filter(is_short);
        let is_statement = target.as_ref().is_some_and(|it| it.kind == TargetKind::Database);
        CallKey {
            scope_name: scope.filter(|_| is_statement && label.is_some()).and_then(name_of_scope),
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

    /// Whether a target has this name, or an address that the name ends with.
    pub(super) fn may_go_to(&self, name: &str) -> bool {
        let has_address = |target: &Target| {
            let address = target.address.as_deref();
            address.is_some_and(|address| name.ends_with(address) || address.ends_with(name))
        };
        self.target.as_ref().is_some_and(|target| has_address(target) || target.to_string() == name)
    }
}

fn name_of_scope(json: &str) -> Option<String> {
    let mut name = None;
    Within::Scope.for_each_entry(json, &mut |key, value| {
        if key == SCOPE_NAME && name.is_none() {
            name = Some(value.text());
        }
    });
    name.filter(|name| name.len() <= CALL_LABEL_BYTES_MAX)
}

/// The sums of some calls.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Totals {
    pub(super) calls: u64,
    pub(super) errors: u64,
    /// The calls that enclose the span by which another instrumentation records them.
    pub(super) enclosing: u64,
    pub(super) total_ns: i64,
    /// The input tokens and the output tokens, if a call states them.
    pub(super) tokens: [Option<u64>; 2],
    pub(super) repeated: Option<MostRepeated>,
}

impl Totals {
    pub(super) fn add(&mut self, other: &Totals) {
        self.calls += other.calls;
        self.errors += other.errors;
        self.enclosing += other.enclosing;
        self.total_ns = self.total_ns.saturating_add(other.total_ns);
        for (sum, tokens) in self.tokens.iter_mut().zip(other.tokens) {
            *sum = sum.iter().copied().chain(tokens).reduce(u64::saturating_add);
        }
        self.repeated = self.repeated.max(other.repeated);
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
    /// For each key, a number that is equal for the keys that differ only in their scope.
    statements: Vec<usize>,
    without_scopes: IndexSet<CallKey, ahash::RandomState>,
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
        let mut tokens = FIELDS.tokens.each_ref().map(|field| FieldReader::new(field, view));
        let mut background = FIELDS.is_background.select(view, rows).into_iter().peekable();
        let mut known: HashMap<_, usize, ahash::RandomState> = HashMap::default();
        let mut statements = Vec::new();
        for (row, group) in rows.iter().zip(groups) {
            let is_background = background.next_if_eq(row).is_some();
            let row = *row as usize;
            let source = sources.get(row);
            let scope = || view.scope()?.get(row);
            let scope_code = view.scope().and_then(|scopes| scopes.code(row));
            let new = || self.number(CallKey::of(&source, is_background, scope()));
            let number = *known.entry((source, is_background, scope_code)).or_insert_with(new);
            let key = &self.keys[number];
            let is_model = key.target.as_ref().is_some_and(|it| it.kind == TargetKind::Model);
            let stated = |reader: &mut FieldReader<'_, '_>| reader.text(row)?.parse().ok();
            let duration_ns = view.duration_ns(row).unwrap_or(0).max(0);
            let call = Totals {
                calls: 1,
                errors: u64::from(view.status(row) == Some(StatusCode::ERROR)),
                total_ns: duration_ns,
                tokens: if is_model { tokens.each_mut().map(stated) } else { [None; 2] },
                ..Totals::default()
            };
            let entry = self.entries.entry((*group, number));
            if key.scope_name.is_some()
                && let Some(parent) = view.trace_id(row).zip(view.parent_span_id(row))
            {
                let time = view.time(row)..view.time(row).saturating_add_signed(duration_ns);
                let group = (parent, self.statements[number]);
                statements.push(Statement {
                    group,
                    scope: scope_code,
                    time,
                    number: entry.index(),
                });
            }
            if let Some(trace_id) = view.trace_id(row).filter(|_| key.label.is_some()) {
                self.repeats.add(trace_id, entry.index());
            }
            let (totals, sketch) = entry.or_default();
            totals.add(&call);
            sketch.add(duration_ns);
        }
        duplicates(statements).iter().for_each(|pair| self.entries[pair.outer].0.enclosing += 1);
    }

    fn number(&mut self, mut key: CallKey) -> usize {
        while self.is_full() && !self.keys.contains(&key) {
            let Some(wider) = key.wider(self.keys.len()) else { break };
            key = wider;
        }
        let (number, is_new) = self.keys.insert_full(key);
        if is_new {
            let statement = CallKey { scope_name: None, ..self.keys[number].clone() };
            self.statements.push(self.without_scopes.insert_full(statement).0);
        }
        number
    }

    /// The calls of each of so many groups, by their keys.
    pub(super) fn finish(mut self, groups: usize) -> Vec<Vec<StoredCalls>> {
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
