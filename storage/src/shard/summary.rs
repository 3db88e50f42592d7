//! Counts the rows of a shard when it is written, so that most histograms read no column.
//!
//! A *slot* is a period of a round width, such as a minute. A *group* is the rows of one slot that
//! have the same service, level and status. Readers see the groups as the rows of a batch, so a
//! predicate or a facet means the same for a group as for a record.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::array::{ArrayRef, DictionaryArray, Int32Array, RecordBatch, StringArray, UInt8Array};
use bytes::Bytes;
use indexmap::IndexSet;
use serde::{Deserialize, Serialize};

use super::meta::ShardMeta;
use super::{ShardError, page_reader};
use crate::model::{DictionaryView, RecordsView, Signal, UnixNanos, column};

/// The name of the summary among the files of the index.
pub(super) const SUMMARY_FILE: &str = "summary";
/// The columns of the groups.
pub(crate) const SUMMARY_COLUMNS: [&str; 4] =
    [column::SERVICE_NAME, column::SEVERITY_NUMBER, column::SEVERITY_TEXT, column::STATUS_CODE];

const SECOND_NS: u64 = 1_000_000_000;
/// The possible widths of a slot. Each divides the next.
const SLOT_SECONDS: [u64; 9] = [1, 5, 10, 30, 60, 300, 1_800, 3_600, 86_400];
/// A shard with more groups, or with longer texts in them, has no summary.
const GROUPS_MAX: usize = 4_096;
const TEXT_BYTES_MAX: usize = 128 << 10;
/// Slots are shorter than a minute only if the average group has this many rows.
const GROUP_ROWS_MIN: usize = 128;
const COMPRESSION_LEVEL: i32 = 3;

/// The counts of one shard.
#[derive(Debug)]
pub(crate) struct ShardSummary {
    signal: Signal,
    /// In order of time.
    groups: RecordBatch,
    /// The number of rows in each group.
    pub(crate) rows: Vec<u32>,
    /// How many of them are at the first nanosecond of the slot. The windows of Loki and Tempo
    /// include their end, so they end with that nanosecond.
    pub(crate) rows_at_start: Vec<u32>,
    pub(crate) slots: Vec<Slot>,
    /// The number of rows with each frequent word.
    pub(crate) words: BTreeMap<String, u32>,
}

/// The time range of the groups that follow those of the slot before.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    pub(crate) start: UnixNanos,
    pub(crate) time_min: UnixNanos,
    pub(crate) time_max: UnixNanos,
    pub(crate) groups_end: u32,
}

/// The stored form: one list for each column of the groups.
#[derive(Serialize, Deserialize)]
struct StoredSummary {
    slot_seconds: u64,
    texts: Vec<String>,
    second: Vec<u64>,
    service: Vec<Option<i32>>,
    severity_number: Vec<u8>,
    severity_text: Vec<Option<i32>>,
    status_code: Vec<i32>,
    rows: Vec<u32>,
    rows_at_start: Vec<u32>,
    words: BTreeMap<String, u32>,
}

impl ShardSummary {
    pub(super) fn parse(meta: &ShardMeta, bytes: &Bytes) -> Result<ShardSummary, ShardError> {
        let stored: StoredSummary = serde_json::from_slice(&page_reader::decompress(bytes)?)
            .map_err(|error| ShardError::Form(format!("its summary is invalid: {error}")))?;
        let texts: ArrayRef = Arc::new(StringArray::from(stored.texts));
        let coded = |codes: Vec<Option<i32>>| -> Result<ArrayRef, ShardError> {
            Ok(Arc::new(DictionaryArray::try_new(Int32Array::from(codes), texts.clone())?))
        };
        let mut columns = vec![(column::SERVICE_NAME, coded(stored.service)?)];
        if meta.signal == Signal::Logs {
            let numbers = UInt8Array::from(stored.severity_number);
            columns.push((column::SEVERITY_NUMBER, Arc::new(numbers)));
            columns.push((column::SEVERITY_TEXT, coded(stored.severity_text)?));
        } else {
            columns.push((column::STATUS_CODE, Arc::new(Int32Array::from(stored.status_code))));
        }
        let groups = RecordBatch::try_from_iter(columns)?;
        let rows: u64 = stored.rows.iter().copied().map(u64::from).sum();
        let at_start = &stored.rows_at_start;
        if rows != meta.rows
            || [stored.rows.len(), at_start.len(), stored.second.len()] != [groups.num_rows(); 3]
            || at_start.iter().zip(&stored.rows).any(|(part, all)| part > all)
        {
            return Err(ShardError::Form("its summary does not count each row once".to_owned()));
        }
        let (mut groups_end, width_ns) = (0, stored.slot_seconds.saturating_mul(SECOND_NS));
        let slot = |seconds: &[u64]| {
            let start = seconds[0].saturating_mul(SECOND_NS);
            let last = UnixNanos(start.saturating_add(width_ns.saturating_sub(1)));
            groups_end += seconds.len() as u32;
            let time_min = UnixNanos(start).max(meta.time_min);
            Slot {
                start: UnixNanos(start),
                time_min,
                time_max: last.min(meta.time_max),
                groups_end,
            }
        };
        let slots = stored.second.chunk_by(u64::eq).map(slot).collect();
        let StoredSummary { rows, rows_at_start, words, .. } = stored;
        Ok(ShardSummary { signal: meta.signal, groups, rows, rows_at_start, slots, words })
    }

    /// The groups, as rows with the [`SUMMARY_COLUMNS`] of their signal.
    pub(crate) fn view(&self) -> RecordsView<'_> {
        RecordsView::new(self.signal, &self.groups)
    }

    /// Its approximate memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        const WORD_BYTES: usize = 80;
        self.groups.get_array_memory_size()
            + size_of_val(&*self.rows)
            + size_of_val(&*self.rows_at_start)
            + size_of_val(&*self.slots)
            + self.words.len() * WORD_BYTES
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct GroupKey {
    second: u64,
    service: Option<i32>,
    severity_number: u8,
    severity_text: Option<i32>,
    status_code: i32,
}

#[derive(Default)]
struct GroupRows {
    all: u32,
    at_start: u32,
}

/// Counts the rows while they are written.
#[derive(Default)]
pub(super) struct SummaryBuilder {
    texts: TextCodes,
    groups: HashMap<GroupKey, GroupRows, ahash::RandomState>,
    rows: usize,
}

impl SummaryBuilder {
    pub(super) fn add(&mut self, view: &RecordsView<'_>) {
        let services = self.texts.of_rows(view.services(), view.len());
        let levels = self.texts.of_rows(view.severity_texts(), view.len());
        for row in 0..view.len() {
            let UnixNanos(time) = view.time(row);
            let key = GroupKey {
                second: time / SECOND_NS,
                service: services[row],
                severity_number: view.severity(row).0,
                severity_text: levels[row],
                status_code: view.status(row).unwrap_or_default().0,
            };
            let group = self.groups.entry(key).or_default();
            group.all += 1;
            group.at_start += u32::from(time.is_multiple_of(SECOND_NS));
        }
        self.rows += view.len();
    }

    /// The file, with the narrowest slots that the limits allow.
    pub(super) fn finish(mut self, words: BTreeMap<String, u32>) -> Option<Vec<u8>> {
        let slot_seconds = SLOT_SECONDS.into_iter().find(|seconds| {
            for (key, rows) in std::mem::take(&mut self.groups) {
                let second = key.second / seconds * seconds;
                let group = self.groups.entry(GroupKey { second, ..key }).or_default();
                group.all += rows.all;
                group.at_start += if second == key.second { rows.at_start } else { 0 };
            }
            let groups = self.groups.len();
            groups <= GROUPS_MAX && (*seconds >= 60 || groups * GROUP_ROWS_MIN <= self.rows)
        })?;
        let groups: BTreeMap<GroupKey, GroupRows> = self.groups.into_iter().collect();
        let stored = StoredSummary {
            slot_seconds,
            texts: self.texts.into_texts(TEXT_BYTES_MAX)?,
            second: groups.keys().map(|key| key.second).collect(),
            service: groups.keys().map(|key| key.service).collect(),
            severity_number: groups.keys().map(|key| key.severity_number).collect(),
            severity_text: groups.keys().map(|key| key.severity_text).collect(),
            status_code: groups.keys().map(|key| key.status_code).collect(),
            rows: groups.values().map(|rows| rows.all).collect(),
            rows_at_start: groups.values().map(|rows| rows.at_start).collect(),
            words,
        };
        let json = serde_json::to_vec(&stored).expect("the summary has string keys only");
        Some(zstd::bulk::compress(&json, COMPRESSION_LEVEL).expect("memory can be written to"))
    }
}

/// One dictionary for the dictionary columns of several batches.
#[derive(Default)]
pub(super) struct TextCodes(IndexSet<String, ahash::RandomState>);

impl TextCodes {
    /// The code of each row's text.
    pub(super) fn of_rows(
        &mut self,
        column: Option<DictionaryView<'_>>,
        rows: usize,
    ) -> Vec<Option<i32>> {
        let Some(column) = column else { return vec![None; rows] };
        let mut known = vec![None; column.texts()];
        let code_of = |row| {
            let own = column.code(row)?;
            Some(*known[own].get_or_insert_with(|| self.code_of(column.values().value(own))))
        };
        (0..rows).map(code_of).collect()
    }

    pub(super) fn code_of(&mut self, text: &str) -> i32 {
        self.0.insert_full(text.to_owned()).0 as i32
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The texts by code; none if they are longer than this together.
    pub(super) fn into_texts(self, bytes_max: usize) -> Option<Vec<String>> {
        let bytes: usize = self.0.iter().map(String::len).sum();
        (bytes <= bytes_max).then(|| self.0.into_iter().collect())
    }
}
