//! The nodes of the duel: a leader that never changes, two followers, and the clients.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};

use super::{CLIENTS, Defect, Fact, SERIALS};
use crate::quorum::{CLIENTS_NODE, LEADER, RECORD_BYTES, REPLICAS, record};
use crate::random::mix;

/// The most records that a tick sends again to one follower.
const RESENT_MAX: usize = 8;

/// A client and the number of its request, from which the bytes of the record follow.
pub type Entry = (u32, u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    Append(Entry),
    Appended(Entry),
    Replicate { index: u32, entry: Entry },
    Durable { replica: u32, records: u32 },
}

impl Message {
    pub const BYTES: usize = 20;

    /// For simulators that carry bytes. The last word is a checksum.
    pub fn encode(self) -> [u8; Self::BYTES] {
        let words = match self {
            Self::Append((client, serial)) => [0, 0, client, serial],
            Self::Appended((client, serial)) => [1, 0, client, serial],
            Self::Replicate { index, entry: (client, serial) } => [2, index, client, serial],
            Self::Durable { replica, records } => [3, 0, replica, records],
        };
        let sum = words.iter().fold(1, |sum, word| mix(sum ^ u64::from(*word))) as u32;
        std::array::from_fn(|nth| words.get(nth / 4).unwrap_or(&sum).to_le_bytes()[nth % 4])
    }

    /// `None` if the bytes are damaged.
    pub fn decode(bytes: &[u8; Self::BYTES]) -> Option<Self> {
        let [tag, index, first, second] = [0, 1, 2, 3].map(|nth| u32::from_le_bytes(bytes.as_chunks().0[nth]));
        let message = match tag {
            0 => Self::Append((first, second)),
            1 => Self::Appended((first, second)),
            2 => Self::Replicate { index, entry: (first, second) },
            _ => Self::Durable { replica: first, records: second },
        };
        (message.encode() == *bytes).then_some(message)
    }
}

/// What a simulator gives a node: a network that promises nothing, one file, and the way to the judge.
#[allow(async_fn_in_trait, reason = "every simulator uses its own type, so nobody needs to name the futures")]
pub trait Host {
    async fn send(&mut self, to: usize, message: Message);
    /// Opens or creates the file, and reads all of it.
    async fn open(&mut self) -> io::Result<Vec<u8>>;
    async fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    async fn sync(&mut self) -> io::Result<()>;
    async fn sync_directory(&mut self) -> io::Result<()>;
    fn state(&mut self, fact: Fact);
}

/// A node since its last start. After an error it must be started again.
#[derive(Clone, Debug, Default)]
pub struct Node {
    me: usize,
    defect: Option<Defect>,
    log: Vec<Entry>,
    /// On a follower: records that came before their turn.
    early: BTreeMap<u32, Entry>,
    /// On the leader: the index of each request, how many records each replica has, and how many two of them have.
    placed: BTreeMap<Entry, usize>,
    durable: [usize; REPLICAS],
    committed: usize,
    /// On the clients' node: each client's request, and for how many ticks it has waited.
    clients: [(u32, u32); CLIENTS as usize],
}

impl Node {
    pub async fn start(me: usize, defect: Option<Defect>, host: &mut impl Host) -> io::Result<Node> {
        let mut node = Node { me, defect, ..Node::default() };
        if me == CLIENTS_NODE {
            return Ok(node);
        }
        let bytes = host.open().await?;
        // What an earlier process wrote may only be in the page cache.
        host.sync().await?;
        if !node.has(Defect::SkipsDirectory) {
            host.sync_directory().await?;
        }
        let read = |bytes: &[u8]| {
            let [client, serial] = [0, 2].map(|nth| u32::from_le_bytes(bytes.as_chunks().0[nth]));
            (*bytes == record(client, serial.into()) || node.has(Defect::SkipsChecksum)).then_some((client, serial))
        };
        node.log = bytes.as_chunks::<RECORD_BYTES>().0.iter().map_while(|record| read(record)).collect();
        if !node.has(Defect::ForgetsRequests) {
            node.placed = node.log.iter().copied().zip(0..).collect();
        }
        if node.has(Defect::CommitsAtStart) {
            node.committed = node.log.len();
        }
        host.state(Fact::Recovered { replica: me, log: node.log.clone() });
        Ok(node)
    }

    fn has(&self, defect: Defect) -> bool {
        self.defect == Some(defect)
    }

    pub async fn hear(&mut self, message: Message, host: &mut impl Host) -> io::Result<()> {
        match message {
            Message::Append(entry) => self.lead(entry, host).await?,
            Message::Replicate { index, entry } => self.follow(index, entry, host).await?,
            Message::Durable { replica, records } => {
                self.durable[replica as usize] = self.durable[replica as usize].max(records as usize);
                while self.committed < self.log.len().min(records as usize) {
                    host.send(CLIENTS_NODE, Message::Appended(self.log[self.committed])).await;
                    self.committed += 1;
                }
            }
            Message::Appended((client, serial)) => {
                let (asked, waited) = *self.clients.get(client as usize).unwrap_or(&(0, 0));
                if waited > 0 && (serial == asked || self.has(Defect::TrustsAnswer)) {
                    host.state(Fact::Acknowledged((client, asked)));
                    self.clients[client as usize] = (asked + 1, 0);
                }
            }
        }
        Ok(())
    }

    pub async fn tick(&mut self, host: &mut impl Host) {
        match self.me {
            CLIENTS_NODE => {
                for (client, (serial, waited)) in (0..).zip(&mut self.clients).filter(|(_, it)| it.0 < SERIALS) {
                    if waited.is_multiple_of(2) {
                        host.send(LEADER, Message::Append((client, *serial))).await;
                    }
                    *waited += 1;
                }
            }
            LEADER => {
                let end = self.log.len().saturating_sub(self.has(Defect::SkipsLast).into());
                for follower in LEADER + 1..REPLICAS {
                    for index in (self.durable[follower]..end).take(RESENT_MAX) {
                        host.send(follower, Message::Replicate { index: index as u32, entry: self.log[index] }).await;
                    }
                }
            }
            _ => self.confirm(host).await,
        }
    }

    async fn lead(&mut self, entry: Entry, host: &mut impl Host) -> io::Result<()> {
        if let Some(&index) = self.placed.get(&entry).filter(|_| !self.has(Defect::AppendsRetry)) {
            if index < self.committed || self.has(Defect::AnswersRetry) {
                host.send(CLIENTS_NODE, Message::Appended(entry)).await;
            }
            return Ok(());
        }
        let index = self.log.len();
        self.placed.insert(entry, index);
        if !self.has(Defect::SendsFirst) {
            self.store(entry, host).await?;
        }
        for follower in LEADER + 1..REPLICAS {
            host.send(follower, Message::Replicate { index: index as u32, entry }).await;
        }
        if self.has(Defect::SendsFirst) {
            self.store(entry, host).await?;
        }
        Ok(())
    }

    async fn follow(&mut self, index: u32, entry: Entry, host: &mut impl Host) -> io::Result<()> {
        let next = self.log.len() as u32;
        if index >= next {
            self.early.insert(if self.has(Defect::IgnoresIndex) { next } else { index }, entry);
        }
        while let Some(entry) = self.early.remove(&(self.log.len() as u32)) {
            self.store(entry, host).await?;
        }
        self.confirm(host).await;
        if self.has(Defect::ConfirmsFirst) {
            host.sync().await?;
        }
        Ok(())
    }

    async fn confirm(&self, host: &mut impl Host) {
        host.send(LEADER, Message::Durable { replica: self.me as u32, records: self.log.len() as u32 }).await;
    }

    async fn store(&mut self, entry: Entry, host: &mut impl Host) -> io::Result<()> {
        let index = self.log.len();
        let mut stored = host.write((index * RECORD_BYTES) as u64, &record(entry.0, entry.1.into())).await;
        if stored.is_ok() && (self.me == LEADER || !self.has(Defect::ConfirmsFirst)) {
            stored = host.sync().await;
        }
        if !self.has(Defect::IgnoresErrors) {
            stored?;
        }
        self.log.push(entry);
        host.state(Fact::Stored { replica: self.me, index, entry });
        Ok(())
    }
}
