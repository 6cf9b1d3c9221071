//! Workloads for what an event costs when one actor has many timers, or many open questions.

use component::{Ctx, Reply, Service, Serving, hears, request};
use contract::calls::Retry;
use contract::cell::blueprint;
use contract::plan::{Directory, NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Duration, Halt, NodeId, ProcessId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const SECOND: Duration = Duration::from_secs(1);

/// What the actor has many of.
#[derive(Clone, Copy, Debug)]
pub enum Many {
    /// Each timer that fires is replaced by one with a new name.
    Timers,
    /// Nobody answers, so each question is repeated, given up and replaced.
    Questions,
}

/// A question that nobody answers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Anybody;
request!(Anybody => () = "bench.anybody/1");

hears! {
    /// What the actor hears.
    enum Heard {
        /// A deadline has passed.
        Silence(Reply<Anybody>),
    }
}

struct Config {
    many: Many,
    count: u32,
}

#[derive(Clone, Debug)]
struct Busy;

fn set_timer(ctx: &mut Ctx<'_, Busy>) {
    let name = ctx.random();
    ctx.set_timer_about(name, SECOND);
}

fn ask(ctx: &mut Ctx<'_, Busy>) {
    let deadline = Some(ctx.random_between(SECOND, 3 * SECOND));
    ctx.request(Directory::known(ProcessId(1)), Anybody, Retry { first: SECOND, longest: SECOND, deadline });
}

impl Service for Busy {
    type Config = Config;
    type Heard = Heard;
    type Timer = u64;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        for _ in 0..config.count {
            match config.many {
                Many::Timers => set_timer(ctx),
                Many::Questions => ask(ctx),
            }
        }
        Ok(Busy)
    }

    fn hear(&mut self, Heard::Silence(silence): Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        assert!(silence.answer.is_none(), "nobody is there");
        ask(ctx);
        Ok(())
    }

    fn wake(&mut self, _: u64, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        set_timer(ctx);
        Ok(())
    }
}

/// A plan with one actor, which always has `count` timers or questions.
pub fn plan(many: Many, count: u32) -> Plan {
    let blueprint = blueprint::<Serving<Busy>>(Arc::new(Config { many, count }));
    Plan {
        nodes: vec![NodePlan { name: "busy-0".to_owned(), role: "busy", kind: RoleKind::System }],
        processes: vec![ProcessPlan { name: "busy-0/main".to_owned(), node: NodeId(0), blueprint }],
        ..Plan::default()
    }
}
