//! Stores what pages ask again and again in the rollups of shards, and reads it back.
//!
//! Most files of a rollup are *tables*. A *cell* of a table is the records of one *slot* of time
//! that have the same *scope*: service, environment, level and the like. It has a payload, such as
//! their number. A query takes the cells that lie in its time range and whose scope matches. It
//! scans the *rest*: slots that its range cuts, and records without a usable rollup. So late and
//! deleted records never make an answer wrong.
//!
//! Each page defines its own payload. All of it is encoded with postcard, whose format is stable
//! (<https://postcard.jamesmunns.com/wire-format>).

mod build;
pub(crate) mod durations;
mod read;
pub(crate) mod reader;
mod scope;
pub(crate) mod sketch;
pub(crate) mod totals;

use serde::{Deserialize, Serialize};

use needle_storage::model::UnixNanos;

pub(crate) use build::{Cells, Slots, encode, within_limit};
pub(crate) use read::{Cell, Part, Question, Rest, decode};
pub(crate) use scope::{Dimensions, ENVIRONMENT_KEYS, Scope, Scopes};

/// The stored form of a table.
#[derive(Serialize, Deserialize)]
struct StoredTable<'a> {
    dimensions: Dimensions,
    /// Ascending.
    scopes: Vec<Scope>,
    /// Ascending.
    #[serde(borrow)]
    slots: Vec<StoredSlot<'a>>,
}

#[derive(Serialize, Deserialize)]
struct StoredSlot<'a> {
    /// The times of its first and of its last record.
    time_min: UnixNanos,
    time_max: UnixNanos,
    /// The number of each scope that it has records of, with their payload.
    #[serde(borrow)]
    cells: Vec<(u32, &'a [u8])>,
}
