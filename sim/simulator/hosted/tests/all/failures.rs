//! What ends a run, and how that is reported.

use crate::harness::{alone, ended, failure, said, say};
use scenario::engine::End;
use std::hint::black_box;
use std::sync::{Arc, Barrier, Mutex};
use std::time::Duration;

#[track_caller]
fn assert_says(report: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| report.contains(part)), "{report}");
}

#[test]
fn the_panic_of_a_task_that_nobody_awaits_fails_the_run() {
    const LINE: u32 = line!() + 2;
    async fn program() {
        tokio::spawn(async { panic!("lost") });
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert_says(&failure(&alone(program)), &["lost", &format!("failures.rs:{LINE}")]);
}

#[test]
fn so_does_a_panic_under_the_programs_own_hook() {
    let program = || {
        std::panic::set_hook(Box::new(|_| {}));
        let _ = std::panic::catch_unwind(|| panic!("hidden"));
    };
    assert_says(&failure(&alone(program)), &["the program's own hook", "failures.rs"]);
}

#[test]
fn a_panic_in_a_library_has_no_path_of_this_machine() {
    let report = failure(&alone(|| async { drop(tokio::runtime::Runtime::new()) }));
    assert_says(&report, &["Cannot drop a runtime", "(tokio-1."]);
}

#[test]
fn an_expected_panic_unwinds() {
    let program = || say(std::thread::spawn(|| panic!("planned")).join().is_err());
    let sim = alone(program).with("expect.panic = 'planned'");
    let registry = sim.registry();
    let scenario = scenario::Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap();
    let finished = scenario.run(&registry, 0, scenario::run::Keep::LITTLE).unwrap();
    assert_eq!(finished.judge.coverage().get("test.said"), Some(&1), "{:?}", finished.verdict.lines());
}

#[test]
fn the_error_of_a_client_fails_the_run() {
    assert_says(&failure(&alone(|| Err::<(), _>("wrong total"))), &["a client failed", "wrong total"]);
    assert_says(&failure(&alone(|| -> () { std::process::exit(3) })), &["exit code 3"]);
    assert_says(&failure(&alone(|| -> () { std::process::abort() })), &["aborted"]);
}

#[test]
fn a_function_that_is_not_simulated_is_named_with_its_caller_and_a_remedy() {
    let trace = std::path::Path::new(concat!(env!("CARGO_TARGET_TMPDIR"), "/escaped"));
    let program = || {
        drop(std::process::Command::new("/bin/mkdir").arg(concat!(env!("CARGO_TARGET_TMPDIR"), "/escaped")).status());
    };
    assert_says(&failure(&alone(program)), &["`posix_spawn", "is not simulated", "as an executable", "failures.rs:"]);
    assert!(!trace.exists());
}

#[test]
#[allow(unsafe_code, reason = "no library makes this call")]
fn a_missing_system_call_returns_enosys_unless_the_role_is_strict() {
    fn program() {
        let result: i64;
        // SAFETY: the call takes no pointer.
        unsafe { std::arch::asm!("syscall", inout("rax") libc::SYS_msgget => result, out("rcx") _, out("r11") _) };
        say(result == -i64::from(libc::ENOSYS));
    }
    assert_eq!(said(&alone(program), 0), ["true"]);
    let report = failure(&alone(program).with("program.program.strict = true"));
    assert_says(&report, &["the system call `msgget` is not simulated: remove `strict`", "failures.rs:"]);
}

#[test]
#[allow(unsafe_code, reason = "no library makes this call")]
fn a_call_that_needs_processes_fails_the_run() {
    // SAFETY: the call takes no pointer.
    let report = failure(&alone(|| say(unsafe { libc::syscall(libc::SYS_fork) })));
    assert_says(&report, &["the system call `fork` is not simulated", "as an executable"]);
}

#[test]
fn a_deadlock_shows_where_each_thread_waits() {
    const LINE: u32 = line!() + 4;
    fn cross(locks: &[Mutex<()>; 2], first: usize, both: &Barrier) {
        let _first = locks[first].lock();
        both.wait();
        let _second = locks[1 - first].lock();
    }
    fn program() {
        let shared = Arc::new(([Mutex::new(()), Mutex::new(())], Barrier::new(2)));
        let other = Arc::clone(&shared);
        std::thread::Builder::new().name("other".into()).spawn(move || cross(&other.0, 1, &other.1)).unwrap();
        cross(&shared.0, 0, &shared.1);
    }
    let report = failure(&alone(program));
    assert_says(&report, &["deadlock", "the main thread waits in", "thread 1 (other) waits in"]);
    assert_eq!(report.matches(&format!("failures.rs:{LINE},")).count(), 2, "{report}");
}

#[test]
fn an_endless_loop_is_reported() {
    // A single instruction may have no line, but a call has.
    #[inline(never)]
    fn spin() -> bool {
        while std::hint::black_box(true) {}
        std::hint::black_box(false)
    }
    let program = || say(spin());
    assert_says(&failure(&alone(program)), &["nothing ends that loop", "failures.rs:"]);
    #[inline(never)]
    fn count() -> usize {
        (0..u64::MAX).filter(|number| black_box(*number) == 0).count()
    }
    assert_says(
        &failure(&alone(|| say(count()))),
        &["computed for 5 s without a system call", "a limit of the simulator"],
    );
}

#[test]
#[allow(unsafe_code, reason = "only a huge mapping has an address that Linux chooses")]
fn a_program_that_is_not_deterministic_is_caught_when_it_is_replayed() {
    fn server() {
        // SAFETY: the mapping is new.
        say(unsafe { libc::mmap(std::ptr::null_mut(), 1 << 36, 0, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS, -1, 0) });
        loop {
            std::thread::sleep(Duration::from_secs(1));
        }
    }
    let sim = alone(|| std::thread::sleep(Duration::from_secs(20))).servers("server", 1, server);
    // Only a liveness copy replays the program, and with a tempo few seeds make one.
    let sim = sim.with("swarm.tempo = false");
    let is_caught =
        |seed| matches!(ended(&sim, seed).end, End::Panicked(it) if it.message.contains("not deterministic"));
    assert!((0..20).any(is_caught));
}

fn recurse(depth: u64, at_each_level: fn()) -> u64 {
    at_each_level();
    if black_box(depth) == u64::MAX { 0 } else { black_box(recurse(depth + 1, at_each_level)) + 1 }
}

#[test]
fn a_stack_overflow_fails_only_its_run() {
    let parts = ["crashed with a stack overflow", "the main thread was in", "failures.rs:"];
    assert_says(&failure(&alone(|| say(recurse(0, || ())))), &parts);
    // Here the stack ends where the simulator answers a call.
    assert_says(&failure(&alone(|| say(recurse(0, || _ = black_box(std::process::id()))))), &parts);
    assert_eq!(said(&alone(|| say(7)), 0), ["7"]);
}

#[test]
fn a_thread_has_the_stack_that_it_asks_for() {
    fn fill<const BYTES: usize>() {
        let work = || _ = black_box(&mut [0_u8; 4 << 20]);
        std::thread::Builder::new().name("deep".into()).stack_size(BYTES).spawn(work).unwrap().join().unwrap();
    }
    assert_eq!(ended(&alone(fill::<{ 16 << 20 }>), 0).end, End::Converged);
    assert_says(&failure(&alone(fill::<{ 2 << 20 }>)), &["a stack overflow", "thread 1 (deep) was in"]);
}

#[test]
#[allow(unsafe_code, reason = "the programs crash on purpose")]
fn so_does_any_other_crash() {
    const LINE: u32 = line!() + 4;
    #[inline(never)]
    fn read_null() {
        // SAFETY: the call faults, and the program never continues.
        black_box(unsafe { libc::strlen(black_box(std::ptr::null())) });
    }
    assert_says(&failure(&alone(read_null)), &["at a null pointer", &format!("failures.rs:{LINE}")]);
    // SAFETY: the same holds for these.
    let call_null = || unsafe { std::arch::asm!("call {}", in(reg) 0_usize) };
    assert_says(&failure(&alone(call_null)), &["a segmentation fault", "failures.rs:"]);
    // SAFETY: as above.
    assert_says(&failure(&alone(|| unsafe { std::arch::asm!("ud2") })), &["an illegal instruction"]);
    // SAFETY: the call takes no pointer.
    assert_says(&failure(&alone(|| _ = unsafe { libc::raise(libc::SIGTERM) })), &["killed by signal 15"]);
}

#[test]
fn a_program_that_allocates_without_end_fails_its_run() {
    let program = || {
        while black_box(true) {
            black_box(Vec::<u8>::with_capacity(64 << 20)).leak();
        }
    };
    assert_says(&failure(&alone(program)), &["aborted", "memory allocation of 67108864 bytes failed", "2 GiB"]);
}

#[test]
fn so_does_one_that_prints_without_end() {
    let program = || while std::io::Write::write_all(&mut std::io::stderr(), &vec![b'x'; 1 << 20]).is_ok() {};
    assert_says(&failure(&alone(program)), &["printed more than 128 MiB"]);
}

#[test]
fn a_test_needs_no_server_and_may_expect_a_panic() {
    let program = || say(std::thread::spawn(|| panic!("planned")).join().is_err());
    for expect in ["[expect] # why\npanic = \"planned\"\n[swarm]\nknobs = false", "expect.panic = \"planned\""] {
        let sim = facade::hosted::Sim::new().nodes(1, hosted::client("program", "panics", program)).with(expect);
        assert_eq!(said(&sim, 0), ["true"]);
    }
}
