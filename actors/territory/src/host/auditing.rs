//! Replaces snapshots that the store has lost. If this host crashes first, [spares](super::refilling) bring them back.
//!
//! The host audits its snapshots periodically and after each commit, and releases its log only after a clean audit. If both
//! snapshots are lost, the audit after the first replacement finds no fallback, which leads to the second.

use super::{Host, Phase, Seat, name};
use crate::event::Event;
use component::Ctx;
use contract::{Duration, mark};
use dss::access::{Access, Reply};
use dss::audit::{Audit, Finding};

/// The average time between audits.
const AUDIT_EVERY: Duration = Duration::from_secs(2);
/// A release is repeated after this many clean audits. The log's process does not store it, and full bookies prevent
/// the appends that would lead to the next one.
const AUDITS_PER_RELEASE: u32 = 5;

/// The state of a host's audits.
#[derive(Clone, Debug)]
pub(super) struct Auditor {
    /// A separate client, so that audits go on while an upload waits for a full store.
    pub access: Access,
    running: Option<Audit>,
    /// A snapshot was committed during the running audit.
    is_outdated: bool,
    /// A snapshot is lost, and its replacement needs a higher LSN than this.
    replace_after: Option<u64>,
    /// A snapshot was committed since the log was last released.
    owes_release: bool,
    /// The clean audits since the log was last released.
    clean_audits: u32,
    /// The last audit found every snapshot.
    is_intact: bool,
}

impl Auditor {
    pub fn new(access: Access) -> Auditor {
        Auditor {
            access,
            running: None,
            is_outdated: false,
            replace_after: None,
            owes_release: false,
            clean_audits: 0,
            is_intact: false,
        }
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Whether a snapshot is lost, and one at `lsn` could replace it.
    pub fn wants_replacement(&self, lsn: u64) -> bool {
        self.replace_after.is_some_and(|lost| lsn > lost)
    }

    /// Notes a new snapshot. An audit that is already running has not seen it, and must be repeated.
    pub fn on_commit(&mut self) {
        self.replace_after = None;
        self.owes_release = true;
        self.is_outdated = self.is_running();
    }
}

impl Seat {
    /// Retries what has failed, or starts an audit.
    pub(super) fn on_timer(&mut self, ctx: &mut Ctx<'_, Host>) {
        self.snapshots.is_backing_off = false;
        self.load_snapshot(ctx);
        self.snapshot_if_due(ctx);
        self.retry_spare(ctx);
        self.audit(ctx);
    }

    /// Starts an audit unless one is running, and schedules the next one.
    pub(super) fn audit(&mut self, ctx: &mut Ctx<'_, Host>) {
        if !matches!(self.recovery.phase, Phase::Complete) {
            return;
        }
        ctx.set_timer_about((), AUDIT_EVERY);
        if self.auditor.running.is_none() {
            let audit = Audit::begin(&name(self.duty.territory), &mut self.auditor.access, ctx);
            self.auditor.running = Some(audit.unwrap_or_else(|why| unreachable!("the name is valid: {why}")));
        }
    }

    /// Handles a reply for the running audit.
    pub(super) fn on_audit(&mut self, reply: Option<Reply>, ctx: &mut Ctx<'_, Host>) {
        let (Some(audit), Some(reply)) = (&mut self.auditor.running, reply) else { return };
        let Some(finding) = audit.hear(reply, &mut self.auditor.access, ctx) else { return };
        self.auditor.running = None;
        if std::mem::take(&mut self.auditor.is_outdated) {
            return self.audit(ctx);
        }
        match finding {
            Finding::Intact { fallback } => {
                if !std::mem::replace(&mut self.auditor.is_intact, true) {
                    ctx.mark(mark!("territory.snapshots_intact", territory = self.duty.territory));
                }
                self.auditor.clean_audits += 1;
                if std::mem::take(&mut self.auditor.owes_release) || self.auditor.clean_audits >= AUDITS_PER_RELEASE {
                    self.auditor.clean_audits = 0;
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
