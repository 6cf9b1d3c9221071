//! Mistakes that must not pass in silence, and a shrunk stall that must not blame correct code.

use search::shrink::{Options, shrink};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use stormproof::actor::{Ctx, Duration, Halt, Reply, Request, Retry, Service, To, config, facts, request, roles};
use stormproof::oracle::{Observed, Oracle, Violation, oracle};
use stormproof::testing::{Registry, Scenario};
use stormproof::workload::{Client, Driver};

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Ping;
request!(Ping => () = "echo.ping/1");

facts! {
    enum Fact {
        Heard = "echo.heard",
    }
}

config! {
    struct Config {
        habit: String = text("", "what is special about it"),
        one: To<Ping> = at("echo", "one"),
        two: To<Ping> = at("echo", "two"),
    }
}

#[derive(Clone, Debug)]
struct Echo {
    is_mute: bool,
}

impl Service for Echo {
    type Config = Config;
    type Heard = Request<Ping>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        // Only a run with ten times `limits.liveness` lasts that long.
        ctx.set_timer((), Duration::from_secs(100));
        Ok(Echo { is_mute: config.habit == "mute" })
    }

    fn hear(&mut self, request: Request<Ping>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.emit(Fact::Heard);
        if !self.is_mute {
            request.call.reply((), ctx);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        #[expect(clippy::disallowed_methods, reason = "the long run must outlast the time of the search")]
        std::thread::sleep(Duration::from_millis(1));
        ctx.set_timer((), Duration::from_millis(5));
        Ok(())
    }
}

/// Sends one id twice.
#[derive(Clone, Debug)]
struct Repeater;

impl Service for Repeater {
    type Config = Config;
    type Heard = Reply<Ping>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let retry = Retry { first: Duration::from_secs(1), longest: Duration::from_secs(1), deadline: None };
        ctx.request_with_id(7, config.one, Ping, retry);
        if config.habit == "fails over" {
            ctx.forget::<Ping>(7);
        }
        ctx.request_with_id(7, if config.habit == "repeats" { config.one } else { config.two }, Ping, retry);
        Ok(Repeater)
    }

    fn hear(&mut self, _: Reply<Ping>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

#[derive(Clone, Debug)]
struct Pinger(To<Ping>);

impl Client for Pinger {
    type Config = Config;
    type Question = Ping;

    fn new(config: &Config) -> Self {
        Pinger(config.one)
    }

    fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Ping>, Ping) {
        (self.0, Ping)
    }
}

roles! {
    system "echo": "replies" { "one" => Echo, "two" => Echo }
    system "repeater": "sends one id twice" { "main" => Repeater }
    client "pinger": "sends requests" { "main" => Driver<Pinger> }
}

#[derive(Clone, Debug, Default)]
struct Hearing;

impl Oracle for Hearing {
    type Fact = Fact;
    const NAME: &'static str = "hearing";
    const ABOUT: &'static str = "accepts everything";
    const INVARIANTS: &'static [&'static str] = &[Violation::MARKS];

    fn see(&mut self, _: Fact, _: &Observed) -> Result<(), Violation> {
        Ok(())
    }
}

fn scenario(keys: &str, registry: &Registry) -> Scenario {
    let head = "title = 'echo'\nworkload = [{ name = 'pinger', count = 3 }]
        limits = { requests = 12, safety = '10s', liveness = '20s' }";
    Scenario::parse("echo.toml", &format!("{head}\n{keys}"), registry).unwrap()
}

fn verdict(keys: &str, registry: &Registry) -> scenario::Verdict {
    scenario(keys, registry).run(registry, 0, scenario::run::Keep::LITTLE).unwrap().verdict
}

#[test]
fn an_id_that_is_open_to_another_receiver_is_refused() {
    let registry = Registry::of(roles(), []);
    let with =
        |habit| verdict(&format!("nodes = {{ echo = 1, repeater = 1 }}\nknobs.repeater.habit = '{habit}'"), &registry);
    let said = with("fans out").lines().join("\n");
    assert!(said.contains("still open to another receiver") && said.contains("mistakes.rs"), "{said}");
    assert!(!with("fails over").failed() && !with("repeats").failed());
}

#[test]
fn leaving_out_an_own_oracle_is_inconclusive_unless_it_is_not_required() {
    let registry = Registry::of(roles(), [oracle::<Hearing>()]);
    let gaps =
        |names, registry| verdict(&format!("nodes.echo = 1\nexpect.oracles = {names}"), registry).tested.setup_gaps();
    assert!(gaps("['convergence']", &registry).concat().contains("add \"hearing\" to `expect.oracles`"));
    assert_eq!(gaps("['convergence', 'hearing']", &registry), [""; 0]);
    assert_eq!(gaps("['convergence']", &Registry { required: Vec::new(), ..registry.clone() }), [""; 0]);
}

#[test]
fn a_stall_that_cannot_be_confirmed_in_time_is_not_shrunk() {
    let registry = Registry::of(roles(), []);
    let mute = scenario("nodes.echo = 1\nknobs.echo.habit = 'mute'", &registry);
    let shrunk = shrink(&mute, &registry, 0, &Options::new(Some(Duration::from_secs(2)), 1), &mut |_| {}).unwrap();
    assert!(shrunk.stall.is_some_and(|stall| stall.starts_with("Stuck or slow")));
    assert_eq!(shrunk.scenario.node_names(), mute.node_names());
}
