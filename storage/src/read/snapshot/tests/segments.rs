//! Checks that a lookup waits for its segments side by side.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::super::Coverage;
use super::*;
use crate::scan_threads::tests::{ALONE, request};
use crate::shard::ShardReader;

const SHARDS: usize = 5;

#[test]
fn closed_segments_are_read_side_by_side_and_taken_in_order() {
    let _alone = ALONE.lock();
    let (folder, runtime) = (tempfile::tempdir().unwrap(), tokio::runtime::Runtime::new().unwrap());
    let settings = StoreSettings {
        data: folder.path().to_owned(),
        wal_segment_bytes: 64 << 10,
        ..StoreSettings::default()
    };
    let decode = |_: &RawRequest| Err("nothing is replayed".to_owned());
    let store = Store::open(&settings, Arc::new(decode), &mut Registry::default()).unwrap();
    for time in 0..SHARDS as u64 {
        let (text, service, attributes) = (TEXTS[0], "web", Vec::new());
        let row =
            Row { span: false, time, text, id: None, trace: 0, severity: 9, service, attributes };
        let request = raw_request(&time.to_string().into());
        let decoded = decoded(&[row], Signal::Logs);
        let append = store.append(WriteRequest { request, decoded, idempotency_key: None });
        runtime.block_on(append).unwrap();
        runtime.block_on(store.flush()).unwrap();
    }
    let (snapshot, mut coverage) = (store.snapshot(&Tenant::default()), Coverage::default());
    let segments = snapshot.segments(&snapshot.candidates(None), |_| true, &mut coverage).unwrap();
    let (begun, mut times) = (AtomicUsize::new(0), Vec::new());
    let read = |_: usize, reader: &ShardReader| {
        begun.fetch_add(1, Ordering::SeqCst);
        request(|| begun.load(Ordering::SeqCst) == SHARDS);
        Ok(reader.meta.time_min.0)
    };
    let mut take = |_: usize, time: u64| {
        times.push(time);
        Ok(())
    };
    snapshot.read_segments(&segments, &|| false, &mut coverage, &read, &mut take).unwrap();
    assert_eq!((times, coverage), (Vec::from_iter(0..SHARDS as u64), Coverage::default()));
}
