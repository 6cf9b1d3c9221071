//! raft-io: its own log in memory, of which every change is made durable before a message leaves.

use raft_io::{Action, EntryKind, Event, HardState, LogEntry, MemoryLog, RaftConfig, RaftLog, RaftNode, framing};
use stormproof::actor::Duration;
use stormproof::guest::{Datagram, Guest, Input, Output, Start};

/// The term, the vote, and of each entry its term, whether it names the members, and its bytes.
type Stored = (u64, Option<u64>, Vec<(u64, bool, Vec<u8>)>);

/// The node, and what of it is durable.
pub struct Node(RaftNode<MemoryLog>, Stored);

impl Guest for Node {
    type Message = Datagram;
    type Record = Stored;

    fn start(start: &Start<Stored>) -> Node {
        let (mut log, stored) = (MemoryLog::new(), start.records.last().cloned().unwrap_or_default());
        let entries = (1..).zip(stored.2.clone()).map(|(index, (term, is_config, command))| LogEntry {
            term,
            index,
            kind: if is_config { EntryKind::Config } else { EntryKind::Normal },
            command,
        });
        log.append(&entries.collect::<Vec<_>>()).expect("memory does not fail");
        log.set_hard_state(HardState { term: stored.0, voted_for: stored.1 }).expect("memory does not fail");
        let me = start.me as u64 + 1;
        let config = RaftConfig::new(me, (1..=start.nodes as u64).filter(|id| *id != me)).with_seed(start.seed);
        Node(RaftNode::with_log(config, log), stored)
    }

    fn step(&mut self, _: Duration, input: Input<Datagram>, outputs: &mut Vec<Output<Node>>) {
        let event = match input {
            Input::Tick => Event::Tick,
            Input::Message(_, Datagram(bytes)) => Event::Message(framing::decode(&bytes).expect("we wrote it")),
            Input::Propose(_) if !self.0.is_leader() => return,
            Input::Propose(value) => Event::Propose(value.to_le_bytes().to_vec()),
        };
        let actions = self.0.step(event).expect("memory does not fail");
        let (log, state) = (self.0.log(), self.0.log().hard_state());
        let entries =
            log.entries(1, log.last_index()).into_iter().map(|it| (it.term, it.kind == EntryKind::Config, it.command));
        let stored = (state.term, state.voted_for, entries.collect());
        if stored != self.1 {
            self.1 = stored;
            outputs.push(Output::Store(self.1.clone()));
        }
        outputs.extend(actions.into_iter().filter_map(|action| match action {
            Action::Send { to, message } => {
                Some(Output::Send(to as usize - 1, Datagram(framing::encode(&message).expect("it is small").into())))
            }
            Action::Apply { command, .. } if !command.is_empty() => Some(Output::Decided(guests::value(&command))),
            _ => None,
        }));
    }

    fn state(&self) -> impl std::fmt::Debug {
        (self.0.role(), self.0.commit_index(), &self.1)
    }
}

guests::program!(Node);
