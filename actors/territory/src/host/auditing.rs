//! Replaces snapshots that the store has lost. Until then, this host's memory may be the only copy of the territory.
//!
//! The host audits its snapshots periodically and after each commit, and releases its log only after a clean audit. If both
//! snapshots are lost, the audit after the first replacement finds no fallback, which leads to the second.

use super::{Host, Phase, Seat, name};
use crate::event::Event;
use component::Ctx;
use contract::{Duration, mark};
use dss::access::Reply;
use dss::audit::{Audit, Finding};

/// The average time between audits.
const AUDIT_EVERY: Duration = Duration::from_secs(2);

/// The state of a host's audits.
#[derive(Clone, Debug, Default)]
pub(super) struct Auditor {
    /// Never runs beside an upload: they share an `Access`, which awaits one reply at a time.
    pub running: Option<Audit>,
    /// A snapshot is lost, and its replacement needs a higher LSN than this.
    pub replace_after: Option<u64>,
    /// A snapshot was committed since the log was last released.
    pub owes_release: bool,
    /// An upload has failed, and the next one waits for the timer.
    pub is_backing_off: bool,
    /// The last audit found every snapshot.
    is_intact: bool,
}

impl Seat {
    /// Retries what has failed, or starts an audit.
    pub(super) fn on_timer(&mut self, ctx: &mut Ctx<'_, Host>) {
        self.auditor.is_backing_off = false;
        self.load(ctx);
        self.save(ctx);
        self.audit(ctx);
    }

    /// Starts an audit unless the store is in use, and schedules the next one.
    pub(super) fn audit(&mut self, ctx: &mut Ctx<'_, Host>) {
        if !matches!(self.phase, Phase::Complete) {
            return;
        }
        ctx.set_timer_about((), AUDIT_EVERY);
        if self.upload.is_none() && self.auditor.running.is_none() {
            let audit = Audit::begin(&name(self.duty.territory), &mut self.access, ctx);
            self.auditor.running = Some(audit.unwrap_or_else(|why| unreachable!("the name is valid: {why}")));
        }
    }

    /// Handles a reply for the running audit.
    pub(super) fn on_audit(&mut self, reply: Reply, ctx: &mut Ctx<'_, Host>) {
        let Some(audit) = &mut self.auditor.running else { return };
        let Some(finding) = audit.hear(reply, &mut self.access, ctx) else { return };
        self.auditor.running = None;
        match finding {
            Finding::Intact { fallback } => {
                if !std::mem::replace(&mut self.auditor.is_intact, true) {
                    ctx.mark(mark!("territory.snapshots_intact", territory = self.duty.territory));
                }
                if std::mem::take(&mut self.auditor.owes_release) {
                    self.release(fallback, ctx);
                }
            }
            Finding::Lost { committed } => {
                self.auditor.is_intact = false;
                let is_new = self.auditor.replace_after.replace(committed) != Some(committed);
                if is_new && self.state.lsn <= committed {
                    // Commits only go forward, so an idle log needs another entry.
                    self.append(&Event::Passed(ctx.random()), ctx);
                }
            }
            Finding::Unknown => {}
        }
    }
}
