//! The simulated machines: three nodes with four processes that send each other numbered messages, and a machine with a
//! program outside the cluster that asks them questions.

use crate::history::{Flow, History};
use crate::message::{Answer, Ask, Numbered};
use contract::codec::{decode, encode};
use contract::{Message, ProcessId, Protocol};
use madsim::rand::{Rng, thread_rng};
use madsim::runtime::{Handle, NodeHandle};
use net::router::Locals;
use net::stats::Stats;
use net::{Caller, Content, Delivery, Limits, Mailbox, Network, Router};
use std::collections::BTreeMap;
use std::future::{Future, pending};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::sleep;

/// The processes of each node.
pub const NODES: [&[u32]; 3] = [&[0, 1], &[2], &[3]];
const CLUSTER: u64 = 7;
const PORT: u16 = 700;
const MAILBOX: usize = 8;
/// The longest time between two messages of a node. It sends to each process at least every sixth time.
pub const PAUSE: Duration = Duration::from_millis(40);

/// The simulated machines. The last one is the client's.
pub struct Cluster {
    pub machines: Vec<NodeHandle>,
    pub shared: Arc<Shared>,
}

/// What the simulated processes and the judge share.
pub struct Shared {
    pub limits: Limits,
    history: Mutex<History>,
    starts: Mutex<Vec<Arc<Start>>>,
    /// Nobody sends any more.
    pub quiet: AtomicBool,
}

/// One start of a node. It stays readable after the node was killed.
pub struct Start {
    pub node: usize,
    /// From 1.
    pub incarnation: u32,
    pub stats: Arc<Stats>,
    pub router: Arc<Router>,
    /// Messages and connections that a fault in a link affected.
    pub disturbed: AtomicU64,
    /// Messages given to the router for processes of other nodes.
    pub sent: AtomicU64,
    /// Answers given to the router for the client.
    pub answered: AtomicU64,
    /// Messages that its processes took out of their mailboxes and that came from other nodes.
    pub heard: AtomicU64,
}

impl Cluster {
    pub fn start(limits: Limits) -> Cluster {
        let shared = Arc::new(Shared {
            limits,
            history: Mutex::default(),
            starts: Mutex::default(),
            quiet: AtomicBool::new(false),
        });
        let handle = Handle::current();
        let machine = |index: usize| {
            let shared = Arc::clone(&shared);
            let run = move || -> Pin<Box<dyn Future<Output = ()> + Send>> {
                let shared = Arc::clone(&shared);
                if index < NODES.len() { Box::pin(node(index, shared)) } else { Box::pin(client(shared)) }
            };
            handle.create_node().ip(address(index).ip()).init(run).build()
        };
        Cluster { machines: (0..=NODES.len()).map(machine).collect(), shared }
    }
}

impl Shared {
    pub fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The latest start of each node.
    pub fn latest(&self) -> Vec<Arc<Start>> {
        let starts = self.starts();
        let latest = |node| starts.iter().rfind(|start| start.node == node).cloned();
        (0..NODES.len()).filter_map(latest).collect()
    }

    pub fn starts(&self) -> MutexGuard<'_, Vec<Arc<Start>>> {
        self.starts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The current flows between processes of different nodes.
    pub fn flows(&self) -> Vec<Flow> {
        let mut flows = Vec::new();
        for start in self.latest() {
            let others = || NODES.iter().enumerate().filter(|(node, _)| *node != start.node).flat_map(|(_, ids)| *ids);
            flows.extend(NODES[start.node].iter().flat_map(|&from| others().map(move |&to| (from, 0, to))));
            flows.iter_mut().filter(|flow| flow.1 == 0).for_each(|flow| flow.1 = start.incarnation);
        }
        flows
    }

    fn begin(&self, node: usize, network: &Network) -> Arc<Start> {
        let mut starts = self.starts();
        let incarnation = starts.iter().filter(|start| start.node == node).count() as u32 + 1;
        let (stats, router) = (Arc::clone(network.stats()), Arc::clone(network.router()));
        let [disturbed, sent, answered, heard] = [0; 4].map(AtomicU64::new);
        let start = Arc::new(Start { node, incarnation, stats, router, disturbed, sent, answered, heard });
        starts.push(Arc::clone(&start));
        start
    }
}

fn address(machine: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 0, machine as u8 + 1)), PORT)
}

/// Runs a node until its machine is killed.
async fn node(index: usize, shared: Arc<Shared>) {
    let peers =
        NODES.iter().enumerate().flat_map(|(node, ids)| ids.iter().map(move |&id| (ProcessId(id), address(node))));
    let incarnation = shared.starts().iter().filter(|start| start.node == index).count() as u32 + 1;
    let ids = NODES[index].iter().map(|&id| (ProcessId(id), incarnation));
    let mut network = Network::new(CLUSTER, ids, peers.collect::<BTreeMap<_, _>>(), shared.limits);
    let start = shared.begin(index, &network);
    let mut locals = Locals::new();
    for &id in NODES[index] {
        let (sender, messages) = mpsc::channel(MAILBOX);
        locals.insert(ProcessId(id), Arc::new(Inbox { process: id, sender }));
        let process = Process { id, start: Arc::clone(&start), shared: Arc::clone(&shared) };
        tokio::spawn(process.run(messages));
    }
    network.open(locals);
    network.serve(TcpListener::bind(address(index)).await.expect("the address is free after a restart"));
    talk(index, &start, &shared).await;
}

/// Sends numbered messages from each process of the node to each other process in turn, at times more than a queue holds.
async fn talk(index: usize, start: &Start, shared: &Shared) {
    let to_all = |&from: &u32| NODES.concat().into_iter().filter(move |&to| to != from).map(move |to| (from, to));
    let pairs: Vec<(u32, u32)> = NODES[index].iter().flat_map(to_all).collect();
    for (from, to) in pairs.into_iter().cycle() {
        sleep(thread_rng().gen_range(Duration::ZERO..PAUSE)).await;
        if shared.quiet.load(Ordering::Relaxed) {
            break;
        }
        let burst =
            if thread_rng().gen_bool(0.02) { 3 * shared.limits.queue_frames } else { thread_rng().gen_range(1..4) };
        for _ in 0..burst {
            let message = shared.history().next((from, start.incarnation, to));
            let sent = start.router.send(ProcessId(from), ProcessId(to), Box::new(message), None);
            sent.expect("the message fits into a frame");
            start.sent.fetch_add(u64::from(!NODES[index].contains(&to)), Ordering::Relaxed);
        }
    }
    pending().await
}

/// The mailbox of a process.
struct Inbox {
    process: u32,
    sender: mpsc::Sender<Delivery>,
}

impl Mailbox for Inbox {
    fn accepts(&self, protocol: Protocol) -> bool {
        protocol == Numbered::PROTOCOL || protocol == Ask::PROTOCOL && answers(self.process)
    }

    fn offer(&self, delivery: Delivery) -> bool {
        self.sender.try_send(delivery).is_ok()
    }

    fn deliver(&self, delivery: Delivery) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async move { self.sender.send(delivery).await.is_ok() })
    }
}

/// Process 0 understands no questions: they must go to its neighbour.
fn answers(process: u32) -> bool {
    process != 0
}

/// A process: takes messages out of its mailbox, checks them, and answers questions.
struct Process {
    id: u32,
    start: Arc<Start>,
    shared: Arc<Shared>,
}

impl Process {
    async fn run(self, mut messages: mpsc::Receiver<Delivery>) {
        while let Some(Delivery { from, content, .. }) = messages.recv().await {
            match content {
                Content::Value(payload) => {
                    let message = payload.into_any().downcast::<Numbered>().expect("neighbours send nothing else");
                    self.shared.history().arrive(self.id, from.0, &message);
                }
                Content::Bytes { protocol, body, .. } => {
                    self.start.heard.fetch_add(1, Ordering::Relaxed);
                    self.hear(from, protocol, &body);
                }
            }
            // Now and then it is slow, so that its mailbox fills up.
            if thread_rng().gen_bool(0.01) && !self.shared.quiet.load(Ordering::Relaxed) {
                sleep(Duration::from_millis(20)).await;
            }
        }
    }

    fn hear(&self, from: ProcessId, protocol: Protocol, body: &[u8]) {
        if protocol == Ask::PROTOCOL {
            assert!(answers(self.id), "a question went to a process that does not accept it");
            let Ask(number) = decode(body).expect("damaged question");
            let sent = self.start.router.send(ProcessId(self.id), from, Box::new(Answer(number)), None);
            sent.expect("an answer fits into a frame");
            self.start.answered.fetch_add(1, Ordering::Relaxed);
        } else {
            assert_eq!(protocol, Numbered::PROTOCOL, "a message that nobody sends");
            self.shared.history().arrive(self.id, from.0, &decode(body).expect("damaged message"));
        }
    }
}

/// A program outside the cluster: connects to one node after another and asks questions.
async fn client(shared: Arc<Shared>) {
    loop {
        sleep(Duration::from_millis(thread_rng().gen_range(1..50))).await;
        if shared.quiet.load(Ordering::Relaxed) {
            return pending().await;
        }
        let node = address(thread_rng().gen_range(0..NODES.len()));
        let Ok(caller) = Caller::connect(node, CLUSTER, thread_rng().r#gen(), shared.limits).await else { continue };
        let outbox = caller.outbox().clone();
        let ask = async {
            for _ in 0..thread_rng().gen_range(5..50) {
                if shared.quiet.load(Ordering::Relaxed) {
                    break;
                }
                let question = encode(&Ask(shared.history().ask())).expect("a number can be encoded");
                outbox.send(Ask::PROTOCOL, question, None).expect("a question fits into a frame");
                sleep(Duration::from_millis(thread_rng().gen_range(1..50))).await;
            }
        };
        let hear = caller.run(|protocol, body, _| {
            assert_eq!(protocol, Answer::PROTOCOL, "nothing but answers goes to a client");
            let Answer(number) = decode(&body).expect("damaged answer");
            shared.history().answer(number);
        });
        tokio::select! {
            () = ask => {}
            _ = hear => {}
        }
    }
}
