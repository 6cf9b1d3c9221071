//! Faults meet the work: tempo, pace, ranges of sizes, lowered limits, and what a sweep says about them.

// A helper that panics fails its test, and a sweep needs a file.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use component::{Client, Ctx, Driver, Request, Service, To, oracle};
use contract::plan::Core;
use contract::time::nanos;
use contract::{Duration, Halt, limit, mark};
use kernel::Span;
use oracles::convergence::Convergence;
use runner::{Console, Exit, Registry, Scenario};
use scenario::run::Keep;
use scenario::{Drawn, Verdict, run};
use search::shrink;
use std::collections::BTreeSet;
use std::sync::Arc;

/// No run has so many requests.
const ROTATE_AFTER: u64 = 1_000_000;

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
struct Ping {}
component::request!(Ping => bool = "tempo.ping/1");

component::config! {
    struct EchoConfig {
        quota: u64 = count(1_000_000, 1..=1_000_000_000, "requests that are answered"),
    }
}

#[derive(Clone, Debug)]
struct Echo {
    pings: u64,
    quota: u64,
}

impl Service for Echo {
    type Config = EchoConfig;
    type Heard = Request<Ping>;
    type Timer = ();

    fn boot(config: &Arc<EchoConfig>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Echo { pings: 0, quota: config.quota })
    }

    fn hear(&mut self, ask: Request<Ping>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(left) = self.quota.checked_sub(1) else { return Ok(()) };
        self.quota = left;
        self.pings += 1;
        if self.pings >= limit!(ctx, ROTATE_AFTER, 2) {
            self.pings = 0;
            ctx.mark(mark!("echo.rotated"));
        }
        ask.call.reply(true, ctx);
        Ok(())
    }
}

component::config! {
    struct PingerConfig {
        echoes: Vec<To<Ping>> = at("echo", "main"),
    }
}

#[derive(Clone, Debug)]
struct Pinger {
    echoes: Vec<To<Ping>>,
}

impl Client for Pinger {
    type Config = PingerConfig;
    type Question = Ping;

    fn new(config: &PingerConfig) -> Self {
        Pinger { echoes: config.echoes.clone() }
    }

    fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Ping>, Ping) {
        (self.echoes[0], Ping {})
    }

    fn fallbacks(&self) -> &[To<Ping>] {
        &self.echoes
    }
}

component::roles! {
    system "echo": "answers" core Core::Majority, { "main" => Echo }
    system "idle": "is never asked" { "main" => Echo }
    client "pinger": "asks" { "main" => Driver<Pinger> }
    client "slow": "also asks" { "main" => Driver<Pinger> }
}

fn registry() -> Registry {
    Registry::of(roles(), [oracle::<Convergence>()])
}

/// A client that spends its requests in a fifth of a second, long before the usual time of a first fault.
fn text(head: &str, rest: &str) -> String {
    format!("title = \"t\"\n{head}\n[[workload]]\nname = \"pinger\"\nrate = 500.0\n{rest}\n")
}

#[track_caller]
fn scenario(head: &str, rest: &str) -> Scenario {
    Scenario::parse("a.toml", &text(head, rest), &registry()).unwrap_or_else(|it| panic!("{}", it.render(false)))
}

fn error(head: &str, rest: &str) -> String {
    Scenario::parse("a.toml", &text(head, rest), &registry()).err().unwrap().render(false)
}

fn drawn(scenario: &Scenario) -> Vec<Drawn> {
    (0..400).map(|seed| scenario.draw(seed, 16, false).unwrap()).collect()
}

fn verdict(scenario: &Scenario, seed: u64) -> Verdict {
    scenario.run(&registry(), seed, Keep::LITTLE).unwrap().verdict
}

/// What a sweep of 200 seeds prints, and its JSON object for the scenario.
fn sweep(rest: &str) -> (String, serde_json::Value) {
    let file = format!("{}/tempo-{}.toml", env!("CARGO_TARGET_TMPDIR"), rest.len());
    std::fs::write(&file, text(ONE, rest)).unwrap();
    let printed = |flags: &[&str]| {
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let mut console = Console { out: &mut out, err: &mut err, colour: false, live: false };
        let args = [&["stormproof", "sweep", &file, "--seeds", "0..200"], flags].concat();
        runner::cli::execute(&registry(), None, args.into_iter().map(std::ffi::OsString::from), &mut console);
        String::from_utf8(out).unwrap()
    };
    let whole: serde_json::Value = serde_json::from_str(printed(&["--json"]).lines().last().unwrap()).unwrap();
    (printed(&["--verbose"]), whole["scenarios"][0].clone())
}

const ONE: &str = "nodes = { echo = 1 }\nlimits = { requests = 100 }\nknobs.echo.quota = 1_000_000";
const RANGES: &str = "nodes = { echo = \"1..3\", idle = 1 }\nlimits = { requests = \"5..40\" }\nknobs.echo.quota = 999";
const CRASH: &str = "[[fault]]\nkind = \"process_crash\"\n";

#[test]
fn the_faults_of_a_plain_scenario_meet_even_brief_work() {
    let (printed, counts) = sweep(&format!("{CRASH}[[fault]]\nkind = \"loss\"\n[[fault]]\nkind = \"duplication\""));
    assert_eq!(counts["operations"], 20_000);
    assert!(counts["operations_under_faults"].as_u64().unwrap() > 10_000, "{printed}");
    assert!(counts["runs_without_faults"].as_u64().unwrap() <= 8, "{printed}");
    assert!(printed.contains(" % of operations under faults, ") && !printed.contains("met a fault"), "{printed}");
}

#[test]
fn a_sweep_whose_faults_miss_the_work_names_the_key_to_change() {
    let (printed, counts) = sweep(&format!("{CRASH}every = \"5s..20s\""));
    assert_eq!((&counts["operations_under_faults"], &counts["runs_without_faults"]), (&0.into(), &200.into()));
    assert!(printed.contains("no fault took effect in 100 % of the runs: leave out `every`"), "{printed}");
    let (printed, _) = sweep(&format!("{CRASH}[swarm]\ntempo = false"));
    assert!(printed.contains("of the runs: set `swarm.tempo = true`"), "{printed}");
    let (printed, _) = sweep(&format!("{CRASH}at = \"100ms\"\nlasts = \"1ms\"\n[swarm]\nsafety = false"));
    assert!(printed.contains("% of the operations met a fault: add a fault without `at`"), "{printed}");
}

#[test]
fn an_operation_counts_if_a_fault_begins_while_it_is_open() {
    let under_faults = |at: &str| {
        let fault = format!("[[fault]]\nkind = \"pause\"\nat = \"{at}\"\nlasts = \"1ms\"\n[network]\nlatency = \"1s\"");
        verdict(&scenario("nodes = { echo = 1 }\nlimits = { requests = 3 }", &fault), 1)
            .coverage
            .get(run::UNDER_FAULTS)
            .copied()
    };
    assert_eq!([under_faults("500ms"), under_faults("10s")], [Some(3), None]);
}

#[test]
fn what_the_file_fixes_stays_fixed() {
    let exact = "[[fault]]\nkind = \"loss\"\nevery = \"3s\"\nlasts = \"40s\"\npeers = \"pinger\"\nlimit = 2\n";
    let ranged = "[[fault]]\nkind = \"partition\"\nevery = \"2s..8s\"\n[[fault]]\nkind = \"clog\"\nat = \"1s..9s\"\n";
    let scenario = scenario("nodes = { echo = 2, idle = 1 }", &format!("{exact}{ranged}"));
    let mut ends = BTreeSet::new();
    for drawn in drawn(&scenario) {
        let [loss, partition, clog] = &drawn.settings.faults[..] else { panic!("three faults") };
        assert_eq!((loss.every, loss.lasts), (Span::millis(3_000, 3_000), Span::millis(40_000, 40_000)));
        assert!(loss.fault().unwrap().peers == scenario.faults[0].others() && loss.limit <= 2);
        assert!(partition.every.least == Duration::from_secs(2) && partition.every.most <= Duration::from_secs(8));
        assert!(clog.every == Span::millis(1_000, 9_000) && clog.fault().unwrap().peers.is_empty());
        assert!(drawn.settings.faults.iter().all(|spec| spec.fault().unwrap().operations.is_none()));
        ends.insert(partition.every.most);
    }
    assert_eq!(ends.len(), 4, "each tempo takes its own part of the range");
}

#[test]
fn open_times_range_from_long_and_rare_to_short_and_dense() {
    let drawn = drawn(&scenario(ONE, "[[fault]]\nkind = \"partition\"\n"));
    let lasts: Vec<u64> = drawn.iter().map(|it| nanos(it.settings.faults[0].lasts.most) / 1_000_000).collect();
    assert!(lasts.iter().any(|most| *most < 1_500) && lasts.iter().any(|most| *most > 15_000), "{lasts:?}");
}

#[test]
fn many_faults_are_brief_ones() {
    let head = "nodes = { echo = 1 }\nlimits = { requests = 100, safety = \"30s\" }\nknobs.echo.quota = 1_000_000";
    let longest = |faults: usize| {
        let drawn = drawn(&scenario(head, &"[[fault]]\nkind = \"partition\"\n".repeat(faults)));
        let active = drawn.iter().filter(|it| it.present[0]);
        active.clone().map(|it| nanos(it.settings.faults[0].lasts.most)).sum::<u64>() / active.count() as u64
    };
    assert!(longest(3) > longest(1) * 3 / 4);
    assert!(longest(30) < longest(1) / 4);
}

#[test]
fn a_network_fault_parts_its_target_from_each_role_in_some_seeds() {
    let scenario = scenario("nodes = { echo = 2, idle = 1 }", "[[fault]]\nkind = \"partition\"\n");
    let peers =
        |drawn: &Drawn| drawn.settings.faults[0].fault().unwrap().peers.iter().map(|node| node.0).collect::<Vec<_>>();
    let all: BTreeSet<Vec<u32>> = drawn(&scenario).iter().map(peers).collect();
    assert_eq!(all, BTreeSet::from([vec![], vec![0, 1], vec![2], vec![3]]));
}

#[test]
fn seeds_draw_nodes_and_requests_from_their_ranges() {
    let head = RANGES;
    let faults = "[[fault]]\nkind = \"pause\"\ntarget = \"idle\"\n[[fault]]\nkind = \"host_loss\"\ntarget = \"echo\"\n";
    let scenario = scenario(head, &format!("{faults}[budget]\ndamage = {{ echo = 1 }}"));
    let mut sizes = BTreeSet::new();
    for drawn in drawn(&scenario) {
        let nodes = &drawn.plan.nodes;
        let [pause, loss] = &drawn.settings.faults[..] else { panic!("two faults") };
        assert_eq!(nodes[pause.targets[0].0 as usize].name, "idle-0");
        assert!(nodes.len() == 5 || loss.limit == 0, "only three replicas can spare a disk");
        sizes.insert(nodes.len());
    }
    assert_eq!(sizes, BTreeSet::from([3, 4, 5]));
    let requests: BTreeSet<u64> = (0..60).map(|seed| verdict(&scenario, seed).coverage["history.invoke"]).collect();
    assert!(requests.len() > 10 && requests.iter().all(|count| (5..=40).contains(count)), "{requests:?}");
    let written = scenario.text();
    assert!(written.contains("echo = \"1..3\"") && written.contains("requests = \"5..40\""), "{written}");
}

#[test]
fn a_wrong_range_is_refused_with_a_remedy() {
    let named = error("nodes = { echo = \"1..3\" }", &format!("{CRASH}target = \"echo-1\""));
    assert!(named.contains("some seeds have no node `echo-1`") && named.contains("at least 2 nodes"), "{named}");
    assert!(error("nodes = { echo = \"0..3\" }", "").contains("`echo` must lie in 1..=4096"));
    assert!(error("nodes = { echo = \"few\" }", "").contains("nodes = { echo = \"1..3\" }"));
    assert!(error("nodes = { echo = 1 }\nlimits = { requests = \"0..9\" }", "").contains("`requests` must lie in 1.."));
    assert!(error(ONE, &format!("{CRASH}at = \"1s\"\noperations = 3")).contains("both `operations` and `at`"));
}

#[test]
fn the_written_out_draws_of_a_seed_give_the_same_run() {
    let head = RANGES;
    let faults = "[[fault]]\nkind = \"one_way_partition\"\nvariant = \"inbound\"\n[[fault]]\nkind = \"host_loss\"\n";
    let budget = "[budget]\ndamage = { echo = 1 }\nafter_bootstrap = true";
    let scenario = scenario(head, &format!("{CRASH}{faults}{budget}"));
    for drawn in drawn(&scenario).iter().take(100) {
        let text = shrink::explicit(&scenario, drawn).text();
        let again = Scenario::parse("a.toml", &text, &registry()).unwrap_or_else(|it| panic!("{}", it.render(false)));
        assert_eq!(verdict(&again, drawn.seed).fingerprint, verdict(&scenario, drawn.seed).fingerprint, "{text}");
    }
}

#[test]
fn some_seeds_lower_a_limit_unless_the_file_forbids_it() {
    let rotations = |rest: &str| {
        let scenario = scenario(ONE, rest);
        let verdicts: Vec<Verdict> = (0..100).map(|seed| verdict(&scenario, seed)).collect();
        assert!(verdicts.iter().all(|it| it.exit() == Exit::Passed));
        let rotated = verdicts.iter().filter(|it| it.coverage.contains_key("echo.rotated"));
        rotated.inspect(|it| assert_eq!(it.coverage["system.lowered"], 1)).count()
    };
    assert!((10..40).contains(&rotations("")));
    // Every shrunk file has `knobs = false`, and those of earlier releases must keep their runs.
    assert_eq!([rotations("[swarm]\nlimits = false"), rotations("[swarm]\nknobs = false")], [0, 0]);
    assert_eq!(rotations("[swarm]\nknobs = false\nlimits = true"), rotations(""));
}

#[test]
fn nothing_is_broken_for_good_before_the_first_success_if_the_budget_says_so() {
    let losses = |at: &str, budget: &str| {
        let fault = format!("[[fault]]\nkind = \"host_loss\"\nat = \"{at}\"\n[network]\nlatency = \"20ms\"\n");
        let rest = format!("{fault}[swarm]\nsafety = false\n[budget]\ndamage = {{ echo = 1 }}\n{budget}");
        verdict(&scenario(ONE, &rest), 1).faults.iter().map(|(_, count)| count.asked).sum::<u64>()
    };
    let protected = "after_bootstrap = true";
    assert_eq!([losses("10ms", ""), losses("10ms", protected), losses("100ms", protected)], [1, 0, 1]);
    // Another client's success does not count.
    let slow = "[[workload]]\nname = \"slow\"\nrate = 1\n";
    assert_eq!(losses("100ms", &format!("{protected}\n{slow}")), 1);
    assert_eq!(losses("100ms", &format!("{slow}ends_bootstrap = true")), 0);
}

#[test]
fn a_knob_reaches_both_ends_and_need_converge_there_only_if_the_file_sets_it() {
    let open = scenario("nodes = { echo = 1 }\nlimits = { requests = 5 }", "");
    let at = |quota: u64| drawn(&open).into_iter().find(|it| it.knobs[0].get("quota") == quota).unwrap().seed;
    assert_eq!(verdict(&open, at(1_000_000_000)).warnings(), [""; 0]);
    let starved = verdict(&open, at(1));
    assert!(!starved.failed() && starved.warnings()[0].contains("the seed drew echo.quota = 1;"), "{starved:?}");
    let fixed = scenario("nodes = { echo = 1 }\nlimits = { requests = 5 }\nknobs.echo.quota = 1", "");
    assert_eq!(verdict(&fixed, at(1)).exit(), Exit::NotConverged);
}
