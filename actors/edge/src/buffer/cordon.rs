//! A buffer that an operator can cordon before its disk goes.
//!
//! A cordoned buffer stores no new record. Requests wait in memory, passes deliver them, and their commit confirms them.

use super::{Buffer, Config, Heard, recovery};
use crate::message::{Commit, Cordon, CordonControl, Cordoned, Drain, Ingest, Locate};
use crate::planted::storage::{Defect, Planted};
use crate::storage::DIRECTORY;
use component::{Ctx, Request, Service};
use contract::{Disk, DiskError, Duration, Halt, Open, Time, mark};
use std::convert::Infallible;
use std::sync::Arc;

/// Exists while the buffer is cordoned. It is empty, so that a full disk takes it.
const MARKER: &str = "cordoned";
/// The marker of a provisional cordon. `cluster up` removes the file of this name.
const PROVISIONAL_MARKER: &str = "cordoned-until-up";
const DRAFT: &str = "cordoned-new";

component::config! {
    /// Configuration of the buffer of an edge node.
    pub(crate) struct NodeConfig {
        buffer: Arc<Config> = part(),
        cordon_for: Duration = millis(900_000, 5_000..=86_400_000, "how long an edge confirms only delivered records after `cluster check`"),
        defects: Planted = planted(),
    }
}

component::hears! {
    /// [`Heard`], and the messages that were added later.
    pub(crate) enum Input {
        Ingest(Request<Ingest>),
        Drain(Request<Drain>),
        Commit(Request<Commit>),
        Locate(Request<Locate>),
        Cordon(Request<Cordon>),
        Control(Request<CordonControl>),
    }
}

/// The buffer as edge nodes run it.
#[derive(Clone, Debug)]
pub(crate) struct EdgeBuffer {
    config: Arc<NodeConfig>,
    buffer: Buffer,
    cordoned_until: Option<Time>,
    is_provisional: bool,
    /// Whether an operator may have been told that the buffer is empty, and relies on the cordon.
    is_promised: bool,
}

impl Service for EdgeBuffer {
    type Config = NodeConfig;
    type Heard = Input;
    type Timer = Infallible;

    fn boot(config: &Arc<NodeConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let buffer = recovery::recover(&config.buffer, config.defects, &mut ctx.lend())?;
        let mut booted = EdgeBuffer {
            config: Arc::clone(config),
            buffer,
            cordoned_until: None,
            is_provisional: false,
            is_promised: false,
        };
        // The wall clock cannot be trusted to say how much of the time is left.
        if ctx.disk().exists(MARKER)? {
            booted.begin_cordon(ctx);
        } else if ctx.disk().exists(PROVISIONAL_MARKER)? {
            booted.is_provisional = true;
            booted.begin_cordon(ctx);
        }
        booted.is_promised = booted.cordoned_until.is_some();
        Ok(booted)
    }

    fn hear(&mut self, input: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let is_lifted = self.is_provisional && matches!(ctx.disk().exists(PROVISIONAL_MARKER), Ok(false));
        if is_lifted || self.cordoned_until.is_some_and(|until| until <= ctx.now()) {
            self.end_cordon(ctx);
        }
        let heard = match input {
            Input::Ingest(ask) => Heard::Ingest(ask),
            Input::Drain(ask) => Heard::Drain(ask),
            Input::Commit(ask) => Heard::Commit(ask),
            Input::Locate(ask) => Heard::Locate(ask),
            Input::Control(ask) => {
                ask.call.reply(self.on_control(ask.question, ctx), ctx);
                return Ok(());
            }
            Input::Cordon(ask) => {
                ask.call.reply(self.on_cordon(ask.question, ctx), ctx);
                return Ok(());
            }
        };
        self.buffer.hear(heard, &mut ctx.lend())
    }
}

impl EdgeBuffer {
    fn on_cordon(&mut self, cordon: Cordon, ctx: &mut Ctx<'_, Self>) -> Cordoned {
        if !cordon.is_provisional || self.buffer.held() == 0 {
            // A later request must not weaken an earlier promise.
            self.is_provisional = cordon.is_provisional && (self.is_provisional || self.cordoned_until.is_none());
            self.begin_cordon(ctx);
        }
        let held = self.buffer.held();
        if held > 0 {
            self.buffer.nudge(&mut ctx.lend());
            return Cordoned::Holds(held as u64);
        }
        self.is_promised = true;
        let marker = if self.is_provisional { PROVISIONAL_MARKER } else { MARKER };
        match write_marker(marker, &mut ctx.disk()) {
            Ok(()) => Cordoned::Empty(self.config.cordon_for),
            Err(_) => Cordoned::NotDurable,
        }
    }

    fn on_control(&mut self, control: CordonControl, ctx: &mut Ctx<'_, Self>) -> Option<Duration> {
        let now = ctx.now();
        let left = self.cordoned_until?.since(now);
        let left = match control {
            CordonControl::Limit(limit) if !self.is_promised => left.min(limit),
            CordonControl::Lift => Duration::ZERO,
            _ => left,
        };
        if left.is_zero() {
            self.end_cordon(ctx);
            return None;
        }
        self.cordoned_until = Some(now + left);
        Some(left)
    }

    fn begin_cordon(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.cordoned_until.replace(ctx.now() + self.config.cordon_for).is_none() {
            ctx.mark(mark!("edge.cordoned"));
        }
        self.buffer.is_cordoned = !self.config.defects.has(Defect::IgnoresCordon);
        if self.buffer.is_cordoned {
            // No file took these records, so their clients retry. Those without a client are also in staging.
            self.buffer.volatile.retain(|_, volatile| volatile.call.is_none());
        }
    }

    fn end_cordon(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.cordoned_until = None;
        self.is_provisional = false;
        self.is_promised = false;
        self.buffer.is_cordoned = false;
        // If the marker stays, the next boot only cordons the buffer once more.
        let _ = ctx.disk().unlink(MARKER);
        let _ = ctx.disk().unlink(PROVISIONAL_MARKER);
        ctx.mark(mark!("edge.uncordoned"));
    }
}

/// Replaces an existing marker, since its sync may have failed.
fn write_marker(marker: &str, disk: &mut Disk<'_>) -> Result<(), DiskError> {
    let file = disk.open(DRAFT, Open::Create)?;
    let synced = disk.sync(file);
    disk.close(file);
    synced?;
    disk.rename(DRAFT, marker)?;
    disk.sync_dir(DIRECTORY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Ingested, Record};
    use component::{Question, ReplyMessage, RequestMessage, Serving};
    use contract::cell::{Cell, blueprint};
    use contract::plan::Directory;
    use contract::{ProcessId, Wall};
    use kit::FakeHost;

    const PEER: ProcessId = ProcessId(1);

    fn send<Q: Question>(question: Q, cell: &mut dyn Cell, host: &mut FakeHost) {
        let request = RequestMessage { id: 1, reply_to: Directory::known(PEER), question };
        cell.deliver(PEER, Box::new(request), host).unwrap();
    }

    #[test]
    fn a_cordoned_buffer_confirms_a_record_as_soon_as_it_is_delivered() {
        let buffer = Arc::new(crate::testing::crash_points::buffer::config());
        let config = NodeConfig { buffer, cordon_for: Duration::from_secs(60), defects: Planted::default() };
        let host = &mut FakeHost::default();
        let cell = &mut *blueprint::<Serving<EdgeBuffer>>(Arc::new(config)).boot(host).unwrap();
        send(Cordon::PROVISIONAL, cell, host);
        send(Ingest(Record { id: 7, taken_at: Wall(0), payload: vec![7].into() }), cell, host);
        assert!(host.take::<ReplyMessage<Ingest>>().is_empty());
        send(Drain::Open, cell, host);
        let page = host.take::<ReplyMessage<Drain>>().remove(0).1.answer.unwrap();
        send(Commit { pass: page.pass, delivered: vec![7], failed: Vec::new() }, cell, host);
        assert_eq!(host.take::<ReplyMessage<Ingest>>().remove(0).1.answer, Ingested::Accepted);
    }
}
