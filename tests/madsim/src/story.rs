//! One seed: a cluster is disturbed for some seconds, healed, and judged.

use crate::cluster::{Cluster, NODES, PAUSE, Start};
use crate::history::Flow;
use contract::ProcessId;
use madsim::net::NetSim;
use madsim::rand::{Rng, thread_rng};
use madsim::runtime::{Handle, Runtime};
use madsim::time::Instant;
use net::stats::{Count, End};
use net::{Limits, LinkFault};
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

/// No simulation takes longer, in simulated time.
const LONGEST: Duration = Duration::from_secs(60);
/// The slowest packets while the network is well.
const LATENCY: Duration = Duration::from_millis(10);

/// What a seed did, for its report.
#[derive(Default)]
pub struct Log(RefCell<Vec<String>>);

impl Log {
    pub fn lines(&self) -> Vec<String> {
        self.0.take()
    }

    pub fn note(&self, started: Instant, what: &str) {
        self.0.borrow_mut().push(format!("{:7.3} s  {what}", started.elapsed().as_secs_f64()));
    }
}

/// Runs one seed and returns how many messages arrived. Panics if a promise is broken.
pub fn run(seed: u64, log: &Log) -> u64 {
    let mut runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
    runtime.set_time_limit(LONGEST);
    runtime.block_on(async {
        let started = Instant::now();
        let cluster = Cluster::start(limits());
        disturb(&cluster, |what| log.note(started, what)).await;
        heal(&cluster);
        // Lets a machine that was just restarted begin.
        sleep(Duration::from_millis(1)).await;
        log.note(started, "healed");
        flows_again(&cluster).await;
        log.note(started, "every process hears every other one");
        // Connections that the disturbance left half-open are noticed and replaced while there is something to send.
        let settled = recovery(&cluster.shared.limits);
        sleep(settled).await;
        cluster.shared.quiet.store(true, Ordering::Relaxed);
        sleep(settled).await;
        for start in cluster.shared.latest() {
            counters_add_up(&start);
        }
        order_is_kept(&cluster);
        // Frees the tasks: a runtime does not drop those that still wait.
        for machine in &cluster.machines {
            Handle::current().kill(machine.id());
        }
        sleep(Duration::from_millis(1)).await;
        cluster.shared.starts().clear();
        cluster.shared.history().total()
    })
}

/// Shorter than in a real cluster, so that a second is long.
pub fn limits() -> Limits {
    Limits {
        queue_frames: thread_rng().gen_range(8..64),
        queue_bytes: thread_rng().gen_range(20_000..100_000),
        connect_timeout: Duration::from_millis(200),
        handshake_timeout: Duration::from_millis(300),
        write_timeout: Duration::from_millis(300),
        heartbeat: Duration::from_millis(100),
        idle_timeout: Duration::from_millis(400),
        backoff_first: Duration::from_millis(5),
        backoff_longest: Duration::from_millis(100),
        ..Limits::default()
    }
}

/// After this time messages must flow again: a connection that broke in silence is noticed, an attempt to connect that
/// was under way fails, the next one succeeds, and every process has been sent a message.
fn recovery(limits: &Limits) -> Duration {
    limits.idle_timeout + limits.handshake_timeout + 2 * limits.backoff_longest + 6 * PAUSE + 10 * LATENCY
}

/// Cuts links, kills and pauses machines, and delays packets.
async fn disturb(cluster: &Cluster, log: impl Fn(&str)) {
    let (net, handle) = (NetSim::current(), Handle::current());
    for _ in 0..thread_rng().gen_range(2..7) {
        sleep(Duration::from_millis(thread_rng().gen_range(1..600))).await;
        let index = thread_rng().gen_range(0..NODES.len());
        let other = (index + thread_rng().gen_range(1..=NODES.len())) % (NODES.len() + 1);
        let (this, peer) = (cluster.machines[index].id(), cluster.machines[other].id());
        let lasts = Duration::from_millis(thread_rng().gen_range(1..2500));
        match thread_rng().gen_range(0..8) {
            0 => {
                log(&format!("nothing passes from machine {index} to {other}"));
                net.clog_link(this, peer);
            }
            1 => {
                log(&format!("nothing passes between machines {index} and {other}"));
                net.clog_link(this, peer);
                net.clog_link(peer, this);
            }
            2 => {
                log(&format!("machine {index} is cut off for {lasts:?}"));
                net.clog_node(this);
                sleep(lasts).await;
                net.unclog_node(this);
            }
            3 => {
                log(&format!("machine {index} is killed for {lasts:?}"));
                handle.kill(this);
                sleep(lasts).await;
                handle.restart(this);
            }
            4 => {
                log(&format!("machine {index} is paused for {lasts:?}"));
                handle.pause(this);
                sleep(lasts).await;
                handle.resume(this);
            }
            5 | 6 => {
                let start = Arc::clone(&cluster.shared.latest()[index]);
                let fault = link_fault();
                let peers: Vec<ProcessId> = NODES[other % NODES.len()].iter().copied().map(ProcessId).collect();
                log(&format!("{fault:?} from machine {index} to processes {peers:?} for {lasts:?}"));
                start.router.begin_fault(0, &peers, fault);
                sleep(lasts).await;
                start.disturbed.fetch_add(start.router.end_fault(0), Ordering::Relaxed);
            }
            _ => {
                let slowest = Duration::from_millis(thread_rng().gen_range(20..400));
                log(&format!("packets take up to {slowest:?}"));
                net.update_config(|config| config.send_latency.end = slowest);
            }
        }
    }
}

/// A fault in the links of one node. Faults that repeat or overtake messages are left out: they break the very promises
/// that are checked.
fn link_fault() -> LinkFault {
    match thread_rng().gen_range(0..6) {
        0 => LinkFault::Cut,
        1 => LinkFault::Lose { chance: 0.5 },
        2 => LinkFault::Hold,
        3 => LinkFault::HalfOpen,
        4 => LinkFault::SlowReader { by: Duration::from_millis(thread_rng().gen_range(1..50)) },
        _ => LinkFault::Reset,
    }
}

fn heal(cluster: &Cluster) {
    let net = NetSim::current();
    net.update_config(|config| config.send_latency.end = LATENCY);
    for from in &cluster.machines {
        cluster.machines.iter().for_each(|to| net.unclog_link(from.id(), to.id()));
    }
}

/// Waits until every process got a new message from every process of other nodes, and the client an answer.
async fn flows_again(cluster: &Cluster) {
    let shared = &cluster.shared;
    let limit = Instant::now() + recovery(&shared.limits);
    let asked = shared.history().ask();
    // A message counts if it was sent after the network was healed.
    let mut waiting: Vec<(Flow, u64)> = Vec::new();
    for flow in shared.flows() {
        waiting.push((flow, shared.history().sent(flow)));
    }
    loop {
        waiting.retain(|&(flow, before)| shared.history().latest(flow) <= before);
        let answered = shared.history().answered.last() > Some(&asked);
        if waiting.is_empty() && answered {
            return;
        }
        assert!(
            Instant::now() < limit,
            "{:?} later, client answered: {answered}, silent: {waiting:?}",
            recovery(&shared.limits)
        );
        sleep(Duration::from_millis(10)).await;
    }
}

/// Checks the counters of a node that nobody sends to any more.
fn counters_add_up(start: &Start) {
    let (stats, all) = (&start.stats, start.stats.fact());
    let count = |count| stats.count(count);
    let (sent, answered) = (start.sent.load(Ordering::Relaxed), start.answered.load(Ordering::Relaxed));
    // Answers that waited for a client when it left are not counted.
    let accounted = count(Count::FramesSent) + count(Count::DroppedQueue) + count(Count::DroppedUnknown);
    let least = sent - start.disturbed.load(Ordering::Relaxed).min(sent);
    assert!((least..=sent + answered).contains(&accounted), "{sent} messages and {answered} answers sent, but {all}");
    assert_eq!(start.heard.load(Ordering::Relaxed), count(Count::FramesReceived), "heard, but {all}");
    let elsewhere: usize = NODES.iter().map(|ids| ids.len()).sum::<usize>() - NODES[start.node].len();
    let pairs = (NODES[start.node].len() * elsewhere) as u64;
    let ended: u64 = stats.snapshot().iter().filter(|(name, _)| name.starts_with("end_")).map(|(_, ended)| ended).sum();
    let begun = count(Count::Accepted) + count(Count::Dialled) + count(Count::DialFailed) + stats.ended(End::Crowded);
    assert_eq!(begun - ended, 2 * pairs, "one connection each way for each pair of processes, but {all}");
}

/// Checks that the messages of each flow arrived in the order of its connections.
fn order_is_kept(cluster: &Cluster) {
    let shared = &cluster.shared;
    for ((from, incarnation, to), needed) in shared.history().connections_needed() {
        let starts = shared.starts();
        let sender = starts.iter().find(|start| NODES[start.node].contains(&from) && start.incarnation == incarnation);
        let Some(sender) = sender else { panic!("process {from} had no start {incarnation}") };
        let direct = NODES[sender.node].contains(&to);
        let dialled = if direct { 1 } else { sender.stats.count(Count::Dialled) };
        assert!(needed as u64 <= dialled, "{from} to {to}: {needed} ordered runs over {dialled} connections");
    }
}
