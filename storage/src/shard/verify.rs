//! Verifies a shard: every byte of it, and whether its metadata matches its rows.

use std::collections::HashMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use object_store::ObjectStore;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::file::metadata::PageIndexPolicy;

use super::checksums::BlockChecksums;
use super::compound::Directory;
use super::file::get;
use super::flush_ids::FlushIdSet;
use super::footer::FooterRegion;
use super::index::Candidates;
use super::index_coverage::{
    for_each_column_value, for_each_member_value, for_each_part_value, for_each_value, parts_of,
};
use super::inspect::open;
use super::meta::ShardMeta;
use super::parquet_metadata::footer_entry;
use super::read::{Projection, ShardReader};
use super::row_ranges::RowRanges;
use super::write::{ShardDescription, read_meta};
use super::{BLOCKS_KEY, FORMAT, SHARD_KEY, ShardError, footer};
use crate::model::id_terms::{for_each_id_hash, for_each_id_term};
use crate::model::{
    ColumnValue, IdHash, RecordId, RecordsView, TraceId, UnixNanos, Value, Within, for_each_term,
};
use crate::predicate::{Comparison, Field, FieldTest, Literal, Predicate, TextTest, for_each_text};

/// The number of cached index lookups, so that a value is looked up once and not once per row.
const CACHED_LOOKUPS_MAX: usize = 65_536;

/// The result of a verification.
#[derive(Debug)]
pub(crate) struct VerifiedShard {
    /// The catalog's row, from the footer.
    pub(crate) meta: ShardMeta,
    /// The damage that was found; empty if the shard is intact.
    pub(crate) faults: Vec<String>,
    /// The ids of its records, ascending.
    pub(crate) records: Vec<u64>,
    /// For each segment its flushes, and the hashes of all its ids, ascending and unique.
    pub(crate) keys: Vec<(FlushIdSet, Vec<IdHash>)>,
}

/// Verifies a whole shard file. `known` is the footer region in the catalog; without it the footer
/// is trusted as far as it matches everything else. An error means that no row can be read.
pub(crate) fn verify_shard(
    path: &str,
    bytes: &Bytes,
    known: Option<FooterRegion>,
) -> Result<VerifiedShard, ShardError> {
    if let Some(tail) = known {
        let found = usize::try_from(tail.offset)
            .ok()
            .and_then(|offset| bytes.get(offset..))
            .map(crc32fast::hash);
        if found != Some(tail.crc32) {
            return Err(ShardError::Form(format!(
                "its footer is damaged or truncated: the checksum of what begins at byte {} does \
                 not \
                 match",
                tail.offset
            )));
        }
    }
    // Damaged bytes may make a decoder panic.
    let examining = || match Directory::of_file(path, bytes)? {
        Some((meta, directory)) => Ok(examine_compound(meta, &directory, bytes)),
        None => examine_parts(path, bytes),
    };
    catch_unwind(AssertUnwindSafe(examining))
        .unwrap_or_else(|_| Err(ShardError::Form("its bytes make the decoder panic".to_owned())))
}

fn examine_compound(meta: ShardMeta, directory: &Directory, bytes: &Bytes) -> VerifiedShard {
    let mut all = VerifiedShard { meta, faults: Vec::new(), records: Vec::new(), keys: Vec::new() };
    for listed in &directory.segments {
        let faults = match verify_shard(&listed.path, &listed.bytes_in(bytes), Some(listed.footer))
        {
            Ok(VerifiedShard { meta, mut faults, records, keys }) => {
                // Shards of the first version do not list their flushes.
                let flush_ids = listed.flush_ids.clone();
                if **listed != (ShardMeta { offset: listed.offset, flush_ids, ..meta }) {
                    faults.push("it differs from its entry in the directory".to_owned());
                }
                all.records.extend(records);
                all.keys.extend(keys.into_iter().map(|(_, it)| (listed.flush_ids.clone(), it)));
                faults
            }
            Err(error) => vec![error.to_string()],
        };
        let located = |fault| format!("the segment that begins at byte {}: {fault}", listed.offset);
        all.faults.extend(faults.into_iter().map(located));
    }
    let damaged = directory.damaged_extents(bytes);
    if !damaged.is_empty() {
        all.faults.push(format!("its records are followed by damaged parts, at bytes {damaged:?}"));
    }
    all.records.sort_unstable();
    all
}

/// Reads a whole shard that is not compound, or a segment, and verifies its checksums.
pub(crate) fn read_verified(
    objects: &dyn ObjectStore,
    shard: &ShardMeta,
) -> Result<Bytes, ShardError> {
    let whole = shard.offset..shard.offset + shard.bytes;
    let bytes = get(objects, &shard.path.as_str().into(), whole, None)?;
    verify_checksums(&bytes, shard).map(|()| bytes)
}

/// Verifies the checksums of a whole shard file, and decodes no row.
pub(crate) fn verify_checksums(bytes: &Bytes, shard: &ShardMeta) -> Result<(), ShardError> {
    let damaged =
        |at: u64| ShardError::Form(format!("it is damaged at byte {}", shard.offset + at));
    let footer = shard.footer;
    let parts = bytes.split_at_checked(footer.offset as usize);
    let parts = parts.filter(|(_, tail)| crc32fast::hash(tail) == footer.crc32);
    let (before, _) = parts.ok_or_else(|| damaged(footer.offset))?;
    if let Some((_, directory)) = Directory::of_file("", bytes)? {
        let mut segments = directory.segments.iter();
        segments.try_for_each(|segment| verify_checksums(&segment.bytes_in(bytes), segment))?;
        return directory.damaged_extents(bytes).first().map_or(Ok(()), |at| Err(damaged(*at)));
    }
    let parquet = ArrowReaderMetadata::load(bytes, ArrowReaderOptions::new())?;
    let blocks: BlockChecksums = footer_entry(&parquet, BLOCKS_KEY)?;
    blocks.damaged(0, before).map_or(Ok(()), |offset| Err(damaged(offset)))
}

fn examine_parts(path: &str, bytes: &Bytes) -> Result<VerifiedShard, ShardError> {
    let options = ArrowReaderOptions::new().with_page_index_policy(PageIndexPolicy::Required);
    let parquet = ArrowReaderMetadata::load(bytes, options)?;
    let description: ShardDescription = footer_entry(&parquet, SHARD_KEY)?;
    let blocks: BlockChecksums = footer_entry(&parquet, BLOCKS_KEY)?;
    let before = usize::try_from(blocks.bytes).ok().and_then(|end| bytes.split_at_checked(end));
    let (before, tail) = before.ok_or_else(|| {
        ShardError::Form("its table of checksums covers more than the file".to_owned())
    })?;
    footer::verify(tail, description.tail_sum)?;
    if description.format > FORMAT {
        return Err(ShardError::Newer(description.format));
    }
    let tail = FooterRegion { offset: blocks.bytes, crc32: crc32fast::hash(tail) };
    let mut examined = VerifiedShard {
        meta: read_meta(&description, path, bytes.len() as u64, tail)?,
        faults: Vec::new(),
        records: Vec::new(),
        keys: Vec::new(),
    };
    let damaged = blocks.all_damaged(before);
    if blocks.len() as u64 != blocks.bytes.div_ceil(blocks.block_bytes.max(1)) {
        examined.faults.push(format!(
            "its table of checksums has {} blocks for {} bytes",
            blocks.len(),
            blocks.bytes
        ));
    } else if !damaged.is_empty() {
        examined.faults.push(format!(
            "{} of {} blocks are damaged, at bytes {damaged:?}",
            damaged.len(),
            blocks.len()
        ));
    }
    if examined.faults.is_empty() {
        let reader = open(&description, &blocks, tail.crc32, bytes.clone())?;
        examined.faults.extend(
            reader.index_failure().map(|failure| format!("its index cannot be used: {failure}")),
        );
        examine_rows(&reader, &mut examined)?;
    }
    Ok(examined)
}

fn examine_rows(reader: &ShardReader, examined: &mut VerifiedShard) -> Result<(), ShardError> {
    let rows = RowRanges::of(0..u32::try_from(examined.meta.rows).unwrap_or(u32::MAX));
    let mut walk = ShardScan {
        reader,
        remembered: HashMap::new(),
        places: Vec::new(),
        traces: HashMap::default(),
        section: (0, None),
        keys: Vec::new(),
        missed: None,
    };
    reader.read(&rows, Projection::Records, &mut |view, numbers| {
        for (local, row) in numbers.iter().enumerate() {
            walk.row(view, local, *row)?;
        }
        Ok(true)
    })?;
    examined.faults.extend(wrongly_skipped(reader)?);
    examined.faults.extend(reader.summary().err().map(|error| error.to_string()));
    examined.faults.extend(walk.bounds(&examined.meta));
    examined.faults.extend(walk.pages());
    examined.faults.extend(walk.order());
    examined.faults.extend(walk.missed.take());
    examined.records = walk.places.iter().map(|(_, record)| record.0).collect();
    examined.records.sort_unstable();
    if examined.records.windows(2).any(|pair| pair[0] == pair[1]) {
        examined.faults.push("two of its rows have the same record id".to_owned());
    }
    walk.keys.sort_unstable();
    walk.keys.dedup();
    examined.keys = vec![(examined.meta.flush_ids.clone(), walk.keys)];
    Ok(())
}

/// Columns that readers skip because the footer lists them as empty.
fn wrongly_skipped(reader: &ShardReader) -> Result<Option<String>, ShardError> {
    let filled = reader.filled_among_empty()?;
    Ok((!filled.is_empty())
        .then(|| format!("its footer lists the columns {filled:?} as empty, but they have values")))
}

/// The state of one scan of all rows.
struct ShardScan<'a> {
    reader: &'a ShardReader,
    remembered: HashMap<String, Candidates>,
    places: Vec<(UnixNanos, RecordId)>,
    /// The first row of each trace in each section, and the one after its last.
    traces: HashMap<(TraceId, u32), Range<u32>, ahash::RandomState>,
    /// The number of the present section, and its service unless it is the shared one.
    section: (u32, Option<String>),
    keys: Vec<IdHash>,
    /// The first value that the index misses.
    missed: Option<String>,
}

impl ShardScan<'_> {
    fn row(&mut self, view: &RecordsView<'_>, local: usize, row: u32) -> Result<(), ShardError> {
        self.places.push((view.time(local), view.record_id(local)));
        let service = (!self.reader.is_in_shared_section(row)).then(|| view.service(local));
        if service != self.section.1.as_deref() {
            self.section = (self.section.0 + 1, service.map(str::to_owned));
        }
        if let Some(trace) = view.trace_id(local) {
            self.traces.entry((trace, self.section.0)).or_insert(row..row).end = row + 1;
        }
        for_each_id_hash(view, local, |key| self.keys.push(key));
        // Otherwise a frequent id would fill memory with copies of its hash.
        if self.keys.len() > 4 * CACHED_LOOKUPS_MAX && self.keys.len() > 8 * self.places.len() {
            self.keys.sort_unstable();
            self.keys.dedup();
        }
        let mut terms = Vec::new();
        for_each_id_term(view, local, |term| terms.push(term));
        for term in terms {
            let key = format!("id\0{:x?}", term.as_bytes());
            let reader = self.reader;
            let found = self.remember(&key, || reader.id_candidates(term.keys()))?;
            if !contains(found, row) {
                self.miss(row, "an id");
            }
        }
        self.values(view, local, row)
    }

    /// Every word and every value of a field that can be looked up in the index.
    fn values(&mut self, view: &RecordsView<'_>, local: usize, row: u32) -> Result<(), ShardError> {
        let mut lookups: Vec<(String, Predicate)> = Vec::new();
        let mut add_word = |word: &str| {
            let predicate = Predicate::Text(TextTest::Word(word.to_owned()));
            lookups.push((format!("word\0{word}"), predicate));
        };
        for_each_text(view, local, |text| for_each_term(text, &mut add_word));
        for_each_column_value(view, local, |column, value| {
            lookups.extend(
                Field::of_column(column)
                    .map(|field| (format!("{column}\0{value}"), equals(field, value))),
            );
        });
        for (key, value) in view.attributes(local) {
            for_each_value(value, &mut |text| {
                lookups.push((
                    format!("attribute\0{key}\0{text}"),
                    equals(Field::Attribute(vec![key.to_owned()]), text),
                ));
            });
        }
        let mut add = |within: Within, key: &str, value: &Value| {
            for_each_value(ColumnValue::Text(value.kind(), &value.text()), &mut |text| {
                let field = Field::Within(within, vec![key.to_owned()]);
                lookups.push((format!("{within:?}\0{key}\0{text}"), equals(field, text)));
            });
        };
        for_each_member_value(view, local, &mut |path, member| add(Within::Members, path, member));
        for (within, json) in parts_of(view, local) {
            for_each_part_value(within, json, &mut |key, value| add(within, key, value));
        }
        for (key, predicate) in lookups {
            let reader = self.reader;
            let found = self.remember(&key, || Ok(reader.narrow(&predicate)))?;
            if !contains(found, row) && predicate.matches(view, local) {
                self.miss(row, &key.replace('\0', " "));
            }
        }
        Ok(())
    }

    fn remember(
        &mut self,
        key: &str,
        look_up: impl FnOnce() -> Result<Candidates, ShardError>,
    ) -> Result<&Candidates, ShardError> {
        if self.remembered.len() >= CACHED_LOOKUPS_MAX {
            self.remembered.clear();
        }
        if !self.remembered.contains_key(key) {
            self.remembered.insert(key.to_owned(), look_up()?);
        }
        Ok(&self.remembered[key])
    }

    fn miss(&mut self, row: u32, what: &str) {
        self.missed.get_or_insert_with(|| format!("its index misses row {row} for {what}"));
    }

    /// Compares the metadata in the footer with all rows.
    fn bounds(&self, meta: &ShardMeta) -> Option<String> {
        let times = self.places.iter().map(|(time, _)| *time);
        let records = self.places.iter().map(|(_, record)| *record);
        let found = (
            self.places.len() as u64,
            times.clone().min(),
            times.max(),
            records.clone().min(),
            records.max(),
        );
        let said = (
            meta.rows,
            Some(meta.time_min),
            Some(meta.time_max),
            Some(meta.record_min),
            Some(meta.record_max),
        );
        (found != said).then(|| {
            format!(
                "its footer says rows, times and record numbers are {said:?}, they are {found:?}"
            )
        })
    }

    /// Compares the times in the page index with the rows of each page.
    fn pages(&self) -> Option<String> {
        let outside = |page: &&super::Page| {
            let places = self.places.get(page.rows.start as usize..page.rows.end as usize);
            !places.is_some_and(|places| {
                places.iter().all(|(time, _)| *time >= page.time_min && *time <= page.time_max)
            })
        };
        let page = self.reader.pages().iter().find(outside)?;
        Some(format!(
            "the page of rows {:?} has a row outside the times that its page index says",
            page.rows
        ))
    }

    /// Traces whose rows overlap are one journey, whose rows must be sorted by time.
    fn order(&self) -> Option<String> {
        let mut traces: Vec<&Range<u32>> = self.traces.values().collect();
        traces.sort_unstable_by_key(|rows| rows.start);
        let mut journey = 0..0;
        for rows in traces {
            journey = if rows.start < journey.end {
                journey.start..journey.end.max(rows.end)
            } else {
                rows.clone()
            };
            let from = rows.start.max(journey.start + 1) as usize;
            if let Some(row) =
                (from..journey.end as usize).find(|row| self.places[row - 1] > self.places[*row])
            {
                return Some(format!(
                    "rows {} and {row} are of one journey and not in the order of their times",
                    row - 1
                ));
            }
        }
        None
    }
}

fn contains(candidates: &Candidates, row: u32) -> bool {
    match candidates {
        Candidates::All => true,
        Candidates::Rows(rows) => !rows.within(row..row + 1).is_empty(),
    }
}

fn equals(field: Field, value: &str) -> Predicate {
    let literal =
        Literal { text: value.to_owned(), number: value.parse().ok(), ..Literal::default() };
    Predicate::Field { field, test: FieldTest::Compare(Comparison::Equal, literal) }
}
