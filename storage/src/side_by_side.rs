//! Makes the requests for many objects side by side, with bounded memory. An object store answers
//! each request slowly, and many at once as fast as one.

use std::panic::resume_unwind;

/// The most objects in a group, and their bytes. A larger object is a group of its own. A group
/// shares the bandwidth, and each of its transfers has to end before its timeout.
const GROUP_OBJECTS_MAX: usize = 16;
const GROUP_BYTES_MAX: u64 = 64 << 20;

/// Splits objects, in their order, into groups that may be in memory at once.
pub(crate) fn groups<T>(mut rest: &[T], bytes: impl Fn(&T) -> u64) -> impl Iterator<Item = &[T]> {
    std::iter::from_fn(move || {
        let mut sum = 0;
        let fitting = rest.iter().take(GROUP_OBJECTS_MAX).take_while(|object| {
            sum += bytes(object);
            sum <= GROUP_BYTES_MAX
        });
        let group;
        (group, rest) = rest.split_at_checked(fitting.count().max(1))?;
        Some(group)
    })
}

/// Calls `request` for all objects of a group at once. Each call has a thread, because the futures
/// of the local disk block.
pub(crate) fn each<T: Sync, R: Send>(group: &[T], request: impl Fn(&T) -> R + Sync) -> Vec<R> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = group.iter().map(|object| scope.spawn(|| request(object))).collect();
        let joined = threads.into_iter().map(|thread| thread.join());
        joined.map(|result| result.unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}

/// Each object with the result of `read`, in order. One group is read at a time.
pub(crate) fn read<T: Sync, R: Send>(
    objects: &[T],
    bytes: impl Fn(&T) -> u64,
    read: impl Fn(&T) -> R + Sync,
) -> impl Iterator<Item = (&T, R)> {
    groups(objects, bytes).flat_map(move |group| group.iter().zip(each(group, &read)))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn a_group_is_limited_in_objects_and_in_bytes() {
        let lengths = |sizes: &[u64]| -> Vec<usize> {
            groups(sizes, |mib| mib << 20).map(<[u64]>::len).collect()
        };
        assert_eq!(lengths(&[1; 20]), [16, 4]);
        assert_eq!(lengths(&[30, 30, 30, 500, 1]), [2, 1, 1, 1]);
        assert_eq!(lengths(&[]), [0; 0]);
    }

    #[test]
    fn the_requests_of_a_group_run_at_once_and_keep_their_order() {
        let (begun, deadline) = (AtomicUsize::new(0), Instant::now() + Duration::from_secs(60));
        let results = each(&[1, 2, 3], |number| {
            begun.fetch_add(1, Ordering::SeqCst);
            while begun.load(Ordering::SeqCst) < 3 {
                assert!(Instant::now() < deadline, "the other requests do not begin");
                std::thread::yield_now();
            }
            number * 2
        });
        assert_eq!(results, [2, 4, 6]);
    }
}
