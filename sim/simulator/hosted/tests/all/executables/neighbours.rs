//! What servers expect of each other: `localhost`, an outside service, and blame for their own losses.

use super::own_steps::token;
use super::tools::Project;
use runner::Exit;
use std::fs;
use std::path::PathBuf;
use std::sync::LazyLock;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::build("neighbours", &[]));
const RUN: &str = "run @/test.toml --seed 0";
const SWEEP: &str = "sweep @/test.toml --seeds 0..3 --stop-after-failures 1 --recheck 0";

fn stack(programs: &str) -> Project {
    let project = Project::of(&format!(
        "project = '.'\nlimits = {{ requests = 3, watch = '1s', liveness = '6s', safety = '8s' }}\n{programs}"
    ));
    fs::copy(&*PROGRAM, project.0.path().join("n")).unwrap();
    project
}

const DB: &str =
    "program.db.command = './n serve 7000'\nprogram.client.step = './n localhost 7000 \"put {{step.id}}\"'";

#[test]
fn localhost_leads_to_the_one_role_that_has_the_port_and_looks_local_there() {
    // Two nodes that ask one database print the same ids, which count once.
    let lists =
        "nodes.web = 2\nprogram.web = { command = 'sleep infinity', finally.received = './n localhost 7000 list' }";
    stack(&format!("{DB}\n{lists}")).says(Exit::Passed, RUN, &["3 acknowledged, 3 received"]);
    let open = DB.replace("serve 7000", "serve 7000 any");
    stack(&format!("{open}\nnodes.db = 2\nprogram.client.finally = ':'")).expect(Exit::Passed, RUN);
}

#[test]
fn faults_reach_connections_to_localhost() {
    for kind in ["partition", "process_crash"] {
        let check = "sleep 1; ./n localhost 7000 name; sleep 2; ! timeout 1 ./n localhost 7000 name";
        let programs = format!(
            "fault = [{{ kind = '{kind}', target = 'db', at = '2s', lasts = '4s' }}]
            workload = [{{ name = 'client' }}]
            program.db.command = './n serve 7000'
            program.client.command = '{check}'"
        );
        stack(&programs).expect(Exit::Passed, RUN);
    }
}

#[test]
fn private_and_ambiguous_ports_lead_nowhere() {
    for more in [
        "nodes.db = 2",
        "program.db.own_loopback = true",
        "program.client.own_loopback = true",
        "program.other.command = './n serve 7000'",
    ] {
        stack(&format!("{DB}\n{more}")).says(Exit::Usage, SWEEP, &["client-0 tries port 7000 of its own machine"]);
    }
}

#[test]
fn a_node_whose_own_listener_is_late_never_gets_a_verdict_from_that_of_another() {
    let sidecar = |delay: &str, more: &str| {
        stack(&format!(
            "program.db.command = './n serve 7000'
            [program.web]
            command = '(sleep {delay}; exec ./n serve 7000) & sleep 0.1; until ./n localhost 7000 name > who; do sleep 0.1; done; sleep infinity'
            finally = 'grep web who'
            {more}"
        ))
    };
    sidecar("0.5", "").expect(Exit::Passed, RUN);
    sidecar("3", "").says(Exit::Panicked, RUN, &["simulator gap", "set `own_loopback = true` in [program.web]"]);
    sidecar("3", "own_loopback = true").expect(Exit::Passed, RUN);
}

#[test]
fn a_loss_names_the_role_that_has_lost_the_step() {
    let shop = |fault: &str| {
        stack(&format!(
            "fault = [{fault}]
            {DB}
            [program.worker]
            command = 'touch done; sleep 2; ./n localhost 7000 name || :; while :; do id=$(./n localhost 7000 take) || :; sleep 1; echo $id >> done; done'
            finally.received = 'cat done'"
        ))
    };
    let crash = |role: &str, at: &str| {
        format!("{{ kind = 'process_crash', target = '{role}', at = '{at}', lasts = '10ms', scope = 'all' }}")
    };
    for (role, at, other, later) in [("db", "1s", "worker", "5s"), ("worker", "2.5s", "db", "7.9s")] {
        let project = shop(&format!("{}, {}", crash(role, at), crash(other, later)));
        let signature = format!("acknowledged message lost in {role}");
        let found = project.expect(Exit::Violated, RUN);
        assert!(found.contains(&signature), "{found}");
        if role == "db" {
            project.expect(Exit::Passed, &format!("shrink {} --effort 0 --jobs 1 --out @/small.toml", token(&found)));
            project.says(Exit::Violated, "replay @/small.toml", &[&signature, "it still fails the same way"]);
            let small = project.0.path().join("small.toml");
            fs::write(&small, fs::read_to_string(&small).unwrap().replace(" in db", "")).unwrap();
            project.says(Exit::Violated, "replay @/small.toml", &["it still fails the same way"]);
        }
    }
}

fn payments(fault: &str, headers: &str, outside: &str) -> Project {
    stack(&format!(
        r#"fault = [{fault}]
        program.payments.outside = {outside}
        nodes.shop = 1
        program.shop.step = './n payments 8080 "$(printf "POST /charges?order={{{{step.id}}}} HTTP/1.0\r\n{headers}\r\n.")" | grep succeeded'"#
    ))
}

#[test]
fn an_outside_service_counts_each_charge_unless_it_has_a_known_idempotency_key() {
    let crashes = "{ kind = 'process_crash' }";
    payments(crashes, "", "true").says(Exit::Violated, SWEEP, &["consumer \"payments\" got message", "twice"]);
    let key = r"Idempotency-Key: {{step.id}}\r\n";
    payments(crashes, key, "true").says(Exit::Passed, SWEEP, &["9 acknowledged, 9 received"]);
}

#[test]
fn a_wrong_outside_service_is_refused() {
    for (fault, outside, expected) in [
        ("", "'charges'", "neither `true` nor a method and a path"),
        ("", "true\nprogram.payments.command = ':'", "an outside service has no `command`"),
        ("{ kind = 'pause', target = 'payments' }", "true", "the role `payments` gets no faults"),
        ("", "'POST /refunds'", "no request with the id of a step has taken effect at payments"),
    ] {
        payments(fault, "", outside).says(Exit::Usage, SWEEP, &[expected]);
    }
    payments("", "", "[]\nprogram.shop.finally = ':'").expect(Exit::Passed, RUN);
}
