//! Rebuilds a territory's state on its new host, in three steps.
//!
//! 1. Fence the log. The former host may still run. From now on it cannot append, so the log has a fixed end.
//! 2. Load the newest readable snapshot, because the start of the log may have been trimmed.
//! 3. Replay the log after the snapshot. Only at its end does the state have every acknowledged change, so only then does
//!    the host serve (R3).

use super::{Host, Seat, planted};
use crate::entry::Entry;
use crate::fact::Fact;
use crate::loading::Loading;
use crate::message::Duty;
use crate::planted::Defect;
use component::Ctx;
use contract::{Halt, Time};
use rls::client;

#[derive(Clone, Debug)]
pub(super) enum Phase {
    /// The log is being taken over.
    Fencing,
    /// The snapshot is being read; `None` during a pause.
    Loading(Option<Loading>),
    /// The log is being read. The reader stays registered until the end.
    Replaying(Loading),
    /// The state is complete.
    Complete,
}

impl Seat {
    /// Handles what the log returns, in order. Returns `false` if another host has the log now.
    pub(super) fn on_log_events(&mut self, events: Vec<client::Event>, ctx: &mut Ctx<'_, Host>) -> Result<bool, Halt> {
        for event in events {
            match event {
                // The log's process has failed, and another one has it now.
                client::Event::Held { .. } if !matches!(self.phase, Phase::Fencing) => {}
                client::Event::Held { next } => {
                    let Duty { territory, epoch, .. } = self.duty;
                    ctx.state(Fact::Opened { territory, epoch, next });
                    self.steps.push(ctx.now());
                    if self.config.planted.has(Defect::ServesBeforeReplay) {
                        self.start_serving(ctx);
                    }
                    self.phase = Phase::Loading(None);
                    self.load_snapshot(ctx);
                }
                client::Event::Record { lsn, .. }
                    if self.config.planted.has(Defect::ReplaySkipsEntry) && planted::is_first_replayed(self, lsn) =>
                {
                    self.state.lsn = lsn;
                }
                client::Event::Record { lsn, payload } => self.apply(lsn, Entry::decode(lsn, &payload)?, ctx),
                client::Event::Ready => {
                    if let Phase::Replaying(mut loading) = std::mem::replace(&mut self.phase, Phase::Complete) {
                        loading.release(&mut self.access, ctx);
                    }
                    if self.config.planted.has(Defect::UnloggedDecay) {
                        planted::decay_unlogged(self);
                    }
                    self.start_serving(ctx);
                    self.obey(ctx);
                    self.audit(ctx);
                }
                client::Event::Replaced | client::Event::Trimmed(_) => return Ok(false),
                client::Event::TooLong(entry) => self.on_entry_too_long(&entry, ctx)?,
                client::Event::Refused(reply) => {
                    let territory = self.duty.territory;
                    return Err(Halt::new(format!(
                        "there is no such log: {reply:?}: raise `logs` of the role `rls` above {territory}, \
                         or set `territories` of the role `manager` back"
                    )));
                }
            }
        }
        Ok(true)
    }

    /// From here on it serves clients.
    pub(super) fn start_serving(&mut self, ctx: &mut Ctx<'_, Host>) {
        let Duty { territory, epoch, .. } = self.duty;
        self.is_up = true;
        self.began = (self.state.lsn, self.state.outage);
        ctx.state(Fact::Up { territory, epoch, lsn: self.state.lsn });
        self.steps.push(ctx.now());
        if let [fence_ms, load_ms, replay_ms] = self.steps_ms()[..] {
            ctx.state(Fact::Recovery { territory, fence_ms, load_ms, replay_ms });
        }
        self.state.subgraphs.keys().for_each(|it| self.mark_subgraph(*it, ctx));
    }

    pub(super) fn steps_ms(&self) -> Vec<u64> {
        let step = |step: &[Time]| u64::try_from(step[1].since(step[0]).as_millis()).unwrap_or(u64::MAX);
        self.steps.windows(2).map(step).collect()
    }
}
