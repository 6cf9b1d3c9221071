//! The host's planted defects. Nothing here is correct.

use super::migration::SourceCopy;
use super::{Host, Phase, Seat};
use crate::event::{Change, Event, Outage};
use crate::growth::Step;
use crate::message::Duty;
use crate::policy::Rules;
use crate::state::State;
use component::Ctx;

/// Labels a snapshot with the entry at which the host began to serve, before the decay.
pub(super) fn backdate(seat: &Seat, snapshot: &mut State) {
    snapshot.lsn = seat.recovery.up_lsn;
    snapshot.outage = seat.recovery.up_outage;
}

/// Lets the weights decay without a log entry.
pub(super) fn decay_unlogged(seat: &mut Seat) {
    seat.state.decay(&Outage { epoch: 0, lost_ms: 0, back_ms: 5_000 });
}

/// Whether this is the first entry after the snapshot that is being recovered.
pub(super) fn is_first_replayed(seat: &Seat, lsn: u64) -> bool {
    matches!(seat.recovery.phase, Phase::Replaying(_)) && lsn == seat.snapshots.newest_lsn + 1
}

/// Replaces a subgraph with the copy that was made for a failed migration.
pub(super) fn roll_back(seat: &mut Seat, subgraph: u32, copy: SourceCopy) {
    if seat.state.is_new(subgraph, copy.epoch) {
        seat.state.subgraphs.insert(subgraph, copy.subgraph);
    }
}

/// Keeps the copy of a migration that has ended.
pub(super) fn keep_old_copy(seat: &mut Seat, subgraph: u32, copy: SourceCopy) {
    seat.migrations.copies.insert(subgraph, copy);
}

/// Offers the copy of an earlier migration to the one with this epoch.
pub(super) fn reuse_old_copy(seat: &mut Seat, subgraph: u32, epoch: u64) {
    if let Some(copy) = seat.migrations.copies.get_mut(&subgraph) {
        copy.epoch = epoch;
    }
}

/// Takes the policies of an order that a newer one has overtaken.
pub(super) fn heed_old_order(host: &mut Host, duty: Option<&Duty>, ctx: &mut Ctx<'_, Host>) {
    if let (Some(seat), Some(duty)) = (&mut host.seat, duty) {
        seat.adopt_policy(&duty.policies, ctx);
    }
}

/// Logs any policy that differs from the last one logged, also an older one.
pub(super) fn adopt_any(seat: &mut Seat, policy: Option<(u64, Rules)>, ctx: &mut Ctx<'_, Host>) {
    if let Some((epoch, rules)) = policy.filter(|(epoch, _)| *epoch != seat.appended_policy) {
        seat.appended_policy = epoch;
        seat.append(&Event::Ruled(epoch, rules), ctx);
    }
}

/// During a replay, gives an old reservation the limit of the newest policy.
pub(super) fn decide_anew(seat: &Seat, change: &mut Change) {
    if let (Some((_, Step::Reserve { most, .. })), Phase::Replaying(_)) = (&mut change.step, &seat.recovery.phase) {
        let newest = seat.duty.policies.iter().rev().find_map(|(_, text)| Rules::read(text).ok());
        *most = newest.map_or(*most, |rules| rules.synapses);
    }
}
