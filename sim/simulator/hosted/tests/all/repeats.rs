//! A seed repeats whatever the program looks at: addresses, unwritten memory and the processor's own numbers.

#![allow(unsafe_code, reason = "the programs look at what safe code cannot")]

use crate::harness::{alone, said, say};
use facade::hosted::Sim;
use std::arch::x86_64::{__cpuid, __rdtscp, _rdrand64_step, _rdtsc};
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

const IN_CHILD: &str = "STORMPROOF_TEST_CHILD";

/// A hash of the stack below the caller.
fn unwritten_stack() -> u64 {
    let mut words = vec![0_u64; 2_048];
    // SAFETY: the stack is longer than the vector.
    unsafe {
        std::arch::asm!("lea rsi, [rsp - 16384]; rep movsq", inout("rdi") words.as_mut_ptr() => _, inout("rcx") words.len() => _, out("rsi") _);
    }
    let mut hasher = DefaultHasher::new();
    words.hash(&mut hasher);
    hasher.finish()
}

fn observe() {
    static STATIC: u8 = 0;
    thread_local!(static LOCAL: u8 = const { 0 });
    let (mut random, mut core) = (0, 0);
    say((&raw const STATIC, &raw const random, LOCAL.with(std::ptr::from_ref), Box::into_raw(Box::new(0))));
    say((observe as *const (), libc::strlen as *const (), unwritten_stack()));
    // SAFETY: the mapping is new, and the simulator carries these instructions out on any processor.
    unsafe {
        say(libc::mmap(std::ptr::null_mut(), 1 << 20, 3, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS, -1, 0));
        say((_rdtsc(), __rdtscp(&raw mut core), core, _rdrand64_step(&mut random), random, __cpuid(1).ebx));
    }
}

/// It runs long enough for liveness copies, which need the same addresses while the original lives.
fn sim() -> Sim {
    fn server() {
        for _ in 0..4 {
            observe();
            std::thread::spawn(observe).join().unwrap();
            std::thread::sleep(Duration::from_secs(5));
        }
    }
    let sim = alone(|| std::thread::sleep(Duration::from_secs(20))).servers("server", 2, server);
    sim.with("swarm.tempo = false")
}

#[test]
fn a_seed_sees_the_same_in_any_order_thread_and_process() {
    let all = || (0..6).map(|seed| said(&sim(), seed).join(" ")).collect::<Vec<_>>();
    if std::env::var_os(IN_CHILD).is_some() {
        for seed in (0..6).rev() {
            println!("{}", said(&sim(), seed).join(" "));
        }
        return;
    }
    let others = [std::thread::spawn(all), std::thread::spawn(all)];
    let here = all();
    for other in others {
        assert_eq!(other.join().unwrap(), here);
    }
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    let output = child.args(["--nocapture", "a_seed_sees_the_same"]).env(IN_CHILD, "1").output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    for seen in &here {
        assert!(printed.contains(seen), "{seen}\nis not in\n{printed}");
    }
    assert_eq!(here.iter().map(|seen| &seen[..16]).collect::<BTreeSet<_>>().len(), 6, "seeds vary the addresses");
}

#[test]
fn the_time_stamp_counter_follows_the_simulated_clock() {
    // SAFETY: every x86-64 has the instruction.
    let program = || unsafe {
        let began = _rdtsc();
        std::thread::sleep(Duration::from_millis(1_050));
        say((_rdtsc() - began) / 200_000_000);
    };
    assert_eq!(said(&alone(program), 0), ["10"]);
}

#[test]
fn a_plan_may_have_more_processes_than_a_lane() {
    let sim = alone(|| ()).servers("server", 40, || say(Box::into_raw(Box::new(0))));
    assert_eq!(said(&sim, 126).iter().collect::<BTreeSet<_>>().len(), 40);
}
