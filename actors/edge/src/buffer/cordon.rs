//! An operator can cordon a buffer before its disk goes.
//!
//! A cordoned buffer stores no new record. Requests wait in memory, passes deliver them, and their commit confirms them.

use super::Buffer;
use crate::message::{Cordon, CordonControl, Cordoned};
use crate::planted::Defect;
use crate::storage::DIRECTORY;
use component::Ctx;
use contract::{Disk, DiskError, Duration, Halt, Open, Time, mark};

/// Exists while the buffer is cordoned. It is empty, so that a full disk takes it.
const MARKER: &str = "cordoned";
/// The marker of a provisional cordon. `cluster up` removes the file of this name.
const PROVISIONAL_MARKER: &str = "cordoned-until-up";
const DRAFT: &str = "cordoned-new";

/// The state of a buffer's cordon.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct State {
    until: Option<Time>,
    is_provisional: bool,
    /// Whether an operator may have been told that the buffer is empty, and relies on the cordon. It then never runs out.
    is_promised: bool,
}

impl Buffer {
    /// Whether it confirms only records that the primary has.
    pub(super) fn is_cordoned(&self) -> bool {
        self.cordon.until.is_some() && !self.config.planted.has(Defect::IgnoresCordon)
    }

    /// Only a promised cordon has a marker.
    pub(super) fn resume_cordon(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if ctx.disk().exists(MARKER)? {
            self.begin_cordon(ctx);
        } else if ctx.disk().exists(PROVISIONAL_MARKER)? {
            self.cordon.is_provisional = true;
            self.begin_cordon(ctx);
        }
        self.cordon.is_promised = self.cordon.until.is_some();
        Ok(())
    }

    /// Ends a cordon that was lifted or has run out.
    pub(super) fn expire_cordon(&mut self, ctx: &mut Ctx<'_, Self>) {
        let is_lifted = self.cordon.is_provisional && matches!(ctx.disk().exists(PROVISIONAL_MARKER), Ok(false));
        if is_lifted || (!self.cordon.is_promised && self.cordon.until.is_some_and(|until| until <= ctx.now())) {
            self.end_cordon(ctx);
        }
    }

    pub(super) fn on_cordon(&mut self, cordon: Cordon, ctx: &mut Ctx<'_, Self>) -> Cordoned {
        if !cordon.is_provisional || self.held() == 0 {
            // A later request must not weaken an earlier promise.
            self.cordon.is_provisional =
                cordon.is_provisional && (self.cordon.is_provisional || self.cordon.until.is_none());
            self.begin_cordon(ctx);
        }
        let held = self.held();
        if held > 0 {
            self.nudge(ctx);
            return Cordoned::Holds(held as u64);
        }
        let marker = if self.cordon.is_provisional { PROVISIONAL_MARKER } else { MARKER };
        if write_marker(marker, &mut ctx.disk()).is_err() {
            return Cordoned::NotDurable;
        }
        self.cordon.is_promised = true;
        Cordoned::Empty(Duration::MAX)
    }

    pub(super) fn on_control(&mut self, control: CordonControl, ctx: &mut Ctx<'_, Self>) -> Option<Duration> {
        let now = ctx.now();
        let left = self.cordon.until?.since(now);
        let left = match control {
            CordonControl::Lift => Duration::ZERO,
            _ if self.cordon.is_promised => return Some(Duration::MAX),
            CordonControl::Limit(limit) => left.min(limit),
            _ => left,
        };
        if left.is_zero() {
            self.end_cordon(ctx);
            return None;
        }
        self.cordon.until = Some(now + left);
        Some(left)
    }

    fn begin_cordon(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.cordon.until.replace(ctx.now() + self.config.cordon_for).is_none() {
            ctx.mark(mark!("edge.cordoned"));
        }
        if self.is_cordoned() {
            // No file took these records, so their clients retry. Those without a client are also in staging.
            self.volatile.retain(|_, volatile| volatile.call.is_none());
        }
    }

    fn end_cordon(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.cordon = State::default();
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
    use crate::message::{Commit, Drain, Ingest, Ingested, Record};
    use component::{Question, ReplyMessage, RequestMessage, Serving};
    use contract::cell::{Cell, blueprint};
    use contract::plan::Directory;
    use contract::{ProcessId, Wall};
    use kit::FakeHost;
    use std::sync::Arc;

    const PEER: ProcessId = ProcessId(1);

    fn send<Q: Question>(question: Q, cell: &mut dyn Cell, host: &mut FakeHost) {
        let request = RequestMessage { id: 1, reply_to: Directory::known(PEER), question };
        cell.deliver(PEER, Box::new(request), host).unwrap();
    }

    #[test]
    fn a_cordoned_buffer_confirms_a_record_as_soon_as_it_is_delivered() {
        let config = crate::testing::crash_points::buffer::config();
        let host = &mut FakeHost::default();
        let cell = &mut *blueprint::<Serving<Buffer>>(Arc::new(config)).boot(host).unwrap();
        send(Cordon::PROVISIONAL, cell, host);
        send(Ingest(Record { id: 7, taken_at: Wall(0), payload: vec![7].into() }), cell, host);
        assert!(host.take::<ReplyMessage<Ingest>>().is_empty());
        send(Drain::Open, cell, host);
        let page = host.take::<ReplyMessage<Drain>>().remove(0).1.answer.unwrap();
        send(Commit { pass: page.pass, delivered: vec![7], failed: Vec::new() }, cell, host);
        assert_eq!(host.take::<ReplyMessage<Ingest>>().remove(0).1.answer, Ingested::Accepted);
    }
}
