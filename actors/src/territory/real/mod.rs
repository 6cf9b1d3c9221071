//! Connectome territories for ordinary programs.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use stormproof_systems::territory::real::{Cluster, Edit, Graph, Weight};
//!
//! let graph = Graph::new(&Cluster::read("cluster.toml")?)?;
//! graph.change(&[Edit { from: 7, to: 9, weight: Weight::Add(3) }]).await?; // durable, and made once
//! for edge in graph.edges_from(7).await? {
//!     println!("{} -> {}: {}", edge.from, edge.to, edge.weight);
//! }
//! # Ok(()) }
//! ```
//!
//! | to | read |
//! |---|---|
//! | change a graph, read it, and move its parts | [`Graph`] |
//! | read a file of edges, or draw a random graph | [`edge_list`], [`Draw`] |
//! | use names for vertices | [`Graph::import_named`], [`Graph::find`], [`Names`] |
//! | know how a graph is connected | [`algorithms`] |
//! | know what an error means | [`Error`] |

pub mod algorithms;
#[cfg(feature = "cli")]
pub mod cli;
pub mod edge_list;
pub mod error;
#[cfg(feature = "kafka")]
pub mod kafka;
mod loading;
mod naming;
pub mod plan;
mod route;
pub mod table;

pub use client::{Cluster, ClusterError, Node};
pub use error::Error;
pub use loading::Loaded;
pub use naming::{NamedEdges, Names};
pub use territory::directory::NAME_BYTES_MAX;
pub use territory::event::{EDITS_MAX, Edit, Weight};
pub use territory::graph::{Draw, Edge};
pub use territory::growth::Reason;
pub use territory::hubs::message::Kept;
pub use territory::manager::view::View;
pub use territory::message::{Phase, Relocated, Status};
pub use territory::observer::message::Overview;
pub use territory::policy::Rules;
pub use territory::shadow::message::{Appraisal, Flaw, Spread, word};

use crate::consensus::real as routing;
use client::AskError;
use component::Question;
use consensus::rcs::schema::keys;
use contract::Duration;
use contract::calls::Retry;
use route::Route;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use territory::detour::Relayable;
use territory::directory::End;
use territory::event::{Change, by_subgraph};
use territory::graph::subgraph_of;
use territory::hubs::message::{Peek, Terminals};
use territory::message::{Inspect, Mandate, Mandated, Ordain, Page, Read, Relocate, Reply, Request};
use territory::observer::message::Look;
use territory::shadow::message::Appraise;
use tokio::time::{Instant, sleep};

/// The role of the hosts in a cluster file.
pub const ROLE: &str = "territory";
/// How long a request is tried, unless [`Graph::with_deadline`] says otherwise.
const DEADLINE: Duration = Duration::from_secs(10);
/// A host that is silent for longer may have lost the subgraph.
const NODE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time until a request is sent again.
const AGAIN: Retry = Retry { first: Duration::from_millis(100), longest: Duration::from_millis(400), deadline: None };

/// A graph whose territories run in a cluster. Clones share connections.
///
/// A vertex number from 2³¹ on is the handle of a name, as [`Graph::find`] returns it, so keep your own numbers below that.
#[derive(Clone, Debug)]
pub struct Graph {
    hosts: Vec<(Node, client::Client)>,
    /// One for each host.
    routes: Vec<Route>,
    each_proxy: Vec<(Node, client::Client)>,
    observer: Option<client::Client>,
    /// The shadows, if there are any.
    shadows: Vec<(Node, client::Client)>,
    managers: client::Client,
    /// A client for any of the proxies, if there are any.
    proxies: Option<client::Client>,
    /// The versions of subgraphs that hosts and proxies have told.
    seen: Arc<Mutex<BTreeMap<u32, u64>>>,
    service: routing::Client,
    /// The host of each subgraph, as last read from the routing service.
    view: Arc<Mutex<Arc<View>>>,
    deadline: Duration,
    /// The stored names on which its requests rely.
    names: End,
}

fn too_long() -> Error {
    Error::Invalid("the change is too long: split it, or raise `record_bytes` of the role `rls`".to_owned())
}

impl Graph {
    /// The graph of a cluster. Must be called in a tokio runtime, like everything async here.
    ///
    /// # Errors
    /// If the cluster has no hosts, no manager or no routing service.
    pub fn new(cluster: &Cluster) -> Result<Graph, ClusterError> {
        let hosts = cluster.role(ROLE)?;
        let alone = |role: &Cluster| {
            let one = |node: &Node| (node.clone(), client::Client::new(&role.alone(node)));
            role.nodes().iter().map(one).collect::<Vec<_>>()
        };
        let (hosts, managers) = (alone(&hosts), client::Client::new(&cluster.role("manager")?));
        Ok(Graph {
            routes: Route::to_each(&hosts, &managers),
            hosts,
            each_proxy: cluster.role("proxy").as_ref().map_or_else(|_| Vec::new(), alone),
            observer: cluster.role("observer").ok().map(|observer| client::Client::new(&observer)),
            shadows: cluster.role("shadow").as_ref().map_or_else(|_| Vec::new(), alone),
            managers,
            proxies: cluster.role("proxy").ok().map(|proxies| client::Client::new(&proxies)),
            seen: Arc::default(),
            service: routing::Client::unguarded(cluster)?,
            view: Arc::default(),
            deadline: DEADLINE,
            names: End::default(),
        })
    }

    /// The same graph, whose requests are given up after `deadline`.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Graph {
        self.service = self.service.with_deadline(deadline);
        self.deadline = deadline;
        self
    }

    /// Edits edges, at most [`EDITS_MAX`]. Those that begin at the same vertex are edited together, or not at all. For more,
    /// see [`Graph::import`].
    ///
    /// # Errors
    /// See [`Error`]. Other edges may have been edited.
    pub async fn change(&self, edits: &[Edit]) -> Result<(), Error> {
        if edits.len() > EDITS_MAX {
            return Err(Error::Invalid(format!(
                "a change has at most {EDITS_MAX} edits: make several, or import them"
            )));
        }
        let graph = self.for_edges(edits, |edit| [edit.from, edit.to]).await?;
        let changes = by_subgraph(edits.iter().copied(), self.subgraphs().await?);
        for (made, (subgraph, edits)) in changes.into_iter().enumerate() {
            let since = self.version(subgraph).await.map_err(|it| if made > 0 { it.after_sending() } else { it })?;
            graph.send(subgraph, since, edits).await?.ok_or_else(too_long)?;
        }
        Ok(())
    }

    /// The edges that begin at a vertex.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn edges_from(&self, vertex: u32) -> Result<Vec<Edge>, Error> {
        let subgraph = subgraph_of(vertex, self.subgraphs().await?);
        self.edges(subgraph, (vertex, 0), (vertex, u32::MAX)).await
    }

    /// [`Graph::edges_from`] through a proxy: at most as old as `stale_after` of the role `proxy`, and never older
    /// than what this graph has told before. If no proxy can promise that, or the vertex changes while its pages are read, the host
    /// is asked.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn hub(&self, vertex: u32) -> Result<Vec<Edge>, Error> {
        let subgraph = subgraph_of(vertex, self.subgraphs().await?);
        let Some(proxies) = &self.proxies else { return self.edges_from(vertex).await };
        let known = self.see(subgraph, 0);
        let retry = Retry { deadline: Some(NODE_TIMEOUT), ..AGAIN };
        let mut all = Vec::new();
        let mut question = Terminals { subgraph, hub: vertex, known, first: 0 };
        let mut first = None;
        while let Ok(Page { version, edges, next }) = proxies.ask(question, retry).await {
            // It has changed between two pages. A host keeps a version for its reader, a proxy does not.
            if *first.get_or_insert(version) != version {
                break;
            }
            all.extend(edges);
            let Some((_, next)) = next else {
                self.see(subgraph, version);
                return Ok(all);
            };
            question.first = next;
        }
        self.edges_from(vertex).await
    }

    /// Notes that a subgraph has reached a version, and returns the latest one that is known.
    fn see(&self, subgraph: u32, version: u64) -> u64 {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        *seen.entry(subgraph).and_modify(|known| *known = version.max(*known)).or_insert(version)
    }

    /// Lets an edge grow by a weight, if the policy allows it on both sides. Returns whether it has, or why not.
    ///
    /// # Errors
    /// See [`Error`]. After [`Error::Unknown`], it may grow later.
    pub async fn grow(&self, edge: Edge) -> Result<Result<(), Reason>, Error> {
        self.for_edges(&[edge], |edge| [edge.from, edge.to]).await?.grow_once(edge, &mut None).await
    }

    /// Like [`Graph::grow`]. `sent` gets the request's id and version, and repeats that request if it has them already.
    async fn grow_once(&self, edge: Edge, sent: &mut Option<(u64, u64)>) -> Result<Result<(), Reason>, Error> {
        let subgraphs = self.subgraphs().await?;
        let [subgraph, peer] = [edge.from, edge.to].map(|vertex| subgraph_of(vertex, subgraphs));
        let (id, since) = match *sent {
            Some(earlier) => earlier,
            None => *sent.insert((self.managers.random(), self.version(subgraph).await?)),
        };
        let mandate = Mandate { id, subgraph, peer, edge, since: Some(since) };
        let reply = self.at_host(subgraph, mandate, |answer| *answer != Mandated::Elsewhere).await;
        match reply.map_err(Error::after_sending)? {
            Mandated::Failed(reason) => Ok(Err(reason)),
            Mandated::TooLate(_) => Err(Error::Unknown(
                "too many other changes overtook it; if this recurs, raise `window` of the role `territory`".to_owned(),
            )),
            _ => Ok(Ok(())),
        }
    }

    /// Puts a policy into force, as JSON: see [`Rules`]. Returns its number.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn ordain(&self, rules: &str) -> Result<u64, Error> {
        Rules::read(rules).map_err(|why| Error::Invalid(format!("the policy is invalid: {why}")))?;
        let ordain = Ordain { id: self.managers.random(), rules: rules.to_owned() };
        let retry = Retry { deadline: Some(self.deadline), ..AGAIN };
        let mut asking = self.managers.open(ordain, retry).await?.patient(NODE_TIMEOUT);
        loop {
            match asking.next().await.map_err(Error::of_change)? {
                Some(epoch) => return Ok(epoch),
                None => asking.elsewhere(None),
            }
        }
    }

    /// All edges, sorted. Each subgraph is read as of one version.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn all(&self) -> Result<Vec<Edge>, Error> {
        let mut all = Vec::new();
        for subgraph in 0..self.subgraphs().await? {
            all.extend(self.edges(subgraph, (0, 0), (u32::MAX, u32::MAX)).await?);
        }
        all.sort_unstable_by_key(Edge::ends);
        Ok(all)
    }

    /// Moves a subgraph to another territory. Clients can change it meanwhile. Returns when it is there.
    ///
    /// # Errors
    /// See [`Error`]. After [`Error::Unknown`], the migration may go on.
    pub async fn migrate(&self, subgraph: u32, territory: u32) -> Result<(), Error> {
        let view = self.refresh().await?;
        let subgraphs = view.subgraphs().unwrap_or(0);
        let territories = view.posts.len() as u32;
        if subgraph >= subgraphs || territory >= territories {
            return Err(Error::Invalid(format!(
                "there are {subgraphs} subgraphs and {territories} territories, both numbered from 0"
            )));
        }
        let retry = Retry { deadline: Some(self.deadline), ..AGAIN };
        // The reply comes when the subgraph is there.
        let mut asking = self.managers.open(Relocate { subgraph, to: territory }, retry).await?.patient(NODE_TIMEOUT);
        loop {
            match asking.next().await.map_err(Error::of_change)? {
                Relocated::Done => return Ok(()),
                Relocated::Taken => {
                    let why = "the subgraph is already migrating elsewhere (wait for that), \
                               or the setting `territories` excludes the destination";
                    return Err(Error::Invalid(why.to_owned()));
                }
                Relocated::NotElected => asking.elsewhere(None),
            }
        }
    }

    /// The routing service's records, and each host's status; a text says why one did not answer.
    ///
    /// # Errors
    /// If the routing service does not answer.
    pub async fn status(&self) -> Result<(View, Vec<(Node, Result<Status, String>)>), Error> {
        let hosts = ask_each(&self.hosts, Inspect).await;
        let mut view = View::clone(&*self.refresh().await?);
        view.learn(&self.service.list(keys::migrations()).await?.rows);
        Ok((view, hosts))
    }

    /// Each shadow's verdict on the candidate log; a text says why one did not answer.
    pub async fn appraise(&self) -> Vec<(Node, Result<Appraisal, String>)> {
        ask_each(&self.shadows, Appraise).await
    }

    /// The whole graph as the observer sees it: its connected parts, and the weight between subgraphs.
    ///
    /// # Errors
    /// If the cluster has no observer, or it does not answer.
    pub async fn overview(&self) -> Result<Overview, Error> {
        let none = || Error::Invalid("the cluster has no observer: add observer-0 to the cluster file".to_owned());
        let observer = self.observer.as_ref().ok_or_else(none)?;
        Ok(observer.ask(Look, Retry { deadline: Some(self.deadline), ..AGAIN }).await?)
    }

    /// The vertices that each proxy keeps; a text says why one did not answer.
    pub async fn kept(&self) -> Vec<(Node, Result<Vec<Kept>, String>)> {
        ask_each(&self.each_proxy, Peek).await
    }

    /// How many subgraphs there are. A new cluster gets them a moment after its start.
    async fn subgraphs(&self) -> Result<u32, Error> {
        let expires = Instant::now() + self.deadline;
        let mut view = self.view();
        loop {
            if let Some(subgraphs) = view.subgraphs() {
                return Ok(subgraphs);
            }
            if Instant::now() >= expires {
                return Err(Error::Unavailable("no manager has created the graph yet".to_owned()));
            }
            view = self.refresh().await?;
            sleep(AGAIN.first).await;
        }
    }

    fn view(&self) -> Arc<View> {
        // No change of the view can stop half-way.
        Arc::clone(&self.view.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reads where the subgraphs are.
    async fn refresh(&self) -> Result<Arc<View>, Error> {
        let mut view = View::default();
        for records in [keys::routes(), keys::posts()] {
            view.learn(&self.service.list(records).await?.rows);
        }
        let view = Arc::new(view);
        *self.view.lock().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&view);
        Ok(view)
    }

    async fn version(&self, subgraph: u32) -> Result<u64, Error> {
        let request = Request { subgraph, change: None };
        match self.at_host(subgraph, request, |reply| *reply != Reply::Elsewhere).await? {
            Reply::Done(version) => Ok(version),
            reply => Err(Error::Invalid(format!("a host sent the reply to another request: {reply:?}"))),
        }
    }

    /// Makes a change once; returns the subgraph's version after it, or `None` if it is too long for the log.
    async fn send(&self, subgraph: u32, since: u64, edits: Vec<Edit>) -> Result<Option<u64>, Error> {
        assert!(edits.len() <= EDITS_MAX, "a change has a limit");
        let request =
            Request { subgraph, change: Some(Change { id: self.managers.random(), since, edits, step: None }) };
        match self.at_host(subgraph, request, |reply| *reply != Reply::Elsewhere).await {
            Ok(Reply::Done(version)) => Ok(Some(version)),
            Ok(Reply::TooLong) => Ok(None),
            Ok(Reply::TooLate(_)) => Err(Error::Unknown(
                "too many other changes overtook it; if this recurs, raise `window` of the role `territory`".to_owned(),
            )),
            Ok(reply) => Err(Error::Invalid(format!("a host refuses the change: {reply:?}"))),
            Err(error) => Err(error.after_sending()),
        }
    }

    /// The edges between these ends, as of one version.
    async fn edges(&self, subgraph: u32, first: (u32, u32), last: (u32, u32)) -> Result<Vec<Edge>, Error> {
        let expires = Instant::now() + self.deadline;
        let mut edges = Vec::new();
        let mut read = Read { subgraph, version: None, first, last };
        loop {
            let Page { version, edges: more, next } =
                self.at_host(subgraph, read, Option::is_some).await?.unwrap_or_default();
            if read.version.is_some_and(|known| known != version) {
                // The host has changed, or keeps the version of another reader.
                if Instant::now() >= expires {
                    return Err(Error::Unavailable(format!("subgraph {subgraph} has too many readers")));
                }
                edges = Vec::new();
                read = Read { version: None, first, ..read };
                continue;
            }
            edges.extend(more);
            let Some(next) = next else {
                self.see(subgraph, version);
                return Ok(edges);
            };
            read = Read { version: Some(version), first: next, ..read };
        }
    }

    /// Asks the host of a subgraph, wherever that is, until `fits` says that it was the right one.
    async fn at_host<Q: Relayable>(
        &self,
        subgraph: u32,
        question: Q,
        fits: impl Fn(&Q::Answer) -> bool,
    ) -> Result<Q::Answer, Error> {
        let expires = Instant::now() + self.deadline;
        let mut view = self.view();
        let mut pause = Duration::from_millis(5);
        loop {
            // Before each attempt, because the one before may have failed while the cluster was restored.
            naming::confirm(self, self.names).await?;
            let left = expires.saturating_duration_since(Instant::now());
            let host = view.host_of(subgraph).and_then(|host| self.hosts.iter().zip(&self.routes).nth(host as usize));
            let why = match host {
                None => "it has no host".to_owned(),
                Some(((node, _), route)) => {
                    let retry = Retry { deadline: Some(NODE_TIMEOUT.min(left)), ..AGAIN };
                    match route.ask(&question, retry).await {
                        Ok(answer) if fits(&answer) => return Ok(answer),
                        Ok(_) => format!("{} does not have it", node.name),
                        Err(AskError::Unsendable(why)) => return Err(Error::Invalid(why)),
                        Err(error) => format!("{}: {}", node.name, error.of_one_node()),
                    }
                }
            };
            if Instant::now() + pause >= expires {
                return Err(Error::Unavailable(format!("subgraph {subgraph}: {why}")));
            }
            sleep(pause).await;
            pause = (pause * 2).min(AGAIN.longest);
            view = self.refresh().await?;
        }
    }
}

/// Each node's reply to a request, or the reason why it gave none.
async fn ask_each<Q: Question>(nodes: &[(Node, client::Client)], request: Q) -> Vec<(Node, Result<Q::Answer, String>)> {
    let mut replies = Vec::new();
    for (node, client) in nodes {
        let reply = client.ask(request.clone(), Retry { deadline: Some(NODE_TIMEOUT), ..AGAIN }).await;
        replies.push((node.clone(), reply.map_err(|error| error.of_one_node())));
    }
    replies
}
