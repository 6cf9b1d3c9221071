//! Runs the cases of `sim/simulator/kit/src/conformance` on the network code. The processes are real actors; their clocks and machines are
//! madsim's, and their disks are fake.

use crate::story::{Log, limits};
use contract::cell::{Blueprint, Cell, Stop};
use contract::disk::Storage;
use contract::host::{Host, Identity, Liveness};
use contract::timer::Alarm;
use contract::{Duration, Fact, Observed, Payload, Pid, ProcessId, Protocol, Time, Wall};
use kit::conformance;
use kit::conformance::{Case, Next, PATIENCE, Run, Strike};
use kit::disk::FakeDisk;
use madsim::net::NetSim;
use madsim::rand::{Rng, thread_rng};
use madsim::runtime::{Handle, NodeHandle, Runtime};
use madsim::time::Instant;
use net::router::Locals;
use net::{Content, Delivery, Mailbox, Network, Router};
use std::collections::BTreeMap;
use std::future::{Future, pending};
use std::mem::take;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::sleep;

const CLUSTER: u64 = 7;
const PORT: u16 = 700;
const MAILBOX: usize = 64;
/// How long a machine or a process stays down.
const DOWN: Duration = Duration::from_millis(30);

/// Runs every case with this seed and returns how many steps they took. Panics if a promise is broken.
pub fn run(seed: u64, log: &Log) -> u64 {
    let cases = conformance::cases().into_iter();
    cases.map(|case| one(seed, Arc::new(case), log)).sum()
}

fn one(seed: u64, case: Arc<Case>, log: &Log) -> u64 {
    let mut runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
    runtime.set_time_limit(2 * PATIENCE);
    runtime.block_on(async {
        let cluster = Cluster::start(&case);
        let mut run = Run::of(&case);
        loop {
            let seen = take(&mut cluster.shared.lock().facts);
            match run.see(&seen).unwrap_or_else(|broken| panic!("{broken}")) {
                Next::Passed => break,
                Next::Strike(strike) => {
                    log.note(cluster.shared.started, &format!("{strike:?} in the case: {}", case.promise));
                    cluster.strike(strike);
                }
                Next::Wait => {
                    assert!(cluster.shared.started.elapsed() < PATIENCE, "not within {PATIENCE:?}: {}", case.promise);
                    cluster.restart_halted();
                    sleep(Duration::from_millis(1)).await;
                }
            }
        }
        cluster.machines.iter().for_each(|machine| Handle::current().kill(machine.id()));
        // Lets the killed tasks go.
        sleep(Duration::from_millis(1)).await;
    });
    case.steps as u64
}

struct Cluster {
    machines: Vec<NodeHandle>,
    shared: Arc<Shared>,
}

/// What outlives the processes.
struct Shared {
    started: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    facts: Vec<Observed>,
    disks: BTreeMap<ProcessId, FakeDisk>,
    starts: BTreeMap<usize, u32>,
    /// Nodes with a process that halted.
    halted: Vec<usize>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    fn start(case: &Arc<Case>) -> Cluster {
        let shared = Arc::new(Shared { started: Instant::now(), state: Mutex::default() });
        let machine = |index: usize| {
            let (case, shared) = (Arc::clone(case), Arc::clone(&shared));
            let init = move || node(index, Arc::clone(&case), Arc::clone(&shared));
            Handle::current().create_node().ip(address(index).ip()).init(init).build()
        };
        Cluster { machines: (0..case.nodes.len()).map(machine).collect(), shared }
    }

    fn strike(&self, strike: Strike) {
        match strike {
            Strike::Kill { node } => self.restart(node),
            Strike::Cut { node, lasts } => {
                let id = self.machines[node].id();
                NetSim::current().clog_node(id);
                madsim::task::spawn(async move {
                    sleep(lasts).await;
                    NetSim::current().unclog_node(id);
                });
            }
        }
    }

    fn restart_halted(&self) {
        let halted = take(&mut self.shared.lock().halted);
        halted.into_iter().for_each(|node| self.restart(node));
    }

    /// Kills the machine's processes and starts them again after a while.
    fn restart(&self, node: usize) {
        let id = self.machines[node].id();
        Handle::current().kill(id);
        madsim::task::spawn(async move {
            sleep(DOWN).await;
            Handle::current().restart(id);
        });
    }
}

fn address(node: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 0, node as u8 + 1)), PORT)
}

/// Runs the processes of a node until its machine is killed.
async fn node(index: usize, case: Arc<Case>, shared: Arc<Shared>) {
    let incarnation = {
        let mut state = shared.lock();
        let starts = state.starts.entry(index).or_default();
        *starts += 1;
        *starts
    };
    let peers = case.processes().map(|(process, node, _)| (process, address(node))).collect();
    let here = || case.processes().filter(|(_, node, _)| *node == index);
    let mut network = Network::new(CLUSTER, here().map(|(process, ..)| (process, incarnation)), peers, limits());
    let mut locals = Locals::new();
    for (me, _, blueprint) in here() {
        let (sender, messages) = mpsc::channel(MAILBOX);
        locals.insert(me, Arc::new(Inbox { blueprint: Arc::clone(blueprint), sender }));
        let mut disk = shared.lock().disks.remove(&me).unwrap_or_default();
        disk.process_crash();
        let (router, shared) = (Arc::clone(network.router()), Arc::clone(&shared));
        let process = Process { me, incarnation, router, disk, alarms: BTreeMap::new(), alarms_set: 0, shared };
        tokio::spawn(process.run(index, Arc::clone(blueprint), messages));
    }
    network.open(locals);
    network.serve(TcpListener::bind(address(index)).await.expect("the address is free after a restart"));
    pending().await
}

struct Inbox {
    blueprint: Arc<dyn Blueprint>,
    sender: mpsc::Sender<Delivery>,
}

impl Mailbox for Inbox {
    fn accepts(&self, protocol: Protocol) -> bool {
        self.blueprint.accepts(protocol)
    }

    fn offer(&self, delivery: Delivery) -> bool {
        self.sender.try_send(delivery).is_ok()
    }

    fn deliver(&self, delivery: Delivery) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async move { self.sender.send(delivery).await.is_ok() })
    }
}

/// One start of a process, as the host that its actor sees.
struct Process {
    me: ProcessId,
    incarnation: u32,
    router: Arc<Router>,
    disk: FakeDisk,
    /// By time, and in the order in which they were set. The cell ignores those that were replaced or cancelled.
    alarms: BTreeMap<(Time, u64), Alarm>,
    alarms_set: u64,
    shared: Arc<Shared>,
}

impl Process {
    async fn run(mut self, node: usize, blueprint: Arc<dyn Blueprint>, mut messages: mpsc::Receiver<Delivery>) {
        let mut cell = blueprint.boot(&mut self).expect("a fake disk without faults can be read");
        while self.turn(&mut *cell, &mut messages).await {}
        self.shared.lock().halted.push(node);
    }

    /// Handles the next message or alarm. Returns whether the process goes on.
    async fn turn(&mut self, cell: &mut dyn Cell, messages: &mut mpsc::Receiver<Delivery>) -> bool {
        let wait = self.alarms.first_key_value().map_or(PATIENCE, |((at, _), _)| at.since(self.now()));
        let result = tokio::select! {
            Some(Delivery { from, content, .. }) = messages.recv() => match content {
                Content::Value(payload) => cell.deliver(from, payload, self),
                Content::Bytes { protocol, body, .. } => cell.deliver_bytes(from, protocol, &body, self),
            },
            () = sleep(wait) => match self.alarms.pop_first() {
                Some((_, alarm)) => cell.fire(alarm, self).map(drop),
                None => Ok(()),
            },
        };
        !matches!(result, Err(Stop::Halt(_)))
    }
}

impl Drop for Process {
    /// What it has written stays.
    fn drop(&mut self) {
        self.shared.lock().disks.insert(self.me, take(&mut self.disk));
    }
}

impl Host for Process {
    fn me(&self) -> ProcessId {
        self.me
    }
    fn identity(&self) -> Identity {
        Identity { pid: Pid(self.incarnation), started: 0, boot: 0, host: u64::from(self.me.0) }
    }
    fn liveness(&self, _: Pid) -> Liveness {
        Liveness::NotPermitted
    }
    fn now(&self) -> Time {
        Time(self.shared.started.elapsed().as_nanos() as u64)
    }
    fn wall(&self) -> Wall {
        Wall(self.now().0 as i64)
    }
    fn random(&mut self) -> u64 {
        thread_rng().r#gen()
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        self.router.send(self.me, to, payload, None).expect("every message of the cases fits into a frame");
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.alarms_set += 1;
        self.alarms.insert((self.now() + after, self.alarms_set), alarm);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        &mut self.disk
    }
    fn mark(&mut self, fact: Fact) {
        let seen = Observed { at: self.now(), process: self.me, incarnation: self.incarnation, event: 0, mark: fact };
        self.shared.lock().facts.push(seen);
    }
    fn choose(&mut self, _: &'static str) -> bool {
        false
    }
}
