//! A failure shrinks to the steps that it needs, and reads as a story.

// A helper that panics fails its test.
#![allow(clippy::unwrap_used)]

use component::oracle::Violation;
use component::{Call, Client, Ctx, Driver, Oracle, Request, Service, To, oracle};
use contract::{Duration, Halt, Observed};
use explain::{Report, Story};
use log::Log;
use oracles::convergence::Convergence;
use runner::{Registry, Scenario};
use scenario::run::Keep;
use search::shrink;
use search::shrink::{Options, Shrunk};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
struct Add {
    key: u64,
}
component::request!(Add => u64 = "story.add/1");

component::config! {
    struct CounterConfig {
        is_wrong: bool = flag(false, "whether key 7 resets the count of key 3"),
        counters: usize = nodes_of("counter"),
    }
}

component::facts! {
    enum Fact {
        Counted { key: u64, count: u64 } = "story.counted",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Rest,
}

#[derive(Clone, Debug)]
struct Counter {
    is_wrong: bool,
    log: Log<u64>,
    counts: BTreeMap<u64, u64>,
    is_busy: bool,
}

impl Service for Counter {
    type Config = CounterConfig;
    type Heard = Request<Add>;
    type Timer = Timer;

    fn boot(config: &Arc<CounterConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert_eq!(config.counters, 1);
        let mut counts = BTreeMap::new();
        let log = Log::open("counter", ctx, |key| *counts.entry(key).or_default() += 1)?;
        Ok(Counter { is_wrong: config.is_wrong, log, counts, is_busy: false })
    }

    fn hear(&mut self, ask: Request<Add>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let key = ask.question.key;
        self.log.append(&key, ctx)?;
        if key == 7 && self.is_wrong {
            self.counts.remove(&3);
        }
        let count = *self.counts.entry(key).and_modify(|count| *count += 1).or_insert(1);
        self.is_busy = true;
        ctx.set_timer(Timer::Rest, Duration::from_millis(1));
        ctx.emit(Fact::Counted { key, count });
        ask.call.reply(count, ctx);
        Ok(())
    }

    fn wake(&mut self, Timer::Rest: Timer, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.is_busy = false;
        Ok(())
    }
}

component::config! {
    struct AdderConfig {
        counter: To<Add> = at("counter", "main"),
    }
}

#[derive(Clone, Debug)]
struct Adder(To<Add>);

impl Client for Adder {
    type Config = AdderConfig;
    type Question = Add;

    fn new(config: &AdderConfig) -> Self {
        Adder(config.counter)
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Add>, Add) {
        (self.0, Add { key: ctx.random_below(10) })
    }
}

#[derive(Clone, Debug, Default)]
struct Grows(BTreeMap<u64, u64>);

impl Oracle for Grows {
    type Fact = Fact;
    const NAME: &'static str = "grows";
    const ABOUT: &'static str = "each count only grows";
    const INVARIANTS: &'static [&'static str] = &["G1"];

    fn see(&mut self, Fact::Counted { key, count }: Fact, _: &Observed) -> Result<(), Violation> {
        match self.0.insert(key, count) {
            Some(before) if before >= count => Err(Self::broken("G1", "a count does not grow", format!("key {key}"))),
            _ => Ok(()),
        }
    }
}

/// Replies after a delay. It forgets to for key 7, and polls all the time.
#[derive(Clone, Debug)]
struct Delayer(BTreeMap<u64, Call<Add>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Delay {
    Poll,
    Reply { key: u64 },
}

impl Service for Delayer {
    type Config = ();
    type Heard = Request<Add>;
    type Timer = Delay;

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer(Delay::Poll, Duration::ZERO);
        Ok(Delayer(BTreeMap::new()))
    }

    fn hear(&mut self, ask: Request<Add>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.0.insert(ask.question.key, ask.call).is_none() {
            ctx.set_timer(Delay::Reply { key: ask.question.key }, Duration::from_millis(1));
        }
        Ok(())
    }

    fn wake(&mut self, timer: Delay, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Delay::Poll => ctx.set_timer(Delay::Poll, Duration::from_millis(100)),
            Delay::Reply { key: 7 } => {}
            Delay::Reply { key } => {
                self.0.remove(&key).unwrap().reply(1, ctx);
                ctx.emit(Fact::Counted { key, count: 1 });
            }
        }
        Ok(())
    }
}

/// Waits until key 7 is counted.
#[derive(Clone, Debug, Default)]
struct AwaitsSeven(bool);

impl Oracle for AwaitsSeven {
    type Fact = Fact;
    const NAME: &'static str = "seven";
    const ABOUT: &'static str = "key 7 is counted in the end";
    const INVARIANTS: &'static [&'static str] = &[];

    fn see(&mut self, Fact::Counted { key, .. }: Fact, _: &Observed) -> Result<(), Violation> {
        self.0 |= key == 7;
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        (!self.0).then(|| "key 7 is not counted".to_owned())
    }
}

mod delaying {
    use super::{Adder, Delayer, Driver};

    component::roles! {
        system "counter": "replies late" { "main" => Delayer }
        client "adder": "adds" { "main" => Driver<Adder> }
    }
}

#[test]
fn a_stall_shows_the_timer_that_did_nothing_for_the_awaited_key() {
    let registry = Registry::of(delaying::roles(), [oracle::<AwaitsSeven>()]);
    let text = adding(&[1, 2, 7, 3, 4, 5, 6], "").replace("knobs.counter.is_wrong = true", "");
    let scenario = Scenario::parse("a.toml", &text, &registry).unwrap_or_else(|it| panic!("{}", it.render(false)));
    let drawn = scenario.draw(1, Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(&scenario, &registry, &drawn);
    let screen = Story::new(&report, &scenario, &registry, &drawn).screen(&report);
    let idle = screen.iter().position(|line| line.contains("wakes for timer Reply { key: 7 }"));
    assert_eq!(idle.map(|line| screen[line + 1].trim()), Some("> nothing"), "{screen:#?}");
}

/// An actor whose types resemble the framework's, and whose requests are never answered.
mod lookalike {
    use super::{Add, AdderConfig, Arc, Ctx, Delayer, Duration, Halt, Log, Service, To};
    use contract::calls::Retry;

    #[derive(Clone, Debug)]
    struct Time(u64);

    #[derive(Clone, Debug)]
    struct Impatient {
        counter: To<Add>,
        own: Time,
        ours: contract::Time,
        log: Log<u64>,
    }

    const SECOND: Duration = Duration::from_secs(1);
    const RETRY: Retry = Retry { first: Duration::from_millis(600), longest: SECOND, deadline: Some(SECOND) };

    impl Service for Impatient {
        type Config = AdderConfig;
        type Heard = component::Reply<Add>;
        type Timer = ();

        fn boot(config: &Arc<AdderConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
            ctx.request(config.counter, Add { key: 7 }, RETRY);
            let log = Log::open("log", ctx, |_| {})?;
            Ok(Impatient { counter: config.counter, own: Time(5), ours: contract::Time::ZERO, log })
        }

        fn hear(&mut self, _: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
            assert_eq!(self.own.0, 5, "the story ends at the second deadline");
            self.own.0 += 1;
            self.ours = self.ours + SECOND;
            self.log.append(&0, ctx)?;
            self.log.cut_before(2, &mut ctx.disk())?;
            ctx.request(self.counter, Add { key: 7 }, RETRY);
            Ok(())
        }
    }

    component::roles! {
        system "counter": "never replies" { "main" => Delayer }
        client "adder": "asks again" { "main" => Impatient }
    }
}

fn with_lookalike() -> (Scenario, Registry) {
    let registry = Registry::of(lookalike::roles(), [oracle::<AwaitsSeven>()]);
    let text = text("", "").replace("knobs.counter.is_wrong = true", "");
    let scenario = Scenario::parse("a.toml", &text, &registry).unwrap_or_else(|it| panic!("{}", it.render(false)));
    (scenario, registry)
}

#[test]
fn a_view_has_the_open_requests_apart_from_the_state() {
    let (scenario, registry) = with_lookalike();
    let mut engine = scenario.checked_engine(&registry, &scenario.draw(1, 1, false).unwrap());
    engine.run_to(contract::Time(500_000_000));
    let adder = engine.world().cell(contract::ProcessId(1)).unwrap();
    let view = adder.view(contract::report::Style::Pretty);
    assert!(view.requests.concat().contains("key: 7") && !view.state.contains("key: 7"), "{view:?}");
}

fn story_of_the_lookalike() -> String {
    let (scenario, registry) = with_lookalike();
    let drawn = scenario.draw(1, Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(&scenario, &registry, &drawn);
    Story::new(&report, &scenario, &registry, &drawn).lines(&report).join("\n")
}

#[test]
fn a_deadline_is_told_as_one_even_if_its_handler_asks_again_or_panics() {
    let story = story_of_the_lookalike();
    assert_eq!(story.matches("adder-0 gives a request up at its deadline").count(), 2, "{story}");
}

#[test]
fn only_the_types_of_the_framework_are_rewritten_or_hidden() {
    let story = story_of_the_lookalike();
    assert!(story.contains("~ own: Time(5) -> Time(6)") && story.contains("~ ours: 0.000000s -> 1.000000s"), "{story}");
    let of_log: Vec<&str> = story.lines().map(str::trim).filter(|line| line.starts_with("~ log")).collect();
    assert!(of_log == ["~ log.start: 1 -> 2"] && story.is_ascii(), "{story}");
}

component::roles! {
    system "counter": "counts" { "main" => Counter }
    client "adder": "adds" { "main" => Driver<Adder> }
}

fn registry() -> Registry {
    Registry::of(roles(), [oracle::<Grows>(), oracle::<Convergence>()])
}

fn text(head: &str, rest: &str) -> String {
    let fixed = "nodes = { counter = 1 }\nknobs.counter.is_wrong = true\nlimits.requests = 200";
    format!("title = \"t\"\n{fixed}\n{head}\n[[workload]]\nname = \"adder\"\n{rest}")
}

#[track_caller]
fn parse(text: &str) -> Scenario {
    Scenario::parse("a.toml", text, &registry()).unwrap_or_else(|it| panic!("{}", it.render(false)))
}

fn shrunk() -> Shrunk {
    let options = Options { effort: 0, ..Options::new(None, 1) };
    shrink::shrink(&parse(&text("", "")), &registry(), 1, &options, &mut |_| {}).unwrap()
}

fn told(scenario: &Scenario) -> (Report, Story) {
    let drawn = scenario.draw(scenario.seed.unwrap_or(1), Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(scenario, &registry(), &drawn);
    let story = Story::new(&report, scenario, &registry(), &drawn);
    (report, story)
}

/// A file whose client adds these keys, one every 100 ms.
fn adding(keys: &[u64], rest: &str) -> String {
    let step = |(key, nth)| format!("{{ node = \"adder-0\", at = \"{nth}00ms\", draws = [{key}] }},");
    text(&format!("steps = [{}]", keys.iter().zip(1..).map(step).collect::<String>()), rest)
}

#[test]
fn requests_are_removed_from_the_middle_and_the_rest_is_listed_in_words() {
    let shrunk = shrunk();
    let comments: Vec<&str> = shrunk.text.lines().filter_map(|line| line.strip_prefix("    # ")).collect();
    assert_eq!(comments, ["Add { key: 3 }", "Add { key: 7 }", "Add { key: 3 }"], "{}", shrunk.text);
    assert!(shrunk.minimal && shrunk.before.operations > 10 && shrunk.after.events < shrunk.before.events);
    let fixed = parse(&shrunk.text.replace("is_wrong = true", "is_wrong = false"));
    assert!(!fixed.run(&registry(), 1, Keep::LITTLE).unwrap().verdict.failed());
}

#[test]
fn the_recorded_steps_give_the_same_run() {
    let scenario = parse(&text("", "[[fault]]\nkind = \"loss\"").replace("= true", "= false"));
    for seed in 0..20 {
        let mut engine = scenario.checked_engine(&registry(), &scenario.draw(seed, 1, false).unwrap());
        engine.world_mut().record_steps();
        engine.run_out();
        let mut listed = scenario.clone();
        listed.set_steps(Some(engine.world().taken_steps()));
        assert_eq!(listed.steps().unwrap().len(), 200);
        let fingerprint = |it: &Scenario| it.run(&registry(), seed, Keep::LITTLE).unwrap().verdict.fingerprint;
        assert_eq!([fingerprint(&listed), fingerprint(&scenario)], [Some(engine.world().fingerprint()); 2], "{seed}");
    }
}

#[test]
fn a_wrong_step_is_refused_with_a_remedy() {
    let error = |steps: &str| {
        let text = text(&format!("steps = [{steps}]"), "");
        Scenario::parse("a.toml", &text, &registry()).err().unwrap().render(false)
    };
    assert!(error("{ node = \"ader-0\" }").contains("did you mean `adder-0`?"));
    assert!(error("{ id = 1 }").contains("`node` is missing"));
    assert!(error("{ node = \"adder-0\", draws = [-1] }").contains("whole numbers from 0"));
    assert!(error("{ node = \"adder-0\", id = 4 }, { node = \"adder-0\", id = 4 }").contains("write at least 5"));
}

#[test]
fn the_story_has_who_heard_what_the_changes_and_the_line() {
    let (report, story) = told(&parse(&adding(&[3, 7, 3], "")));
    let screen = story.screen(&report).join("\n");
    for part in [
        "counter-0 hears from adder-0: Add { key: 7 }",
        "~ counts[7]: none -> 1; counts[3]: 1 -> none; is_busy: false -> true",
        "sends to adder-0: 1 (reply to story.add)",
        "sets timer Rest",
        "counter-0 wakes for timer Rest",
    ] {
        assert!(screen.contains(part), "no `{part}` in\n{screen}");
    }
    assert_eq!(screen.matches("adder-0: 1 (reply").count(), 3, "the last reply arrives after the violation:\n{screen}");
    let line = |code: &str| 1 + include_str!("story.rs").lines().position(|line| line.contains(code)).unwrap();
    assert!(screen.contains(&format!("story.rs:{}", line("self.log.append(&key, ctx)"))), "{screen}");
    let wake = screen.lines().find(|it| it.contains("wakes for")).unwrap();
    let place = format!("story.rs:{}", line("fn wake(&mut self, Timer::Rest"));
    assert!(wake.ends_with(&place), "a handler without effects has a line too: {wake}");
    assert!(!screen.contains("salt") && !screen.contains("Asked"), "{screen}");
}

#[test]
fn a_long_story_fits_one_screen_and_keeps_the_step_that_wrote_the_value() {
    let others = [0, 1, 2, 4, 5, 6, 8, 9].repeat(4);
    let (report, story) = told(&parse(&adding(&[&[3, 7], &others[..], &[3]].concat(), "")));
    let screen = story.screen(&report);
    assert!(screen.len() <= 44 && screen.iter().all(|line| line.chars().count() <= 120), "{screen:#?}");
    assert!(screen[0].starts_with("The 12 most relevant of 7"), "{}", screen[0]);
    assert!(screen.iter().any(|line| line.contains("counts[3]: 1 -> none")), "{screen:#?}");
}

#[test]
fn a_power_loss_has_its_true_time_and_a_sound_recovery_forgets_nothing() {
    let mut cut_short = 0;
    // Only the first request comes before the fault's deadline, and one key in 24 hits its append.
    for key in 0..96 {
        let fault = format!("[[fault]]\nkind = \"power_loss\"\nat = \"10ms\"\nlasts = \"10ms\"\nkey = {key}");
        let (report, story) = told(&parse(&adding(&[3, 3, 3, 3, 7, 3], &fault)));
        let lines = story.lines(&report);
        let Some(cut) = lines.iter().position(|line| line.contains("! cut off by the crash: append")) else { continue };
        cut_short += 1;
        let kill = lines.iter().find(|line| line.contains("is killed by power_loss")).unwrap();
        let time = kill.split_whitespace().nth(1).unwrap().trim_end_matches('s');
        assert!(report.faults[0].did.contains(&format!(", at {time} s, ended")), "{time}: {:?}", report.faults);
        let restart = cut + lines[cut..].iter().position(|line| line.contains("restarts")).unwrap();
        assert!(!lines[restart + 1].contains("~ counts"), "{lines:#?}");
    }
    assert!(cut_short > 0);
}

#[test]
fn a_sound_build_names_the_first_event_that_differs() {
    let file = adding(&[3, 1, 7, 2, 3], "");
    let (report, mut story) = told(&parse(&file));
    let against = |text: &str| {
        let scenario = parse(text);
        story.transcript(&report).divergence(&scenario, &registry(), &scenario.draw(1, 1, false).unwrap())
    };
    assert_eq!(against(&file), None);
    let divergence = against(&file.replace("= true", "= false")).unwrap();
    assert_eq!((&*divergence.failing, &*divergence.other), ("counts[3]: 1 -> none", "no such change"));
    let event = divergence.event;
    story.compared(&report, "v1", Some(divergence));
    assert!(story.screen(&report).contains(&format!("Event {event} is the first that differs from v1:")));
    assert_eq!(story.json(&report)["ranked"][0], event);
}
