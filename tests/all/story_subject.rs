//! A story follows its subject through actors, however short its id is and whatever they call it.

// A helper that panics fails its test.
#![allow(clippy::unwrap_used)]

use component::oracle::Violation;
use component::{Client, Ctx, Driver, Oracle, Request, Service, To, oracle};
use contract::{Duration, Halt, Observed, Value};
use explain::{Report, Story};
use log::Log;
use runner::{Registry, Scenario};
use scenario::run::Keep;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The job whose ticket the printer loses.
const LOST: u64 = 1;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Submit {
    work: u64,
    copies: u64,
}
component::request!(Submit => () = "subject.submit/1");

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Print {
    ticket: u64,
    is_jammed: bool,
}
component::request!(Print => () = "subject.print/1");

/// An entry needs no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
struct Issued {
    to: u64,
    number: u64,
}

component::facts! {
    enum Fact {
        Accepted { job: u64, ticket: u64 } = "subject.accepted",
        Printed { ticket: u64 } = "subject.printed",
    }
}

component::config! {
    struct Config {
        desk: To<Submit> = at("desk", "main"),
        printer: To<Print> = at("printer", "main"),
    }
}

component::hears! {
    enum Heard {
        Submit(Request<Submit>),
        Queued(component::Reply<Print>),
    }
}

/// Gives each job a ticket, which is all that the printer hears of it.
#[derive(Clone)]
struct Desk {
    printer: To<Print>,
    log: Log<Issued>,
    tickets: u64,
}

impl std::fmt::Debug for Desk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Desk").field("tickets", &self.tickets).finish_non_exhaustive()
    }
}

impl Service for Desk {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Desk { printer: config.printer, log: Log::open("desk.log", ctx, |_| {})?, tickets: 0 })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let request = match heard {
            Heard::Submit(request) => request,
            Heard::Queued(reply) => {
                assert!(reply.body().is_some(), "no message is lost");
                return Ok(());
            }
        };
        self.tickets += 1;
        let (job, ticket) = (request.question.work, self.tickets);
        self.log.append(&Issued { to: job, number: ticket }, ctx)?;
        ctx.emit(Fact::Accepted { job, ticket });
        ctx.request(self.printer, Print { ticket, is_jammed: job == LOST }, component::once(Duration::from_secs(1)));
        request.call.reply((), ctx);
        Ok(())
    }
}

/// Prints in two stages.
#[derive(Clone, Debug)]
struct Printer(BTreeMap<u64, bool>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Feed(u64),
    Eject(u64),
}

impl Service for Printer {
    type Config = ();
    type Heard = Request<Print>;
    type Timer = Stage;

    fn boot(_: &Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Printer(BTreeMap::new()))
    }

    fn hear(&mut self, request: Request<Print>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.insert(request.question.ticket, request.question.is_jammed);
        ctx.set_timer(Stage::Feed(request.question.ticket), Duration::from_millis(50));
        request.call.reply((), ctx);
        Ok(())
    }

    fn wake(&mut self, stage: Stage, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match stage {
            Stage::Feed(ticket) => {
                // The step of the lost job looks like all others.
                let next = if self.0.remove(&ticket).unwrap() { ticket - 1 } else { ticket };
                ctx.set_timer(Stage::Eject(next), Duration::from_millis(10));
            }
            Stage::Eject(ticket) => ctx.emit(Fact::Printed { ticket }),
        }
        Ok(())
    }
}

#[derive(Clone, Debug)]
struct User(To<Submit>);

impl Client for User {
    type Config = Config;
    type Question = Submit;

    fn new(config: &Config) -> Self {
        User(config.desk)
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Submit>, Submit) {
        (self.0, Submit { work: ctx.random_below(100), copies: 1 })
    }
}

component::roles! {
    system "desk": "issues tickets" { "main" => Desk }
    system "printer": "prints" { "main" => Printer }
    client "user": "submits jobs" { "main" => Driver<User> }
}

/// Waits until each job is printed. It names the job either as a value or in its sentence.
#[derive(Clone, Debug, Default)]
struct Prints<const HAS_VALUE: bool> {
    jobs: BTreeMap<u64, u64>,
    printed: BTreeSet<u64>,
}

impl<const HAS_VALUE: bool> Prints<HAS_VALUE> {
    fn missing(&self) -> Option<u64> {
        self.jobs.iter().find(|(ticket, _)| !self.printed.contains(ticket)).map(|(_, job)| *job)
    }
}

impl<const HAS_VALUE: bool> Oracle for Prints<HAS_VALUE> {
    type Fact = Fact;
    const NAME: &'static str = "prints";
    const ABOUT: &'static str = "each job is printed";
    const INVARIANTS: &'static [&'static str] = &[];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Accepted { job, ticket } => _ = self.jobs.insert(ticket, job),
            Fact::Printed { ticket } => _ = self.printed.insert(ticket),
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let job = self.missing()?;
        Some(if HAS_VALUE { "of 20 jobs, some are missing".to_owned() } else { format!("job {job} is missing") })
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        Some(("job", self.missing().filter(|_| HAS_VALUE)?.into()))
    }
}

/// The story of twenty jobs, of which the lost one gets ticket 9. Another job has the number 9, and ticket 1.
fn story<const HAS_VALUE: bool>() -> Vec<String> {
    let registry = Registry::of(roles(), [oracle::<Prints<HAS_VALUE>>()]);
    let jobs = (9..17).chain([LOST]).chain(20..31);
    let step = |(job, nth)| format!("{{ node = \"user-0\", at = \"{nth}00ms\", draws = [{job}] }},");
    let text = format!(
        "title = 't'\nnodes = {{ desk = 1, printer = 1 }}\nworkload = [{{ name = 'user' }}]
        limits = {{ requests = 20, safety = '3s', liveness = '1s' }}\nsteps = [{}]",
        jobs.zip(1..).map(step).collect::<String>()
    );
    let scenario = Scenario::parse("a.toml", &text, &registry).unwrap_or_else(|it| panic!("{}", it.render(false)));
    let drawn = scenario.draw(1, Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(&scenario, &registry, &drawn);
    Story::new(&report, &scenario, &registry, &drawn).screen(&report)
}

#[track_caller]
fn assert_follows_the_lost_job(screen: &[String]) {
    let text = screen.join("\n");
    for part in ["Submit { work: 1, copies: 1 }", "Print { ticket: 9, is_jammed: true }", "wakes for timer Feed(9)"] {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
    let feed = screen.iter().find(|line| line.contains("wakes for timer Feed(9)")).unwrap();
    let event = feed.split_whitespace().next().unwrap();
    assert!(text.contains(&format!("job 1 was last seen on printer-0, in event {event} at")), "{text}");
}

#[test]
fn a_short_id_is_followed_under_its_other_names() {
    assert_follows_the_lost_job(&story::<true>());
}

#[test]
fn an_oracle_may_name_its_subject_only_in_its_sentence() {
    assert_follows_the_lost_job(&story::<false>());
}

#[test]
fn a_write_to_a_log_shows_its_entry() {
    let text = story::<true>().join("\n");
    assert!(text.contains("append Issued { to: 1, number: 9 } to desk.log"), "{text}");
}
