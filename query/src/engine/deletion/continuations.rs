//! Finds the other parts of the records of a deletion. The later ones have a copy of its text.

use std::collections::BTreeSet;
use std::sync::Arc;

use needle_storage::model::{CONTINUES_KEY, UnixNanos, column};
use needle_storage::predicate::{Field, FieldTest, Predicate};
use needle_storage::{ColumnScan, DeletedRecords};

use super::FoundDeletion;
use crate::engine::context::QueryContext;
use crate::engine::views::continued::other_parts;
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

    // The parts of a record have one time and one service.
    let moments = |predicate: &Predicate, keeps: &dyn Fn(UnixNanos) -> bool| {
        let scan = ColumnScan {
            predicate,
            start: Some(oldest),
            end: Some(newest.saturating_add_signed(1)),
            columns: &[column::SERVICE_NAME, column::TIMESTAMP],
            attributes: &[],
            also: None,
        };
        let mut all = BTreeSet::new();
        context.snapshot.scan_columns(&scan, &context.cancelled(), &mut |view, rows| {
            let rows = rows.iter().map(|row| *row as usize).filter(|row| keeps(view.time(*row)));
            all.extend(rows.map(|row| (view.time(row), view.service(row).to_owned())));
        })?;
        Ok::<_, QueryError>(all)
    };
    let field = Field::Attribute(vec![CONTINUES_KEY.to_owned()]);
    let continued = moments(&Predicate::Field { field, test: FieldTest::Exists }, &|_| true)?;
    if continued.is_empty() {
        return Ok(None);
    }
    let times = BTreeSet::from_iter(continued.iter().map(|(time, _)| *time));
    let matched = moments(&found.search.predicate, &|time| times.contains(&time))?;

    let mut others = Vec::new();
    for (time, service) in continued.intersection(&matched) {
        let ids = other_parts(context, (*time, service), &|id| listed.contains(id))?;
        others.extend(ids.into_iter().map(|id| (id, *time)));
    }
    Ok((!others.is_empty()).then(|| Predicate::Among(Arc::new(others.into_iter().collect()))))
}
