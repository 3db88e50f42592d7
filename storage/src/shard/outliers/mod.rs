//! Lists the rows with unusually large numbers, so that a search for slow or failed requests reads
//! only rows that are likely to match.
//!
//! The values that one service has in one numeric column are divided into *tiers*, the largest
//! values first. Each tier has the range of its values. All tiers but the last also list their
//! rows. For example, the HTTP statuses of a service may have these tiers:
//!
//! ```text
//! 503 to 503   rows 17, 9041
//! 404 to 404   rows 3, 220, 5113
//! 200 to 204   not listed
//! ```
//!
//! `>=500` then has two rows, and `>=600` and `<100` have none. `>200` needs a scan.

mod build;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::ShardError;
use super::parquet_values::{take, varint};
use super::row_ranges::RowRanges;
use crate::model::Signal;
use crate::predicate::{NumberFilter, Predicate, RangeMatch};

pub(super) use build::OutliersBuilder;

/// The name of the tiers among the files of the index.
pub(super) const OUTLIERS_FILE: &str = "outliers";
/// Each alternative may read the same tiers again, so one scan is cheaper for more of them.
const ALTERNATIVES_MAX: usize = 16;

/// The contents of the file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct OutliersLayout {
    /// In the order of their tiers. None if there are too many: then all rows count as one service.
    services: Option<Vec<String>>,
    /// The bytes of each column.
    columns: BTreeMap<String, Range<u64>>,
}

/// The rows that may match several conditions.
#[derive(Debug)]
pub(crate) struct OutlierRows {
    pub(crate) rows: RowRanges,
    /// For each condition, whether all of these rows are known to match it.
    pub(crate) decided: Vec<bool>,
}

/// Searches the tiers of one shard.
pub(super) struct OutlierSearch<'a> {
    pub(super) layout: &'a OutliersLayout,
    pub(super) signal: Signal,
    /// Reads a range of the file.
    pub(super) read: &'a dyn Fn(Range<u64>) -> io::Result<Bytes>,
}

/// The rows that may match one condition, and whether all of them do.
type Found = Option<(Vec<u32>, bool)>;

impl OutlierSearch<'_> {
    /// The rows that may match all conditions; none if the tiers do not narrow them.
    pub(super) fn rows(&self, conditions: &[Predicate]) -> Result<Option<OutlierRows>, ShardError> {
        let names = self.layout.services.as_deref();
        let mut wanted = vec![true; names.map_or(1, <[String]>::len)];
        let mut decided = vec![false; conditions.len()];
        for (condition, decided) in conditions.iter().zip(&mut decided) {
            for (name, wanted) in names.unwrap_or_default().iter().zip(&mut wanted) {
                let Some(matches) = condition.matches_service(name) else { break };
                (*wanted, *decided) = (*wanted && matches, true);
            }
        }
        let mut all: Option<RowRanges> = None;
        for (condition, decided) in conditions.iter().zip(&mut decided) {
            let Some((rows, is_exact)) = self.find(condition, &wanted)? else { continue };
            let rows = RowRanges::of_rows(rows);
            all = Some(all.map(|all| all.and(&rows)).unwrap_or(rows));
            *decided |= is_exact;
        }
        Ok(all.map(|rows| OutlierRows { rows, decided }))
    }

    fn find(&self, condition: &Predicate, services: &[bool]) -> Result<Found, ShardError> {
        if let Predicate::Or(any) = condition
            && any.len() <= ALTERNATIVES_MAX
        {
            let (mut rows, mut are_exact) = (Vec::new(), true);
            for inner in any {
                let Some((more, is_exact)) = self.find(inner, services)? else { return Ok(None) };
                rows.extend(more);
                are_exact &= is_exact;
            }
            return Ok(Some((rows, are_exact)));
        }
        if condition.excludes_signal(self.signal) {
            return Ok(Some((Vec::new(), true)));
        }
        if let Predicate::And(all) = condition {
            // The first part that the tiers narrow has all rows, and the others may drop some.
            let first = all.iter().find_map(|inner| self.find(inner, services).transpose());
            return Ok(first.transpose()?.map(|(rows, _)| (rows, false)));
        }
        let Some(filter) = NumberFilter::of(condition) else { return Ok(None) };
        let Some(range) = self.layout.columns.get(&filter.column) else { return Ok(None) };
        matching_tiers(&(self.read)(range.clone())?, &filter, services)
    }
}

fn matching_tiers(
    mut bytes: &[u8],
    filter: &NumberFilter<'_>,
    services: &[bool],
) -> Result<Found, ShardError> {
    let (mut lists, mut is_exact) = (Vec::new(), true);
    for is_wanted in services {
        let mut tiers = take_with_length(&mut bytes)?;
        while *is_wanted && !tiers.is_empty() {
            let (min, max) = (take_number(&mut tiers)?, take_number(&mut tiers)?);
            let gaps = take_with_length(&mut tiers)?;
            match filter.between(min, max) {
                RangeMatch::None => continue,
                _ if gaps.is_empty() => return Ok(None),
                share => is_exact &= share == RangeMatch::All,
            }
            lists.push(gaps);
        }
    }
    let mut rows = Vec::new();
    for mut gaps in lists {
        let mut row = 0_u64;
        while !gaps.is_empty() {
            row = row.saturating_add(varint(&mut gaps)?);
            // The index of a shard counts rows in 31 bits.
            rows.push(i32::try_from(row).map_err(io::Error::other)?.cast_unsigned());
        }
    }
    Ok(Some((rows, is_exact)))
}

fn take_with_length<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], ShardError> {
    let length = usize::try_from(varint(bytes)?).unwrap_or(usize::MAX);
    Ok(take(bytes, length)?)
}

fn take_number(bytes: &mut &[u8]) -> Result<f64, ShardError> {
    Ok(f32::from_le_bytes(take(bytes, 4)?.try_into().expect("four bytes")).into())
}
