//! A named actor for scenarios, and an example: a team numbers the orders that it has worked off.
//!
//! ```text
//!   team --+-- member-0 --+-- member-0      An order goes down to one leaf and comes back. Each level restarts its
//!          +-- member-1   +-- member-1      children in another way. Members dismiss and replace theirs now and then,
//!          +-- member-2                     and some are slow to stop. Five teams are 50 actors.
//! ```

use crate::fact::Fact;
use crate::{Activation, Addressed, Named};
use component::{
    Beyond, Call, Client, Ctx, Driver, Ended, Handle, Reply, Request, Restart, Service, Stopping, Supervision, To, once,
};
use contract::{Duration, Halt, codec};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An order for the team of this name. The reply is its number among the team's orders.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order(pub String);
component::request!(Order => u64 = "team.order/1");

impl Addressed for Order {
    fn name(&self) -> &str {
        &self.0
    }
}

/// The work for an order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Work;
component::request!(Work => () = "team.work/1");

component::config! {
    /// Configuration of all teams.
    pub struct Config {
        restarts: u32 = count(3, 1..=100, "restarts that a supervisor allows in ten seconds"),
        restart_pause: Duration = millis(100, 1..=1_000, "wait before a restart"),
        mistakes: u64 = count(0, 0..=200, "orders out of a thousand that make a member panic"),
    }
}

impl Config {
    fn supervision(&self, restart: Restart, then: Beyond) -> Supervision {
        let times = self.restarts;
        let pause = self.restart_pause;
        let stop_within = Duration::from_millis(200);
        Supervision { times, then, pause, stop_within, ..Supervision::restart(restart) }
    }
}

component::hears! {
    /// Messages that a team receives.
    pub enum Heard {
        /// From clients.
        Order(Request<Order>),
        /// From members.
        Done(Reply<Work>),
    }
}

/// A team.
#[derive(Clone, Debug)]
pub struct Team {
    activation: Arc<Activation<Team>>,
    members: Vec<Handle<Member>>,
    /// The ids of the orders that are done, oldest first. This is its state.
    done: Vec<u64>,
    working: BTreeMap<u64, Call<Order>>,
}

impl Named for Team {
    const KIND: &'static str = "team";
    type Question = Order;
    type Settings = Config;
}

impl Service for Team {
    type Config = Activation<Team>;
    type Heard = Heard;
    type Timer = ();

    fn supervision(activation: &Self::Config) -> Option<Supervision> {
        Some(activation.settings.supervision(Restart::Later, Beyond::Escalate))
    }

    fn boot(activation: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let done = activation.state.as_deref().map_or(Ok(Vec::new()), codec::decode);
        let done = done.map_err(|error| Halt::new(format!("this is not the state of a team: {error}")))?;
        let mut members = Vec::new();
        for (restart, then) in
            [(Restart::One, Beyond::Escalate), (Restart::All, Beyond::Escalate), (Restart::One, Beyond::GiveUp)]
        {
            let Config { mistakes, .. } = *activation.settings;
            let post = Post { mistakes, leads: Some(activation.settings.supervision(restart, then)) };
            members.push(ctx.spawn(&format!("member-{}", members.len()), Arc::new(post))?);
        }
        Ok(Team { activation: Arc::clone(activation), members, done, working: BTreeMap::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Order(Request { call, .. }) => {
                let member = &self.members[ctx.random_below(self.members.len() as u64) as usize];
                self.working.insert(ctx.request(member.to(), Work, once(Duration::from_secs(2))), call);
            }
            Heard::Done(Reply { id, answer, .. }) => {
                let Some(call) = self.working.remove(&id).filter(|_| answer.is_some()) else { return Ok(()) };
                let number = self.done.iter().position(|id| *id == call.id).unwrap_or(self.done.len());
                if number == self.done.len() {
                    self.done.push(call.id);
                }
                let state = codec::encode(&self.done).map_err(|error| Halt::new(error.to_string()))?;
                self.activation.commit(state.into(), call, number as u64, ctx);
            }
        }
        Ok(())
    }
}

/// Configuration of a member.
#[derive(Clone, Copy, Debug)]
struct Post {
    mistakes: u64,
    leads: Option<Supervision>,
}

component::hears! {
    enum Told {
        Work(Request<Work>),
        Ended(Ended),
        Stopping(Stopping),
    }
}

#[derive(Clone, Debug)]
struct Member(Post);

const ASSISTANTS: [&str; 2] = ["member-0", "member-1"];

impl Member {
    /// `None` while that one or this one is stopping.
    fn assistant(&self, name: &str, ctx: &mut Ctx<'_, Self>) -> Option<Handle<Member>> {
        ctx.child(name)
            .or_else(|| ctx.spawn(name, Arc::new(Post { leads: None, ..self.0 })).ok().inspect(|it| ctx.watch(it)))
    }
}

impl Service for Member {
    type Config = Post;
    type Heard = Told;
    /// It has finished stopping.
    type Timer = ();

    fn supervision(post: &Post) -> Option<Supervision> {
        post.leads
    }

    fn boot(post: &Arc<Post>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let member = Member(**post);
        if post.leads.is_some() {
            for name in ASSISTANTS {
                member.assistant(name, ctx);
            }
        }
        Ok(member)
    }

    fn hear(&mut self, told: Told, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match told {
            Told::Work(Request { call, .. }) if self.0.leads.is_none() => {
                assert!(ctx.random_below(1_000) >= self.0.mistakes, "a member makes a mistake");
                call.reply((), ctx);
            }
            Told::Work(Request { call, .. }) => {
                let name = ASSISTANTS[ctx.random_below(2) as usize];
                let Some(assistant) = self.assistant(name, ctx) else { return Ok(()) };
                call.pass_on(assistant.to(), Work, ctx);
                if ctx.random_below(8) == 0 {
                    ctx.stop(&assistant);
                }
            }
            Told::Ended(ended) => _ = self.assistant(ended.name(), ctx),
            Told::Stopping(Stopping) => {
                let takes = ctx.random_between(Duration::ZERO, Duration::from_millis(220));
                ctx.set_timer((), takes);
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.exit();
        Ok(())
    }
}

component::config! {
    /// A client of teams.
    pub struct Customer {
        nodes: Vec<To<Order>> = at("team", "registry"),
        teams: u64 = count(5, 1..=100_000, "teams that get orders"),
    }
}

impl Client for Customer {
    type Config = Customer;
    type Question = Order;

    fn new(config: &Customer) -> Self {
        config.clone()
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Order>, Order) {
        let node = self.nodes[ctx.random_below(self.nodes.len() as u64) as usize];
        (node, Order(format!("team-{}", ctx.random_below(self.teams))))
    }

    fn fallbacks(&self) -> &[To<Order>] {
        &self.nodes
    }

    fn answered(&mut self, order: u64, Order(name): Order, number: u64, ctx: &mut Ctx<'_, Driver<Self>>) {
        ctx.emit(Fact::Numbered { name, order, number });
    }
}
