//! For our own crates. Nothing here is part of the supported interface.

pub use crate::disk::audit::{DiskExperiment, UsedWeaknesses, Uses};
pub use crate::disk::call::{CallWords, DiskCall, Operation, Target, Transfer};
pub use crate::disk::discarded::{Discarded, Exposure};
pub use crate::disk::weakness::{Weakness, Weaknesses};
pub use crate::effect::NextEffect;
pub use crate::note::describe_notice;
pub use crate::server_starts::{
    back_off_restarts, backdate, disk_template, restart_loops, set_disk_templates, shut_down,
};
pub use crate::servers::DiskTemplates;
pub use crate::view::{cell, last_events_in_brief};

use crate::{Decision, World};
use contract::ProcessId;
use contract::machine::Notice;

/// Labels and changes what the power losses of a run discard. Call it before the first event.
pub fn begin_disk_experiment(world: &mut World, experiment: DiskExperiment) {
    for node in world.nodes.iter_mut() {
        node.disk.begin_experiment(experiment);
    }
}

/// The weaknesses that the power losses so far have used; `None` if it takes an experiment to label them.
pub fn used_weaknesses(world: &World) -> Option<UsedWeaknesses> {
    let mut all = UsedWeaknesses::new();
    for node in world.nodes.iter() {
        for (weakness, uses) in node.disk.used_weaknesses()? {
            let sum = all.entry(*weakness).or_insert_with(|| uses.clone());
            sum.first_at = sum.first_at.min(uses.first_at);
            sum.last_at = sum.last_at.max(uses.last_at);
            sum.paths.extend(uses.paths.iter().cloned());
        }
    }
    Some(all)
}

/// After [`World::protect_bootstrap`]: lets all faults wait for the end of the bootstrap.
pub fn hold_faults(world: &mut World) {
    world.work.held_faults = Some(Vec::new());
}

/// Lets nearly all crashes wait until their victim is at work, because each restart is costly.
pub fn aim_crashes(world: &mut World) {
    world.work.aims_crashes = true;
}

/// The effect before which the crash of this decision came, if it waited for one.
pub fn cut_effect(world: &World, decision: &Decision) -> Option<NextEffect> {
    world.work.cut_effects.get(&(decision.slot, decision.key)).copied()
}

/// Asks a program to run its final check, unless it is down or has one under way.
pub fn request_final_check(world: &mut World, process: ProcessId) {
    world.notify(process, Notice::FinalCheck);
}

/// Drops the crashes that still wait for an effect, which healing would carry out.
pub fn cancel_pending_crashes(world: &mut World) {
    world.cancel_pending_crashes();
}
