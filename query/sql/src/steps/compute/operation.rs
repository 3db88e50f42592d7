//! Defines the functions of one row that the plans of steps call.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::common::ScalarValue;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::logical_expr::{Expr, lit};
use needle_storage::model::Scalar;
use needle_storage::predicate::{Comparison, Predicate};
use serde::{Deserialize, Serialize};

use super::calendar::{Calendar, Windows};
use crate::skipped::SkipCounter;
use crate::steps::tree::{Function, TextFormat};

/// A function of the values of one row. Unless it says otherwise, it returns scalars.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Operation {
    Call(Function),
    /// The second argument if the first is true, otherwise the third.
    If,
    /// A number as a duration.
    AsDuration,
    /// Decimals: integers of Arrow, for a sum that does not wrap around.
    Widen,
    /// The weight of a trace state.
    SampleWeight,
    /// The fields of a text, for [`Function::Member`].
    Parse(TextFormat),
    /// Booleans: whether a value passes a test.
    Test(Predicate),
    /// Booleans: whether two values are in an order.
    Compare(Comparison),
    /// Booleans: whether a value counts as true.
    Holds,
    /// Texts that equal values share.
    Identity,
    /// Bytes in the order of the values.
    SortKey,
    /// Lists: the members of a value.
    Members,
    /// Lists: the numbers from 0 on, one for each member of a list.
    Places,
    /// Times: the start of the bucket of a time that is moved by so much.
    Bucket(Calendar, i64),
    /// Lists: the starts of the buckets between two times.
    BucketsBetween(Windows),
    /// The rate of a count: in the bucket with a start, or in the whole time range.
    Rate(Windows),
    /// The values that a function over rows computes with.
    Quantity(Reading),
    /// An operation that counts the values which it skips. The last argument is whether a row
    /// counts. Another node has no counter.
    Counted(Box<Operation>, #[serde(skip)] Option<SkipCounter>),
    /// The value of a relation, by record id or by key. It exists on one node only.
    #[serde(skip)]
    Lookup(Arc<RelatedValues>),
}

/// How a function over rows reads its values.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Reading {
    /// As they are. The function ignores those that are no numbers.
    Numbers,
    /// As doubles of Arrow.
    Doubles,
    /// Only the durations, also those in texts.
    Durations,
    /// Only the times, also those in texts.
    Times,
}

/// The values of a relation.
#[derive(Debug)]
pub(crate) struct RelatedValues {
    pub(crate) by_record: HashMap<i64, Scalar<'static>, ahash::RandomState>,
    pub(crate) by_key: HashMap<Box<str>, Scalar<'static>, ahash::RandomState>,
    /// The value of all others.
    pub(crate) default: Scalar<'static>,
    pub(crate) memory: MemoryReservation,
}

/// The expression of a constant.
pub(crate) fn literal(value: &Scalar<'_>) -> Expr {
    let mut bytes = Vec::new();
    value.encode(&mut bytes);
    lit(ScalarValue::BinaryView(Some(bytes).filter(|bytes| !bytes.is_empty())))
}
