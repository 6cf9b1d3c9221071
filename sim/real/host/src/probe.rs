//! Measures how long messages and disk calls take for an actor on this machine, to calibrate the simulator.

use crate::{Channel, Limits, LocalProcess, Node, NodeConfig, NodeError, ReservedPort};
use contract::{Actor, Context, Duration, Halt, Open, ProcessId, Time, mark};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// Measurements of each kind.
const ROUNDS: usize = 200;
/// The pause between two messages. Threads fall asleep meanwhile, as they do in a service.
const PAUSE: Duration = Duration::from_millis(2);
/// The longest wait for one measurement.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Sorted times, in nanoseconds, of `latency` between two nodes on loopback, and of a `write`, `sync` and `read` in `folder`.
///
/// # Errors
/// If the nodes do not start, or the disk fails or hangs.
pub fn measure(folder: &Path) -> Result<BTreeMap<String, Vec<u64>>, NodeError> {
    let reserve = || ReservedPort::on_loopback().map_err(|error| NodeError(format!("cannot reserve a port: {error}")));
    let ports = [reserve()?, reserve()?];
    let peers: BTreeMap<_, _> = (0..).map(ProcessId).zip(ports.iter().map(ReservedPort::address)).collect();
    let (sender, facts) = std::sync::mpsc::channel();
    let start = |(&id, &listen)| {
        let blueprint = contract::cell::blueprint::<Probe>(());
        let facts = Box::new(Channel(sender.clone()));
        let data_dir = folder.to_owned();
        let processes = vec![LocalProcess { id, incarnation: 1, blueprint, data_dir, seed: None, facts, door: None }];
        Node::start(NodeConfig { cluster: 0, listen, peers: peers.clone(), limits: Limits::default(), processes })
    };
    let collect = move || {
        let mut times: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        while times.get("sync").is_none_or(|syncs| syncs.len() < ROUNDS) {
            let fact = facts.recv_timeout(TIMEOUT).ok().filter(|seen| seen.mark.kind != "system.exit")?.mark;
            for (name, _) in fact.fields.iter().filter(|_| fact.kind == "probe.took") {
                times.entry(name.to_string()).or_default().extend(fact.number(name));
            }
        }
        for times in times.values_mut() {
            times.sort_unstable();
        }
        Some(times)
    };
    actix::System::new().block_on(async {
        let _nodes: Vec<Node> = peers.iter().map(start).collect::<Result<_, _>>()?;
        let times = tokio::task::spawn_blocking(collect).await.ok().flatten();
        times.ok_or_else(|| NodeError(format!("cannot measure the disk of {}: it fails or hangs", folder.display())))
    })
}

/// Two of these pass a message back and forth. Both read the same clock.
#[derive(Clone, Debug)]
struct Probe;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Sent(Time);
contract::message!(Sent = "host.probe/1");
contract::inbox!(
    enum Inbox {
        Sent(Sent),
    }
);

impl Actor for Probe {
    type Config = ();
    type Inbox = Inbox;
    type Timer = ();

    fn boot((): &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        if ctx.me() == ProcessId(0) {
            ctx.set_timer((), PAUSE);
        }
        Ok(Probe)
    }

    fn on_message(&mut self, _: ProcessId, inbox: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let Inbox::Sent(Sent(sent)) = inbox;
        let latency = ctx.now().0 - sent.0;
        let file = ctx.disk().open("probe", Open::Create)?;
        let mut record = [1; 256];
        let began = ctx.now().0;
        ctx.disk().append(file, &record)?;
        let written = ctx.now().0;
        ctx.disk().sync(file)?;
        let synced = ctx.now().0;
        ctx.disk().read_at(file, 0, &mut record)?;
        let read = ctx.now().0 - synced;
        ctx.disk().close(file);
        ctx.mark(mark!("probe.took", latency = latency, write = written - began, sync = synced - written, read = read));
        ctx.set_timer((), PAUSE);
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let other = ProcessId(1 - ctx.me().0);
        let now = ctx.now();
        ctx.parts().0.send(other, Box::new(Sent(now)));
        Ok(())
    }
}
