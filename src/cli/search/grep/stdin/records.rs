//! Reads the records of a pipe and decides which match.

use std::ops::ControlFlow;

use anyhow::bail;
use jiff::Timestamp;
use needle_ingest::{IngestSettings, Previewer};
use needle_storage::model::{
    LogRow, LogsBuilder, Record, RecordsView, Signal, Tenant, UnixNanos, Value, ValueKind,
};
use needle_storage::predicate::{Predicate, without};
use needle_storage::{BodyFormat, DecodedRequest, RawRequest};
use serde_json::value::RawValue;

use super::super::GrepCommand;
use super::PACE;
use super::steps::{Outcome, ReadRecord, Steps};
use crate::cli::arguments::TimeRange;
use crate::cli::arguments::parse_query;
use crate::cli::output::{logfmt_pairs, shown};
use crate::cli::send::{LineBody, LineOptions, Reader, for_each_body};
use crate::terminal::note;

/// A record of the pipe.
pub(super) struct PipedRecord {
    /// The lines that it came in, without colour codes.
    pub(super) lines: String,
    pub(super) is_match: bool,
    /// The record as a server returns it, if it is not printed as lines.
    pub(super) json: Option<Box<RawValue>>,
    /// Its request ids and its trace id, if they are needed.
    pub(super) ids: Vec<String>,
    /// The fields that steps have set, as they are printed behind its first line.
    pub(super) fields: String,
    /// Its position after `sort`; otherwise 0.
    pub(super) rank: usize,
}

/// Reads records and applies the query.
pub(super) struct RecordReader {
    predicate: Predicate,
    steps: Option<Steps>,
    /// Whether a step decides the order of the matches.
    is_sorted: bool,
    /// Whether the records stay in their order nevertheless, because others are printed with them.
    keeps_order: bool,
    is_quiet: bool,
    range: TimeRange,
    previewer: Previewer,
    prints_lines: bool,
    needs_ids: bool,
    options: LineOptions,
}

/// Takes each record, and `None` when all that have arrived were passed on.
type TakeRecord<'t> = dyn FnMut(Option<PipedRecord>) -> anyhow::Result<ControlFlow<()>> + 't;

type MakeRecord<'m, T> = dyn Fn(String, bool, &dyn Fn() -> Record) -> anyhow::Result<T> + 'm;

impl RecordReader {
    /// Reads the query and the time range.
    pub(super) fn new(
        command: &GrepCommand,
        query: &str,
        prints_lines: bool,
    ) -> anyhow::Result<RecordReader> {
        let now = command.output.now();
        let query = parse_query(query)?;
        query.expect_no_requests()?;
        query.notes().iter().for_each(|text| command.output.note(text));
        let range = command.time.range(&now)?;
        Ok(RecordReader {
            predicate: query.filter().clone(),
            steps: Steps::of(&query, range),
            is_sorted: query.sorts(),
            keeps_order: command.request || command.context() != (0, 0),
            is_quiet: command.output.quiet,
            range,
            previewer: Previewer::new(IngestSettings::default()),
            prints_lines,
            needs_ids: command.ids || command.request,
            options: LineOptions { charset: command.files.encoding, ..LineOptions::default() },
        })
    }

    /// Passes on all records of `input`, until it ends or `take` breaks.
    pub(super) fn for_each(&self, input: Reader, take: &mut TakeRecord<'_>) -> anyhow::Result<()> {
        if let Some(steps) = self.steps.as_ref().filter(|steps| steps.need_all) {
            return self.for_each_at_end(steps, input, take);
        }
        let mut last_matched = false;
        for_each_body("stdin", input, self.options.clone(), PACE, &mut |mut body| {
            if last_matched && self.prints_lines {
                // The end of a record that was printed when the pipe fell silent.
                let lines = continuation(&mut body);
                if !lines.is_empty() && take(Some(PipedRecord::of_lines(lines, true)))?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            for record in self.records(body)? {
                last_matched = record.is_match;
                if take(Some(record))?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            take(None)
        })
    }

    /// Keeps the input in memory until its end, for steps whose result depends on all of it.
    fn for_each_at_end(
        &self,
        steps: &Steps,
        input: Reader,
        take: &mut TakeRecord<'_>,
    ) -> anyhow::Result<()> {
        let mut all: Vec<ReadRecord> = Vec::new();
        for_each_body("stdin", input, self.options.clone(), PACE, &mut |mut body| {
            if let Some(last) = all.last_mut().filter(|_| self.prints_lines) {
                let lines = continuation(&mut body);
                last.lines.extend(["\n", &lines].into_iter().filter(|_| !lines.is_empty()));
            }
            all.extend(self.read(body, &|lines, is_match, record| {
                Ok(ReadRecord { lines, is_match, record: record() })
            })?);
            Ok(ControlFlow::Continue(()))
        })?;
        let mut records = self.after_steps(steps, all)?;
        if self.is_sorted && !self.keeps_order {
            records.retain(|record| record.is_match);
            records.sort_by_key(|record| record.rank);
        }
        for record in records {
            if take(Some(record))?.is_break() {
                return Ok(());
            }
        }
        take(None).map(drop)
    }

    fn records(&self, body: LineBody) -> anyhow::Result<Vec<PipedRecord>> {
        match &self.steps {
            Some(steps) => self.after_steps(
                steps,
                self.read(body, &|lines, is_match, record| {
                    Ok(ReadRecord { lines, is_match, record: record() })
                })?,
            ),
            None => {
                self.read(body, &|lines, is_match, record| self.record(lines, is_match, record))
            }
        }
    }

    /// A match for each row that the steps make. The other records can be their context.
    fn after_steps(
        &self,
        steps: &Steps,
        read: Vec<ReadRecord>,
    ) -> anyhow::Result<Vec<PipedRecord>> {
        let (outcomes, notes) = steps.run(read)?;
        notes.iter().filter(|_| !self.is_quiet).for_each(|text| note(&shown(text)));
        let mut records = Vec::new();
        for Outcome { lines, record, rows } in outcomes {
            if rows.is_empty() {
                records.push(self.record(lines, false, || record.clone())?);
                continue;
            }
            for (position, row) in rows {
                let (body, fields): (Vec<_>, Vec<_>) =
                    row.fields.iter().partition(|(name, _)| name == "body");
                let lines = body.first().map_or_else(|| lines.clone(), |(_, body)| body.text());
                let fields = fields.into_iter().filter(|(_, value)| *value != Value::Empty);
                records.push(PipedRecord {
                    fields: logfmt_pairs(
                        fields
                            .map(|(name, value)| (name.clone(), value.text()))
                            .collect::<Vec<_>>(),
                    ),
                    rank: if self.is_sorted { position } else { 0 },
                    ..self.record(lines, true, || row.applied_to(record.clone()))?
                });
            }
        }
        Ok(records)
    }

    /// What `make` makes of the lines of each record, of whether it matches, and of the record.
    fn read<T>(&self, body: LineBody, make: &MakeRecord<'_, T>) -> anyhow::Result<Vec<T>> {
        let first_line = body.first_line;
        let (body, head_lines) = body.joined();
        if body.is_empty() {
            return Ok(Vec::new());
        }
        let request = RawRequest {
            tenant: Tenant::default(),
            format: BodyFormat::TextLogs,
            arrival: UnixNanos(u64::try_from(Timestamp::now().as_nanosecond())?),
            service: None,
            timezone: None,
            options: Vec::new(),
            body: body.into(),
        };
        let preview = match self.previewer.preview(request) {
            Ok(preview) => preview,
            Err(reason) => bail!("stdin: from line {first_line} on: {reason}"),
        };
        for (line, reason) in &preview.rejected {
            let line = first_line + (*line as u64).saturating_sub(1 + head_lines);
            crate::cli::send::note_lost(&format!("stdin:{line}: {reason}"));
        }
        let texts = texts_of(&preview.lines);
        let texts = RecordsView::new(texts.signal, &texts.records);
        let view = RecordsView::new(preview.decoded.signal, &preview.decoded.records);
        let mut in_range = Vec::from_iter(0..view.len() as u32);
        in_range.retain(|row| self.is_in_range(view.time(*row as usize)));
        let matches = select(&self.predicate, &view, &texts, in_range);
        let records = preview.lines.into_iter().enumerate().map(|(row, lines)| {
            let is_match = matches.binary_search(&(row as u32)).is_ok();
            make(lines, is_match, &|| view.record(row))
        });
        records.collect()
    }

    fn record(
        &self,
        lines: String,
        is_match: bool,
        record: impl Fn() -> Record,
    ) -> anyhow::Result<PipedRecord> {
        let mut piped = PipedRecord::of_lines(lines, is_match);
        if self.needs_ids {
            let record = record();
            let common = record.common();
            piped.ids.clone_from(&common.request_ids);
            piped.ids.extend(common.trace_id.map(|id| id.to_string()));
        }
        // The records of a list within a document have no lines of their own.
        if !self.prints_lines || piped.lines.is_empty() {
            piped.json = Some(RawValue::from_string(needle_web::record_json(record()))?);
        }
        Ok(piped)
    }

    fn is_in_range(&self, time: UnixNanos) -> bool {
        let nanos = i128::from(time.0);
        self.range.start.is_none_or(|start| nanos >= start.as_nanosecond())
            && self.range.end.is_none_or(|end| nanos < end.as_nanosecond())
    }
}

impl PipedRecord {
    fn of_lines(lines: String, is_match: bool) -> PipedRecord {
        PipedRecord { lines, is_match, json: None, ids: Vec::new(), fields: String::new(), rank: 0 }
    }
}

/// Takes the indented lines off with which a body begins that was cut within a record.
fn continuation(body: &mut LineBody) -> String {
    let is_indented = |line: &&[u8]| line.starts_with(b" ") || line.starts_with(b"\t");
    if body.begins_record {
        return String::new();
    }
    let lines = body.lines.split_inclusive(|byte| *byte == b'\n');
    let length = lines.take_while(is_indented).map(<[u8]>::len).sum();
    let rest = body.lines.split_off(length);
    let lines = std::mem::replace(&mut body.lines, rest);
    String::from_utf8_lossy(&lines).trim_end().to_owned()
}

/// The lines of each record as the text of a record of its own.
fn texts_of(lines: &[String]) -> DecodedRequest {
    let bytes = lines.iter().map(String::len).sum();
    let mut builder = LogsBuilder::with_message_capacity(lines.len(), bytes);
    for lines in lines {
        builder.append(&LogRow { body: Some((ValueKind::String, lines)), ..LogRow::default() });
    }
    DecodedRequest { signal: Signal::Logs, records: builder.finish(), has_own_timestamps: false }
}

/// Those of some ascending rows that match. Words are also looked for in the lines of a record:
/// there the values of fields are words, too.
fn select(
    predicate: &Predicate,
    records: &RecordsView<'_>,
    lines: &RecordsView<'_>,
    rows: Vec<u32>,
) -> Vec<u32> {
    let matching = |rows, inner| select(inner, records, lines, rows);
    let others = |rows: Vec<u32>, inner| without(rows.clone(), &matching(rows, inner));
    match predicate {
        Predicate::And(all) => all.iter().fold(rows, matching),
        Predicate::Or(any) => without(rows.clone(), &any.iter().fold(rows, others)),
        Predicate::Not(inner) => others(rows, inner),
        Predicate::Text(_) => {
            let rest = without(rows.clone(), &predicate.select(records, &rows));
            let in_lines = predicate.select(lines, &rest);
            without(rows, &without(rest, &in_lines))
        }
        predicate => predicate.select(records, &rows),
    }
}
