//! Lets the built-in [outside service](scenario::application_readers::wire::service) answer on a node that has no program.

use super::Context;
use crate::linux::Response;
use crate::setup::Setup;
use contract::machine::OutsideError;
use contract::time::nanos;
use contract::{Duration, Fact, Time, Value};
use scenario::CHECKED;
use scenario::application_readers::wire::service::{Service, Session};
use std::collections::BTreeMap;

pub(super) struct OutsideService {
    service: Service,
    /// By their connections.
    sessions: BTreeMap<u64, Session>,
    /// The replies that a fault holds back, each with the time at which it is sent.
    held: BTreeMap<u64, (Time, Vec<u8>)>,
}

impl OutsideService {
    pub fn of(setup: &Setup) -> Option<Box<OutsideService>> {
        let service = Service::new(setup.application()?.outside.as_ref()?, setup.mask.clone());
        Some(Box::new(OutsideService { service, sessions: BTreeMap::new(), held: BTreeMap::new() }))
    }

    pub fn answer(&mut self, cx: &mut Context<'_>, connection: u64, input: Vec<u8>) -> Response {
        let session = self.sessions.entry(connection).or_default();
        session.input.extend(input);
        let mut held_until = None;
        let bytes = self.service.answer(session, &mut || {
            let (error, left) = injected_error(cx)?;
            held_until = held_until.max((error == OutsideError::HoldsReply).then(|| cx.now() + left));
            Some(error)
        });
        // Later replies must not overtake one that is held.
        if let Some(until) = held_until.max(self.held.get(&connection).map(|(until, _)| *until)) {
            let held = self.held.entry(connection).or_default();
            held.0 = until;
            held.1.extend(bytes);
            return Response { is_unfinished: true, ..Response::default() };
        }
        Response { bytes, closes: session.is_over, is_unfinished: false }
    }

    /// When the next held reply is sent.
    pub fn due(&self) -> Option<Time> {
        self.held.values().map(|(until, _)| *until).min()
    }

    /// Sends the replies that are held until this time at most.
    pub fn release_replies(&mut self, cx: &mut Context<'_>, time: Time) {
        for (connection, (_, bytes)) in self.held.extract_if(.., |_, (until, _)| *until <= time) {
            let closes = self.sessions.get(&connection).is_some_and(|session| session.is_over);
            cx.linux.respond(connection, Response { bytes, closes, is_unfinished: false });
        }
    }

    /// Logs the requests that it has just answered.
    pub fn finish_turn(&mut self, cx: &mut Context<'_>, connection: u64, is_closed: bool) {
        if is_closed {
            self.sessions.remove(&connection);
            self.held.remove(&connection);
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

/// See [`Machine::outside_error`](contract::machine::Machine::outside_error). The tape takes only numbers.
fn injected_error(cx: &mut Context<'_>) -> Option<(OutsideError, Duration)> {
    let (outside, mut left) = (cx.linux.outside(), 0);
    let number = outside.ask_machine(|machine| {
        let Some((error, time)) = machine.outside_error() else { return 0 };
        left = nanos(time);
        error as u64 + 1
    });
    let error = OutsideError::ALL[number.checked_sub(1)? as usize];
    Some((error, Duration::from_nanos(outside.ask_machine(|_| left))))
}
