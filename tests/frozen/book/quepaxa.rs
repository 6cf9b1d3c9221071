//! quepaxa: it says itself what to store, and which messages must wait for that.

use bytes::Bytes;
use quepaxa::{Action, Config, NodeId, Outbound, Replica, Timestamp};
use stormproof::contract::Duration;
use stormproof::guest::{Datagram, Guest, Input, Output, Start};

pub struct Node(Replica);

impl Node {
    /// Takes the replica's actions, until it has none.
    fn drain(&mut self, now: Timestamp, outputs: &mut Vec<Output<Node>>) {
        let send = |it: Outbound| Output::Send(it.to.0 as usize, Datagram(it.bytes[..].into()));
        let (mut actions, mut persisted) = (Vec::new(), None);
        self.0.poll_actions(&mut actions);
        for action in actions {
            match action {
                Action::Persist { id, records, then, replace } => {
                    assert!(!replace, "nothing is compacted");
                    outputs.push(Output::Store(records.into_iter().map(Vec::from).collect()));
                    outputs.extend(then.into_iter().map(send));
                    persisted = Some(id);
                }
                Action::Send(message) => outputs.push(send(message)),
                Action::Commit { entries, .. } => {
                    outputs.extend(entries.iter().map(|entry| Output::Decided(guests::value(&entry.payload))));
                }
                _ => {}
            }
        }
        if let Some(id) = persisted {
            self.0.handle(now, quepaxa::Input::Persisted(id)).expect("it has just asked for that");
            self.drain(now, outputs);
        }
    }
}

impl Guest for Node {
    type Message = Datagram;
    type Record = Vec<Vec<u8>>;

    fn start(start: &Start<Self::Record>) -> Node {
        let members = (0..start.nodes as u32).map(NodeId).collect();
        let config = Config::new([7; 16], NodeId(start.me as u32), members, guests::wide(start.seed));
        let records = start.records.iter().flatten().cloned().map(Bytes::from);
        Node(Replica::new(config, records, Timestamp(0)).expect("it reads what it has written"))
    }

    fn step(&mut self, now: Duration, input: Input<Datagram>, outputs: &mut Vec<Output<Node>>) {
        let now = Timestamp(now.as_nanos() as u64);
        // What the start has left to do.
        self.drain(now, outputs);
        let handled = match input {
            Input::Tick if self.0.next_deadline().is_none_or(|deadline| now < deadline) => Ok(()),
            Input::Tick => self.0.handle_timeout(now),
            Input::Message(_, Datagram(bytes)) => self.0.handle(now, quepaxa::Input::Message(bytes.to_vec().into())),
            Input::Propose(value) => self.0.propose(now, value.to_le_bytes().to_vec().into()).map(drop),
        };
        assert!(matches!(handled, Ok(()) | Err(quepaxa::Error::Busy)), "{handled:?}");
        self.drain(now, outputs);
    }

    fn state(&self) -> impl std::fmt::Debug {
        self.0.metrics()
    }
}

guests::program!(Node);
