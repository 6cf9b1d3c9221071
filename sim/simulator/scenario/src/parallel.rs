//! Runs simulations on several threads. Results arrive in item order, so nothing depends on the number of threads.

use std::sync::{Mutex, PoisonError, mpsc};

/// The most results that wait in memory for a slower one before them.
const AHEAD_MAX: usize = 256;
const ATTEND_EVERY: std::time::Duration = std::time::Duration::from_millis(200);

/// The number of threads: `jobs`, or one per core by default.
pub fn threads(jobs: Option<u16>) -> usize {
    jobs.map_or_else(|| std::thread::available_parallelism().map_or(1, std::num::NonZero::get), usize::from)
}

/// Runs `work` on a thread that is never joined, unless this machine refuses another thread.
#[allow(clippy::disallowed_methods, reason = "a sweep's watchdog must not depend on the threads that it watches")]
pub fn in_background(work: impl FnOnce() + Send + 'static) {
    let _ = std::thread::Builder::new().spawn(work);
}

/// Runs `work` on each item on several threads, and passes the results to `collect` in the order of the items until it
/// returns `false`. Items are only produced when a thread is free for them.
pub fn in_order<I: Send, R: Send>(
    threads: usize,
    items: impl IntoIterator<Item = I, IntoIter: Send>,
    work: impl Fn(I) -> R + Sync,
    collect: impl FnMut(R) -> bool,
) {
    attended(threads, items, work, collect, None);
}

/// Like [`in_order`]. With `attend`, the calling thread does no work, and calls that several times a second while it waits.
pub fn attended<I: Send, R: Send>(
    threads: usize,
    items: impl IntoIterator<Item = I, IntoIter: Send>,
    work: impl Fn(I) -> R + Sync,
    mut collect: impl FnMut(R) -> bool,
    attend: Option<&dyn Fn()>,
) {
    if threads <= 1 && attend.is_none() {
        items.into_iter().map(work).all(collect);
        return;
    }
    let items = Mutex::new(items.into_iter().enumerate());
    let results = Mutex::new(Vec::new());
    let results = || results.lock().unwrap_or_else(PoisonError::into_inner);
    let work_on_next = || {
        // Also ends when another thread's panic has poisoned the lock.
        let (number, item) = items.lock().ok()?.next()?;
        let result = work(item);
        results().push((number, result));
        Some(())
    };
    let mut collect_if_ready = |wanted: usize| {
        let mut ready = results();
        let place = ready.iter().position(|(number, _)| *number == wanted)?;
        let (_, result) = ready.swap_remove(place);
        drop(ready);
        Some(collect(result))
    };
    coordinate(threads, &work_on_next, &mut collect_if_ready, attend);
}

/// The part of [`in_order`] that is the same for all types. Threads and channels take long to compile.
fn coordinate(
    threads: usize,
    work_on_next: &(dyn Fn() -> Option<()> + Sync),
    collect_if_ready: &mut dyn FnMut(usize) -> Option<bool>,
    attend: Option<&dyn Fn()>,
) {
    std::thread::scope(|scope| {
        let (room, taken) = mpsc::sync_channel(AHEAD_MAX + threads);
        let (done, finished) = mpsc::channel();
        let start = |_: &usize| {
            let (room, done) = (room.clone(), done.clone());
            // Sending fails when the results are no longer wanted.
            let work = move || while room.send(()).is_ok() && work_on_next().is_some() && done.send(()).is_ok() {};
            std::thread::Builder::new().spawn_scoped(scope, work).is_ok()
        };
        let is_alone = (0..threads).take_while(start).count() == 0;
        drop((room, done));
        let mut next = 0;
        let wait = || loop {
            match finished.recv_timeout(ATTEND_EVERY) {
                Err(mpsc::RecvTimeoutError::Timeout) => attend.into_iter().for_each(|attend| attend()),
                received => break received.ok(),
            }
        };
        // If this machine refuses all threads, the caller does the work.
        for () in std::iter::from_fn(wait).chain(std::iter::from_fn(|| is_alone.then(work_on_next).flatten())) {
            while let Some(goes_on) = collect_if_ready(next) {
                if !goes_on {
                    return;
                }
                next += 1;
                let _ = taken.try_recv();
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    fn squares(threads: usize, stop_at: u64) -> (Vec<u64>, u64) {
        let (made, mut seen) = (AtomicU64::new(0), Vec::new());
        let items = (0..10_000_u64).inspect(|_| _ = made.fetch_add(1, Relaxed));
        in_order(
            threads,
            items,
            |item| item * item,
            |square| {
                seen.push(square);
                square < stop_at * stop_at
            },
        );
        (seen, made.into_inner())
    }

    #[test]
    fn results_come_in_order_whatever_the_number_of_threads() {
        for threads in [1, 2, 8] {
            let (seen, made) = squares(threads, 10_000);
            assert_eq!(made, 10_000);
            assert!(seen.iter().copied().eq((0..10_000).map(|item| item * item)), "{threads} threads");
        }
    }

    #[test]
    fn the_collector_ends_it_and_no_more_items_are_made_soon_after() {
        for threads in [1, 2, 8] {
            let (seen, made) = squares(threads, 100);
            assert_eq!(seen, (0..=100).map(|item| item * item).collect::<Vec<u64>>(), "{threads} threads");
            assert!(made < 1_000, "{made} were made for 101");
        }
    }
}
