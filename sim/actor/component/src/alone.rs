//! A single-process test host: a service with a disk, fixed random numbers and a frozen clock. Timers only fire when
//! the caller waits. It turns a service that stores files into a [`contract::FileProtocol`], to test all its crashes.

use crate::requests::{Question, ReplyMessage, RequestMessage};
use crate::service::{Arrived, Due, Service, Serving};
use contract::disk::Storage;
use contract::host::{Host, Identity, Liveness};
use contract::plan::Directory;
use contract::timer::{Alarm, Timers};
use contract::{Actor, Context, Disk, Duration, Fact, Halt, Inbox, Payload, Pid, ProcessId, Time, Wall};
use std::sync::Arc;

/// The id of the service, and of whoever asks it.
const ME: ProcessId = ProcessId(0);

/// A running service. The disk is passed to each call.
#[derive(Clone)]
pub struct Alone<S: Service> {
    serving: Serving<S>,
    timers: Timers<Due<S::Timer>>,
    /// The alarms that may be set, oldest first.
    alarms: Vec<Alarm>,
    asked: u64,
}

impl<S: Service> Alone<S> {
    /// Starts the service.
    ///
    /// # Errors
    /// The reason, if the service halts.
    pub fn boot(config: S::Config, disk: &mut Disk<'_>) -> Result<Self, String> {
        let (mut host, mut timers) = (Nowhere::new(disk), Timers::default());
        let booted = Serving::boot(&Arc::new(config), &mut Context::new(&mut host, &mut timers));
        let serving = booted.map_err(|halt| halt.reason)?;
        Ok(Alone { serving, timers, alarms: host.alarms, asked: 0 })
    }

    /// Sends the service a new request. Fires its timers until it replies; `None` if no timer is left.
    ///
    /// # Errors
    /// The reason, if the service halts.
    pub fn ask<Q: Question>(&mut self, question: Q, disk: &mut Disk<'_>) -> Result<Option<Q::Answer>, String> {
        self.asked += 1;
        let asked = RequestMessage { id: self.asked, reply_to: Directory::known(ME), question };
        let arrived = Arrived::from_payload(Box::new(asked)).map_err(|refused| format!("{refused:?}"))?;
        let mut sent = self.run(disk, |serving, ctx| serving.on_message(ME, arrived, ctx))?;
        loop {
            let mut sent_back =
                sent.into_iter().filter_map(|payload| payload.into_any().downcast::<ReplyMessage<Q>>().ok());
            if let Some(answered) = sent_back.rfind(|answered| answered.id == self.asked) {
                return Ok(Some(answered.answer));
            }
            let Some(more) = self.next_timer(disk)? else { return Ok(None) };
            sent = more;
        }
    }

    /// Fires the next timer, if one is set.
    ///
    /// # Errors
    /// The reason, if the service halts.
    pub fn wait(&mut self, disk: &mut Disk<'_>) -> Result<(), String> {
        self.next_timer(disk).map(drop)
    }

    /// Fires the next timer and returns the messages sent; `None` if none is set.
    fn next_timer(&mut self, disk: &mut Disk<'_>) -> Result<Option<Vec<Box<dyn Payload>>>, String> {
        let Some(timer) = self.alarms.iter().find_map(|alarm| self.timers.fire(*alarm)) else { return Ok(None) };
        self.run(disk, |serving, ctx| serving.on_timer(timer, ctx)).map(Some)
    }

    /// Runs a handler and returns the messages sent.
    fn run(
        &mut self,
        disk: &mut Disk<'_>,
        handler: impl FnOnce(&mut Serving<S>, &mut Context<'_, Serving<S>>) -> Result<(), Halt>,
    ) -> Result<Vec<Box<dyn Payload>>, String> {
        let mut host = Nowhere::new(disk);
        let handled = handler(&mut self.serving, &mut Context::new(&mut host, &mut self.timers));
        self.alarms.append(&mut host.alarms);
        self.alarms.retain(|alarm| self.timers.is_live(*alarm));
        handled.map_err(|halt| halt.reason)?;
        Ok(host.sent)
    }
}

/// The host for one event, with a disk and nothing else.
struct Nowhere<'h, 'd> {
    disk: &'h mut Disk<'d>,
    sent: Vec<Box<dyn Payload>>,
    alarms: Vec<Alarm>,
}

impl<'h, 'd> Nowhere<'h, 'd> {
    fn new(disk: &'h mut Disk<'d>) -> Self {
        Nowhere { disk, sent: Vec::new(), alarms: Vec::new() }
    }
}

impl Host for Nowhere<'_, '_> {
    fn me(&self) -> ProcessId {
        ME
    }
    fn identity(&self) -> Identity {
        Identity { pid: Pid(1), started: 0, boot: 0, host: 0 }
    }
    fn liveness(&self, _: Pid) -> Liveness {
        Liveness::Dead
    }
    fn now(&self) -> Time {
        Time::ZERO
    }
    fn wall(&self) -> Wall {
        Wall::default()
    }
    // A file protocol must not depend on random numbers.
    fn random(&mut self) -> u64 {
        0
    }
    fn send(&mut self, _: ProcessId, payload: Box<dyn Payload>) {
        self.sent.push(payload);
    }
    fn arm(&mut self, alarm: Alarm, _: Duration) {
        self.alarms.push(alarm);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        &mut **self.disk
    }
    fn mark(&mut self, _: Fact) {}
    fn choose(&mut self, _: &'static str) -> bool {
        false
    }
}
