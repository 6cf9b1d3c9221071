//! A loop that counts while it waits lets other threads run, at a point that real time does not decide.

use crate::harness::{alone, ended, failure, said, say};
use facade::hosted::Sim;
use hosted::limit_slices;
use runner::{Exit, Scenario};
use std::hint::black_box;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::Duration;

/// The two time limits stand for a slow and a fast machine. What was said before the rewind must appear once.
#[track_caller]
fn repeats(sim: &Sim) {
    let [slow, fast] = [15, 25].map(|ticks| {
        limit_slices(ticks);
        said(sim, 1)
    });
    assert_eq!(slow, fast);
    assert!(matches!(&slow[..], [_, count] if !count.starts_with('0')), "{slow:?}");
}

#[test]
fn a_counting_loop_and_rdrand_repeat_in_an_executable() {
    let program = crate::executables::build("busy", &[]);
    repeats(&crate::executables::linux::client(&program, &[]));
}

#[test]
fn a_counting_loop_of_a_function_repeats() {
    static STAGE: AtomicU8 = AtomicU8::new(0);
    fn program() {
        say("began");
        std::thread::spawn(|| {
            for stage in 1..=10 {
                std::thread::sleep(Duration::from_millis(2));
                STAGE.store(stage, Relaxed);
            }
        });
        let mut count = 0_u64;
        for next in 1..=10 {
            std::fs::write("count", count.to_string()).unwrap();
            while STAGE.load(Relaxed) < next {
                count += *black_box(Box::new(1));
            }
        }
        say(count);
    }
    repeats(&alone(program));
}

#[test]
fn a_long_computation_beside_another_thread_still_reaches_the_limit() {
    fn program() {
        let worker = std::thread::spawn(|| (0..u64::MAX).filter(|number| black_box(*number) == 0).count());
        say(worker.join().unwrap());
    }
    limit_slices(15);
    assert!(failure(&alone(program)).contains("without a system call"));
}

#[test]
fn only_an_endless_loop_of_a_function_is_sure_to_repeat() {
    static STOP: AtomicU8 = AtomicU8::new(0);
    fn program<const IS_BOUNDED: bool>() {
        std::thread::spawn(|| {
            std::thread::sleep(Duration::from_millis(100));
            STOP.store(1, Relaxed);
        });
        let mut count = 0_u64;
        while STOP.load(Relaxed) == 0 && !(IS_BOUNDED && count == 1 << 36) {
            count = black_box(count.wrapping_add(1));
        }
    }
    limit_slices(15);
    for (sim, exit) in [(alone(program::<false>), Exit::Passed), (alone(program::<true>), Exit::Vacuous)] {
        let scenario = Scenario::parse("test.toml", &sim.scenario(), &sim.registry()).unwrap();
        assert_eq!(scenario.finish(1, ended(&sim, 1)).verdict.exit(), exit);
    }
}
