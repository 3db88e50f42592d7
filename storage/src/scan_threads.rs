//! Spreads the jobs of one scan over threads, and passes their results to its caller in order.
//!
//! The caller does the next job itself, unless a *helper* thread has begun it. A helper prepares a
//! later job, and its result waits for its turn. So the result of a scan does not depend on its
//! threads.
//!
//! A helper begins a job only while fewer threads of all scans run than there are cores. A thread
//! that waits for the object store or for a helper does not run. So a scan of local shards has one
//! thread for each free core, and a scan of remote shards has up to [`HELPERS_MAX`] requests in
//! flight. Helpers have the priority of background work.

#[cfg(test)]
pub(crate) mod tests;

use std::cell::RefCell;
use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread::Scope;
use std::time::Duration;

use futures::FutureExt as _;
use futures::executor::block_on;
use parking_lot::{Condvar, Mutex};

use crate::thread_priority::lower_thread_priority;

/// A scan reads so long by itself before it starts threads, which most scans do not need.
pub(crate) const ALONE_MAX: Duration =
    if cfg!(test) { Duration::ZERO } else { Duration::from_millis(2) };
/// The helpers of all scans of the process.
const HELPERS_MAX: usize = 64;
/// Helpers work so many jobs ahead for each one that the caller has taken. So a search that finds
/// enough in the first shards reads few others.
const AHEAD_PER_JOB: usize = 8;
/// The memory for the results that one scan prepares, judging by the largest so far.
const AHEAD_BYTES_MAX: usize = 32 << 20;
/// How often a waiting caller asks whether its query is cancelled, and a waiting helper whether
/// another scan has freed a core.
const POLL: Duration = Duration::from_millis(20);

static CORES: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
/// The threads of all scans that run, and their helpers.
static RUNNING: AtomicUsize = AtomicUsize::new(0);
static HELPERS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The scan for which this thread counts as running.
    static RUNS_FOR: RefCell<Option<Arc<Queue>>> = const { RefCell::new(None) };
}

/// Prepares a job, until its second argument says that the scan has ended. Returns the result and
/// its bytes, or none if the caller has to do the job.
pub(crate) type Prepare<'a, P> = dyn Fn(usize, &dyn Fn() -> bool) -> Option<(P, usize)> + Sync + 'a;

/// Calls `take` for each job in order: with its prepared result, or without one to do it. `take`
/// must fail once `cancelled` is true.
pub(crate) fn in_order<P: Send, E>(
    jobs: usize,
    cancelled: &dyn Fn() -> bool,
    prepare: &Prepare<'_, P>,
    take: &mut dyn FnMut(usize, Option<P>) -> Result<(), E>,
) -> Result<(), E> {
    let work = Work {
        jobs,
        queue: Arc::default(),
        prepare,
        results: Mutex::default(),
        prepared: Condvar::new(),
    };
    std::thread::scope(|scope| {
        let _end = EndOnDrop(&work.queue);
        let _running = Running::begin(&work.queue);
        // The first job is the caller's.
        work.queue.state.lock().next = 1;
        if jobs > 1 {
            work.spawn_helper(scope, true);
        }
        (0..jobs).try_for_each(|job| {
            let result = if job == 0 { None } else { work.result_of(job, cancelled) };
            take(job, result)
        })
    })
}

/// Runs a request to the object store. While it waits, a helper may use the core.
pub(crate) fn wait_for<T>(request: impl Future<Output = T>) -> T {
    let mut request = pin!(request);
    // The futures of the local disk block, and are ready at once.
    if let Some(result) = request.as_mut().now_or_never() {
        return result;
    }
    while_waiting(|| block_on(request))
}

/// Makes a call that waits for the network. Meanwhile a helper may use the core.
pub(crate) fn while_waiting<T>(call: impl FnOnce() -> T) -> T {
    let queue = RUNS_FOR.with_borrow(Clone::clone);
    let _waiting = queue.as_ref().map(|queue| Waiting::begin(queue));
    call()
}

/// Which jobs of a scan are begun.
#[derive(Default)]
struct Queue {
    state: Mutex<QueueState>,
    /// Tells the helpers that a job is taken, that a core is free, or that the scan has ended.
    changed: Condvar,
    has_ended: AtomicBool,
}

#[derive(Default)]
struct QueueState {
    /// The first job that nobody has begun.
    next: usize,
    /// The job whose turn it is.
    current: usize,
    result_bytes_max: usize,
}

impl QueueState {
    /// Begins the next job, if that is not too far ahead.
    fn claim(&mut self, jobs: usize) -> Option<usize> {
        let fitting = AHEAD_BYTES_MAX / self.result_bytes_max.max(1);
        let ahead = (AHEAD_PER_JOB * (self.current + 1)).min(fitting).clamp(1, HELPERS_MAX);
        (self.next < jobs && self.next <= self.current + ahead).then(|| {
            self.next += 1;
            self.next - 1
        })
    }
}

impl Queue {
    /// With the lock, no thread is between its test of the state and its wait.
    fn notify(&self) {
        let _state = self.state.lock();
        self.changed.notify_all();
    }
}

/// One scan.
struct Work<'w, P> {
    jobs: usize,
    queue: Arc<Queue>,
    prepare: &'w Prepare<'w, P>,
    results: Mutex<HashMap<usize, Option<P>>>,
    /// Tells the caller of a new result.
    prepared: Condvar,
}

impl<P: Send> Work<'_, P> {
    /// What a helper has made of a job; none if no helper has begun it.
    fn result_of(&self, job: usize, cancelled: &dyn Fn() -> bool) -> Option<P> {
        let mut state = self.queue.state.lock();
        let is_own = state.next == job;
        (state.current, state.next) = (job, state.next.max(job + 1));
        drop(state);
        self.queue.changed.notify_all();
        if is_own {
            // In tests, both ways of doing a job are certain to be used.
            let is_prepared = cfg!(test) && job % 2 == 1;
            return is_prepared.then(|| (self.prepare)(job, cancelled)).flatten().map(|it| it.0);
        }
        let mut waiting = None;
        loop {
            let mut results = self.results.lock();
            if let Some(result) = results.remove(&job) {
                return result;
            }
            waiting.get_or_insert_with(|| Waiting::begin(&self.queue));
            self.prepared.wait_for(&mut results, POLL);
            drop(results);
            if cancelled() {
                return None;
            }
        }
    }

    fn prepare_job(&self, job: usize) {
        let has_ended = || self.queue.has_ended.load(Ordering::Relaxed);
        // After a panic the caller does the job, and then fails as it would without helpers.
        let prepared = catch_unwind(AssertUnwindSafe(|| (self.prepare)(job, &has_ended)));
        let (result, bytes) = prepared.ok().flatten().unzip();
        let mut state = self.queue.state.lock();
        state.result_bytes_max = state.result_bytes_max.max(bytes.unwrap_or(0));
        drop(state);
        self.results.lock().insert(job, result);
        self.prepared.notify_one();
    }

    /// Starts a helper, unless the process has too many. Without one the scan is only slower.
    fn spawn_helper<'s>(&'s self, scope: &'s Scope<'s, '_>, is_first: bool) -> bool {
        let Some(counted) = Counted::below(&HELPERS, HELPERS_MAX) else { return false };
        let helper = std::thread::Builder::new().name("scan".to_owned());
        let spawned = helper.spawn_scoped(scope, move || {
            // A thread inherits its priority from the one that starts it (sched(7)).
            if is_first {
                lower_thread_priority();
            }
            self.help(scope);
            drop(counted);
        });
        spawned.is_ok()
    }

    /// A helper that has got a job starts the next one, which waits for a core in its place.
    fn help<'s>(&'s self, scope: &'s Scope<'s, '_>) {
        let mut has_successor = false;
        while let Some((job, _running)) = self.wait_for_job() {
            has_successor = has_successor || job + 1 < self.jobs && self.spawn_helper(scope, false);
            self.prepare_job(job);
        }
    }

    fn wait_for_job(&self) -> Option<(usize, Running)> {
        let mut state = self.queue.state.lock();
        while state.next < self.jobs && !self.queue.has_ended.load(Ordering::Relaxed) {
            if let Some(core) = Counted::below(&RUNNING, *CORES)
                && let Some(job) = state.claim(self.jobs)
            {
                return Some((job, Running::on(core, &self.queue)));
            }
            self.queue.changed.wait_for(&mut state, POLL);
        }
        None
    }
}

/// Adds one to a counter while it exists.
struct Counted(&'static AtomicUsize);

impl Counted {
    fn below(counter: &'static AtomicUsize, max: usize) -> Option<Counted> {
        let next = |count: usize| (count < max).then_some(count + 1);
        let counted = counter.try_update(Ordering::SeqCst, Ordering::SeqCst, next);
        counted.ok().map(|_| Counted(counter))
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Counts this thread as running while it exists.
struct Running {
    /// None for a scan within another one, for which the thread is counted already.
    _core: Option<Counted>,
    outer: Option<Arc<Queue>>,
}

impl Running {
    /// A caller runs however many others do.
    fn begin(queue: &Arc<Queue>) -> Running {
        let outer = RUNS_FOR.replace(Some(queue.clone()));
        let core = outer.is_none().then(|| Counted::below(&RUNNING, usize::MAX)).flatten();
        Running { _core: core, outer }
    }

    fn on(core: Counted, queue: &Arc<Queue>) -> Running {
        Running { _core: Some(core), outer: RUNS_FOR.replace(Some(queue.clone())) }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        RUNS_FOR.set(self.outer.take());
    }
}

/// Frees the core of a running thread while it exists. The thread then goes on without waiting for
/// a core, because it may hold a lock that running threads need.
struct Waiting;

impl Waiting {
    fn begin(queue: &Queue) -> Waiting {
        RUNNING.fetch_sub(1, Ordering::SeqCst);
        queue.notify();
        Waiting
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        RUNNING.fetch_add(1, Ordering::SeqCst);
    }
}

/// Stops the helpers, also if the caller fails or panics.
struct EndOnDrop<'a>(&'a Queue);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.has_ended.store(true, Ordering::Relaxed);
        self.0.notify();
    }
}
