//! Checks counts from the summaries of shards against counts of records in memory.

use super::super::{Group, Histogram, TimeBuckets};
use super::*;
use crate::predicate::Facet;

const SECOND_NS: u64 = 1_000_000_000;

/// Ten minutes of logs and spans, some of them at the first or last nanosecond of a minute.
fn store(folder: &tempfile::TempDir, runtime: &tokio::runtime::Runtime) -> Arc<Store> {
    let row = |n: u64| Row {
        span: n.is_multiple_of(3),
        time: n / 2 * SECOND_NS + n % 2 * (SECOND_NS - 1),
        text: TEXTS[n as usize % TEXTS.len()],
        id: None,
        trace: 0,
        severity: (n % 23) as u8,
        service: ["web", "pay"][n as usize % 7 / 4],
        attributes: Vec::new(),
    };
    let rows: Vec<Row> = (0..1_200).map(row).collect();
    let settings = StoreSettings {
        data: folder.path().to_owned(),
        wal_segment_bytes: 64 << 10,
        open_shards_max: 1,
        ..StoreSettings::default()
    };
    let decode = |_: &RawRequest| Err("nothing is replayed".to_owned());
    let store = Store::open(&settings, Arc::new(decode), &mut Registry::default()).unwrap();
    for signal in Signal::ALL {
        let (request, decoded) = (raw_request(&signal.as_str().into()), decoded(&rows, signal));
        runtime
            .block_on(store.append(WriteRequest { request, decoded, idempotency_key: None }))
            .unwrap();
    }
    store
}

/// Histograms by service, level and status from a second on, each as sorted text. All
/// boundaries are `offset_ns` later.
fn histograms(store: &Store, start: u64, bucket_seconds: u64, offset_ns: u64) -> Vec<Vec<String>> {
    let equals = |field, text| {
        let literal = Literal { severity: Severity::from_name(text), ..Literal::of(text) };
        Predicate::Field { field, test: FieldTest::Compare(Comparison::Equal, literal) }
    };
    let failed =
        Predicate::Or(vec![equals(Field::Severity, "error"), equals(Field::Status, "error")]);
    let mut all = Vec::new();
    for predicate in [Predicate::All, equals(Field::Service, "pay"), Predicate::Not(failed.into())]
    {
        for field in [Field::Service, Field::Severity, Field::Status] {
            let histogram = Histogram {
                predicate: predicate.clone(),
                start: Some(UnixNanos(start * SECOND_NS + offset_ns)),
                end: Some(UnixNanos(540 * SECOND_NS + offset_ns)),
                buckets: TimeBuckets {
                    first: UnixNanos(offset_ns),
                    width_ns: bucket_seconds * SECOND_NS,
                    count: 90,
                },
                measure: None,
                by: Some(Facet::First(vec![field])),
            };
            let counts =
                store.snapshot(&Tenant::default()).histogram(&histogram, &|| false).unwrap();
            let mut groups: Vec<_> =
                counts.groups.iter().map(|group| format!("{group:?}")).collect();
            groups.sort();
            all.push(groups);
        }
    }
    all
}

#[test]
fn whole_minutes_and_frequent_words_are_counted_without_the_columns() {
    let folder = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let store = store(&folder, &runtime);
    let of = |(start, seconds, offset_ns)| histograms(&store, start, seconds, offset_ns);
    let whole = || [(0, 60, 0), (60, 120, 0), (0, 60, 1), (60, 120, 1)].map(of);
    let parts = || [(61, 60, 0), (0, 7, 0), (0, 7, 1), (0, 60, 2)].map(of);
    let count = |word: &str| {
        let word = Predicate::Text(TextTest::Word(word.to_owned()));
        store.snapshot(&Tenant::default()).count(&word, None, None, &|| false).unwrap().0
    };
    let in_memory = (whole(), parts(), WORDS.map(count));
    runtime.block_on(store.flush()).unwrap();
    assert_eq!((whole(), parts(), WORDS.map(count)), in_memory);

    for shard in store.snapshot(&Tenant::default()).shards.iter() {
        std::fs::write(folder.path().join(&shard.path), "").unwrap();
    }
    assert_eq!((whole(), count("payment")), (in_memory.0, 300));
    assert_ne!(parts(), in_memory.1, "parts of a minute need the file");

    // The attribute is the status of logs only.
    let status = vec![Field::Status, Field::Anywhere(vec!["status".to_owned()])];
    let of_spans = Histogram {
        predicate: Predicate::Signal(Signal::Spans),
        start: None,
        end: None,
        buckets: TimeBuckets::ONE,
        measure: None,
        by: Some(Facet::First(status)),
    };
    let counts = store.snapshot(&Tenant::default()).histogram(&of_spans, &|| false).unwrap();
    assert_eq!(counts.groups.iter().map(Group::total).sum::<u64>(), 400);
}
