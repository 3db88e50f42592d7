//! Reads what releases before 0.3.0 have stored. No other module knows how old formats differ.
//!
//! A *legacy shard* is a shard or a segment of a format before 7. Its reader ignores its index, its
//! summary included, and scans the columns. The logs get the one column that must not be null, the
//! place of their message. Maintenance rewrites these shards, newest first. This module stays
//! nevertheless, because a backup brings them back.
//!
//! 0.3.0 did not convert what it merged, so two things are older than the format of their file:
//!
//! - A compound shard of format 7 may have legacy segments. They are read and rewritten like any
//!   other legacy shard.
//! - A shard of format 7 may have logs without a place. It keeps its index, and these logs get a
//!   [late place](PlaceKind::Late).

mod messages;

use serde::{Serialize, Serializer};

pub(crate) use messages::{PlaceKind, with_message_places};

/// Whether a shard of this format is read without its index, and rewritten.
pub(crate) fn is_legacy(format: u32) -> bool {
    format < 7
}

/// Whether the footer counts all fields. Older ones may lack those of scopes, events and links.
pub(crate) fn counts_all_fields(format: u32) -> bool {
    format >= 5
}

/// Whether the column of a key has the same type in all shards of the tenant.
pub(crate) fn shares_column_types(format: u32) -> bool {
    format >= 4
}

/// Whether the column of times has nanoseconds instead of microseconds.
pub(crate) fn has_times_in_nanos(format: u32) -> bool {
    format < 4
}

/// Flags that are true of every index of format 7. They are written for 0.3.0, which rewrites a
/// shard without them again and again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RetiredFlags;

impl Serialize for RetiredFlags {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let names =
            ["within", "all_terms", "usual_letters", "long_numbers", "beside_bodies", "paths"];
        serializer.collect_map(names.map(|name| (name, true)))
    }
}
