//! Hides deleted records that are still in memory or in shards.

use super::mem_batch::MemBatch;
use super::shard_list::ShardList;
use crate::catalog::{RecordList, Target, Tombstone};
use crate::id_index::{LookupResult, MeteredIdIndex, keys_of};
use crate::model::{IdTerm, RecordId, column};
use crate::predicate::RequiredColumns;
use crate::shard::{Projection, RowRanges, ShardError, ShardMeta, ShardReader};

/// The deletions of one tenant whose records may still exist.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tombstones {
    all: Vec<Tombstone>,
}

impl Tombstones {
    pub(crate) fn new(all: Vec<Tombstone>) -> Tombstones {
        Tombstones { all }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Tombstone> {
        self.all.iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The number of the newest tombstone; 0 if there is none.
    pub(crate) fn newest(&self) -> u64 {
        self.all.iter().map(|tombstone| tombstone.number).max().unwrap_or(0)
    }

    /// The tombstones that are newer than this number.
    pub(crate) fn since(&self, number: u64) -> Tombstones {
        Tombstones {
            all: self.all.iter().filter(|tombstone| tombstone.number > number).cloned().collect(),
        }
    }

    /// The deleted rows of a batch in memory.
    pub(crate) fn rows_of_batch(&self, batch: &MemBatch) -> RowRanges {
        let view = batch.view();
        let mut rows = Vec::new();
        for tombstone in self.all.iter().filter(|tombstone| batch.record_first() < tombstone.before)
        {
            let targeted = match &tombstone.target {
                Target::Term(term) => batch.rows_with(std::slice::from_ref(term)),
                Target::List(list) => {
                    (0..view.len()).filter(|row| list.contains(view.record_id(*row))).collect()
                }
            };
            let earlier =
                targeted.into_iter().filter(|row| view.record_id(*row) < tombstone.before);
            rows.extend(earlier.map(|row| row as u32));
        }
        RowRanges::of_rows(rows)
    }

    /// The deleted rows of a shard.
    pub(crate) fn rows_of_shard(&self, shard: &ShardReader) -> Result<RowRanges, ShardError> {
        self.rows_among(shard, &shard.all())
    }

    /// The deleted ones of some rows of a shard. Those of an id come from its index. For a list, it
    /// reads the record ids of these rows only, so a lookup stays quick in a large shard.
    pub(crate) fn rows_among(
        &self,
        shard: &ShardReader,
        among: &RowRanges,
    ) -> Result<RowRanges, ShardError> {
        let ShardMeta { record_min, record_max, .. } = shard.meta;
        let mut rows = RowRanges::default();
        let mut terms = Vec::new();
        let mut lists = Vec::new();
        for Tombstone { target, before, .. } in self.iter().filter(|it| record_min < it.before) {
            match target {
                Target::Term(term) if record_max < *before => terms.push(term.clone()),
                Target::Term(term) => {
                    let carrying = shard.rows_with(std::slice::from_ref(term))?.and(among);
                    rows = rows.or(&rows_by_id(shard, &carrying, |record| record < *before)?);
                }
                Target::List(list) if list.has_between(record_min, record_max) => lists.push(list),
                Target::List(_) => {}
            }
        }
        if !terms.is_empty() {
            rows = rows.or(&shard.rows_with(&terms)?.and(among));
        }
        if !lists.is_empty() {
            let is_listed = |record| lists.iter().any(|list| list.contains(record));
            rows = rows.or(&rows_by_id(shard, among, is_listed)?);
        }
        Ok(rows)
    }

    /// Finds out where the deleted records may be. It reads the id index, and no shard.
    pub(crate) fn locate(&self, id_index: &MeteredIdIndex) -> DeletedPlaces {
        let mut terms: Vec<IdTerm> = Vec::new();
        let mut lists = Vec::new();
        for tombstone in self.iter() {
            match &tombstone.target {
                Target::Term(term) => terms.push(term.clone()),
                Target::List(list) => lists.push(list.clone()),
            }
        }
        DeletedPlaces { hits: (!terms.is_empty()).then(|| id_index.find(&keys_of(&terms))), lists }
    }

    /// Whether some records from this one on were accepted before a deletion.
    pub(crate) fn reach(&self, first: RecordId) -> bool {
        self.iter().any(|tombstone| first < tombstone.before)
    }
}

/// Where deleted records may be.
pub(crate) struct DeletedPlaces {
    /// None if no id is deleted.
    hits: Option<LookupResult>,
    lists: Vec<RecordList>,
}

impl DeletedPlaces {
    /// Whether a shard or a segment may have deleted records.
    pub(crate) fn may_be_in(&self, shard: &ShardMeta) -> bool {
        self.hits.as_ref().is_some_and(|hits| hits.may_be_in(shard))
            || self.lists_between(shard.record_min, shard.record_max)
    }

    /// The numbers of the shards that may have deleted records, ascending.
    pub(crate) fn among(&self, shards: &ShardList) -> Vec<usize> {
        let listed = shards.select(|it| self.lists_between(it.record_min, it.record_max));
        let mut found: Vec<usize> = listed.map(|(number, _)| number).collect();
        found.extend(self.hits.iter().flat_map(|hits| shards.not_ruled_out(hits)));
        found.sort_unstable();
        found.dedup();
        found
    }

    fn lists_between(&self, first: RecordId, last: RecordId) -> bool {
        self.lists.iter().any(|list| list.has_between(first, last))
    }
}

/// Those of some rows of a shard whose record ids pass a test.
fn rows_by_id(
    shard: &ShardReader,
    rows: &RowRanges,
    is_wanted: impl Fn(RecordId) -> bool,
) -> Result<RowRanges, ShardError> {
    let record_ids = RequiredColumns::default().with(&[column::RECORD_ID]);
    let mut wanted = Vec::new();
    shard.read(rows, Projection::Columns(&record_ids), &mut |view, rows| {
        let passing = rows.iter().enumerate().filter(|(at, _)| is_wanted(view.record_id(*at)));
        wanted.extend(passing.map(|(_, row)| *row));
        Ok(true)
    })?;
    Ok(RowRanges::of_rows(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{LogRow, LogsBuilder, Signal, Tenant, UnixNanos};
    use crate::shard::tests::opened;
    use crate::wal::DecodedRequest;

    #[test]
    fn a_list_is_compared_only_with_the_rows_of_a_read() {
        let mut logs = LogsBuilder::with_capacity(0);
        for time in 0..1_000 {
            logs.append(&LogRow { timestamp: UnixNanos(time), ..LogRow::default() });
        }
        let decoded = DecodedRequest {
            signal: Signal::Logs,
            records: logs.finish(),
            has_own_timestamps: true,
        };
        let mut batch = MemBatch::new(Tenant::default(), decoded);
        batch.number(RecordId(1));
        let shard = opened(Signal::Logs, batch.records.clone());
        let mut list = RecordList::default();
        list.extend([11, 501, 901].into_iter().map(RecordId));
        let target = Target::List(list);
        let tombstones = Tombstones::new(vec![Tombstone {
            number: 1,
            tenant: Tenant::default(),
            target,
            before: RecordId(1_001),
        }]);

        let all = tombstones.rows_of_shard(&shard).unwrap();
        assert_eq!(Vec::from_iter(all.rows()), [10, 500, 900]);
        let some = tombstones.rows_among(&shard, &RowRanges::of(498..503)).unwrap();
        assert_eq!(Vec::from_iter(some.rows()), [500]);
    }
}
