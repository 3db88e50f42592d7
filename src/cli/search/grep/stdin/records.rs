//! Reads the records of a pipe and decides which match.

use std::ops::ControlFlow;
use std::time::Duration;

use anyhow::bail;
use needle_ingest::{BodyFilter, Previewer};
use needle_query::Query;
use needle_storage::model::{Record, RecordsView, UnixNanos, Value};
use serde_json::value::RawValue;

use super::super::GrepCommand;
use super::steps::{Outcome, ReadRecord, Steps};
use crate::cli::arguments::TimeRange;
use crate::cli::client::Parameters;
use crate::cli::output::{logfmt_pairs, shown};
use crate::cli::send::{Import, LineBody, LineSource, Pace};

/// Lines that arrive together are read together. A person who waits for them does not notice the
/// delay.
const PACE: Pace = Pace {
    bytes: 256 << 10,
    silence: Duration::from_millis(20),
    delay_max: Duration::from_millis(100),
};
/// So many bytes from the start of the input are kept for hints.
const SAMPLE_BYTES: usize = 1 << 20;

/// A record of the pipe.
#[derive(Default)]
pub(super) struct PipedRecord {
    /// The lines that it came in, without colour codes.
    pub(super) lines: String,
    pub(super) is_match: bool,
    /// Whether the lines only continue the last match, which came before a pause.
    pub(super) is_rest: bool,
    /// The record as a server returns it, if it is not printed as lines.
    pub(super) json: Option<Box<RawValue>>,
    /// The id of a match, if it is needed.
    pub(super) id: Option<String>,
    /// The fields that steps have set, as they are printed behind its first line.
    pub(super) fields: String,
    /// Its position among the rows that steps have made.
    pub(super) rank: usize,
}

/// The first lines of the input.
pub(super) struct InputSample {
    pub(super) bodies: Vec<(Parameters, Vec<u8>)>,
    pub(super) is_whole: bool,
}

impl InputSample {
    fn add(&mut self, source: &LineSource, body: &LineBody) {
        match self.bodies.last_mut().filter(|(parameters, _)| *parameters == source.parameters) {
            Some((_, lines)) => lines.extend(&body.lines),
            None => self.bodies.push((source.parameters.clone(), body.lines.clone())),
        }
    }
}

/// Reads records and applies the query.
pub(super) struct RecordReader<'c> {
    command: &'c GrepCommand,
    query: &'c Query,
    steps: Option<Steps>,
    range: TimeRange,
    previewer: Previewer,
    prints_lines: bool,
}

/// Takes each record, and `None` when all that have arrived were passed on.
type TakeRecord<'t> = dyn FnMut(Option<PipedRecord>) -> anyhow::Result<ControlFlow<()>> + 't;

type MakeRecord<'m, T> = dyn Fn(String, bool, &dyn Fn() -> Record) -> T + 'm;

impl<'c> RecordReader<'c> {
    pub(super) fn new(
        command: &'c GrepCommand,
        query: &'c Query,
        range: TimeRange,
        previewer: Previewer,
        prints_lines: bool,
    ) -> RecordReader<'c> {
        command.output.notes(query.notes());
        RecordReader {
            command,
            query,
            steps: Steps::of(query, range),
            range,
            previewer,
            prints_lines,
        }
    }

    /// Passes on the records of `input`, until it ends or `take` breaks.
    pub(super) fn for_each(
        &self,
        input: &Import,
        take: &mut TakeRecord<'_>,
    ) -> anyhow::Result<InputSample> {
        let needs_others =
            self.has_context() || self.query.steps.iter().any(|step| step.needs_other_rows());
        let filter = BodyFilter::of(self.query.filter()).filter(|_| !needs_others);
        // The records for steps that wait for the end of the input.
        let mut waiting: Vec<ReadRecord> = Vec::new();
        let mut sample = InputSample { bodies: Vec::new(), is_whole: true };
        let (mut sample_bytes, mut last_matched) = (0, false);
        input.for_each_piped_body(PACE, &mut |source, mut body| {
            sample.is_whole &= sample_bytes < SAMPLE_BYTES && source.has_lines();
            if sample.is_whole {
                sample_bytes += body.lines.len();
                sample.add(source, &body);
            }

            // The end of a record that was printed when the pipe fell silent.
            if last_matched && self.prints_lines && !self.command.count {
                let lines = continuation(&mut body);
                let rest =
                    PipedRecord { lines, is_match: true, is_rest: true, ..Default::default() };
                if let Some(last) = waiting.last_mut().filter(|_| !rest.lines.is_empty()) {
                    last.lines = format!("{}\n{}", last.lines, rest.lines);
                } else if !rest.lines.is_empty() && take(Some(rest))?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }

            // The reader may refuse a very long line, which the user must be told.
            let may_skip =
                source.has_lines() && !sample.is_whole && body.lines.len() < 2 * PACE.bytes;
            if may_skip && filter.as_ref().is_some_and(|it| !it.may_match(&body.lines)) {
                last_matched = false;
                return take(None);
            }
            if !self.query.is_row_by_row() {
                let read = self.read(source, body, &ReadRecord::new)?;
                last_matched = read.last().map_or(last_matched, |it| it.is_match);
                waiting.extend(read.into_iter().filter(|it| it.is_match || needs_others));
                return Ok(ControlFlow::Continue(()));
            }
            let records = self.records(source, body)?;
            last_matched = records.last().map_or(last_matched, |it| it.is_match);
            pass_on(records, take)
        })?;

        if let Some(steps) = self.steps.as_ref().filter(|_| !waiting.is_empty()) {
            let _ = pass_on(self.in_order(self.after_steps(steps, waiting)?), take)?;
        }
        Ok(sample)
    }

    /// After `sort`, `--limit` takes the first matches. Context keeps the order of the input.
    fn in_order(&self, mut records: Vec<PipedRecord>) -> Vec<PipedRecord> {
        if self.query.sorts() {
            let limit = super::limit(self.command).unwrap_or(usize::MAX);
            records.iter_mut().for_each(|record| record.is_match &= record.rank < limit);
            if !self.has_context() {
                records.sort_by_key(|record| record.rank);
            }
        }
        records
    }

    fn has_context(&self) -> bool {
        self.command.context() != (0, 0)
    }

    fn records(&self, source: &LineSource, body: LineBody) -> anyhow::Result<Vec<PipedRecord>> {
        match &self.steps {
            Some(steps) => self.after_steps(steps, self.read(source, body, &ReadRecord::new)?),
            None => {
                let read = self.read(source, body, &|lines, is_match, record| {
                    self.record(lines, is_match, record)
                });
                read?.into_iter().collect()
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
        notes.iter().for_each(|text| self.command.output.note(&shown(text)));

        let mut records = Vec::new();
        for Outcome { lines, record, rows } in outcomes {
            if rows.is_empty() {
                records.push(self.record(lines, false, || record.clone())?);
                continue;
            }
            for (rank, row) in rows {
                let (body, fields): (Vec<_>, Vec<_>) =
                    row.fields.iter().partition(|(name, _)| name == "body");
                let lines = body.first().map_or_else(|| lines.clone(), |(_, body)| body.text());
                let fields = fields.into_iter().filter(|(_, value)| *value != Value::Empty);
                let fields = fields.map(|(name, value)| (name.clone(), value.text()));
                let fields = logfmt_pairs(Vec::from_iter(fields));
                let piped = self.record(lines, true, || row.applied_to(record.clone()))?;
                records.push(PipedRecord { fields, rank, ..piped });
            }
        }
        Ok(records)
    }

    /// What `make` makes of the lines of each record, of whether it matches, and of the record.
    fn read<T>(
        &self,
        source: &LineSource,
        body: LineBody,
        make: &MakeRecord<'_, T>,
    ) -> anyhow::Result<Vec<T>> {
        let first_line = body.first_line;
        let (body, head_lines) = body.joined();
        if body.is_empty() {
            return Ok(Vec::new());
        }
        let name = &source.name;
        let preview = match self.previewer.preview(source.request(body)) {
            Ok(preview) => preview,
            Err(reason) => bail!("{name}: from line {first_line} on: {reason}"),
        };
        for (line, reason) in &preview.rejected {
            let line = first_line + (*line as u64).saturating_sub(1 + head_lines);
            crate::cli::send::note_lost(&shown(&format!("{name}:{line}: {reason}")));
        }

        let view = RecordsView::new(preview.decoded.signal, &preview.decoded.records);
        let mut in_range = Vec::from_iter(0..view.len() as u32);
        in_range.retain(|row| self.is_in_range(view.time(*row as usize)));
        let matches = self.query.filter().select(&view, &in_range);
        let lines = preview.lines.into_iter().chain(std::iter::repeat(String::new()));
        let records = (0..view.len()).zip(lines).map(|(row, lines)| {
            let is_match = matches.binary_search(&(row as u32)).is_ok();
            make(lines, is_match, &|| view.record(row))
        });
        Ok(records.collect())
    }

    fn record(
        &self,
        lines: String,
        is_match: bool,
        record: impl Fn() -> Record,
    ) -> anyhow::Result<PipedRecord> {
        let mut piped = PipedRecord { lines, is_match, ..PipedRecord::default() };
        if self.command.ids && is_match {
            piped.id = needle_query::journey_id(&record());
        }

        // Those of OTLP, or of a list within a document, have no lines of their own.
        let is_shown = is_match || self.has_context();
        if is_shown && (!self.prints_lines || piped.lines.is_empty()) {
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

fn pass_on(
    records: Vec<PipedRecord>,
    take: &mut TakeRecord<'_>,
) -> anyhow::Result<ControlFlow<()>> {
    for record in records {
        if take(Some(record))?.is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    take(None)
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
