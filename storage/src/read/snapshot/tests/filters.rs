//! A snapshot with a filter answers as if it had only the matching records.

use super::super::{ExcludedRecords, Search, Snapshot};
use super::{IDS, histogram, templates};
use crate::model::{Record, RecordId};
use crate::predicate::{IdKind, IdTest, Predicate, RecordFilter};

pub(super) fn assert_filtered(all: &Snapshot, filter: &Predicate, query: &Predicate, way: usize) {
    let named = RecordFilter::new(&format!("{filter:?}"), filter.clone());
    let (filtered, never) = (all.clone().filtered(Some(named)), &|| false);
    let search = |snapshot: &Snapshot, predicate: &Predicate| {
        let (predicate, limit) = (predicate.clone(), 1_000);
        let search =
            Search { predicate, start: None, end: None, ascending: true, after: None, limit };
        snapshot.search(&search, never).unwrap().records
    };
    let visible = search(all, filter);
    let [first, last] = [visible.first(), visible.last()].map(|it| Some(it?.common().time));
    assert_eq!(filtered.time_bounds(), first.zip(last));
    let only_visible = |mut records: Vec<Record>| {
        records.retain(|record| visible.contains(record));
        records
    };
    for query in [query, &Predicate::All] {
        assert_eq!(search(&filtered, query), only_visible(search(all, query)));
        let tail = |it: &Snapshot| it.accepted_from(RecordId(3), query, 1_000).unwrap().records;
        assert_eq!(tail(&filtered), only_visible(tail(all)));
        histogram::assert_counted(&filtered, query, way);
    }
    templates::assert_templates(&filtered, &Predicate::All, false);
    for terms in IDS.iter().filter_map(|id| Some(IdTest::of(IdKind::Any, id)?.terms())) {
        let with_id =
            |it: &Snapshot| it.by_ids(&terms, &ExcludedRecords::nothing(), never).unwrap();
        assert_eq!(with_id(&filtered).records, only_visible(with_id(all).records));
    }
    let [known, read] = [filtered.known_fields(never), all.fields(filter, None, None, never)]
        .map(|fields| fields.map(|(it, _)| (it.attributes, it.resource)));
    assert_eq!(known, read);
    assert!(filtered.rollups(None, None, never).unwrap().is_empty() && !filtered.is_same(all));
}
