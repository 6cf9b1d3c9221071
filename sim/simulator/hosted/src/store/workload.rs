//! The workload of a store, from each start until it has closed the store for the last time.

#![allow(clippy::disallowed_methods, reason = "it runs in a hosted process")]

use super::fact::Fact;
use super::interface::{Store, Survives, Unsupported};
use super::mix::{Config, Kind, Weights};
use super::session::Session;
use crate::outside::WATCH_DISK;
use crate::{Result, choose, mark, report, steps};
use contract::history::{Done, Op, Outcome};

#[allow(clippy::needless_pass_by_value, reason = "a role's function owns its configuration")]
pub fn run<S: Store>(config: Config) -> Result {
    if config.mix.is_on() {
        config.mix.install();
        mark(&contract::Fact::new(WATCH_DISK));
        report(Fact::Promises {
            survives_close: S::BUFFERED >= Survives::Close,
            survives_crash: S::BUFFERED >= Survives::Crash,
        });
    }
    work::<S>(&config).inspect_err(|error| report(Fact::Failed { why: Some(error.to_string()) }))
}

fn work<S: Store>(config: &Config) -> Result {
    let mut weights = Weights::of(config.mix);
    let mut session = Session::<S>::open(config)?;
    for step in steps(config.steps) {
        std::thread::sleep(config.pause * choose(0..11) / 10);
        let kind = weights.draw();
        // Faults keep pace with operations, and a sweep reports how many of them met one.
        let operation = config.mix.is_on().then(|| step.label());
        if let Some(id) = operation {
            mark(&Op { id, action: "step", input: step.id.into() }.into_fact());
        }
        let done = match kind {
            Kind::Reopen => {
                step.describe("close the store, open it, and read all keys");
                session.close()?;
                session = Session::open(config)?;
                Ok(())
            }
            Kind::Commit { is_durable } => session.commit(&step, is_durable),
            Kind::Read => session.read(&step),
            Kind::Abandon => session.abandon(&step),
            Kind::Maintain => session.maintain(&step),
            Kind::Sync => session.sync(&step),
            Kind::Scan => session.scan(&step),
            Kind::Check => session.check(&step),
            Kind::BackUp => session.back_up(&step),
            Kind::Snapshot => session.snapshot(&step),
        };
        if let Some(id) = operation {
            let outcome = if done.is_ok() { Outcome::Ok } else { Outcome::Unknown };
            mark(&Done { id, outcome, output: step.id.into() }.into_fact());
        }
        match done {
            Err(error) if error.is::<Unsupported>() => weights.remove(kind),
            Err(error) if !config.persists || choose(0..4) == 0 => return Err(error),
            _ => {}
        }
    }
    session.close()?;
    Session::<S>::open(config)?.close()?;
    report(Fact::Done {});
    Ok(())
}
