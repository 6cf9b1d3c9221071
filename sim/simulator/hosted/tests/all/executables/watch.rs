//! When the faults and the watch of an application end, on a queue with the long timers of real ones.

use super::tools::Project;
use runner::Exit;
use std::path::PathBuf;
use std::sync::LazyLock;

static QUEUE: LazyLock<PathBuf> = LazyLock::new(|| super::build("queue", &[]));

const RUN: &str = "run @/test.toml";
const SWEEP: &str = "sweep @/test.toml --seeds 0..4 --recheck 0 --stop-after-failures 1";
const CRASHES: &str = "fault = [{ kind = 'process_crash' }]";
const LIST: &str = "finally.received = 'cat done'";
const IDEMPOTENT: &str = "finally.received = 'sort -u done'";

/// `settings` are the variables of `queue.c`, `check` is a key of its role, and `more` comes first in the file.
fn queue(settings: &str, check: &str, more: &str) -> Project {
    let project = Project::of(&format!(
        "project = '.'
        limits.requests = 4
        {more}
        program.client.step = './queue shop {{{{step.id}}}}'
        program.shop.command = '{settings} ./queue'
        program.shop.{check}"
    ));
    std::fs::copy(&*QUEUE, project.0.path().join("queue")).unwrap();
    project
}

#[test]
fn a_job_that_is_repeated_hours_after_a_crash_is_found() {
    for lease in [20, 4 * 3_600] {
        queue(&format!("POLL=20 LEASE={lease}"), LIST, CRASHES).says(Exit::Violated, SWEEP, &["delivered twice"]);
    }
}

#[test]
fn a_job_that_comes_an_hour_late_is_a_note() {
    let expected =
        ["at risk: ", "jobs took effect under faults", "watched after the faults: 12h; ", "the slowest after "];
    queue("POLL=20 LEASE=3600", IDEMPOTENT, CRASHES).says(Exit::Passed, SWEEP, &expected);
}

#[test]
fn faults_meet_a_worker_that_rarely_polls() {
    queue("POLL=40", LIST, CRASHES).says(
        Exit::Violated,
        &SWEEP.replace("0..4", "0..12"),
        &["message lost", "even 12h after the faults"],
    );
}

#[test]
fn a_sweep_in_which_no_job_met_a_fault_is_inconclusive() {
    queue("POLL=10 DELAY=600", LIST, CRASHES).says(Exit::Vacuous, SWEEP, &["no job took effect while the faults"]);
}

#[test]
fn a_sweep_whose_crashes_all_precede_the_writes_is_inconclusive() {
    let early = "fault = [{ kind = 'process_crash', at = '1s', lasts = '10ms' }]";
    queue("sleep 5; POLL=5", LIST, early).says(Exit::Vacuous, SWEEP, &["no restart came between a write and its read"]);
    queue("sleep 20; rm -rf seen jobs done; POLL=60", LIST, CRASHES).says(Exit::Violated, SWEEP, &["message lost"]);
}

#[test]
fn a_scripted_fault_occurs_long_after_the_work() {
    for limit in ["", "limits.safety = '5s'"] {
        let fault = format!("fault = [{{ kind = 'process_crash', at = '60s', lasts = '10ms' }}]\n{limit}");
        queue("POLL=5", LIST, &fault).says(Exit::Passed, SWEEP, &["4 runs, 4 passed", "4 restarts came between"]);
    }
}

#[test]
fn a_watchdog_that_a_leap_wakes_is_no_bug_and_hides_none() {
    queue("POLL=25 WATCHDOG=30", LIST, "").says(Exit::Passed, RUN, &["watched after the faults: 12h"]);
    queue("POLL=1 WATCHDOG=30", LIST, "").says(Exit::Passed, RUN, &["fails if the clocks leap"]);
    queue("POLL=5 WATCHDOG=30 LEASE=900 FORGETS=1", LIST, "").says(Exit::Violated, RUN, &["twice"]);
    queue("POLL=1 WATCHDOG=30 LAST_DELAY=40000", LIST, "").says(Exit::Vacuous, RUN, &["work was left after"]);
}

#[test]
fn a_long_job_whose_lease_a_leap_ends_is_no_duplicate() {
    queue("POLL=20 WORK=300 LEASE=30", LIST, "").says(Exit::Passed, RUN, &["4 jobs came late"]);
}

#[test]
fn results_may_expire_but_not_because_of_a_fault() {
    let crash = "fault = [{ kind = 'process_crash', at = '10s', lasts = '10ms' }]";
    queue("POLL=5 EXPIRY=600", LIST, crash).says(Exit::Passed, RUN, &["4 ids left the list as time passed"]);
    queue("POLL=5 EXPIRY=600 EXPIRES_AFTER_RESTART=1", LIST, crash).says(Exit::Violated, RUN, &["message lost"]);
}

#[test]
fn a_plain_check_is_repeated_at_the_end() {
    let check = "finally = 'test $(wc -l <done) = 4'";
    let crash = "fault = [{ kind = 'process_crash', at = '10s', lasts = '10ms' }]";
    queue("POLL=5 DELAY=60", check, "").says(Exit::Passed, RUN, &["`finally` of shop failed at", "passed later"]);
    queue("POLL=5 EXPIRY=600 EXPIRES_AFTER_RESTART=1", check, crash).expect(Exit::Violated, RUN);
    queue("POLL=5 EXPIRY=600", check, crash).says(Exit::Vacuous, RUN, &["passes at first, and fails later"]);
    queue("POLL=5 EXPIRY=600", check, "limits.watch = '5m'").says(Exit::Passed, RUN, &["after the faults: 5m"]);
}

#[test]
fn a_plain_check_that_never_passes_fails_although_the_server_polls_too_often_to_wait_for() {
    let more = "fault = [{ kind = 'process_crash', at = '10s', lasts = '10ms' }]\nlimits.watch = '120h'";
    let project = queue("rm -rf seen jobs done; POLL=1", "finally = 'grep -c . done | grep -x 4'", more);
    project.says(Exit::Violated, RUN, &["`finally` of shop"]);
}

#[test]
fn a_connection_without_a_request_is_work() {
    let project = queue("POLL=5", "finally = ':'", "fault = [{ kind = 'process_crash', at = '10s', lasts = '10ms' }]");
    let file = project.0.path().join("test.toml");
    let connects = "bash -c \": </dev/tcp/shop/7000\"";
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("./queue shop {{step.id}}", connects))
        .unwrap();
    project.expect(Exit::Passed, SWEEP);
}

#[test]
fn a_slow_start_and_slow_steps_are_no_stall() {
    queue("sleep 100; POLL=5", LIST, CRASHES.replace("process_crash", "partition").as_str())
        .expect(Exit::Passed, SWEEP);
    Project::of("program.client.step = 'sleep 9'\nlimits.safety = '1s'\nprogram.client.finally = ':'\nprogram.a.command = 'sleep 99999'")
        .says(Exit::Passed, RUN, &["16 invoked, 16 completed"]);
}

#[test]
fn a_node_that_never_gets_work_makes_a_sweep_inconclusive() {
    let project = queue("POLL=5", LIST, "nodes.shop = 2");
    let file = project.0.path().join("test.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    project.expect(Exit::Passed, SWEEP);
    std::fs::write(file, text.replace("queue shop", "queue shop-0")).unwrap();
    project.says(Exit::Vacuous, SWEEP, &["shop-1 never got work"]);
}

#[test]
fn naming_an_oracle_removes_neither_the_list_nor_the_return_of_the_servers() {
    let named = "expect.oracles = ['convergence']";
    queue("LEASE=20 FORGETS=1", LIST, named).says(Exit::Violated, RUN, &["twice"]);
    queue("LEASE=20 FORGETS=1", LIST, "expect.oracles = ['at_least_once']").expect(Exit::Passed, RUN);
    let other = "program.other.command = 'mkdir lock; sleep 99999'
        fault = [{ kind = 'process_crash', target = 'other', at = '9s', lasts = '10ms' }]
        expect.oracles = ['delivery']";
    queue("", LIST, other).says(Exit::NotConverged, RUN, &["other-0 cannot start"]);
}

#[test]
fn the_run_without_faults_says_what_it_saw() {
    for (from, to, expected) in [
        ("' ./queue'", "'sleep 999'", "client-0 tries shop-0:7000, but shop-0 has never listened"),
        ("'cat done'", "'cat done; : >done'", "must not consume its list"),
    ] {
        let project = queue("", LIST, "limits.liveness = '8s'");
        let file = project.0.path().join("test.toml");
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(from, to)).unwrap();
        project.says(Exit::Usage, SWEEP, &[expected]);
    }
}

#[test]
fn a_late_duplicate_is_shrunk_replayed_and_told() {
    let project = queue("POLL=20 LEASE=3600", LIST, CRASHES);
    project.expect(Exit::Violated, &format!("{SWEEP} --out @/out --shrink-time 1s"));
    let folder = std::fs::read_dir(project.0.path().join("out/failures")).unwrap().next().unwrap().unwrap().path();
    project.says(Exit::Violated, &format!("replay {}", folder.display()), &["it still fails the same way"]);
    let story = std::fs::read_to_string(folder.join("facts.txt")).unwrap();
    assert!(story.contains("is killed by process_crash") && story.contains("/app/done"), "{story}");
}
