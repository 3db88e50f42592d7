//! Finds the other parts of the records of a deletion. The later ones have a copy of its text.

use std::collections::BTreeSet;

use needle_storage::DeletedRecords;
use needle_storage::model::CONTINUES_KEY;
use needle_storage::predicate::{Field, FieldTest, Predicate};

use super::FoundDeletion;
use crate::engine::context::QueryContext;
use crate::engine::parts::among;
use crate::engine::views::continued::parts_at;
use crate::error::QueryError;

/// Selects the parts that a deletion lacks, if there are any.
pub(super) fn of(
    context: &QueryContext,
    found: &FoundDeletion,
) -> Result<Option<Predicate>, QueryError> {
    let (DeletedRecords::Listed(listed), Some(oldest), Some(newest)) =
        (&found.records, found.answer.oldest, found.answer.newest)
    else {
        return Ok(None);
    };

    let range = (Some(oldest), Some(newest.saturating_add_signed(1)));
    let field = Field::Attribute(vec![CONTINUES_KEY.to_owned()]);
    let is_part = Predicate::Field { field, test: FieldTest::Exists };
    let continued = context.moments(&is_part, range, &|_| true)?;
    if continued.is_empty() {
        return Ok(None);
    }
    let times = BTreeSet::from_iter(continued.keys().map(|(time, _)| *time));
    let matched = context.moments(&found.search.predicate, range, &|time| times.contains(&time))?;

    let mut others = Vec::new();
    for (time, service) in continued.keys().filter(|moment| matched.contains_key(moment)) {
        let records = parts_at(context, (*time, service))?.into_iter();
        let chosen = records.filter(|parts| parts.iter().any(|id| listed.contains(*id))).flatten();
        others.extend(chosen.filter(|id| !listed.contains(*id)).map(|id| (id, *time)));
    }
    Ok(among(others))
}
