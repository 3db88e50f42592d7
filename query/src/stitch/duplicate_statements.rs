//! Finds the spans by which a second instrumentation records a statement again.
//!
//! `opentelemetry-bootstrap` installs one instrumentation for SQLAlchemy and one for its driver.
//! The two spans of a statement are siblings, and that of the driver lies within the other.

use std::cmp::Reverse;
use std::ops::Range;

use needle_storage::model::UnixNanos;

/// The span of a call to a database.
pub(crate) struct Statement<G, S> {
    /// Equal for the siblings that call the same database.
    pub(crate) group: G,
    /// Its instrumentation.
    pub(crate) scope: S,
    pub(crate) time: Range<UnixNanos>,
    pub(crate) number: usize,
}

/// The numbers of the statements that lie within one of the same group and of another scope.
pub(crate) fn duplicates<G: Ord + Copy, S: Ord + Copy>(
    mut statements: Vec<Statement<G, S>>,
) -> Vec<usize> {
    let mut found = Vec::new();
    if statements.windows(2).all(|pair| pair[0].scope == pair[1].scope) {
        return found;
    }
    statements.sort_by_key(|it| (it.group, it.time.start, Reverse(it.time.end), it.scope));
    for siblings in statements.chunk_by(|one, other| one.group == other.group) {
        let mut outer = &siblings[0];
        for statement in &siblings[1..] {
            if statement.time.end > outer.time.end {
                outer = statement;
            } else if statement.scope != outer.scope {
                found.push(statement.number);
            }
        }
    }
    found
}
