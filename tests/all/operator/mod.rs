//! The simulated operator and the host's limits, as a user's scenario files see them.

// A helper that panics fails its test.
#![allow(clippy::unwrap_used)]

mod mishaps;
mod system;

use contract::{Observed, ProcessId};
use runner::{Exit, Registry};
use scenario::engine::Phase;
use scenario::run::Keep;
use scenario::{Scenario, Verdict};
use search::shrink;

const BASE: &str = r#"
title = "operator"
nodes = { store = 2 }
limits = { requests = 3, safety = "20s" }
swarm = { knobs = false, safety = false }
workload = [{ name = "writer" }, { name = "audit", on_demand = true }]
"#;

const EVERYTHING: &str = r#"
host = { message_bytes = "1KiB..8KiB", mailbox = "8..64" }
operator = [
    { action = "stop", scope = "all" },
    { action = "rolling_restart" },
    { action = "replace_disk", check = "audit" },
    { action = "reconfigure", set = { shards = "1..9", cache = "1..9", warm_up = "1ms..1s" } },
    { action = "backup" },
    { action = "restore" },
    { action = "run", target = "audit" },
    { action = "fill_disk", free = "1KiB..4KiB", permanent = true },
    { action = "missing_volume", admission = false },
    { action = "foreign_volume" },
    { action = "foreign_volume", from = "peer" },
    { action = "mixed_restore" },
]
fault = [{ kind = "power_loss" }, { kind = "pause" }]
"#;

fn registry() -> Registry {
    Registry::of(system::roles(), [])
}

fn parse(text: &str) -> Scenario {
    Scenario::parse("operator.toml", text, &registry()).unwrap()
}

struct Run {
    verdict: Verdict,
    facts: Vec<Observed>,
}

impl Run {
    fn of(text: &str) -> Run {
        let scenario = parse(text);
        let ended = scenario::run::conclude(
            scenario.checked_engine(&registry(), &scenario.draw(1, 0, false).unwrap()).recording(),
        )
        .ended();
        Run { facts: ended.history.clone(), verdict: scenario.finish(1, ended).verdict }
    }

    fn passing(rest: &str) -> Run {
        let run = Run::of(&format!("{BASE}{rest}"));
        assert_eq!(run.verdict.exit(), Exit::Passed, "{:?}", run.verdict.lines());
        run
    }

    /// A fact of the first store, at each of its starts.
    fn values(&self, fact: &str) -> Vec<u64> {
        self.facts.iter().filter(|it| it.process == ProcessId(0)).filter_map(|it| it.mark.number(fact)).collect()
    }

    /// The last word and the process of each fact of these kinds, after the first second.
    fn order(&self, kinds: &[&str]) -> String {
        let facts = self.facts.iter().filter(|it| it.at.0 > 1_000_000_000 && kinds.contains(&&*it.mark.kind));
        let words = facts.map(|it| format!("{} {}", it.mark.kind.rsplit('.').next().unwrap(), it.process.0));
        words.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn a_rolling_restart_waits_for_readiness_on_an_idle_system() {
    let run = Run::passing(r#"operator = [{ action = "rolling_restart", at = "9s", lasts = "1ms" }]"#);
    let order = run.order(&["system.exit", "store.warm", "operator.rolling_restart.done"]);
    assert_eq!(order, "exit 0, warm 0, exit 1, warm 1, done 0");
    assert_eq!(run.values("starts"), [0, 1]);
    assert!(run.verdict.faults.is_empty() && run.order(&["audit.passed"]).is_empty());
}

#[test]
fn disks_are_replaced_in_turn_between_checks() {
    let run = Run::passing(r#"operator = [{ action = "replace_disk", scope = "all", at = "2s", check = "audit" }]"#);
    let order = run.order(&["audit.passed", "operator.disk_replaced"]);
    assert_eq!(order, "passed 3, disk_replaced 0, passed 3, disk_replaced 1, passed 3");
    assert_eq!(run.values("starts"), [0, 0]);
}

#[test]
fn a_restore_goes_back_to_the_backup_durably_and_says_so() {
    let run = Run::passing(
        r#"operator = [{ action = "backup", at = "1s" }, { action = "stop", scope = "all", at = "2s" },
                       { action = "restore", at = "3s" }]
           fault = [{ kind = "power_loss", scope = "all", at = "19s", lasts = "1ms" }]"#,
    );
    assert_eq!(run.values("starts")[..4], [0, 1, 2, 1]);
    assert_eq!(run.values("restored"), [0, 0, 0, 1, 1]);
    let run = Run::passing(r#"operator = [{ action = "restore", at = "1s" }, { action = "restore", at = "2s" }]"#);
    assert_eq!(run.values("starts"), [0, 1, 2], "without a backup, nothing is lost");
}

#[test]
fn a_new_disk_learns_of_the_restore_from_its_peers() {
    let run = Run::passing(
        r#"operator = [{ action = "restore", at = "1s" }, { action = "replace_disk", scope = "all", at = "2s" }]"#,
    );
    assert_eq!(run.values("starts"), [0, 1, 0]);
    assert_eq!(run.values("restored"), [0, 1, 1]);
}

#[test]
fn a_setting_stays_unless_it_is_refused() {
    let run = Run::passing(
        r#"operator = [{ action = "reconfigure", at = "1s", set = { shards = 3 } },
                       { action = "reconfigure", at = "2s", set = { store.shards = 7 } }]"#,
    );
    assert_eq!(run.values("shards"), [1, 3, 3]);
    assert_eq!(run.values("value"), [3, 7, 3]);
    assert_eq!(run.order(&["operator.refused"]), "refused 0");
}

#[test]
fn a_node_that_never_becomes_ready_fails_the_run() {
    let action = r#"operator = [{ action = "reconfigure", at = "5s", set = { warm_up = "900s" } }]"#;
    let verdict = Run::of(&format!("{BASE}{action}")).verdict;
    assert_eq!((verdict.exit(), &*verdict.lines()[0]), (Exit::NotConverged, "operator waits: until store-0 is ready"));
}

#[test]
fn healing_finishes_the_current_step_only() {
    let run = Run::passing(r#"operator = [{ action = "rolling_restart", at = "19s", lasts = "1h" }]"#);
    assert_eq!(run.order(&["system.exit", "store.warm"]), "exit 0, warm 0");
}

#[test]
fn a_run_is_the_same_when_it_is_stepped_or_written_out() {
    let (scenario, registry) = (parse(&format!("{BASE}{EVERYTHING}")), registry());
    for seed in 0..60 {
        let drawn = scenario.draw(seed, 0, false).unwrap();
        let verdict = scenario.run_drawn(&registry, &drawn).verdict;
        assert!(!verdict.failed() || verdict.lines()[0].contains("the cache is too large"), "{:?}", verdict.lines());
        let written = parse(&shrink::explicit(&scenario, &drawn).text());
        let mut engine = written.checked_engine(&registry, &written.draw(seed, 0, false).unwrap());
        while !matches!(engine.phase(), Phase::Over(_)) {
            engine.step();
        }
        assert_eq!(Some(engine.world().fingerprint()), verdict.fingerprint, "seed {seed}");
    }
}

#[test]
fn a_failure_shrinks_to_one_action_and_one_knob_and_is_explained() {
    let (scenario, registry) = (parse(&format!("{BASE}{EVERYTHING}")), registry());
    let fails = |seed: &u64| scenario.run(&registry, *seed, Keep::LITTLE).unwrap().verdict.failed();
    let options = shrink::Options { effort: 1, ..shrink::Options::new(None, 1) };
    let text = shrink::shrink(&scenario, &registry, (0..200).find(fails).unwrap(), &options, &mut |_| {}).unwrap().text;
    let shrunk = parse(&text);
    assert_eq!(shrunk.faults.len(), 1, "{text}");
    assert!(text.contains("set = { store.cache = \"1..9\" }\nat = ") && text.contains("on_demand = true"), "{text}");
    let drawn = shrunk.draw(shrunk.seed.unwrap(), 0, false).unwrap();
    let story = explain::story::text(&explain::Report::new(&shrunk, &registry, &drawn, |_| {}));
    assert!(story.contains("reconfigure #1 on store-0 store-1") && story.contains("knob=\"cache\""), "{story}");
    assert!(!story.contains("process_crash"), "{story}");
}

#[test]
fn mistakes_are_named() {
    for (rest, message) in [
        (r#"operator = [{ action = "restart" }]"#, "unknown action `restart`"),
        (r#"operator = [{ action = "run" }]"#, "`target` is missing"),
        (r#"operator = [{ action = "stop", check = "store" }]"#, "`store` cannot be run as a command"),
        (r#"operator = [{ action = "backup", scope = "node" }]"#, "action `backup` has no `scope`"),
        (r#"operator = [{ action = "reconfigure", target = "store-0" }]"#, "share their settings"),
        (r#"operator = [{ action = "reconfigure", set = {} }]"#, "nothing to change"),
        (r#"operator = [{ action = "reconfigure", set = { shard = 2 } }]"#, "unknown knob of the targets `shard`"),
        (r#"operator = [{ action = "reconfigure", set = { shards = 20 } }]"#, "must lie in 1..=9"),
        (r#"operator = [{ action = "stop", free = 1 }]"#, "action `stop` has no `free`"),
        (r#"operator = [{ action = "restore", admission = false }]"#, "action `restore` has no `admission`"),
        (r#"operator = [{ action = "fill_disk", check = "audit" }]"#, "action `fill_disk` has no `check`"),
        (r#"operator = [{ action = "foreign_volume", from = "pear" }]"#, "unknown source of a volume `pear`"),
        (r#"operator = [{ action = "missing_volume", target = "writer" }]"#, "only for system nodes"),
        (r#"operator = [{ action = "mixed_restore", target = "store-0" }]"#, "at least two nodes"),
        (r#"fault = [{ kind = "pause", after = "operator:stop" }]"#, "not a kind of fact"),
        (r#"host = { message_bytes = "2MiB" }"#, "must lie in 1..=1048576"),
    ] {
        let errors = Scenario::parse("operator.toml", &format!("{BASE}{rest}"), &registry()).err().unwrap().errors;
        assert!(errors.len() == 1 && errors[0].message.contains(message), "{rest}: {errors:?}");
    }
}

#[test]
fn an_oversized_message_fails_the_run_whichever_oracles_are_named() {
    for (size, host) in [("1MiB", ""), ("2KiB", r#"host = { message_bytes = "2KiB" }"#)] {
        let base = BASE.replace(r#""writer""#, &format!(r#""writer", size = "{size}""#));
        let verdict = Run::of(&format!("{base}{host}\nexpect = {{ oracles = \"convergence\" }}")).verdict;
        assert_eq!(verdict.signature().unwrap(), "limits/SIZE: a message of store.put/1 is too large");
    }
}

#[test]
fn so_does_a_halt_for_an_oversized_log_entry() {
    for rewords in [0, 1] {
        let knobs = format!("knobs.store.entry = \"1MiB\"\nknobs.store.rewords = {rewords}");
        let verdict = Run::of(&format!("{BASE}{knobs}")).verdict;
        assert_eq!(verdict.signature(), Some("limits/SIZE: an entry is too long for the log"), "{knobs}");
    }
}

#[test]
fn mailboxes_and_open_files_are_bounded() {
    let pause = r#"fault = [{ kind = "pause", target = "store-0", at = "2ms", lasts = "9s" }]"#;
    assert!(!Run::passing(pause).verdict.coverage.contains_key("system.overflow"));
    let run = Run::passing(&format!("{pause}\nhost = {{ mailbox = 2, message_bytes = 999 }}\nknobs.store.files = 300"));
    assert!(run.verdict.coverage.contains_key("system.overflow"));
    assert_eq!((run.values("files"), run.values("message_bytes")), (vec![255], vec![999]));
}
