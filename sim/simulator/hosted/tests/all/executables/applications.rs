//! Scenarios without a client program: `project`, `command`, `step` and `finally`, and the folders of their failures.

use super::tools::Project;
use runner::Exit;
use serde_json::json;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

const RUN: &str = "run @/test.toml";
const SWEEP: &str = "sweep @/test.toml --seeds 0..1 --recheck 1";
const RECORD: &str = "echo {{step.id}} >>ids";

/// A client that keeps its own ledger, beside an idle server.
fn ledger(step: &str, received: &str, more: &str) -> Project {
    Project::of(&format!(
        "project = '.'
        limits.requests = 2
        expect.oracles = ['delivery', 'convergence']
        program.server.command = 'sleep 999'
        program.client.step = {}
        program.client.finally.received = {}
        {more}",
        json!(step),
        json!(received)
    ))
}

/// A server with a check, and no client.
fn checked(command: &str, check: &str, more: &str) -> Project {
    Project::of(&format!(
        "project = '.'\n{more}\n[program.server]\ncommand = {}\nfinally = {}",
        json!(command),
        json!(check)
    ))
}

#[test]
fn the_listed_ids_decide_the_verdict() {
    for (received, exit, expected) in [
        ("echo noise >&2; sed 's/$/\\r/' ids; echo", Exit::Passed, "2 acknowledged, 2 received"),
        ("test $(date +%S) -lt 25 || cat ids", Exit::Passed, "2 acknowledged, 2 received"),
        ("head -1 ids", Exit::Violated, "\"7002001\" was acknowledged"),
        ("cat ids ids", Exit::Violated, "\"7001001\" twice"),
        ("cat ids; echo '$(x)\"'", Exit::Violated, "which nobody sent"),
        ("cat ids; echo locked >&2; false", Exit::Violated, "`finally` of client fails: locked"),
        ("cat ids; sleep 99", Exit::Violated, "killed after its `timeout`"),
    ] {
        ledger(RECORD, received, "").says(exit, RUN, &[expected]);
    }
    ledger(RECORD, "cat ids", "workload = [{ name = 'client', count = 2 }]").says(Exit::Passed, SWEEP, &["2 received"]);
}

#[test]
fn a_step_that_fails_or_hangs_is_retried_with_its_id_and_draws() {
    for trouble in ["false", "sleep 99 | cat"] {
        let step = "echo {{step.id}} >>ids; ! mkdir {{step.id}}-{{step.key}} || ".to_owned() + trouble;
        ledger(&step, "uniq -d ids", "program.client.draws.key = 1000").expect(Exit::Passed, RUN);
    }
}

#[test]
fn a_check_runs_after_the_faults_even_if_the_server_has_ended() {
    let fault = "fault = [{ kind = 'process_crash', at = '1s', lasts = '1s' }]\nswarm.safety = false";
    let server = "echo start >>log; cat /dev/healed /dev/healed; echo healed >>log";
    checked(server, "test \"$(xargs <log)\" = 'start start healed'", fault).expect(Exit::Passed, RUN);
    checked("sleep 1; exit 3", "true", "").says(Exit::NotConverged, RUN, &["server-0 cannot start"]);
}

#[test]
fn nodes_change_their_own_copies_of_the_project() {
    let server = "test -e b || exec sleep 999; echo new >>a; rm b; mv c d; mkdir __pycache__ || true; sync; sleep 999";
    let check = "test \"$(ls | xargs) $(cat a d | xargs)\" = 'a d test.toml old new moved'";
    let fault = "fault = [{ kind = 'power_loss', at = '3s', lasts = '1s' }]\nswarm.safety = false";
    let project = checked(server, check, fault).with("a", "old\n").with("b", "").with("c", "moved");
    project.expect(Exit::Passed, RUN);
    assert_eq!(fs::read_to_string(project.0.path().join("a")).unwrap(), "old\n");
}

#[test]
fn a_command_of_a_virtualenv_finds_its_interpreter() {
    let project = checked("sleep 999", "test $(serve) = /app/.venv/bin/serve", "");
    let bin = project.0.path().canonicalize().unwrap().join(".venv/bin");
    let project = project.with(".venv/bin/serve", &format!("#!{}/python\necho $0", bin.display()));
    symlink("/bin/sh", bin.join("python")).unwrap();
    fs::set_permissions(bin.join("serve"), fs::Permissions::from_mode(0o755)).unwrap();
    project.expect(Exit::Passed, RUN);
}

#[test]
fn a_sweep_says_what_does_not_work_without_faults() {
    for (step, received, more, expected) in [
        (RECORD, "cat ids", "program.other.command = 'misspelt'", "other-0 misses a command"),
        (
            RECORD,
            "cat ids",
            "program.other.command = 'echo bad flag; exit 2'",
            "other-0 keeps failing, with exit code 2: bad flag",
        ),
        ("false", "cat ids", "", "no step has succeeded"),
        (RECORD, "cat other", "", "`finally.received` fails"),
        (RECORD, "cat -n ids", "", "must print only the ids"),
        (RECORD, "true", "", "prints nothing"),
    ] {
        ledger(step, received, more).says(Exit::Usage, SWEEP, &["even without faults", expected]);
    }
}

#[test]
fn wrong_commands_are_refused_with_their_line() {
    for (more, expected) in [
        ("program.a.step = '{{step.key}}'", "a step has no `key`"),
        ("program.a.command = '{{step.id}}'", "outside of `step`"),
        ("program.a.finally = ' '", "`finally` is empty"),
        ("program.a.finally.recieved = ':'", "only the key `received`"),
        ("program.a = { path = 'sh', command = ':' }", "cannot be combined"),
        ("program.server.args = []", "only for `path`"),
    ] {
        ledger(RECORD, "cat ids", more).says(Exit::Usage, "check @/test.toml", &["test.toml:7", expected]);
    }
}

#[test]
fn the_folder_of_a_failure_has_logs_and_disks_and_replays_in_another_checkout() {
    let project = ledger("echo {{step.id}} | tee -a ids", "sh list.sh", "").with("list.sh", "cat ids ids | sed s/a/b/");
    let sweep = format!("{SWEEP} --out @/out --shrink-time 1s");
    project.says(Exit::Violated, &sweep, &["fails even without faults", ":inputs="]);
    let folder = fs::read_dir(project.0.path().join("out/failures")).unwrap().next().unwrap().unwrap().path();
    let read = |path: &str| fs::read_to_string(folder.join(path)).unwrap();
    assert!(
        read("client-0/output.log").contains("s | 7001001\n") && read("client-0/disk/app/ids").starts_with("7001001\n")
    );
    fs::write(folder.join("client-0/disk/notes"), "mine").unwrap();
    project.expect(Exit::Violated, &sweep);
    assert!(read("edited-1-client-0/disk/notes") == "mine" && !folder.join("edited-1-server-0").exists());

    let other = Project(tempfile::tempdir().unwrap());
    fs::rename(project.0.path(), other.0.path().join("a b")).unwrap();
    symlink(other.0.path().join("a b/out/failures").join(folder.file_name().unwrap()), other.0.path().join("it"))
        .unwrap();
    other.says(Exit::Violated, "replay @/it", &["it still fails the same way"]);
    other.with("a b/list.sh", "cat ids").says(Exit::Passed, "replay @/it", &["/app/list.sh has changed"]);
}

#[test]
fn the_story_follows_a_lost_order_to_the_crash() {
    if skip::lacks("redis-server") {
        return;
    }
    let project = Project::of(
        "limits.requests = 1
        swarm = { safety = false, capacities = false, liveness = false }
        expect.oracles = ['delivery', 'convergence']
        fault = [{ kind = 'process_crash', target = 'worker', at = '700ms', lasts = '10ms' }]
        program.redis.command = 'redis-server --protected-mode no --hz 1'
        program.client.step = 'redis-cli -e -h redis RPUSH orders {{step.id}}'
        program.worker.command = 'sleep 0.4; id=$(redis-cli -h redis LPOP orders); sleep 1; echo $id >>ids; sleep 99'
        program.worker.finally.received = 'cat ids'",
    );
    let steps = ["RPUSH orders 7001002", "7001002 (reply to LPOP orders)", "worker-0 is killed", "LPOP orders => nil"];
    project.says(
        Exit::Violated,
        "explain @/test.toml --out @/page.html",
        &[&steps[..], &["7001002 was last seen on worker-0"]].concat(),
    );
}

#[test]
fn the_story_follows_an_order_under_the_id_of_its_task() {
    if skip::lacks("redis-server") {
        return;
    }
    let worker = "sleep 0.4; task=$(redis-cli -h redis LPOP tasks); sleep 0.2; echo Task ${task%,*} received
        sleep 1; echo ${task#*,} >>ids; sleep 99";
    let project = Project::of(&format!(
        "limits.requests = 1
        swarm = {{ safety = false, capacities = false, liveness = false }}
        expect.oracles = ['delivery', 'convergence']
        fault = [{{ kind = 'process_crash', target = 'worker', at = '900ms', lasts = '10ms' }}]
        program.redis.command = 'redis-server --protected-mode no --hz 1'
        program.client.step = 'redis-cli -e -h redis RPUSH tasks 0b5e3c1a-77d2,{{{{step.id}}}}'
        program.worker.command = {}
        program.worker.finally.received = 'cat ids || true'",
        json!(format!("test -e started && sleep 99; touch started; {worker}"))
    ));
    let parts = ["prints \"Task 0b5e3c1a-77d2 received\"", "travels with 0b5e3c1a-77d2.", "was last seen on worker-0"];
    project.says(Exit::Violated, "explain @/test.toml --out @/page.html", &parts);
}

#[test]
fn the_story_of_a_stall_begins_with_what_repeats() {
    let more = "program.other.command = 'while sleep 3; do echo KeyError: 7; done'\nlimits.safety = '1s'\nlimits.liveness = '1s'";
    ledger("sleep 99", "true", more).says(
        Exit::NotConverged,
        "explain @/test.toml --out @/page.html",
        &["times: prints \"KeyError: 7\"\nThe "],
    );
}
