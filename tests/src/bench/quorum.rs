//! Workload B: eight clients append to a log on three replicas. Every replica writes and syncs each record.
//!
//! Process 0 is the leader, 1 and 2 are followers, and process 3 runs all eight clients. Each append takes six
//! messages, three writes and three syncs. A follower that restarts reports how many records it has and gets the rest.

use contract::cell::blueprint;
use contract::plan::{Directory, NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Actor, Addr, Blob, Context, File, Halt, NodeId, Open, ProcessId, inbox, mark, message};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// The size of a record.
pub const RECORD_BYTES: usize = 128;
/// The number of clients. Each has one outstanding append.
pub const CLIENTS: u32 = 8;
/// The number of replicas.
pub const REPLICAS: usize = 3;
/// The name of every replica's log.
pub const LOG: &str = "log";
const QUORUM: usize = 2;

/// A record; the leader's log, its messages and the client share the bytes.
pub type Record = Blob;

/// Messages between replicas and clients.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A client asks the leader to append its record.
    Append {
        /// The client.
        client: u32,
        /// The number of the record at its client.
        serial: u64,
        /// The bytes.
        record: Record,
    },
    /// The leader sends a follower the record at `index`.
    Replicate {
        /// The position in the log.
        index: u64,
        /// The bytes.
        record: Record,
    },
    /// A replica has synced its first `records` records.
    Durable {
        /// The replica.
        replica: u32,
        /// The number of records.
        records: u64,
    },
    /// A follower has started with `records` records on its disk.
    Hello {
        /// The replica.
        replica: u32,
        /// The number of records.
        records: u64,
    },
    /// A client's record is committed.
    Appended {
        /// The client.
        client: u32,
        /// The number of the record at its client.
        serial: u64,
    },
}
message!(Message = "bench.quorum/1");
inbox! {
    /// Messages to replicas and clients.
    pub enum Inbox {
        /// A message of the log.
        Message(Message),
    }
}

fn process(id: u32) -> Addr<Message> {
    Directory::known(ProcessId(id))
}

/// A replica. Number 0 is the leader.
#[derive(Clone, Debug)]
pub struct Replica {
    number: u32,
    file: File,
    records: u64,
    /// On followers: records that arrived out of order.
    early: BTreeMap<u64, Record>,
    /// On the leader: all records, for followers that restart.
    log: Vec<Record>,
    durable: [u64; REPLICAS],
    committed: u64,
    waiting: VecDeque<(u32, u64)>,
}

impl Replica {
    fn write(&mut self, record: &Record, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let mut disk = ctx.disk();
        disk.append_all(self.file, record)?;
        disk.sync(self.file)?;
        self.records += 1;
        Ok(())
    }

    fn lead(&mut self, client: u32, serial: u64, record: &Record, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let index = self.records;
        self.log.push(record.clone());
        self.waiting.push_back((client, serial));
        for follower in 1..REPLICAS as u32 {
            ctx.send(process(follower), Message::Replicate { index, record: record.clone() });
        }
        self.write(record, ctx)?;
        self.learn(0, index + 1, ctx);
        Ok(())
    }

    fn learn(&mut self, replica: u32, records: u64, ctx: &mut Context<'_, Self>) {
        let known = &mut self.durable[replica as usize];
        *known = (*known).max(records);
        let mut descending = self.durable;
        descending.sort_unstable_by(|a, b| b.cmp(a));
        while self.committed < descending[QUORUM - 1] {
            self.committed += 1;
            if let Some((client, serial)) = self.waiting.pop_front() {
                ctx.send(process(REPLICAS as u32), Message::Appended { client, serial });
            }
        }
    }

    fn follow(&mut self, index: u64, record: Record, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        if index > self.records {
            self.early.insert(index, record);
            return Ok(());
        }
        if index == self.records {
            self.write(&record, ctx)?;
            while let Some(record) = self.early.remove(&self.records) {
                self.write(&record, ctx)?;
            }
        }
        ctx.send(process(0), Message::Durable { replica: self.number, records: self.records });
        Ok(())
    }
}

impl Actor for Replica {
    type Config = u32;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(number: &u32, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let mut disk = ctx.disk();
        let file = disk.open(LOG, Open::Create)?;
        let records = disk.len(file)? / RECORD_BYTES as u64;
        if records == 0 {
            disk.sync_dir("")?;
        } else {
            ctx.send(process(0), Message::Hello { replica: *number, records });
        }
        Ok(Replica {
            number: *number,
            file,
            records,
            early: BTreeMap::new(),
            log: Vec::new(),
            durable: [0; REPLICAS],
            committed: 0,
            waiting: VecDeque::new(),
        })
    }

    fn on_message(&mut self, _from: ProcessId, message: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        let Inbox::Message(message) = message;
        match message {
            Message::Append { client, serial, record } => self.lead(client, serial, &record, ctx)?,
            Message::Replicate { index, record } => self.follow(index, record, ctx)?,
            Message::Durable { replica, records } => self.learn(replica, records, ctx),
            Message::Hello { replica, records } => {
                for (index, record) in self.log.iter().enumerate().skip(records as usize) {
                    ctx.send(process(replica), Message::Replicate { index: index as u64, record: record.clone() });
                }
            }
            Message::Appended { .. } => {}
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), _ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

/// All eight clients.
#[derive(Clone, Debug)]
pub struct Clients {
    appends: u64,
    answered: u64,
    next: [u64; CLIENTS as usize],
}

/// After how many answers the clients mark their progress.
pub const FACT_EVERY: u64 = 1_000;

/// The record that a client sends as number `serial`.
pub fn record(client: u32, serial: u64) -> Record {
    let mut bytes = [0; RECORD_BYTES];
    for (number, word) in bytes.as_chunks_mut::<8>().0.iter_mut().enumerate() {
        let filler = (serial << 8 | u64::from(client)).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(number as u32);
        *word = filler.to_le_bytes();
    }
    bytes.as_slice().into()
}

impl Clients {
    fn ask(&mut self, client: u32, ctx: &mut Context<'_, Self>) {
        let serial = self.next[client as usize];
        if serial * u64::from(CLIENTS) + u64::from(client) < self.appends {
            self.next[client as usize] += 1;
            ctx.send(process(0), Message::Append { client, serial, record: record(client, serial) });
        }
    }
}

impl Actor for Clients {
    type Config = u64;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(appends: &u64, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        // By then every replica has started.
        ctx.set_timer((), contract::Duration::from_millis(100));
        Ok(Clients { appends: *appends, answered: 0, next: [0; CLIENTS as usize] })
    }

    fn on_message(&mut self, _from: ProcessId, message: Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        if let Inbox::Message(Message::Appended { client, serial }) = message {
            assert!(serial + 1 == self.next[client as usize], "one append under way a client");
            self.answered += 1;
            if self.answered.is_multiple_of(FACT_EVERY) {
                ctx.mark(mark!("bench.answered", count = self.answered));
            }
            self.ask(client, ctx);
        }
        Ok(())
    }

    fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        for client in 0..CLIENTS {
            self.ask(client, ctx);
        }
        Ok(())
    }
}

/// A plan with three replicas and the clients, each on its own node.
pub fn plan(appends: u64) -> Plan {
    let mut plan = Plan::default();
    for number in 0..=REPLICAS as u32 {
        let clients = number == REPLICAS as u32;
        let (role, kind) = if clients { ("clients", RoleKind::Workload) } else { ("replica", RoleKind::System) };
        let name = format!("{role}-{number}");
        plan.nodes.push(NodePlan { name: name.clone(), role, kind });
        let blueprint = if clients { blueprint::<Clients>(appends) } else { blueprint::<Replica>(number) };
        plan.processes.push(ProcessPlan { name, node: NodeId(number), blueprint });
    }
    plan
}
