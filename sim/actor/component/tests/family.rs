//! Families in the simulator, told by a script what to do. Each test compares all that they state.
#![allow(clippy::unwrap_used, reason = "a helper that fails should fail its test")]

use component::{Beyond, Ctx, Ended, Reply, Request, Restart, Service, Stopping, Supervision, family, once};
use contract::plan::{Directory, NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Duration, Halt, NodeId, Open, ProcessId, Time, mark};
use kernel::{FaultKind, FaultSpec, Settings, SlotKind, Span, World};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Commands, separated by commas. `a: spawn x` tells the child `a` to spawn `x`.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Do(String);
contract::message!(Do = "test.do/1");
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Ping;
component::request!(Ping => () = "test.ping/1");
component::hears! { enum Heard { Do(Do), Ended(Ended), Stopping(Stopping), Ping(Request<Ping>), Pong(Reply<Ping>) } }

/// Does one step of its script a second. One with the name `slow` never finishes stopping.
#[derive(Clone, Debug)]
struct Puppet(Supervision, Vec<&'static str>);

fn say(what: impl std::fmt::Display, ctx: &mut Ctx<'_, Puppet>) {
    ctx.mark(mark!("test.says", why = what.to_string()));
}

impl Puppet {
    fn obey(&self, command: &str, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let (verb, rest) = command.split_once(' ').unwrap_or((command, ""));
        match (verb, ctx.child::<Puppet>(verb.strip_suffix(':').unwrap_or(rest))) {
            ("spawn", _) => {
                _ = ctx
                    .spawn::<Puppet>(rest, Arc::new(Puppet(self.0, Vec::new())))
                    .map_err(|it| say(format!("{it:?}"), ctx));
            }
            ("route", _) => {
                let (name, command) = rest.split_once(' ').unwrap();
                let child = ctx.child_or_spawn::<Puppet>(name, &Arc::new(Puppet(self.0, Vec::new())))?;
                ctx.send(child.addr(), Do(command.to_owned()));
            }
            ("log", _) => log::Log::open("log", ctx, |_: u64| {})?.append(&7, ctx).map(|_| say("logs", ctx))?,
            ("stop", Some(child)) => ctx.stop(&child),
            ("spin", _) => {
                let me = ctx.myself().addr();
                ctx.send(me, Do("spin".to_owned()));
            }
            ("watch", Some(child)) => ctx.watch(&child),
            ("fail", _) => return Err(Halt::new("told to")),
            ("panic", _) => panic!("{rest}"),
            ("say", _) => say(rest, ctx),
            ("draw", _) => say(ctx.random(), ctx),
            ("timer", _) => ctx.set_timer(false, Duration::from_millis(500)),
            ("ping", _) => _ = ctx.request(Directory::known(ProcessId(1)), Ping, once(Duration::from_secs(1))),
            ("create", _) => say(format!("{:?}", ctx.disk().open(rest, Open::CreateNew)), ctx),
            ("list", _) => say(ctx.disk().list(rest)?.join(" "), ctx),
            (_, child) => ctx.send(child.unwrap().addr(), Do(rest.to_owned())),
        }
        Ok(())
    }
}

impl Service for Puppet {
    type Config = Puppet;
    type Heard = Heard;
    /// Whether it is time for the next step.
    type Timer = bool;

    fn supervision(config: &Puppet) -> Option<Supervision> {
        Some(config.0)
    }

    fn boot(config: &Arc<Puppet>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer(true, Duration::from_secs(1));
        Ok(Puppet::clone(config))
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Do(Do(command)) => self.obey(&command, ctx)?,
            Heard::Ended(Ended { path, why, restarts }) => say(format!("saw {path} {why} {restarts}"), ctx),
            Heard::Stopping(_) if ctx.myself().path().ends_with("slow") => {}
            Heard::Stopping(_) => ctx.exit(),
            Heard::Ping(ask) => ask.call.reply((), ctx),
            Heard::Pong(answer) => say(answer.answer.is_some(), ctx),
        }
        Ok(())
    }

    fn wake(&mut self, is_step: bool, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if !is_step {
            say("rings", ctx);
        } else if let Some(step) = self.1.pop() {
            ctx.set_timer(true, Duration::from_secs(1));
            step.split(", ").try_for_each(|command| self.obey(command, ctx))?;
        }
        Ok(())
    }
}

fn world(rules: Supervision, script: &'static str, seed: u64) -> World {
    world_with(rules, script, seed, Vec::new())
}

fn world_with(rules: Supervision, script: &'static str, seed: u64, faults: Vec<FaultSpec>) -> World {
    let mut plan = Plan::default();
    plan.nodes.push(NodePlan { name: "n".to_owned(), role: "n", kind: RoleKind::System });
    for steps in [script.rsplit("; ").collect(), Vec::new()] {
        let blueprint = family::blueprint::<Puppet>(Arc::new(Puppet(rules, steps)), Default::default());
        plan.processes.push(ProcessPlan { name: "p".to_owned(), node: NodeId(0), blueprint });
    }
    let settings =
        Settings { expected_panic: Some("expected".to_owned()), codec_sample: 1, faults, ..Settings::default() };
    World::new(Arc::new(plan), &settings, seed)
}

/// A seed for each size of the first process's batches; `None` is an event for each job.
fn seeds() -> BTreeMap<Option<u64>, u64> {
    let batch = |seed| {
        let (mut world, mut facts) = (world(ONE, "", seed), Vec::new());
        world.run_until(Time(900_000_000));
        world.take_facts(&mut facts);
        let batched = facts.iter().find(|seen| seen.process == ProcessId(0) && seen.mark.kind == "actor.batched");
        batched.and_then(|seen| seen.mark.number("jobs"))
    };
    (0..64).map(|seed| (batch(seed), seed)).collect()
}

/// What happens after the first step, which must not depend on the batches.
fn run(rules: Supervision, script: &'static str) -> String {
    let mut runs = seeds().into_iter().map(|(batch, seed)| (batch, run_seed(rules, script, seed)));
    let (_, first) = runs.next().unwrap();
    for (batch, said) in runs {
        assert_eq!(said, first, "with batches of {batch:?}");
    }
    first
}

/// What happens after the first step, until the process ends. A copy of the world must do the same.
fn run_seed(rules: Supervision, script: &'static str, seed: u64) -> String {
    let mut world = world(rules, script, seed);
    world.run_until(Time(1_900_000_000));
    world.take_facts(&mut Vec::new());
    let [facts, copied] = [world.clone(), world].map(|mut world| {
        let mut facts = Vec::new();
        world.run_until(Time(20_000_000_000));
        world.take_facts(&mut facts);
        facts
    });
    assert_eq!(facts, copied);
    let said = facts.iter().map(|seen| &seen.mark).take_while(|fact| fact.kind != "system.boot").filter_map(|fact| {
        let kind = fact.kind.strip_prefix("actor.").filter(|kind| ["started", "mailbox_full"].contains(kind));
        let what = fact.text("why").or(fact.text("decision")).or(kind)?;
        Some(format!("{} {what}", fact.text("path").or(fact.text("actor")).unwrap_or("/")))
    });
    said.collect::<Vec<_>>().join(", ")
}

const ONE: Supervision = Supervision::restart(Restart::One);

#[test]
fn the_seed_chooses_between_an_event_for_each_job_and_batches() {
    let script = format!("spawn a; {}", ["a: say x"; 600].join(", ")).leak();
    let events = |seed| {
        let mut world = world(ONE, script, seed);
        world.run_until(Time(1_900_000_000));
        let before = world.events();
        world.run_until(Time(2_900_000_000));
        world.events() - before
    };
    let events: Vec<_> = seeds().into_iter().map(|(batch, seed)| (batch, events(seed))).collect();
    // Two events are the timers of the root and its child, and a batch follows each. Every other event does a job first.
    assert_eq!(events, [(None, 602), (Some(1), 302), (Some(4), 121), (Some(256), 3)]);
    assert_eq!(run(ONE, script), ["/a x"; 600].join(", "));
}

#[test]
fn endless_mail_does_not_stop_time() {
    let rules = Supervision { stop_within: Duration::from_millis(5), ..ONE };
    assert_eq!(run(rules, "spawn slow; slow: spin, stop slow"), "/slow killed");
}

#[test]
fn each_strategy_restarts_its_children_in_order() {
    for (restart, expected) in [
        (Restart::Never, "give_up"),
        (Restart::One, "restart_one, /b started"),
        (Restart::Later, "restart_later, /c ended with a sibling, /b started, /c started"),
        (
            Restart::All,
            "restart_all, /c ended with a sibling, /a ended with a sibling, /a started, /b started, /c started",
        ),
    ] {
        let said = run(Supervision::restart(restart), "spawn a, spawn b, spawn c, b: spawn x; b: fail");
        assert_eq!(said, format!("/b/x ended with its parent, /b failed: told to, /b {expected}"));
    }
}

#[test]
fn restarts_are_counted_within_their_time_and_then_escalate() {
    let (once, script) = (Supervision { times: 1, ..ONE }, "spawn a, a: fail; a: fail");
    assert_eq!(run(once, script), "/a failed: told to, /a escalate, / no restarts left for /a: told to");
    assert_eq!(run(Supervision { then: Beyond::GiveUp, ..once }, script), "/a failed: told to, /a give_up");
    assert!(run(Supervision { within: Duration::from_millis(900), ..once }, script).ends_with("/a started"));
    assert!(run(once, "spawn a, a: spawn x, a: x: fail; a: x: fail").ends_with("/a restart_one, /a started"));
}

#[test]
fn a_restart_keeps_mail_and_watchers_and_ends_timers() {
    assert_eq!(
        run(ONE, "spawn a, watch a; a: timer, a: panic expected, a: say 1, a: say 2; a: timer; stop a"),
        "/a failed: panic: expected, /a restart_one, / saw /a failed: panic: expected true, /a started, /a 1, /a 2, /a rings, \
         /a stopped, / saw /a stopped false"
    );
}

#[test]
fn any_other_panic_is_a_finding() {
    for seed in seeds().into_values() {
        let panic = std::panic::catch_unwind(|| run_seed(ONE, "spawn a; a: panic a surprise", seed)).unwrap_err();
        assert_eq!(panic.downcast_ref::<String>().unwrap(), "a surprise");
    }
}

#[test]
fn a_stop_comes_after_the_mail_and_takes_children_first_within_its_time() {
    assert_eq!(run(ONE, "spawn a, a: spawn x; a: x: say last, stop a"), "/a/x last, /a/x stopped, /a stopped");
    assert_eq!(
        run(ONE, "spawn a, a: spawn slow; stop a; spawn a"),
        "/ Taken, /a/slow ended with its parent, /a killed"
    );
    assert_eq!(run(ONE, "spawn a; a: fail, stop a"), "/a failed: told to, /a give_up");
}

#[test]
fn children_and_mailboxes_have_limits() {
    let rules = Supervision { children: 1, mailbox: 1, ..ONE };
    let script = "spawn a; spawn a, spawn b, a: say 1, a: say 2; a: say 3";
    assert_eq!(run(rules, script), "/ Taken, / Full, /a mailbox_full, /a 1, /a 3");
}

#[test]
fn a_child_has_a_directory_of_its_own_and_its_files_are_closed_for_it() {
    let script =
        "spawn a, spawn b, spawn c, a: create f, a: fail; b: create f, a: create f, a: create ../g; list, list a";
    assert_eq!(run(ONE, script), "/b Ok(File(2)), /a Err(Exists), /a Err(Invalid), / a b, / f");
}

#[test]
fn a_name_may_be_any_text_and_each_has_a_directory_of_its_own() {
    let names = ["..", "A", "a", "a/b", "a%2fb", "Zoë", &"x".repeat(300)];
    let said = run(ONE, format!("say 0; {}", names.map(|name| format!("route {name} create f")).join(", ")).leak());
    assert_eq!((said.matches(" Ok(File(").count(), said.matches("Err").count()), (names.len(), 0), "{said}");
}

#[test]
fn more_children_have_a_log_than_a_process_has_files() {
    let script = format!("say 0; {}", Vec::from_iter((0..300).map(|child| format!("route {child} log"))).join(", "));
    let said = run(ONE, script.leak());
    assert_eq!((said.matches(" logs").count(), said.matches("failed").count()), (300, 0), "{said}");
}

#[test]
fn mail_for_a_child_that_is_stopping_goes_to_its_successor() {
    assert_eq!(run(ONE, "spawn a; a: say 1, stop a, route a say 2"), "/a 1, /a stopped, /a started, /a 2");
}

#[test]
fn a_halt_restarts_the_other_actors_of_its_node() {
    let (mut world, mut facts) = (world(ONE, "fail", 0), Vec::new());
    world.run_until(Time(1_900_000_000));
    world.take_facts(&mut facts);
    let exits = facts.iter().filter(|seen| seen.mark.kind == "system.exit");
    let reasons = BTreeMap::from_iter(exits.map(|seen| (seen.process.0, seen.mark.text("reason").unwrap())));
    assert_eq!(reasons, BTreeMap::from([(0, "halt"), (1, "node")]));
}

#[test]
fn a_crash_that_follows_a_fact_hits_the_child_that_has_stated_it() {
    let mut crash = FaultKind::ChildCrash.usual(vec![NodeId(0)]);
    let SlotKind::Fault(fault) = &mut crash.kind else { unreachable!() };
    (fault.after, crash.every, crash.limit) = (Some("test.says".into()), Span::millis(1, 2), 1);
    for seed in 0..20 {
        let mut world = world_with(ONE, "spawn a, spawn b, spawn c, spawn d; c: say 1", seed, vec![crash.clone()]);
        let mut facts = Vec::new();
        world.run_until(Time(10_000_000_000));
        world.take_facts(&mut facts);
        let ended = facts.iter().filter(|seen| seen.mark.kind == "actor.ended");
        assert_eq!(Vec::from_iter(ended.map(|seen| seen.mark.text("path"))), [Some("/c")], "seed {seed}");
    }
}

#[test]
fn an_answer_from_another_process_finds_the_child() {
    assert_eq!(run(ONE, "spawn a, a: spawn x; a: x: ping"), "/a/x true");
}

#[test]
fn random_numbers_depend_on_the_path_and_the_incarnation_alone() {
    for seed in seeds().into_values() {
        let alone = run_seed(ONE, "spawn a; a: draw", seed);
        assert_eq!(alone, run_seed(ONE, "spawn b, b: draw, draw, spawn a; a: draw", seed));
        assert!(!run_seed(ONE, "spawn a, stop a; spawn a, a: draw", seed).ends_with(&alone));
    }
}

#[test]
fn many_children_keep_their_own_timers() {
    let each =
        |command: &str| (0..500).map(|child| command.replace('N', &child.to_string())).collect::<Vec<_>>().join(", ");
    assert_eq!(run(ONE, format!("{}; {}", each("spawn N"), each("N: timer")).leak()), each("/N rings"));
}
