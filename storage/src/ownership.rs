//! Decides which files below a data folder or a prefix of an object store are needle's own.
//!
//! A listing also returns the files of other people, and those of a backup or a cluster in a
//! subfolder. So code that takes a path from a listing asks this module before it uses the file.

mod identity;
mod place;
mod shard_name;
mod unfinished_copy;

use chrono::{DateTime, NaiveDate};

use crate::layout::SYSTEM_DIR;
use crate::model::{Signal, Tenant, UnixNanos};
pub(crate) use identity::Identity;
pub(crate) use place::{NestedPlaces, Place, folders_of, is_in_nested_place};
pub(crate) use shard_name::{COMPOUND_MARK, Rewrite, ShardName};
pub(crate) use unfinished_copy::UnfinishedCopy;

/// Where a shard is written that belongs to the day of this time.
pub(crate) fn shard_path(tenant: &Tenant, signal: Signal, time: UnixNanos, id: &str) -> String {
    let day = DateTime::from_timestamp_nanos(time.saturating_i64()).format("%Y-%m-%d");
    format!("{}/{signal}/{day}/{id}.parquet", tenant.folder())
}

/// Whether a path is that of a compound shard.
pub(crate) fn is_compound_file(path: &str) -> bool {
    path.strip_suffix(".parquet").is_some_and(|name| name.ends_with(COMPOUND_MARK))
}

/// The name of the shard at `path`, if that is exactly `TENANT/SIGNAL/DAY/NAME.parquet` as needle
/// writes it. The shards of a place in a subfolder have more parts, whatever its name is.
pub(crate) fn shard_name(path: &str) -> Option<ShardName> {
    let parts: Vec<&str> = path.split('/').collect();
    let [tenant, signal, day, file] = parts[..] else { return None };
    let is_in_place = Tenant::of_folder(tenant).is_some()
        && Signal::named(signal).is_some()
        && day.parse::<NaiveDate>().is_ok_and(|date| date.to_string() == day);
    shard_file_name(file).filter(|_| is_in_place)
}

/// The name of a file that is named like a shard, in whichever folder. It proves no ownership.
pub(crate) fn shard_file_name(path: &str) -> Option<ShardName> {
    ShardName::parse(path.rsplit('/').next()?.strip_suffix(".parquet")?)
}

/// The rest of a path in the system folder.
pub(crate) fn system_name(path: &str) -> Option<&str> {
    path.strip_prefix(SYSTEM_DIR)?.strip_prefix('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "0000000000000001-00000000000000ff.parquet";

    #[test]
    fn a_shard_is_needles_own_only_at_the_path_that_needle_writes() {
        for folder in ["default/logs/2026-03-01", "_tenant-shop-1/spans/1970-01-01"] {
            assert!(shard_name(&format!("{folder}/{FILE}")).is_some(), "{folder}");
            assert_eq!(shard_name(&format!("{folder}/report.parquet")), None, "{folder}");
        }
        for folder in [
            "staging/default/logs/2026-03-01",
            "default/logs/2026-03-01/default/logs/2026-03-01",
            "_needle/logs/2026-03-01",
            "logs/2026-03-01",
            "/logs/2026-03-01",
            "default/metrics/2026-03-01",
            "default/logs/2026-3-1",
            "default/logs/2026-02-30",
            "default/logs/old",
        ] {
            assert_eq!(shard_name(&format!("{folder}/{FILE}")), None, "{folder}");
        }
    }
}
