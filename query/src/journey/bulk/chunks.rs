//! Cuts a list of groups into parts whose outlines fit into memory.

use super::groups::Group;
use crate::limits::BULK_CHUNK_RECORDS;

/// The parts in order. A group that is too large is a part by itself.
pub(super) fn of<'a>(
    groups: impl Iterator<Item = Group<'a>>,
) -> impl Iterator<Item = Vec<Group<'a>>> {
    let mut groups = groups.peekable();
    std::iter::from_fn(move || {
        let mut part = vec![groups.next()?];
        let mut records = part[0].len();
        while let Some(group) = groups.next_if(|it| records + it.len() < BULK_CHUNK_RECORDS) {
            records += group.len().max(1);
            part.push(group);
        }
        Some(part)
    })
}
