//! Threads switch between system calls too.

use crate::harness::{alone, ended, said, say};
use facade::hosted::Sim;
use scenario::engine::End;
use std::sync::Mutex;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::time::Duration;

/// Some of 100 seeds fails, does so again, and passes without preemption.
#[track_caller]
fn finds(sim: Sim) {
    let fails = |sim: &Sim, seed| matches!(ended(sim, seed).end, End::Panicked(it) if it.to_string().contains("raced"));
    let seed = (0..100).find(|seed| fails(&sim, *seed)).expect("a seed finds the race");
    assert!(fails(&sim, seed));
    assert_eq!(ended(&sim.with("swarm.preempt = false"), seed).end, End::Converged);
}

fn on_two_threads(work: fn()) {
    for thread in [(); 2].map(|()| std::thread::spawn(move || (0..50).for_each(|_| work()))) {
        thread.join().unwrap();
    }
}

#[test]
fn an_update_is_lost_between_a_load_and_a_store() {
    static TOTAL: AtomicU64 = AtomicU64::new(0);
    finds(alone(|| {
        on_two_threads(|| TOTAL.store(TOTAL.load(SeqCst) + 1, SeqCst));
        assert_eq!(TOTAL.load(SeqCst), 100, "raced");
    }));
}

#[test]
fn so_it_is_once_and_far_from_any_call() {
    static NOISE: AtomicU64 = AtomicU64::new(0);
    static TOTAL: AtomicU64 = AtomicU64::new(0);
    fn work() {
        for _ in 0..150 {
            NOISE.fetch_add(1, Relaxed);
        }
        let before = TOTAL.load(SeqCst);
        for _ in 0..8 {
            NOISE.fetch_add(1, Relaxed);
        }
        TOTAL.store(before + 1, SeqCst);
    }
    finds(alone(|| {
        std::thread::scope(|scope| _ = [(); 4].map(|()| scope.spawn(work)));
        assert_eq!(TOTAL.load(SeqCst), 4, "raced");
    }));
}

/// The line of the second scope.
pub const SECOND_SCOPE: u32 = line!() + 5;
pub fn two_lock_scopes() {
    static TOTAL: Mutex<u64> = Mutex::new(0);
    on_two_threads(|| {
        let before = *TOTAL.lock().unwrap();
        *TOTAL.lock().unwrap() = before + 1;
    });
    assert!(*TOTAL.lock().unwrap() == 100, "raced");
}

#[test]
fn an_update_is_lost_between_two_lock_scopes() {
    finds(alone(two_lock_scopes));
}

#[test]
#[allow(unsafe_code, reason = "it uses the mutex of C")]
fn so_it_is_with_the_locks_of_c() {
    static mut LOCK: libc::pthread_mutex_t = libc::PTHREAD_MUTEX_INITIALIZER;
    static mut TOTAL: u64 = 0;
    fn update(change: impl Fn(u64) -> u64) -> u64 {
        // SAFETY: the mutex guards the total.
        unsafe {
            libc::pthread_mutex_lock(&raw mut LOCK);
            let total = change(TOTAL);
            TOTAL = total;
            libc::pthread_mutex_unlock(&raw mut LOCK);
            total
        }
    }
    finds(alone(|| {
        on_two_threads(|| {
            let before = update(|total| total);
            update(|_| before + 1);
        });
        assert_eq!(update(|total| total), 100, "raced");
    }));
}

#[test]
fn the_second_of_two_spawned_tasks_may_run_first() {
    #[tokio::main]
    async fn main() {
        static IS_READY: AtomicBool = AtomicBool::new(false);
        tokio::spawn(async { IS_READY.store(true, SeqCst) });
        assert!(tokio::spawn(async { IS_READY.load(SeqCst) }).await.unwrap(), "raced");
    }
    finds(alone(main));
}

#[test]
fn atomic_instructions_stay_atomic() {
    static ADDED: AtomicU64 = AtomicU64::new(0);
    static SWAPPED: [AtomicU8; 3] = [const { AtomicU8::new(0) }; 3];
    static LOCKED: Mutex<f64> = Mutex::new(0.0);
    let sim = alone(|| {
        on_two_threads(|| {
            ADDED.fetch_add(SWAPPED[std::hint::black_box(1)].swap(200, SeqCst).into(), Relaxed);
            *LOCKED.lock().unwrap() += 0.5;
        });
        say((&ADDED, &SWAPPED, LOCKED.lock().unwrap()));
    });
    for seed in 0..60 {
        assert_eq!(said(&sim, seed), ["(19800, [0, 200, 0], 50.0)"]);
    }
}

#[test]
fn a_loop_that_waits_for_another_thread_ends_and_repeats() {
    static STAGE: AtomicU64 = AtomicU64::new(0);
    static IS_DONE: Mutex<bool> = Mutex::new(false);
    fn program() {
        let began = std::time::Instant::now();
        std::thread::spawn(|| {
            for stage in 1..=3 {
                std::thread::sleep(Duration::from_millis(20));
                STAGE.store(stage, Relaxed);
            }
            *IS_DONE.lock().unwrap() = true;
        });
        while std::hint::black_box(&STAGE).load(Relaxed) < 1 {}
        let mut rounds = 0;
        while STAGE.load(Relaxed) < 2 {
            rounds += 1;
            std::hint::spin_loop();
        }
        while !*IS_DONE.lock().unwrap() {}
        say((rounds, began.elapsed()));
    }
    for seed in 0..4 {
        assert_eq!(said(&alone(program), seed), said(&alone(program), seed));
    }
}
