//! omnipaxos: its own storage in memory, of which every change is made durable before a message leaves.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, messages::Message, util::LogEntry};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex};
use stormproof::actor::{Duration, message};
use stormproof::guest::{Guest, Input, Output, Start};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Value(u64);

impl Entry for Value {
    type Snapshot = NoSnapshot;
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Wire(Message<Value>);
message!(Wire = "omnipaxos/1");

/// The promise, the accepted round, the decided index and the log.
type Stored = (Option<Ballot>, Option<Ballot>, usize, Vec<Value>);

/// The crate owns its storage, so the node needs a second handle to read it.
#[derive(Clone, Default)]
struct Shared(Arc<Mutex<MemoryStorage<Value>>>);

macro_rules! forward {
    ($($name:ident(&$($mut:ident)? $(, $argument:ident: $type:ty)*) -> $result:ty;)*) => {$(
        fn $name(&$($mut)? self $(, $argument: $type)*) -> StorageResult<$result> {
            self.0.lock().expect("one thread").$name($($argument),*)
        }
    )*};
}

impl Storage<Value> for Shared {
    forward! {
        write_atomically(&mut, all: Vec<StorageOp<Value>>) -> (); append_entry(&mut, entry: Value) -> ();
        append_entries(&mut, all: Vec<Value>) -> (); append_on_prefix(&mut, from: usize, all: Vec<Value>) -> ();
        get_entries(&, from: usize, to: usize) -> Vec<Value>; get_suffix(&, from: usize) -> Vec<Value>;
        get_log_len(&) -> usize; trim(&mut, index: usize) -> ();
        set_promise(&mut, it: Ballot) -> (); get_promise(&) -> Option<Ballot>;
        set_accepted_round(&mut, it: Ballot) -> (); get_accepted_round(&) -> Option<Ballot>;
        set_decided_idx(&mut, it: usize) -> (); get_decided_idx(&) -> usize;
        set_compacted_idx(&mut, it: usize) -> (); get_compacted_idx(&) -> usize;
        set_stopsign(&mut, it: Option<StopSign>) -> (); get_stopsign(&) -> Option<StopSign>;
        set_snapshot(&mut, it: Option<NoSnapshot>) -> (); get_snapshot(&) -> Option<NoSnapshot>;
    }
}

/// The replica, its storage, what of that is durable, and how many values it has reported.
pub struct Node(OmniPaxos<Value, Shared>, Shared, Stored, usize);

impl Guest for Node {
    type Message = Wire;
    type Record = Stored;

    fn start(start: &Start<Stored>) -> Node {
        let (mut storage, stored) = (Shared::default(), start.records.last().cloned().unwrap_or_default());
        let mut writes = vec![StorageOp::AppendEntries(stored.3.clone()), StorageOp::SetDecidedIndex(stored.2)];
        writes.extend(stored.0.map(StorageOp::SetPromise).into_iter().chain(stored.1.map(StorageOp::SetAcceptedRound)));
        storage.write_atomically(writes).expect("memory does not fail");
        let nodes = (1..=start.nodes as u64).collect();
        let mut server = ServerConfig { pid: start.me as u64 + 1, buffer_size: 16, ..ServerConfig::default() };
        (server.election_tick_timeout, server.resend_message_tick_timeout) = (5, 5);
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        Node(cluster.build_for_server(server, storage.clone()).expect("two nodes or more"), storage, stored, 0)
    }

    fn step(&mut self, _: Duration, input: Input<Wire>, outputs: &mut Vec<Output<Node>>) {
        let Node(paxos, it, stored, reported) = self;
        match input {
            Input::Tick => paxos.tick(),
            Input::Message(_, Wire(message)) => paxos.handle_incoming(message),
            Input::Propose(value) => paxos.append(Value(value)).expect("nobody reconfigures"),
        }
        let read = || Ok((it.get_promise()?, it.get_accepted_round()?, it.get_decided_idx()?, it.get_suffix(0)?));
        let now: StorageResult<Stored> = read();
        if *stored != *now.as_ref().expect("memory does not fail") {
            *stored = now.unwrap_or_default();
            outputs.push(Output::Store(stored.clone()));
        }
        let mut messages = Vec::new();
        paxos.take_outgoing_messages(&mut messages);
        outputs.extend(messages.into_iter().map(|it| Output::Send(it.get_receiver() as usize - 1, Wire(it))));
        for entry in paxos.read_decided_suffix(*reported).unwrap_or_default() {
            let LogEntry::Decided(Value(value)) = entry else { unreachable!("nothing is compacted: {entry:?}") };
            outputs.push(Output::Decided(value));
            *reported += 1;
        }
    }

    fn state(&self) -> impl std::fmt::Debug {
        &self.2
    }
}

guests::program!(Node);
