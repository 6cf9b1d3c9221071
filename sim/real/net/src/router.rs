//! Routes messages: directly within a node, over links to other nodes, and back to connected clients.
//!
//! Sending never blocks. Messages that cannot be delivered are dropped and counted, as the contract allows.

use crate::clients;
use crate::context::Context;
use crate::faults::{Faults, LinkFault};
use crate::layouts::Refusal;
use crate::link::Link;
use crate::queue::OutQueue;
use crate::stats::Count;
use crate::wire;
pub use crate::wire::Trace;
use contract::codec::{CodecError, FRAME_HEADER, Frame};
use contract::layout::Layout;
use contract::{Payload, ProcessId, Protocol};
use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};

/// Memory that is set aside for the encoding of a message. Longer ones need more than one allocation.
const USUAL_BODY: usize = 256;

/// A message for a process.
#[derive(Debug)]
pub struct Delivery {
    /// The sender.
    pub from: ProcessId,
    /// The request that caused the message, if it is followed.
    pub trace: Option<Trace>,
    /// The message.
    pub content: Content,
}

/// The message itself.
#[derive(Debug)]
pub enum Content {
    /// From the same node.
    Value(Box<dyn Payload>),
    /// From the network.
    Bytes {
        /// Its protocol.
        protocol: Protocol,
        /// Its encoding.
        body: Vec<u8>,
        /// The layout of the sender's type, unless it runs a release that announces none.
        layout: Option<Arc<Layout>>,
    },
}

/// The mailbox of a process on this node.
pub trait Mailbox: Send + Sync {
    /// Whether the process understands messages of that protocol.
    fn accepts(&self, protocol: Protocol) -> bool;
    /// Adds a message; `false` if the mailbox is full or the process has ended.
    fn offer(&self, delivery: Delivery) -> bool;
    /// Adds a message as soon as there is room; `false` if the process has ended.
    fn deliver(&self, delivery: Delivery) -> Pin<Box<dyn Future<Output = bool> + Send + '_>>;
}

/// The mailboxes of a node's processes.
pub type Locals = BTreeMap<ProcessId, Arc<dyn Mailbox>>;

/// Sends messages for the processes of one node.
pub struct Router {
    locals: OnceLock<Locals>,
    queues: BTreeMap<(ProcessId, ProcessId), Arc<OutQueue>>,
    context: Arc<Context>,
}

/// Why a message could not be encoded as a frame.
#[derive(Debug, PartialEq, Eq)]
pub struct Unsendable(pub String);

impl Router {
    /// A router, and the links that send what it queues.
    pub(crate) fn new(
        locals: &BTreeMap<ProcessId, u32>,
        peers: &BTreeMap<ProcessId, SocketAddr>,
        context: &Arc<Context>,
    ) -> (Arc<Router>, Vec<Link>) {
        let mut queues = BTreeMap::new();
        let mut links = Vec::new();
        for (&from, &incarnation) in locals {
            for (&to, &address) in peers.iter().filter(|(to, _)| !locals.contains_key(to)) {
                let queue = Arc::new(OutQueue::new(context.limits.queue_frames, context.limits.queue_bytes));
                queues.insert((from, to), Arc::clone(&queue));
                links.push(Link {
                    from,
                    incarnation,
                    to,
                    address: address.into(),
                    queue,
                    context: Arc::clone(context),
                });
            }
        }
        let router = Router { locals: OnceLock::new(), queues, context: Arc::clone(context) };
        (Arc::new(router), links)
    }

    /// Sets the mailboxes of this node, once.
    pub(crate) fn open(&self, locals: Locals) {
        assert!(self.locals.set(locals).is_ok(), "a router is opened once");
    }

    pub(crate) fn is_open(&self) -> bool {
        self.locals.get().is_some()
    }

    /// The mailbox of a process on this node.
    pub(crate) fn local(&self, process: ProcessId) -> Option<&Arc<dyn Mailbox>> {
        self.locals.get().and_then(|locals| locals.get(&process))
    }

    /// How many frames wait to be sent to processes elsewhere.
    pub fn waiting(&self) -> usize {
        self.queues.values().map(|queue| queue.len()).sum()
    }

    /// The queue of frames from a process on this node to one elsewhere.
    pub(crate) fn queue(&self, from: ProcessId, to: ProcessId) -> Option<&Arc<OutQueue>> {
        self.queues.get(&(from, to))
    }

    /// The mailbox of the first process on this node that accepts messages of that protocol.
    pub(crate) fn accepting(&self, protocol: Protocol) -> Option<&Arc<dyn Mailbox>> {
        self.locals.get()?.values().find(|mailbox| mailbox.accepts(protocol))
    }

    /// Sends a message without blocking. `trace` is the request that caused it, if that is followed.
    ///
    /// # Errors
    /// If it cannot be encoded as a frame, which is the sender's own mistake.
    pub fn send(
        &self,
        from: ProcessId,
        to: ProcessId,
        payload: Box<dyn Payload>,
        trace: Option<Trace>,
    ) -> Result<(), Unsendable> {
        if let Some(mailbox) = self.local(to) {
            let taken = mailbox.offer(Delivery { from, trace, content: Content::Value(payload) });
            self.context.stats.add(if taken { Count::DirectSent } else { Count::DroppedMailbox }, 1);
            return Ok(());
        }
        let client = if clients::is_client(to) { self.context.clients.queue(to) } else { None };
        let Some(queue) = client.as_ref().or_else(|| self.queue(from, to)) else {
            self.context.stats.add(Count::DroppedUnknown, 1);
            return Ok(());
        };
        let mut ids = Vec::new();
        let encoded = frame(from, to, &*payload, trace, &mut ids);
        let bytes = encoded.inspect_err(|_| self.context.stats.add(Count::Unsendable, 1))?;
        queue.layouts.add(payload.describe());
        if queue.faults.pass(&bytes) {
            self.context.stats.add(Count::DroppedQueue, queue.push_with_ids(&bytes, ids));
        }
        Ok(())
    }

    /// Tells the sender of a message that it was refused, if that is a client. A process of the cluster keeps retrying, which
    /// succeeds once both run the same build.
    pub fn refuse(&self, receiver: ProcessId, sender: ProcessId, (protocol, body): (Protocol, &[u8]), why: String) {
        if clients::is_client(sender) {
            // If even this cannot be sent, the client's deadline ends its wait.
            let _ = self.send(receiver, sender, Box::new(Refusal::of(protocol, body, why)), None);
        }
    }

    /// Begins a fault in the links to `peers`. Must be called in a runtime. `id` distinguishes it from other faults.
    pub fn begin_fault(&self, id: u64, peers: &[ProcessId], fault: LinkFault) {
        for ((_, to), queue) in &self.queues {
            if peers.contains(to) {
                Faults::begin(queue, id, fault);
            }
        }
    }

    /// Ends a fault and returns how many messages and connections it affected.
    pub fn end_fault(&self, id: u64) -> u64 {
        self.queues.values().map(|queue| queue.end_fault(id)).sum()
    }
}

fn frame(
    from: ProcessId,
    to: ProcessId,
    payload: &dyn Payload,
    trace: Option<Trace>,
    ids: &mut Vec<usize>,
) -> Result<Vec<u8>, Unsendable> {
    let mut body = Vec::with_capacity(USUAL_BODY);
    let failed = |error: CodecError| Unsendable(format!("{}: {error}", payload.name()));
    payload.encode_with_ids(&mut body, ids).map_err(failed)?;
    let mut bytes = wire::trace(from, to, trace);
    bytes.reserve(FRAME_HEADER + body.len());
    Frame { from, to, protocol: payload.protocol(), body }.write(&mut bytes).map_err(failed)?;
    Ok(bytes)
}
