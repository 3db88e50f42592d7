//! Tests that a change of the retention deletes what its preview has counted, whatever the clock of
//! the server says.

use super::{DAY, HOUR, TestStore, keep_logs};

const YEAR: i64 = 365 * DAY as i64;

#[tokio::test]
async fn no_clock_confirms_a_slip_and_a_confirmation_deletes_what_was_counted() {
    for (clock_offset, counted) in [(0, 2), (-YEAR, 0), (-10 * DAY as i64, 1), (10 * YEAR, 3)] {
        let mut test_store = TestStore::new(|settings| settings.retention = keep_logs(30 * DAY));
        let now = test_store.clock.now_s();
        let lines = [20, 5, 0].map(|days| format!("{} shop a {days}", now - days * DAY));
        test_store.flush(&lines.join("\n")).await;

        test_store.clock.0.lock().0 = now.saturating_add_signed(clock_offset);
        test_store.settings.retention = keep_logs(12 * 60);
        test_store.crash();
        test_store.clock.pass(HOUR / 6);
        test_store.run_maintenance();
        let change = test_store.store().retention_change(None).await.unwrap().expect("it waits");
        assert_eq!(change.count(), counted as u64, "{clock_offset}");

        // Neither a jump nor a later record changes what the confirmation covers.
        test_store.clock.jump(5_000 * DAY);
        test_store.flush(&format!("{} shop a later", now + 1)).await;
        test_store.store().confirm_retention(&change).await.unwrap();
        test_store.crash();
        test_store.store().merge().await.unwrap();
        assert_eq!(test_store.bodies(), ["20", "5", "0", "later"][counted..], "{clock_offset}");
    }
}
