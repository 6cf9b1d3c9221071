//! Rebuilds a territory's state on its new host, in three steps.
//!
//! 1. Fence the log. The former host may still run. From now on it cannot append, so the log has a fixed end.
//! 2. Load the newest readable snapshot, because the start of the log may have been trimmed.
//! 3. Replay the log after the snapshot. Only at its end does the state have every acknowledged change, so only then does
//!    the host serve (R3).

use super::snapshots::Snapshots;
use super::{Host, Seat, planted};
use crate::entry::Entry;
use crate::fact::Fact;
use crate::loading::{Loaded, Loading};
use crate::message::Duty;
use crate::planted::Defect;
use crate::state::State;
use component::Ctx;
use contract::{Halt, Time, mark};
use dss::access::Reply;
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

/// The progress of a recovery.
#[derive(Clone, Debug)]
pub(super) struct Recovery {
    pub phase: Phase,
    /// Whether the host serves clients. Only a planted defect sets this before [`Phase::Complete`].
    is_up: bool,
    /// The start of the recovery, then the end of each step.
    step_times: Vec<Time>,
    /// The state's LSN when the host began to serve.
    pub up_lsn: u64,
    /// The epoch of the state's last outage at that time.
    pub up_outage: u64,
}

impl Recovery {
    pub fn new(now: Time) -> Recovery {
        Recovery { phase: Phase::Fencing, is_up: false, step_times: vec![now], up_lsn: 0, up_outage: 0 }
    }

    /// The duration of each finished step.
    pub fn steps_ms(&self) -> Vec<u64> {
        let step = |step: &[Time]| u64::try_from(step[1].since(step[0]).as_millis()).unwrap_or(u64::MAX);
        self.step_times.windows(2).map(step).collect()
    }
}

/// The state of the territory that a host served last, kept until it has loaded a snapshot. A manager's restart or a short
/// partition takes a territory from its host, and if the store has just lost its disk, this is the quickest copy.
#[derive(Clone, Debug)]
pub(super) struct Retained {
    pub territory: u32,
    pub state: State,
}

impl Seat {
    pub(super) fn is_up(&self) -> bool {
        self.recovery.is_up
    }

    /// Handles the log's events in order, during and after the recovery.
    /// Returns `false` if another host has the log now, or if entries that the replay needs were trimmed.
    pub(super) fn on_log_events(&mut self, events: Vec<client::Event>, ctx: &mut Ctx<'_, Host>) -> Result<bool, Halt> {
        for event in events {
            match event {
                // The log's process has failed, and another one has it now.
                client::Event::Held { .. } if !matches!(self.recovery.phase, Phase::Fencing) => {}
                client::Event::Held { next } => {
                    let Duty { territory, epoch, .. } = self.duty;
                    ctx.emit(Fact::Opened { territory, epoch, next });
                    self.recovery.step_times.push(ctx.now());
                    if self.config.planted.has(Defect::ServesBeforeReplay) {
                        self.start_serving(ctx);
                    }
                    self.recovery.phase = Phase::Loading(None);
                    self.load_snapshot(ctx);
                }
                client::Event::Record { lsn, .. }
                    if self.config.planted.has(Defect::ReplaySkipsEntry) && planted::is_first_replayed(self, lsn) =>
                {
                    self.state.lsn = lsn;
                }
                client::Event::Record { lsn, payload } => self.apply(lsn, Entry::decode(lsn, &payload)?, ctx),
                client::Event::Ready => {
                    if let Phase::Replaying(mut loading) = std::mem::replace(&mut self.recovery.phase, Phase::Complete)
                    {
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

    /// Starts to read the newest snapshot, if the recovery is at that step.
    pub(super) fn load_snapshot(&mut self, ctx: &mut Ctx<'_, Host>) {
        if matches!(self.recovery.phase, Phase::Loading(None)) {
            let loading = Loading::begin(&self.config.transfer, self.duty.territory, &mut self.access, ctx);
            self.recovery.phase = Phase::Loading(Some(loading));
        }
    }

    /// Handles a reply for the snapshot that is being loaded, and starts the replay after the last one.
    pub(super) fn on_loading(
        &mut self,
        reply: Reply,
        retained: &mut Option<Retained>,
        ctx: &mut Ctx<'_, Host>,
    ) -> Result<(), Halt> {
        let Phase::Loading(Some(loading)) = &mut self.recovery.phase else { return Ok(()) };
        match loading.hear(reply, &mut self.state, &mut self.access, ctx)? {
            None => return Ok(()),
            Some(Loaded::Until(lsn)) => {
                self.snapshots = Snapshots::after_loading(lsn);
                *retained = None;
            }
            Some(Loaded::Failed) => {
                let Some(Retained { state, .. }) = retained.take_if(|it| it.territory == self.duty.territory) else {
                    self.recovery.phase = Phase::Loading(None);
                    ctx.set_timer_about((), self.config.again_after);
                    return Ok(());
                };
                // The retained state has only committed entries, so it is as good as a snapshot.
                ctx.mark(mark!("territory.resumed", lsn = state.lsn));
                self.state = state;
            }
        }
        self.recovery.phase = Phase::Replaying(loading.clone());
        self.recovery.step_times.push(ctx.now());
        let events = self.log.read_from(self.state.lsn + 1, ctx);
        self.on_log_events(events, ctx)?;
        Ok(())
    }

    fn start_serving(&mut self, ctx: &mut Ctx<'_, Host>) {
        let Duty { territory, epoch, .. } = self.duty;
        self.recovery.is_up = true;
        self.recovery.up_lsn = self.state.lsn;
        self.recovery.up_outage = self.state.outage;
        ctx.emit(Fact::Up { territory, epoch, lsn: self.state.lsn });
        self.recovery.step_times.push(ctx.now());
        if let [fence_ms, load_ms, replay_ms] = self.recovery.steps_ms()[..] {
            ctx.emit(Fact::Recovery { territory, fence_ms, load_ms, replay_ms });
        }
        self.emit_all_subgraphs(ctx);
    }
}
