//! Lets a deletion take all parts of a record, or none. The later ones have a copy of its text.

use std::collections::BTreeSet;

use needle_storage::DeletedRecords;
use needle_storage::model::CONTINUES_KEY;
use needle_storage::predicate::{Field, FieldTest, Predicate};

use super::FoundDeletion;
use crate::engine::context::QueryContext;
use crate::engine::parts::among;
use crate::engine::views::continued::parts_at;
use crate::error::QueryError;
use crate::search::whole_records::not;

/// Selects the records of a deletion with all their parts, but not those that fail its `condition`
/// as a whole. None if it has just these already.
pub(super) fn select_wholes(
    context: &QueryContext,
    condition: &Predicate,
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

    let mut records = Vec::new();
    for (time, service) in continued.keys().filter(|moment| matched.contains_key(moment)) {
        records.extend(parts_at(context, (*time, service))?);
    }
    records.retain(|parts| parts.iter().any(|(id, _)| listed.contains(*id)));

    let (mut added, mut spared) = (Vec::new(), Vec::new());
    for (parts, is_match) in records.iter().zip(context.match_wholes(condition, &records)?) {
        let changed = parts.iter().filter(|(id, _)| listed.contains(*id) != is_match);
        if is_match { &mut added } else { &mut spared }.extend(changed);
    }
    if added.is_empty() && spared.is_empty() {
        return Ok(None);
    }
    let kept = [found.search.predicate.clone()].into_iter().chain(among(spared).map(not));
    let all = [Predicate::And(kept.collect())].into_iter().chain(among(added));
    Ok(Some(Predicate::Or(all.collect())))
}
