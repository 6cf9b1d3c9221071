//! The connection of a program outside the cluster to one node.
//!
//! It carries messages both ways. The program does not listen and needs no place in the plan: it names itself by a random
//! id, and its messages go to whichever process of the node accepts them.

use crate::address::Address;
use crate::clients;
use crate::context::Context;
use crate::dial::{Dial, Dialled};
use crate::gate::read_cookie;
use crate::layouts::PeerLayouts;
use crate::limits::Limits;
use crate::link;
use crate::problems::Problem;
use crate::queue::OutQueue;
use crate::router::{Trace, Unsendable};
use crate::security::Expected;
use crate::stats::End;
use crate::wire::{self, ANYONE, FrameReader, Greeting, HEARTBEAT, ReadHalf, WriteHalf};
use contract::codec::Frame;
use contract::layout::Layout;
use contract::message::Description;
use contract::{ProcessId, Protocol};
use std::net::SocketAddr;
use std::sync::Arc;

/// A connection that has been greeted. It carries messages while [`Caller::run`] runs.
pub struct Caller {
    outbox: Outbox,
    reader: FrameReader<ReadHalf>,
    writer: WriteHalf,
    context: Context,
}

/// Sends messages over the connection of a [`Caller`].
#[derive(Clone, Debug)]
pub struct Outbox {
    id: ProcessId,
    queue: Arc<OutQueue>,
}

impl Outbox {
    /// Where replies go.
    pub fn id(&self) -> ProcessId {
        self.id
    }

    /// Lets the node check the messages of this type that follow, and send a [`Refusal`](crate::Refusal) if it has no use for them.
    pub fn announce(&self, description: Description) {
        self.queue.layouts.add(description);
    }

    /// Queues a message. If the queue is full, the oldest messages are dropped. The nodes log what they do because of a
    /// message with a `trace`.
    ///
    /// # Errors
    /// If the message is too long for a frame.
    pub fn send(&self, protocol: Protocol, body: Vec<u8>, trace: Option<Trace>) -> Result<(), Unsendable> {
        let mut bytes = wire::trace(self.id, ANYONE, trace);
        let written = Frame { from: self.id, to: ANYONE, protocol, body }.write(&mut bytes);
        written.map_err(|error| Unsendable(error.to_string()))?;
        self.queue.push(&bytes);
        Ok(())
    }
}

impl Caller {
    /// Connects to a node of `cluster`. `random` makes the id of this connection.
    ///
    /// # Errors
    /// Why there is no connection. [`End::Closed`] means that the node refused it, for example because it belongs to another
    /// cluster.
    pub async fn connect(address: SocketAddr, cluster: u64, random: u32, limits: Limits) -> Result<Caller, End> {
        Caller::connect_to(Expected::Anyone, &address.into(), cluster, random, limits).await.map_err(|(end, _)| end)
    }

    /// Like [`Caller::connect`], for an address that may have a host name. The other end must be as `expected`.
    pub async fn connect_to(
        expected: Expected<'_>,
        address: &Address,
        cluster: u64,
        random: u32,
        limits: Limits,
    ) -> Result<Caller, (End, Option<Problem>)> {
        let id = clients::client_id(random);
        let greeting = Greeting { cluster, incarnation: 0 };
        let dial = Dial { address, expected, names: None, from: id, to: ANYONE, greeting, limits: &limits };
        let Dialled { reader, writer, .. } = dial.run().await.map_err(|failure| (failure.end, failure.problem))?;
        let queue = Arc::new(OutQueue::new(limits.queue_frames, limits.queue_bytes));
        let context = Context { cluster, limits, ..Context::default() };
        Ok(Caller { outbox: Outbox { id, queue }, reader, writer, context })
    }

    /// Reads what the node's [gate](crate::gate) presents, which is empty if it has none. Once, before [`Caller::run`].
    ///
    /// # Errors
    /// Why the connection has ended.
    pub async fn cookie(&mut self) -> Result<Vec<u8>, End> {
        read_cookie(&mut self.reader, ANYONE, &self.context.limits).await
    }

    /// Sends messages over this connection.
    pub fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    /// Sends what is queued, and passes each received message with its layout to `hear`, until the connection ends. Returns
    /// why it did.
    pub async fn run(mut self, mut hear: impl FnMut(Protocol, Vec<u8>, Option<&Layout>)) -> End {
        let id = self.outbox.id;
        let idle = self.context.limits.idle_timeout;
        let receive = async {
            let mut layouts = PeerLayouts::default();
            loop {
                match wire::receive_traced(&mut self.reader, idle).await.map(|(frame, _)| frame) {
                    Ok(frame) if frame.to != id => return End::Receiver,
                    Ok(frame) if frame.protocol == HEARTBEAT => {
                        if let Err(end) = layouts.hear(&frame.body) {
                            return end;
                        }
                    }
                    Ok(frame) => hear(frame.protocol, frame.body, layouts.layout(frame.protocol).map(Arc::as_ref)),
                    Err(end) => return end,
                }
            }
        };
        tokio::select! {
            biased;
            end = receive => end,
            end = link::write_queue(&self.outbox.queue, &mut self.writer, (id, ANYONE), None, &self.context) => end,
        }
    }
}
