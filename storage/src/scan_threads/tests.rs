use std::task::Poll;
use std::time::Instant;

use super::*;

/// The counters are those of the process, so the tests that need free cores take turns.
pub(crate) static ALONE: Mutex<()> = Mutex::new(());

fn wait_until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "the other threads do not get there");
        std::thread::yield_now();
    }
}

/// A request that is not answered at once, but when a condition holds.
pub(crate) fn request(is_answered: impl Fn() -> bool) {
    let mut was_polled = false;
    wait_for(std::future::poll_fn(|_| {
        if !std::mem::replace(&mut was_polled, true) {
            return Poll::Pending;
        }
        wait_until(&is_answered);
        Poll::Ready(())
    }));
}

#[test]
fn each_job_is_taken_once_in_order_whoever_does_it() {
    let _alone = ALONE.lock();
    for jobs in [0, 1, 2, 500] {
        let prepare =
            |job: usize, _: &dyn Fn() -> bool| (!job.is_multiple_of(7)).then_some((job, 1));
        let mut taken = Vec::new();
        let done = in_order::<_, ()>(jobs, &|| false, &prepare, &mut |job, result| {
            taken.push(result.unwrap_or(job));
            Ok(())
        });
        assert!(done.is_ok() && taken.into_iter().eq(0..jobs));
    }
}

#[test]
fn requests_wait_side_by_side_in_growing_waves() {
    let _alone = ALONE.lock();
    let begun = AtomicUsize::new(0);
    let work = |job: usize| {
        begun.fetch_add(1, Ordering::SeqCst);
        let wave_end = if job <= AHEAD_PER_JOB { AHEAD_PER_JOB + 1 } else { 40 };
        request(|| begun.load(Ordering::SeqCst) >= wave_end);
    };
    let prepare = |job: usize, _: &dyn Fn() -> bool| Some((work(job), 0));
    let done = in_order::<_, ()>(40, &|| false, &prepare, &mut |job, result| {
        result.unwrap_or_else(|| work(job));
        assert!(job > 0 || begun.load(Ordering::SeqCst) == AHEAD_PER_JOB + 1);
        Ok(())
    });
    assert!(done.is_ok());
}

#[test]
fn large_results_are_prepared_few_at_a_time() {
    let mut state = QueueState { next: 21, current: 20, result_bytes_max: AHEAD_BYTES_MAX / 3 };
    assert!(std::iter::from_fn(|| state.claim(100)).eq(21..24));
    let mut state = QueueState { next: 21, current: 20, result_bytes_max: AHEAD_BYTES_MAX * 2 };
    assert!(std::iter::from_fn(|| state.claim(100)).eq(21..22));
}

#[test]
fn a_failure_of_the_caller_stops_the_helpers() {
    let _alone = ALONE.lock();
    let has_begun = AtomicBool::new(false);
    let prepare = |_: usize, has_ended: &dyn Fn() -> bool| {
        has_begun.store(true, Ordering::SeqCst);
        wait_until(has_ended);
        Some(((), 0))
    };
    let done = in_order(100, &|| false, &prepare, &mut |job, _| {
        request(|| has_begun.load(Ordering::SeqCst));
        Err(job)
    });
    assert_eq!(done, Err(0));
}

#[test]
fn the_caller_does_a_job_at_which_a_helper_has_panicked() {
    let _alone = ALONE.lock();
    let has_begun = AtomicBool::new(false);
    let prepare = |_: usize, _: &dyn Fn() -> bool| -> Option<((), usize)> {
        has_begun.store(true, Ordering::SeqCst);
        panic!("a decoder")
    };
    let done = in_order(2, &|| false, &prepare, &mut |_, result| {
        request(|| has_begun.load(Ordering::SeqCst));
        result.map_or(Ok(()), Err)
    });
    assert_eq!(done, Ok(()));
}
