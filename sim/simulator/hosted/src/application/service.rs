//! Lets the built-in [outside service](scenario::application_readers::wire::service) answer on a node that has no program.

use super::Context;
use crate::linux::Response;
use crate::setup::Setup;
use contract::{Fact, Value};
use scenario::CHECKED;
use scenario::application_readers::wire::service::{Service, Session};
use std::collections::BTreeMap;

pub(super) struct OutsideService {
    service: Service,
    /// By their connections.
    sessions: BTreeMap<u64, Session>,
}

impl OutsideService {
    pub fn of(setup: &Setup) -> Option<Box<OutsideService>> {
        let service = Service::new(setup.application()?.outside.as_ref()?, setup.mask.clone());
        Some(Box::new(OutsideService { service, sessions: BTreeMap::new() }))
    }

    pub fn answer(&mut self, connection: u64, input: Vec<u8>) -> Response {
        let session = self.sessions.entry(connection).or_default();
        session.input.extend(input);
        Response { bytes: self.service.answer(session), closes: session.is_over }
    }

    /// Logs the requests that it has just answered.
    pub fn finish_turn(&mut self, cx: &mut Context<'_>, connection: u64, is_closed: bool) {
        if is_closed {
            self.sessions.remove(&connection);
        }
        if !self.service.log.is_empty() {
            cx.print(std::mem::take(&mut self.service.log).as_bytes());
        }
    }

    /// Its final check.
    pub fn report_requests(&self, cx: &mut Context<'_>) {
        let ids = self.service.received().map(|id| Value::from(id.to_string()));
        cx.mark(Fact::new(CHECKED).with("lines", Value::List(ids.collect())));
    }
}
