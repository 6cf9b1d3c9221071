//! Connects the built-in [outside service](scenario::application::wire::service) to the TCP ports of its node, which has no program.

use super::Net;
use super::connection::State;
use crate::linux::Os;
use crate::linux::ids::SocketId;
use crate::outside::Outside;
use contract::{Fact, Value};
use scenario::CHECKED;
use scenario::application::wire::service::{Service, Session};
use std::collections::BTreeMap;

pub(super) struct Served {
    service: Service,
    /// By the name of this end of their connection.
    sessions: BTreeMap<u64, Session>,
}

impl Served {
    pub fn new(settings: &contract::program::OutsideService) -> Box<Served> {
        Box::new(Served { service: Service::new(settings), sessions: BTreeMap::new() })
    }
}

impl Net {
    /// Answers what has arrived on a connection, if this node is an outside service.
    #[inline]
    pub(super) fn serve_requests(&mut self, id: SocketId, outside: &mut Outside) {
        let Some(mut served) = self.served.take() else { return };
        let connection = self.connection(id);
        let name = connection.names.from;
        if connection.state == State::Established && !connection.is_orphan {
            let session = served.sessions.entry(name).or_default();
            session.input.extend(connection.receiver.input.bytes());
            connection.consume(connection.receiver.input.len(), outside);
            let replies = served.service.answer(session);
            if !replies.is_empty() {
                connection.sender.push(replies);
            }
            if session.is_over || connection.is_read_closed() {
                connection.close(false, outside);
            } else {
                connection.transmit(outside);
            }
        }
        if connection.state == State::Closed || connection.is_orphan {
            connection.is_orphan = true;
            served.sessions.remove(&name);
        }
        self.served = Some(served);
    }
}

impl Os {
    #[inline]
    pub(super) fn print_requests(&mut self) {
        let log = self.net.served.as_mut().map(|it| std::mem::take(&mut it.service.log));
        if let Some(log) = log.filter(|log| !log.is_empty()) {
            self.print(log.as_bytes());
        }
    }

    /// The final check of an outside service.
    pub(in crate::linux) fn report_requests(&mut self) {
        let ids = self.net.served.iter().flat_map(|it| it.service.received()).map(|id| Value::from(id.to_string()));
        self.outside.mark(Fact::new(CHECKED).with("lines", Value::List(ids.collect())));
    }
}
