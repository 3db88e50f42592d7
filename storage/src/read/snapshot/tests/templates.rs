//! Checks templates that are counted from columns against those of the records.

use std::collections::BTreeMap;

use super::super::{Search, Snapshot, TemplateScan, TimeBuckets};
use crate::model::{Record, RecordId, UnixNanos, Value};
use crate::predicate::Predicate;
use crate::read::templates::{LogTemplate, template_of};

/// The counts of a template.
#[derive(Debug, Default, PartialEq, Eq)]
struct Counted {
    count: u64,
    bounds: Option<(UnixNanos, UnixNanos)>,
    buckets: Vec<u64>,
    services: BTreeMap<String, u64>,
    levels: [u64; 6],
    newest: Vec<RecordId>,
}

const BUCKETS: TimeBuckets = TimeBuckets { first: UnixNanos(0), width_ns: 7, count: 3 };

/// The expected counts, from the records alone, which are sorted oldest first.
fn counted(records: &[Record]) -> BTreeMap<String, Counted> {
    let mut templates: BTreeMap<String, Counted> = BTreeMap::new();
    for record in records {
        let (Record::Log(log), common) = (record, record.common()) else { continue };
        let Some(body) = log.body.as_ref().map(Value::text) else { continue };
        let template = templates.entry(template_of(&body)).or_default();
        template.count += 1;
        template.bounds =
            Some((template.bounds.map_or(common.time, |(first, _)| first), common.time));
        template.buckets.resize(BUCKETS.count, 0);
        template.buckets[(common.time.0 / BUCKETS.width_ns) as usize] += 1;
        *template.services.entry(common.service.clone()).or_default() += 1;
        if log.severity.0 > 0 {
            template.levels[usize::from(log.severity.0 - 1) / 4] += 1;
        }
        template.newest.insert(0, common.record_id);
        template.newest.truncate(3);
    }
    templates
}

/// Checks the templates of a predicate against the records that it matches.
pub(super) fn assert_templates(snapshot: &Snapshot, predicate: &Predicate, in_range: bool) {
    let (start, end) =
        if in_range { (Some(UnixNanos(3)), Some(UnixNanos(17))) } else { (None, None) };
    let search = Search {
        predicate: predicate.clone(),
        start,
        end,
        ascending: true,
        after: None,
        limit: 1_000,
    };
    let records = snapshot.search(&search, &|| false).unwrap().records;
    let wanted = TemplateScan { predicate: predicate.clone(), start, end, buckets: BUCKETS };
    let found = snapshot.count_templates(&wanted, &|| false).unwrap();
    assert_eq!((found.coverage.failures.len(), found.overflow), (0, 0));
    let of_shape = |LogTemplate { text, counts, .. }: &LogTemplate| {
        let services = counts
            .services
            .iter()
            .map(|(service, count)| (found.services[*service as usize].clone(), *count));
        let newest: Vec<_> = counts.newest.iter().map(|(_, record_id, _)| *record_id).collect();
        let places: Vec<_> = counts.newest.iter().map(|(_, _, place)| *place).collect();
        let samples = snapshot.records_at(&places, &|| false).unwrap().records;
        assert_eq!(
            samples.iter().map(|record| record.common().record_id).collect::<Vec<_>>(),
            newest,
            "samples are at their locations"
        );
        let (buckets, levels) = (counts.buckets.clone(), counts.levels);
        let bounds = Some((counts.first, counts.last));
        (
            text.clone(),
            Counted {
                count: counts.count,
                bounds,
                buckets,
                services: services.collect(),
                levels,
                newest,
            },
        )
    };
    let templates: BTreeMap<String, Counted> = found.templates.iter().map(of_shape).collect();
    assert_eq!(templates, counted(&records), "{predicate:?}");
}
