//! A run with a busy thread passes only if it is the same on a machine of any speed.

use super::linux::client;
use super::tools::Project;
use crate::harness::said;
use hosted::limit_slices;
use runner::Exit;
use serde_json::json;
use std::path::PathBuf;
use std::sync::LazyLock;

static LOOPS: LazyLock<PathBuf> = LazyLock::new(|| super::build("loops", &[]));

fn project(name: &str, seconds: f64, more: &str) -> Project {
    Project::of(&format!(
        "title = 'a loop'
        nodes = {{ idle = 1 }}
        workload = [{{ name = 'client' }}]
        program.idle.path = '/bin/true'
        [program.client]
        path = {}
        args = ['{name}', '{seconds}']
        {more}",
        json!(*LOOPS)
    ))
}

#[test]
fn a_cancelled_computation_is_inconclusive_unless_the_scenario_calls_it_a_wait() {
    limit_slices(15);
    let said = project("computes", 0.1, "").expect(Exit::Vacuous, "run @/test.toml");
    assert!(said.contains("this run may not repeat: a long loop of client-0"), "{said}");
    project("computes", 0.1, "busy_waits = true").expect(Exit::Passed, "run @/test.toml");
}

#[test]
fn a_loop_that_branches_on_its_counter_may_wait_for_long() {
    limit_slices(15);
    project("hashes", 12.0, "").expect(Exit::Passed, "run @/test.toml");
}

#[test]
fn a_counting_loop_is_interrupted_before_the_limit() {
    limit_slices(1_000_000);
    project("counts", 0.1, "").expect(Exit::Passed, "run @/test.toml");
}

#[test]
fn wake_ups_take_virtual_time_unless_they_carry_data() {
    let program = super::build("wake_ups", &[]);
    for name in ["eventfd", "pipe", "sockets", "futex", "timer", "sleep", "signal", "semaphores", "threads", "work"] {
        said(&client(&program, &[name]).with("[swarm]\nthreads = false"), 0);
    }
}
