//! A client: imports a graph, changes random edges one after the other, and reads. It finds the host of a subgraph in the
//! routing service.

use crate::detour::{Detours, Managers};
use crate::event::{Change, Edit, Weight, by_subgraph};
use crate::fact::Fact;
use crate::graph::{Draw, Edge, hub, subgraph_of};
use crate::manager::view::{self, View};
use crate::message::{Page, Read, Reply, Request};
use component::{Backoff, Ctx, Service, To};
use consensus::rcs::client::{self, Client as Routing, Outcome};
use consensus::rcs::message;
use contract::history::{Done, Op, Outcome as Ended};
use contract::{Duration, Halt, Value, mark};
use dss::records::Listing;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

/// The graph that is imported.
pub trait Source: Clone + fmt::Debug + Send + Sync + 'static {
    /// Its edges; `count` of them, if that can be chosen.
    fn edges(count: usize) -> Vec<Edge>;
}

/// A random graph.
#[derive(Clone, Debug)]
pub struct Random;

impl Source for Random {
    fn edges(count: usize) -> Vec<Edge> {
        Draw::new(1 + count as u32 / 20, 0).edges(count)
    }
}

/// Edits of a change that imports.
const IMPORT_EDITS: usize = 500;

component::config! {
    /// Configuration of a client.
    pub struct Config {
        index: u32 = nth(),
        number: u32 = client(),
        hosts: Vec<To<Request>> = at("territory", "host"),
        detours: Managers = part(),
        readers: Vec<To<Read>> = at("territory", "host"),
        service: Arc<client::Config> = part(),
        requests: u64 = share(),
        imports: u64 = count(0, 0..=10_000_000, "edges that the first client imports before it begins"),
        supernode: u64 = count(0, 0..=1_000_000, "additional imported edges, from vertex 0 to otherwise unconnected vertices"),
        rate: Duration = rate(10, 1..=10_000, "changes a second that each client makes"),
        vertices: u64 = count(50, 2..=1_000_000, "vertices between which there may be edges"),
        edits: u64 = count(3, 1..=1_000, "most edges that a change edits"),
        prunes: u64 = count(10, 0..=100, "percentage of edits that remove an edge"),
        reads: u64 = count(20, 0..=100, "percentage of steps that read a subgraph"),
    }
}

component::hears! {
    /// Messages that a client receives.
    pub enum Heard {
        /// From hosts.
        Host(component::Reply<Request>),
        /// From hosts.
        Page(component::Reply<Read>),
        /// From the routing service.
        Service(component::Reply<message::Ask>),
    }
}

/// A client.
#[derive(Clone, Debug)]
pub struct Client<S = Random> {
    config: Arc<Config>,
    service: Routing,
    /// The routing service's records: posts and routes.
    view: View,
    /// The records that are being read, by that ticket.
    listing: Option<(u64, Listing)>,
    /// The versions of subgraphs as last heard.
    versions: BTreeMap<u32, u64>,
    /// The edits to import, by subgraph; `None` until their number is known.
    imports: Option<VecDeque<(u32, Vec<Edit>)>>,
    /// The subgraphs that are to be read as a whole in the end.
    unread: Option<VecDeque<u32>>,
    /// Changes so far, and those of them that were not imports.
    changes: u64,
    done: u64,
    open: Option<Open>,
    backoff: Backoff,
    detours: Detours,
    source: PhantomData<S>,
}

/// A client's request to a host.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Open {
    /// To change a subgraph, or to know its version.
    Request(Request),
    /// To read all edges; with the digest of those so far.
    Read(Read, u64),
}

impl Open {
    /// To read a subgraph from the start.
    fn all(subgraph: u32) -> Open {
        Open::Read(Read { subgraph, version: None, first: (0, 0), last: (u32::MAX, u32::MAX) }, 0)
    }

    fn subgraph(&self) -> u32 {
        match self {
            Open::Request(it) => it.subgraph,
            Open::Read(it, _) => it.subgraph,
        }
    }
}

impl<S: Source> Service for Client<S> {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next step.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = Routing::with_backoff(Arc::clone(&config.service), ctx);
        let view = View::default();
        let versions = BTreeMap::new();
        let imports = None;
        let unread = None;
        let changes = 0;
        let done = 0;
        let client = Client {
            config: Arc::clone(config),
            service,
            view,
            listing: None,
            versions,
            imports,
            unread,
            changes,
            done,
            open: None,
            backoff: Backoff::default(),
            detours: Detours::new(&config.detours),
            source: PhantomData,
        };
        ctx.set_timer_about((), client.config.rate);
        Ok(client)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Host(answer) => self.on_reply(&answer, ctx),
            Heard::Page(answer) => self.on_page(answer, ctx),
            Heard::Service(answer) => {
                if let Some(ended) = self.service.hear(answer, ctx) {
                    self.on_listed(ended.ticket, ended.outcome, ctx);
                }
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.go_on(ctx);
        Ok(())
    }
}

impl<S: Source> Client<S> {
    fn go_on(&mut self, ctx: &mut Ctx<'_, Self>) {
        match self.view.subgraphs() {
            Some(subgraphs) if self.open.is_none() => self.choose(subgraphs, ctx),
            _ => {}
        }
        if self.open.is_some() || self.view.subgraphs().is_none() {
            self.ask(ctx);
        } else {
            ctx.mark(mark!("workload.done", client = self.config.index));
        }
    }

    /// Chooses the next step. There is none in the end.
    fn choose(&mut self, subgraphs: u32, ctx: &mut Ctx<'_, Self>) {
        let Config { index, imports, supernode, requests, .. } = *self.config;
        let (imports, supernode) = if index == 0 { (imports as usize, supernode as u32) } else { (0, 0) };
        let waiting = self.imports.get_or_insert_with(|| to_import::<S>(imports, supernode, subgraphs));
        if let Some((subgraph, _)) = waiting.front() {
            let subgraph = *subgraph;
            let since = self.versions.get(&subgraph).copied();
            let edits = since.and_then(|_| waiting.pop_front()).map(|(_, edits)| edits);
            self.change(subgraph, since.zip(edits), ctx);
        } else if self.done < requests {
            self.choose_any(subgraphs, ctx);
        } else {
            // The first client looks at everything in the end.
            let unread =
                self.unread.get_or_insert_with(|| if index == 0 { (0..subgraphs).collect() } else { [].into() });
            self.open = unread.pop_front().map(Open::all);
        }
    }

    /// Changes edges of a random vertex, or reads its subgraph.
    fn choose_any(&mut self, subgraphs: u32, ctx: &mut Ctx<'_, Self>) {
        let Config { vertices, edits, prunes, reads, .. } = *self.config;
        let from = hub(ctx.random(), vertices as u32);
        let subgraph = subgraph_of(from, subgraphs);
        let Some(&since) = self.versions.get(&subgraph) else { return self.change(subgraph, None, ctx) };
        if ctx.random_below(100) < reads {
            self.open = Some(Open::all(subgraph));
            return;
        }
        let edits = (0..1 + ctx.random_below(edits)).map(|_| {
            let to = hub(ctx.random(), vertices as u32);
            let weight = 1 + ctx.random_below(1_000) as u32;
            let is_pruned = ctx.random_below(100) < prunes;
            Edit { from, to, weight: if is_pruned { Weight::Set(0) } else { Weight::Add(weight) } }
        });
        let edits = edits.collect();
        self.done += 1;
        self.change(subgraph, Some((since, edits)), ctx);
    }

    /// Wants a change or, without one, the version.
    fn change(&mut self, subgraph: u32, change: Option<(u64, Vec<Edit>)>, ctx: &mut Ctx<'_, Self>) {
        let change = change.map(|(since, edits)| {
            self.changes += 1;
            let id = 1 << 62 | u64::from(self.config.number) << 32 | self.changes;
            ctx.invoke(Op { id, action: "change", input: Value::from(u64::from(subgraph)) });
            Change { id, since, edits, step: None }
        });
        self.open = Some(Open::Request(Request { subgraph, change }));
    }

    /// Asks the host, or reads where it is.
    fn ask(&mut self, ctx: &mut Ctx<'_, Self>) {
        let host = self.open.as_ref().and_then(|open| self.view.host_of(open.subgraph()));
        let host = host.map(|host| host as usize);
        let Config { hosts, readers, service, .. } = &*self.config;
        let retry = self.backoff.retry(service.retry, ctx.now());
        match (&self.open, host) {
            (Some(Open::Request(open)), Some(host)) if host < hosts.len() => {
                _ = self.detours.request(hosts, host, open.clone(), retry, ctx);
            }
            (Some(Open::Read(open, _)), Some(host)) if host < hosts.len() => {
                _ = self.detours.request(readers, host, *open, retry, ctx);
            }
            _ => {
                let listing = view::listing();
                self.listing = Some((self.service.read(listing.next(), ctx), listing));
            }
        }
    }

    /// Asks again, after a look at where the subgraph is now.
    fn look_again(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.view = View::default();
        self.ask(ctx);
    }

    fn on_listed(&mut self, ticket: u64, outcome: Outcome, ctx: &mut Ctx<'_, Self>) {
        let Some((_, mut listing)) = self.listing.take_if(|(open, _)| *open == ticket) else { return };
        let pause = self.config.rate;
        let Outcome::Answered(message::Answer::Range(page)) = outcome else { return ctx.set_timer_about((), pause) };
        if listing.take(page) {
            self.view.learn(&listing.rows);
            return ctx.set_timer_about((), pause);
        }
        self.listing = Some((self.service.read(listing.next(), ctx), listing));
    }

    fn on_reply(&mut self, answer: &component::Reply<Request>, ctx: &mut Ctx<'_, Self>) {
        self.backoff.observe(answer, ctx.now());
        self.detours.observe(answer, ctx);
        let Some(Open::Request(open)) = &self.open else { return };
        if *open != answer.question {
            return;
        }
        let outcome = match answer.answer {
            Some(Reply::Done(version)) => {
                self.versions.insert(open.subgraph, version);
                Ended::Ok
            }
            Some(Reply::TooLate(version)) => {
                self.versions.insert(open.subgraph, version);
                Ended::Unknown
            }
            Some(Reply::TooLong | Reply::Refused) => Ended::Failed,
            Some(Reply::Elsewhere) | None => return self.look_again(ctx),
        };
        self.open = None;
        if let Some(change) = &answer.question.change {
            ctx.complete(Done { id: change.id, outcome, output: Value::from("changed") });
        }
        if self.imports.as_ref().is_some_and(|imports| !imports.is_empty()) {
            return self.go_on(ctx);
        }
        ctx.set_timer_about((), self.config.rate);
    }

    fn on_page(&mut self, answer: component::Reply<Read>, ctx: &mut Ctx<'_, Self>) {
        self.backoff.observe(&answer, ctx.now());
        self.detours.observe(&answer, ctx);
        let Some(Open::Read(read, before)) = self.open else { return };
        if read != answer.question {
            return;
        }
        let Some(Page { version, edges, next }) = answer.answer.flatten() else { return self.look_again(ctx) };
        let digest = edges.iter().fold(before, |sum, edge| sum.wrapping_add(edge.digest()));
        self.open = match next {
            _ if read.version.is_some_and(|known| known != version) => Some(Open::all(read.subgraph)),
            Some(first) => Some(Open::Read(Read { version: Some(version), first, ..read }, digest)),
            None => {
                ctx.emit(Fact::Seen { subgraph: read.subgraph, version, digest });
                None
            }
        };
        match self.open {
            Some(_) => self.ask(ctx),
            None => ctx.set_timer_about((), self.config.rate),
        }
    }
}

/// The edits that import a graph.
fn to_import<S: Source>(count: usize, supernode: u32, subgraphs: u32) -> VecDeque<(u32, Vec<Edit>)> {
    let mut edges = if count == 0 { Vec::new() } else { S::edges(count) };
    edges.extend((1..=supernode).map(|leaf| Edge { from: 0, to: 1 << 20 | leaf, weight: 1_000 }));
    let edits = by_subgraph(edges.into_iter().map(Edit::from), subgraphs);
    let chunks = |(subgraph, edits): (&u32, &Vec<Edit>)| {
        edits.chunks(IMPORT_EDITS).map(|chunk| (*subgraph, chunk.to_vec())).collect::<Vec<_>>()
    };
    edits.iter().flat_map(chunks).collect()
}
