//! raft (of TiKV): the loop over `Ready`, in the order that its documentation gives.

use protobuf::Message as _;
use raft::eraftpb::{Entry, HardState, Message};
use raft::{Config, RawNode, storage::MemStorage};
use stormproof::actor::Duration;
use stormproof::guest::{Datagram, Guest, Input, Output, Start};

pub struct Node(RawNode<MemStorage>);

/// Encoded entries, which replace those with the same and higher indices, and the hard state.
type Stored = (Vec<Vec<u8>>, Vec<u8>);

fn encoded(it: &impl protobuf::Message) -> Vec<u8> {
    it.write_to_bytes().expect("memory does not fail")
}

fn send(messages: Vec<Message>, outputs: &mut Vec<Output<Node>>) {
    outputs.extend(messages.iter().map(|it| Output::Send(it.to as usize - 1, Datagram(encoded(it).into()))));
}

/// A new leader's first entry is empty.
fn apply(entries: Vec<Entry>, outputs: &mut Vec<Output<Node>>) {
    outputs.extend(entries.iter().filter(|it| !it.data.is_empty()).map(|it| Output::Decided(guests::value(&it.data))));
}

impl Guest for Node {
    type Message = Datagram;
    type Record = Stored;

    fn start(start: &Start<Stored>) -> Node {
        let storage = MemStorage::new_with_conf_state((1..=start.nodes as u64, []));
        for (entries, state) in &start.records {
            let entries: Result<Vec<_>, _> = entries.iter().map(|it| Entry::parse_from_bytes(it)).collect();
            storage.wl().append(&entries.expect("we wrote them")).expect("memory does not fail");
            storage.wl().set_hardstate(HardState::parse_from_bytes(state).expect("we wrote it"));
        }
        // The crate draws its election timeout from the thread's generator. A range of one leaves it no choice.
        let timeout = 10 + 3 * start.me;
        let mut config = Config { id: start.me as u64 + 1, election_tick: 10, heartbeat_tick: 3, ..Config::default() };
        (config.min_election_tick, config.max_election_tick) = (timeout, timeout + 1);
        (config.pre_vote, config.check_quorum) = (true, true);
        let silent = slog::Logger::root(slog::Discard, slog::o!());
        Node(RawNode::new(&config, storage, &silent).expect("the configuration is valid"))
    }

    fn step(&mut self, _: Duration, input: Input<Datagram>, outputs: &mut Vec<Output<Node>>) {
        let node = &mut self.0;
        // An error means that a proposal or a message was dropped. Its sender repeats it.
        match input {
            Input::Tick => drop(node.tick()),
            Input::Message(_, Datagram(it)) => drop(node.step(Message::parse_from_bytes(&it).expect("we wrote it"))),
            Input::Propose(value) => drop(node.propose(Vec::new(), value.to_le_bytes().to_vec())),
        }
        while node.has_ready() {
            let mut ready = node.ready();
            send(ready.take_messages(), outputs);
            apply(ready.take_committed_entries(), outputs);
            if ready.hs().is_some() || !ready.entries().is_empty() {
                let mut storage = node.store().wl();
                storage.append(ready.entries()).expect("memory does not fail");
                ready.hs().into_iter().for_each(|state| storage.set_hardstate(state.clone()));
                let entries = ready.entries().iter().map(encoded).collect();
                outputs.push(Output::Store((entries, encoded(storage.hard_state()))));
            }
            send(ready.take_persisted_messages(), outputs);
            let mut light = node.advance(ready);
            light.commit_index().into_iter().for_each(|index| node.store().wl().mut_hard_state().commit = index);
            send(light.take_messages(), outputs);
            apply(light.take_committed_entries(), outputs);
            node.advance_apply();
        }
    }

    fn state(&self) -> impl std::fmt::Debug {
        (self.0.raft.state, self.0.raft.hard_state(), self.0.raft.raft_log.last_index())
    }
}

guests::program!(Node);
