//! Finds the events of hosted programs that leave no trace. Most events of an application are such wake-ups.

use crate::model::{Deed, Effect, Run, WAKE_UP, is_hosted, matters};
use contract::DiskError;
use contract::plan::Plan;
use contract::report::PacketKind;
use kernel::{Happening, Note, What, World};

/// Sets [`crate::model::Event::is_idle`]. Call it last: it needs the fates of messages and the effects of faults.
pub(crate) fn mark(run: &mut Run, world: &World) {
    let plan = world.plan();
    let is_empty = Vec::from_iter(world.happenings().map(|happening| is_empty_packet(plan, &happening)));
    for (index, happening) in world.happenings().take(run.events.len()).enumerate() {
        let event = &run.events[index];
        let is_routine = match event.what {
            What::Timer => event.tag == WAKE_UP && is_hosted(plan, event),
            What::Deliver => is_empty[index],
            _ => false,
        };
        let leaves_trace = |effect: &Effect| match &effect.deed {
            Deed::Send { fate: Some(fate), .. } => !is_empty[*fate] || run.events[*fate].what == What::Drop,
            Deed::Disk(call) if call.outcome == Err(DiskError::NotFound) => false,
            _ => matters(effect),
        };
        let tells = happening.notes.iter().any(|note| matches!(note, Note::Process(_)));
        run.events[index].is_idle =
            is_routine && !tells && event.met.is_empty() && !event.effects.iter().any(leaves_trace);
    }
}

/// Whether the event carries a TCP packet without data.
fn is_empty_packet(plan: &Plan, happening: &Happening<'_>) -> bool {
    let Some(receiver) = happening.process.and_then(|process| plan.processes.get(process.0 as usize)) else {
        return false;
    };
    happening.notes.iter().any(|note| {
        let Note::Message { payload, .. } = note else { return false };
        match receiver.blueprint.packet_kind(&**payload) {
            Some(kind) => kind == PacketKind::Control,
            None => receiver.blueprint.tcp_segment(&**payload).is_some(),
        }
    })
}
