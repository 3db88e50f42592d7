//! `needle shard FILE`: prints the structure of a shard.

use std::fmt::{self, Write as _};
use std::path::PathBuf;

use clap::Args;
use needle_storage::{ColumnReport, ShardReport};

use crate::cli::output::folder_report;
use crate::exit::ExitStatus;

/// Show the structure of a shard file: columns, encodings, sizes, index, checksums
#[derive(Debug, Args)]
pub(crate) struct ShardCommand {
    /// Shard file: a Parquet file in a data folder.
    file: PathBuf,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

/// Prints the report; damaged bytes are an error.
pub(crate) fn run(command: &ShardCommand) -> anyhow::Result<ExitStatus> {
    let report = ShardReport::read(&command.file).map_err(anyhow::Error::msg)?;
    folder_report::print(&report, command.json, human)?;
    Ok(if report.damaged_blocks.is_empty() && report.index_failure.is_none() {
        ExitStatus::Found
    } else {
        ExitStatus::Partial
    })
}

fn human(report: &ShardReport) -> Result<String, fmt::Error> {
    let mut out = String::new();
    write_summary(&mut out, report)?;
    let names = report.columns.iter().map(|column| column.name.len());
    let width = names.max().unwrap_or(0).max("column".len());
    write_columns(&mut out, report, width)?;
    write_index(&mut out, report, width)?;
    write_checksums(&mut out, report)?;
    Ok(out)
}

/// The average number of bytes of a record.
fn per_record(report: &ShardReport, bytes: u64) -> f64 {
    bytes as f64 / report.rows.max(1) as f64
}

/// Writes what the shard contains, its time range and its size.
fn write_summary(out: &mut String, report: &ShardReport) -> fmt::Result {
    writeln!(
        out,
        "{} {} of tenant {}, format {}",
        report.rows, report.signal, report.tenant, report.format
    )?;
    writeln!(
        out,
        "id {}, flushes {}, records {} to {}",
        report.id, report.flush_ids, report.record_min, report.record_max
    )?;
    writeln!(out, "time {} to {}", time(report.time_min), time(report.time_max))?;
    writeln!(
        out,
        "{} bytes, {:.2} a record, in {} row groups{}\n",
        report.bytes,
        per_record(report, report.bytes),
        report.row_groups,
        if report.segments > 1 {
            format!(" of {} segments", report.segments)
        } else {
            String::new()
        }
    )
}

/// Writes a table of the columns.
fn write_columns(out: &mut String, report: &ShardReport, width: usize) -> fmt::Result {
    let each = |bytes| per_record(report, bytes);
    writeln!(
        out,
        "{:width$}  {:>10}  {:>8}  {:>6}  {:>5}  type, encodings",
        "column", "bytes", "a record", "packed", "pages"
    )?;
    for ColumnReport { name, kind, encodings, bytes, encoded_bytes, pages } in &report.columns {
        let packed = *encoded_bytes as f64 / (*bytes).max(1) as f64;
        let encodings = encodings.join(" ");
        writeln!(
            out,
            "{name:width$}  {bytes:>10}  {:>8.3}  {packed:>5.1}x  {pages:>5}  {kind} {encodings}",
            each(*bytes)
        )?;
    }
    let columns: u64 = report.columns.iter().map(|column| column.bytes).sum();
    writeln!(out, "{:width$}  {columns:>10}  {:>8.3}\n", "all columns", each(columns))
}

/// Writes the sizes of the parts of the index, and what the index contains.
fn write_index(out: &mut String, report: &ShardReport, width: usize) -> fmt::Result {
    let each = |bytes| per_record(report, bytes);
    for (name, bytes) in &report.index {
        writeln!(
            out,
            "{:width$}  {bytes:>10}  {:>8.3}",
            format!("index {}", part(name)),
            each(*bytes)
        )?;
    }
    let index: u64 = report.index.iter().map(|(_, bytes)| bytes).sum();
    writeln!(out, "{:width$}  {index:>10}  {:>8.3}", "whole index", each(index))?;
    for (name, bytes) in &report.rollups {
        writeln!(out, "{:width$}  {bytes:>10}  {:>8.3}", format!("rollup {name}"), each(*bytes))?;
    }
    writeln!(
        out,
        "{:width$}  {:>10}  {:>8.3}\n",
        "page indexes and footer",
        report.tail_bytes,
        each(report.tail_bytes)
    )?;
    writeln!(
        out,
        "{} words, {} of them too frequent to list their rows",
        report.words, report.words_frequent
    )?;
    writeln!(out, "{} entries in the page index: ids, field values, numbers", report.page_entries)
}

/// Writes whether the index can be used and which blocks are damaged.
fn write_checksums(out: &mut String, report: &ShardReport) -> fmt::Result {
    if let Some(failure) = &report.index_failure {
        writeln!(out, "the index cannot be used: {failure}")?;
    }
    match report.damaged_blocks.as_slice() {
        [] => writeln!(
            out,
            "checksums: all {} blocks match; the tail's is {:08x}",
            report.blocks, report.tail_crc32
        ),
        damaged => writeln!(
            out,
            "checksums: {} of {} blocks are DAMAGED, at bytes {damaged:?}",
            damaged.len(),
            report.blocks
        ),
    }
}

/// tantivy names its files after the segment; what they hold is in the ending.
fn part(name: &str) -> &str {
    name.rsplit_once('.').filter(|(_, ending)| *ending != "json").map_or(name, |(_, ending)| ending)
}

fn time(nanos: u64) -> String {
    i64::try_from(nanos)
        .ok()
        .and_then(|nanos| jiff::Timestamp::from_nanosecond(i128::from(nanos)).ok())
        .map_or_else(|| format!("{nanos} ns"), |time| format!("{time:.9}"))
}
