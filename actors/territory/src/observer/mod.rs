//! Watches the whole graph from outside: how many parts it has, and how much weight lies between territories.
//!
//! ```text
//! hosts --a sketch of what has changed--> observer --an edge between two parts--> host of one of them
//! ```
//!
//! Messages may be lost: a later sketch of a subgraph says everything again. If the graph has been in several parts for a while, the
//! observer proposes an edge for each of them, and lets it grow if it is allowed to.
//!
//! - **O1** What it says of the graph was so at some time within the age that it names.
//! - **O2** If a graph is in several parts, an edge is proposed.

pub mod message;
pub mod model;
pub mod sketch;

use crate::detour::{Detours, Managers};
use crate::fact::Fact;
use crate::graph::{Edge, subgraph_of};
use crate::locator::Locator;
use crate::message::{Mandate, Mandated};
use component::{Ctx, Reply, Request, Service, To, once};
use contract::calls::Retry;
use contract::{Duration, Halt, Time, mark};
use message::{Look, Seen, Survey};
use model::{Component, Model};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Edges that are proposed at the same time.
const AT_ONCE: usize = 16;
/// A policy may refuse all edges into the largest part. So repairs that take longer than this also try the other direction.
const REVERSE_AFTER: Duration = Duration::from_secs(10);
/// It may also refuse all edges into the sources of both parts. So repairs that take longer still try their other vertices.
const ANY_TARGET_AFTER: Duration = Duration::from_secs(20);

component::config! {
    /// Configuration of an observer.
    pub struct Config {
        hosts: Vec<To<Survey>> = at("territory", "host"),
        detours: Managers = part(),
        growers: Vec<To<Mandate>> = at("territory", "host"),
        retry: Retry = part(),
        look_every: Duration = millis(1_000, 50..=60_000, "time between two requests to each host, on average"),
        lasts: Duration = millis(3_000, 100..=600_000, "how long the graph is in several parts before edges are proposed"),
        repairs: bool = flag(false, "lets the proposed edges grow"),
    }
}

component::hears! {
    /// Messages that an observer receives.
    pub enum Heard {
        /// From hosts.
        Seen(Reply<Survey>),
        /// From hosts.
        Grown(Reply<Mandate>),
        /// From whoever wants to know.
        Look(Request<Look>),
    }
}

/// An observer.
#[derive(Clone, Debug)]
pub struct Observer {
    config: Arc<Config>,
    model: Model,
    /// When each open request was sent, and the subgraph that each host has sketched last.
    asked: BTreeMap<u64, Time>,
    turns: Vec<u32>,
    /// Since when the graph is in several parts.
    apart: Option<Time>,
    /// Proposed edges, by the name of the part that they connect.
    wants: BTreeMap<u32, Mandate>,
    locator: Locator,
    detours: Detours,
}

impl Service for Observer {
    type Config = Config;
    type Heard = Heard;
    /// Time to look again.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), config.look_every);
        Ok(Observer {
            model: Model::default(),
            asked: BTreeMap::new(),
            turns: vec![0; config.hosts.len()],
            apart: None,
            wants: BTreeMap::new(),
            locator: Locator::default(),
            detours: Detours::new(&config.detours),
            config: Arc::clone(config),
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Seen(reply) => {
                self.detours.observe(&reply, ctx);
                let asked = self.asked.remove(&reply.id);
                if let Some((asked, seen)) = asked.zip(reply.answer.flatten()) {
                    self.learn(asked, reply.to, seen);
                }
            }
            Heard::Grown(reply) => {
                self.detours.observe(&reply, ctx);
                let Reply { question, answer, to, .. } = reply;
                if !matches!(answer, None | Some(Mandated::Elsewhere)) {
                    self.locator.found(question.subgraph, &self.config.growers, to);
                    // If it has not grown, the next look leads to another one.
                    self.wants.retain(|_, wanted| wanted.id != question.id);
                } else if self.wants.values().any(|wanted| wanted.id == question.id) {
                    self.grow(question, ctx);
                }
            }
            Heard::Look(Request { call, .. }) => {
                call.reply(self.model.overview(&self.model.components(), ctx.now()), ctx);
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.look(ctx);
        let known = self.model.known();
        for (host, after) in self.turns.iter().enumerate() {
            let question = Survey { known: known.clone(), after: *after };
            let id = self.detours.request(&self.config.hosts, host, question, once(2 * self.config.look_every), ctx);
            self.asked.insert(id, ctx.now());
        }
        ctx.set_timer_about((), self.config.look_every);
        Ok(())
    }
}

impl Observer {
    fn learn(&mut self, asked: Time, host: To<Survey>, Seen { host: it, subgraphs, current, sketches }: Seen) {
        if !self.model.is_newest(it) {
            return;
        }
        self.model.subgraphs = subgraphs;
        for subgraph in current {
            self.model.confirm(subgraph, asked);
        }
        let place = self.config.hosts.iter().position(|other| other.process() == host.process());
        if let Some((last, place)) = sketches.last().zip(place) {
            self.turns[place] = last.subgraph;
        }
        for sketch in sketches {
            self.model.learn(sketch, asked);
        }
    }

    /// States what it sees, and proposes edges if the graph has been in several parts for too long.
    fn look(&mut self, ctx: &mut Ctx<'_, Self>) {
        let now = ctx.now();
        let components = self.model.components();
        let overview = self.model.overview(&components, now);
        let place = |subgraph| overview.subgraphs.get(&subgraph).map(|(territory, _)| *territory);
        let count = components.len() as u64;
        let crossing = overview.crossing(place);
        ctx.emit(Fact::Surveyed {
            components: count,
            crossing,
            age_ms: overview.age_ms,
            growing: self.wants.len() as u64,
        });
        // Without a subgraph, parts may only seem to be apart.
        let is_complete = self.model.age(now).is_some();
        let (main, fragments) = components.split_first().filter(|_| is_complete).unzip();
        let fragments = fragments.unwrap_or_default();
        if !self.config.repairs {
            // Each part is reported once, for as long as it is apart.
            self.wants.retain(|name, _| fragments.iter().any(|fragment| fragment.name() == Some(*name)));
        }
        let Some(main) = main.filter(|_| !fragments.is_empty()) else {
            self.apart = None;
            return;
        };
        if now.since(*self.apart.get_or_insert(now)) < self.config.lasts {
            return;
        }
        for fragment in fragments {
            if self.wants.len() < AT_ONCE {
                self.propose(fragment, main, ctx);
            }
        }
    }

    /// Proposes an edge between a fragment and the largest part.
    fn propose(&mut self, fragment: &Component, main: &Component, ctx: &mut Ctx<'_, Self>) {
        let Some(name) = fragment.name() else { return };
        if main.sources.is_empty() || self.wants.contains_key(&name) {
            return;
        }
        let waited = self.apart.map_or(Duration::ZERO, |since| ctx.now().since(since));
        let mut tries_after =
            |delay| self.config.repairs && waited > self.config.lasts + delay && ctx.random_below(2) == 0;
        let (is_reversed, takes_any_target) = (tries_after(REVERSE_AFTER), tries_after(ANY_TARGET_AFTER));
        let ends = if is_reversed { [main, fragment] } else { [fragment, main] };
        let [(subgraph, from), (mut peer, mut to)] =
            ends.map(|part| part.sources[ctx.random_below(part.sources.len() as u64) as usize]);
        let targets = if takes_any_target { self.model.targets(ends[1]) } else { Vec::new() };
        if !targets.is_empty() {
            ctx.mark(mark!("territory.other_target"));
            to = targets[ctx.random_below(targets.len() as u64) as usize];
            peer = subgraph_of(to, self.model.subgraphs);
        }
        let since = self.model.version(subgraph);
        let mandate = Mandate { id: ctx.random(), subgraph, peer, edge: Edge { from, to, weight: 1 }, since };
        ctx.emit(Fact::Proposed { growth: mandate.id, from, to, size: fragment.size });
        self.wants.insert(name, mandate);
        if self.config.repairs {
            self.grow(mandate, ctx);
        }
    }

    fn grow(&mut self, mandate: Mandate, ctx: &mut Ctx<'_, Self>) {
        let Config { growers, retry, .. } = &*self.config;
        self.locator.ask_with(&mut self.detours, mandate.subgraph, growers, mandate, retry, ctx);
    }
}
