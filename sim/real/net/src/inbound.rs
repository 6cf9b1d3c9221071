//! The incoming side: accepts connections, checks greetings, and delivers frames to mailboxes.
//!
//! A peer that breaks the rules harms only its own connection: it is closed and counted by its [`End`]. While a mailbox
//! is full, its connections are not read, and TCP slows the senders down. Heartbeats continue meanwhile, so that a slow
//! receiver is not taken for a dead one.

use crate::clients;
use crate::context::Context;
use crate::dial::Failure;
use crate::gate::Gate;
use crate::layouts::PeerLayouts;
use crate::link;
use crate::names::Names;
use crate::owner::key::Exchange;
use crate::owner::{Ends, User};
use crate::problems::Problem;
use crate::queue::OutQueue;
use crate::router::{Content, Delivery, Mailbox, Router};
use crate::security::Security;
use crate::stats::{Count, End};
use crate::wire::{
    self, ANYONE, FrameReader, Greeting, HEARTBEAT, NAMED_GREETING, NamedAnswer, NamedGreeting, ReadHalf, WriteHalf,
};
use contract::codec::{self, Frame};
use contract::message::ForChild;
use contract::{Duration, ProcessId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// The wait after a failed accept, for example when too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// Accepts the connections of one node.
pub(crate) struct Acceptor {
    pub(crate) listener: TcpListener,
    pub(crate) router: Arc<Router>,
    /// The processes that may connect.
    pub(crate) peers: BTreeSet<ProcessId>,
    /// The processes here, with their incarnations.
    pub(crate) locals: BTreeMap<ProcessId, u32>,
    /// One for each connection that has greeted.
    pub(crate) seats: Semaphore,
    pub(crate) context: Arc<Context>,
}

impl Acceptor {
    /// Accepts until the task is dropped, which also ends its connections.
    pub(crate) async fn run(self) {
        let this = Arc::new(self);
        let mut open = Open(Vec::new());
        loop {
            let accepted = this.listener.accept().await;
            open.0.retain(|connection| !connection.task.is_finished());
            let Ok((stream, address)) = accepted else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            if open.make_room(this.context.limits.handshakes) {
                this.context.stats.end(End::Crowded);
            }
            this.context.stats.add(Count::Accepted, 1);
            let greeted = Arc::default();
            let task = tokio::spawn(Arc::clone(&this).serve(stream, address, Arc::clone(&greeted)));
            open.0.push(Accepted { from: address.ip(), greeted, task });
        }
    }

    async fn serve(self: Arc<Self>, stream: TcpStream, address: SocketAddr, greeted: Arc<AtomicBool>) {
        let Context { limits, stats, .. } = &*self.context;
        let end = match timeout(limits.handshake_timeout, self.greet(stream)).await {
            Ok(Ok((connection, _seat))) => {
                greeted.store(true, Ordering::Relaxed);
                connection.run(&self).await
            }
            Ok(Err(end)) => end,
            Err(_) => End::HandshakeTimeout,
        };
        stats.end(end);
        // Strangers must not be able to fill the disk with log lines.
        let so_far = stats.ended(end);
        let is_member = greeted.load(Ordering::Relaxed) && end != End::Cluster;
        if matches!(end, End::Closed | End::System) || !(is_member || so_far.is_power_of_two()) {
            tracing::debug!(%address, why = ?end, "accepted connection ended");
        } else {
            tracing::warn!(%address, why = ?end, so_far, "accepted connection closed");
        }
    }

    /// Checks the certificate or the user, and the greeting, and answers it.
    async fn greet(&self, stream: TcpStream) -> Result<(Connection, SemaphorePermit<'_>), End> {
        let limits = &self.context.limits;
        stream.set_nodelay(true).map_err(|_| End::System)?;
        let ends = Ends::of(&stream).map_err(|_| End::System)?;
        let ((reader, mut writer), shown) = match self.context.security() {
            Security::Tls(trust) => {
                trust.accept(stream).await.map(|(halves, certificate)| (halves, Some((trust, certificate))))?
            }
            Security::Open | Security::Owner(_) => (wire::halves(stream), None),
        };
        let mut reader = FrameReader::new(reader);
        let first = reader.next().await;
        if first.is_err() && reader.is_at_tls_handshake() {
            // Without an answer, the peer could not tell this node from a proxy whose backend is down.
            let _ = wire::write(&mut writer, wire::TLS_ALERT, limits.write_timeout).await;
        }
        let exchange = Exchange { ends, reader: &mut reader, writer: &mut writer, limits };
        let (frame, is_admitted) = self.check_owner(exchange, first?.ok_or(End::Closed)?).await?;
        if !is_admitted {
            return Err(self.refuse(&mut writer, &frame, Problem::NotOwner).await);
        }
        let is_certified = |peer| shown.as_ref().is_none_or(|(trust, certificate)| trust.allows(certificate, peer));
        let (peer, local, answer) = match self.context.names.get() {
            Some(names) if frame.protocol == NAMED_GREETING => {
                match self.admit_by_name(&codec::decode(&frame.body)?, names, is_certified) {
                    Ok((peer, local, answer)) => (peer, local, wire::named(local, peer, &answer)?),
                    Err(problem) => return Err(self.refuse(&mut writer, &frame, problem).await),
                }
            }
            _ => (frame.from, frame.to, self.admit_by_number(&frame, is_certified(frame.from))?),
        };
        let seat = self.seats.try_acquire().map_err(|_| End::Crowded)?;
        wire::write(&mut writer, &answer, limits.write_timeout).await?;
        if let Some(gate) = self.context.gate.get() {
            let cookie = if clients::is_client(peer) { gate.cookie_for_clients() } else { gate.cookie() };
            wire::write(&mut writer, &wire::cookie(local, peer, cookie), limits.write_timeout).await?;
        }
        Ok((Connection { peer, local, reader, writer }, seat))
    }

    /// Returns the greeting, which is `first` or follows the proofs, and whether its sender's user is admitted.
    async fn check_owner(&self, exchange: Exchange<'_>, first: Frame) -> Result<(Frame, bool), End> {
        let Security::Owner(folders) = self.context.security() else {
            return Ok((exchange.answer(first, None).await?.0, true));
        };
        let (ends, folder) = (exchange.ends, folders.own.as_deref());
        let (greeting, has_key) = exchange.answer(first, folder).await?;
        Ok((greeting, has_key || ends.user(folder).await.ok_or(End::Closed)? == User::Owner))
    }

    /// Tells the sender of `greeting` why its connection ends.
    async fn refuse(&self, writer: &mut WriteHalf, greeting: &Frame, problem: Problem) -> End {
        let refused = async {
            let refusal = wire::named(greeting.to, greeting.from, &NamedAnswer::Refused(problem))?;
            wire::write(writer, &refusal, self.context.limits.write_timeout).await
        };
        refused.await.err().unwrap_or(Failure::from(problem).end)
    }

    /// Returns this node's numbers for the sender and the receiver, and the answer.
    fn admit_by_name(
        &self,
        greeting: &NamedGreeting,
        names: &Names,
        is_certified: impl Fn(ProcessId) -> bool,
    ) -> Result<(ProcessId, ProcessId, NamedAnswer), Problem> {
        if greeting.cluster != self.context.cluster {
            return Err(Problem::OtherCluster);
        }
        let local = names.find(&greeting.to).filter(|local| self.locals.contains_key(local));
        let local = local.ok_or(Problem::UnknownReceiver)?;
        let peer = names.find(&greeting.from).ok_or(Problem::UnknownSender)?;
        if !is_certified(peer) {
            return Err(Problem::Tls);
        }
        let is_same = greeting.digest == names.digest;
        Ok((
            peer,
            local,
            if is_same { NamedAnswer::SameNumbers } else { NamedAnswer::OtherNumbers(names.names.clone()) },
        ))
    }

    /// Checks the greeting of a client, or of a node that knows no names, and returns the answer.
    fn admit_by_number(&self, frame: &Frame, is_certified: bool) -> Result<Vec<u8>, End> {
        let Greeting { cluster, .. } = Greeting::of(frame).ok_or(End::Greeting)?;
        if !is_certified {
            return Err(End::Forbidden);
        }
        if cluster != self.context.cluster {
            return Err(End::Cluster);
        }
        let incarnation = if clients::is_client(frame.from) {
            if frame.to != ANYONE {
                return Err(End::Receiver);
            }
            if !self.router.is_open() {
                return Err(End::Closed);
            }
            0
        } else {
            if !self.peers.contains(&frame.from) {
                return Err(End::Stranger);
            }
            *self.locals.get(&frame.to).ok_or(End::Receiver)?
        };
        Ok(wire::greeting(frame.to, frame.from, Greeting { cluster, incarnation }))
    }

    /// Clients have no disks, so they pass no gate.
    fn gate_for(&self, peer: ProcessId) -> Option<&Arc<dyn Gate>> {
        self.context.gate.get().filter(|_| !clients::is_client(peer))
    }

    /// The mailbox for a frame. A client does not know the processes of a node: its messages go to the first one that
    /// accepts them.
    fn receiver(&self, local: ProcessId, frame: &Frame) -> Result<&Arc<dyn Mailbox>, End> {
        if frame.to != local {
            return Err(End::Receiver);
        }
        let found = match local {
            ANYONE => self.router.accepting(frame.protocol),
            process => self.router.local(process),
        };
        found.ok_or(End::Receiver)
    }
}

/// The tasks of the accepted connections, which end with it.
struct Open(Vec<Accepted>);

struct Accepted {
    from: IpAddr,
    greeted: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Open {
    /// If `most` connections have not greeted yet, closes the oldest of the address that has most of them. Refusing the new one
    /// would let a stranger lock everybody out by saying nothing.
    fn make_room(&mut self, most: usize) -> bool {
        let mut waiting: BTreeMap<IpAddr, Vec<usize>> = BTreeMap::new();
        for (index, connection) in self.0.iter().enumerate() {
            if !connection.greeted.load(Ordering::Relaxed) {
                waiting.entry(connection.from).or_default().push(index);
            }
        }
        let is_full = waiting.values().map(Vec::len).sum::<usize>() >= most;
        let worst = waiting.values().max_by_key(|indexes| (indexes.len(), std::cmp::Reverse(indexes[0])));
        if is_full && let Some(indexes) = worst {
            self.0.remove(indexes[0]).task.abort();
            return true;
        }
        false
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        for connection in &self.0 {
            connection.task.abort();
        }
    }
}

/// An accepted connection after its greeting. `local` is [`ANYONE`] if the peer is a client.
struct Connection {
    peer: ProcessId,
    local: ProcessId,
    reader: FrameReader<ReadHalf>,
    writer: WriteHalf,
}

impl Connection {
    async fn run(self, acceptor: &Acceptor) -> End {
        let Connection { peer, local, mut reader, mut writer } = self;
        let limits = &acceptor.context.limits;
        let origin = Origin { peer, local, link: acceptor.router.queue(local, peer) };
        let receive = async {
            let mut is_first = true;
            let mut layouts = PeerLayouts::default();
            loop {
                if let Err(end) = receive_one(&mut reader, &mut layouts, &origin, acceptor, is_first).await {
                    return end;
                }
                is_first = false;
            }
        };
        // Nothing is sent to a peer this way but heartbeats: its messages have connections of their own.
        let queue = Arc::new(OutQueue::new(limits.queue_frames, limits.queue_bytes));
        let clients = &acceptor.context.clients;
        if local == ANYONE && !clients.add(peer, &queue) {
            return End::Crowded;
        }
        let end = tokio::select! {
            biased;
            end = receive => end,
            end = link::write_queue(&queue, &mut writer, (local, peer), None, &acceptor.context) => end,
        };
        if local == ANYONE {
            clients.remove(peer);
        }
        end
    }
}

/// Where the frames of a connection come from and go to.
struct Origin<'a> {
    peer: ProcessId,
    local: ProcessId,
    /// The link in the other direction, which has the faults between the two. Clients have none.
    link: Option<&'a Arc<OutQueue>>,
}

/// Reads one frame and delivers it; waits while the mailbox is full.
async fn receive_one(
    reader: &mut FrameReader<ReadHalf>,
    layouts: &mut PeerLayouts,
    &Origin { peer, local, link }: &Origin<'_>,
    acceptor: &Acceptor,
    is_first: bool,
) -> Result<(), End> {
    let context = &acceptor.context;
    let (frame, trace) = wire::receive_traced(reader, context.limits.idle_timeout).await?;
    if frame.from != peer {
        return Err(End::Sender);
    }
    if let Some(gate) = acceptor.gate_for(peer) {
        let cookie = if frame.protocol == HEARTBEAT { &frame.body[..] } else { &[] };
        if (is_first && !gate.admit(peer, cookie)) || gate.is_rejected(peer) {
            return Err(End::Cluster);
        }
    }
    if frame.protocol == HEARTBEAT && frame.to == local {
        let must_greet_by_name = frame.body == wire::KNOWS_NAMES && context.names.get().is_some();
        return if must_greet_by_name { Err(End::Greeting) } else { layouts.hear(&frame.body) };
    }
    if let Some(delay) = link.and_then(|link| link.faults.slowness()) {
        sleep(delay).await;
    }
    let mailbox = match (acceptor.receiver(local, &frame), layouts.name(frame.protocol)) {
        (Ok(mailbox), _) => mailbox,
        (Err(_), Some(request)) if local == ANYONE && frame.to == ANYONE => {
            context.stats.add(Count::Refused, 1);
            tracing::warn!(request, "refused a client's request that no process of this node handles");
            let why = format!("none of its processes handles {request}");
            acceptor.router.refuse(local, peer, (frame.protocol, &frame.body), why);
            return Ok(());
        }
        // A client that has announced nothing understands no refusal either.
        (Err(end), _) => return Err(end),
    };
    let layout = layouts.layout(ForChild::target(frame.protocol, &frame.body).1).cloned();
    let content = Content::Bytes { protocol: frame.protocol, body: frame.body, layout };
    if !mailbox.deliver(Delivery { from: peer, trace, content }).await {
        context.stats.add(Count::DroppedMailbox, 1);
        return Err(End::Receiver);
    }
    // Not before: if the connection ends while the mailbox is full, the message is lost.
    context.stats.add(Count::FramesReceived, 1);
    Ok(())
}
