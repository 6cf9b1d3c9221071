//! What a test with `Sim` checks, and what it can be told.

use crate::harness::{alone, ended, failure, said, say};
use facade::hosted::{Sim, report};
use kernel::FaultKind;
use oracles::delivery::Fact;
use scenario::Scenario;
use scenario::engine::End;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

/// Why the test fails.
#[track_caller]
fn complaint(sim: Sim) -> String {
    *catch_unwind(AssertUnwindSafe(|| sim.run())).expect_err("the test fails").downcast().unwrap()
}

fn deliver<const TIMES: usize>() {
    report(Fact::Sent { message: 7_u64.into() });
    report(Fact::Acked { message: 7_u64.into() });
    sleep(Duration::from_secs(3));
    for _ in 0..TIMES {
        hosted::mark(&contract::mark!("delivery.received", consumer = "c", message = 7_u64));
    }
}

#[test]
fn the_oracles_whose_facts_are_reported_run_without_being_named() {
    let idle = || Sim::new().servers("s", 1, || sleep(Duration::from_secs(100))).faults([FaultKind::ProcessCrash]);
    idle().clients("c", 1, deliver::<1>).seeds(0..8).run();
    let twice = complaint(idle().clients("c", 1, deliver::<2>).seeds(0..2));
    assert!(twice.contains("delivery/E1: message delivered twice"), "{twice}");
    idle().clients("c", 1, deliver::<2>).with("expect.oracles = ['at_least_once']").seeds(0..8).run();

    let loses = || {
        hosted::mark(&contract::mark!("log.acked", log = "a", index = 1_u64, digest = 5_u64));
        hosted::mark(&contract::mark!("log.read", log = "a", from = 1_u64, digests = vec![6_u64]));
    };
    assert_eq!(ended(&alone(loses), 0).judge.violation().map(|it| it.oracle), Some("durability"));
}

#[test]
fn an_operation_that_no_oracle_checks_fails_the_test() {
    let program = || {
        let invoke = r#"{"kind": "history.invoke", "id": 1, "action": "members", "input": null}"#;
        let complete = r#"{"kind": "history.complete", "id": 1, "outcome": "ok", "output": [3]}"#;
        std::fs::write("/dev/facts", format!("{invoke}\n{complete}\n"))
    };
    let why = complaint(alone(program).seeds(0..2));
    assert!(why.contains("inconclusive") && why.contains("add \"set\" to `expect.oracles`"), "{why}");
}

#[test]
fn further_keys_are_merged_with_those_of_the_methods() {
    let sim = alone(|| ()).executable("db", 1, "/bin/sleep").args("db", ["9"]).faults([FaultKind::Pause]);
    let sim = sim.with("[program.db]\nsetup = 'true'").with("title = 'mine'\nlimits.requests = 3");
    let sim = sim.with("expect = { oracles = ['convergence', 'set'] }\nfault = [{ kind = 'loss' }]");
    let sim = sim.with("[[fault]]\nkind = 'clog'").with("limits = { requests = 4 }\nnodes.db = 2");
    let scenario = Scenario::parse("test.toml", &sim.scenario(), &sim.registry()).unwrap();
    assert_eq!((&*scenario.title, scenario.limits.requests), ("mine", 4));
    assert_eq!(scenario.expect.oracles, ["convergence", "set"]);
    assert_eq!(Vec::from_iter(scenario.faults.iter().map(|it| it.name())), ["loss", "clog", "pause", "pause"]);
    assert_eq!(scenario.node_names(), ["db-0", "db-1", "idle-0", "program-0"]);
    assert!(["setup", "/bin/sleep", "\"9\""].iter().all(|kept| scenario.text().contains(kept)), "{}", scenario.text());
}

#[test]
#[should_panic = "is not TOML: TOML parse error at line 2"]
fn a_text_that_is_not_toml_is_refused_with_its_line() {
    let _ = Sim::new().with("title = 'a'\nlimits.safety = 5s");
}

#[test]
fn a_main_may_return_an_exit_code() {
    assert_eq!(ended(&alone(|| ExitCode::SUCCESS), 0).end, End::Converged);
    assert!(failure(&alone(|| ExitCode::from(22))).contains("22"));
    assert!(failure(&alone(async || std::io::Result::Ok(ExitCode::from(23)))).contains("23"));
    let server = || {
        let is_first = std::fs::File::create_new("started").is_ok();
        say(is_first);
        ExitCode::from(u8::from(is_first))
    };
    let sim = Sim::new().servers("server", 1, server).clients("client", 1, || sleep(Duration::from_secs(30)));
    assert_eq!(said(&sim, 0), ["true", "false"]);
}
