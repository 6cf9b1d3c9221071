//! What a process holds of its host's resources, and which faults have begun. Nothing here changes a run.

use crate::event::Event;
use crate::fault::FaultKind;
use crate::fault_state::Decision;
use crate::world::World;
use contract::ProcessId;

impl World {
    /// How many timers a process has set. Those that were replaced or cancelled do not count.
    pub fn live_timers(&self, process: ProcessId) -> usize {
        let state = &self.processes[process];
        let Some(cell) = &state.cell else { return 0 };
        let is_live = |event: &&Event| match event {
            Event::Alarm { process: owner, incarnation, alarm, .. } => {
                *owner == process && *incarnation == state.incarnation && cell.is_live(*alarm)
            }
            _ => false,
        };
        self.queue.iter().chain(&state.mailbox).filter(is_live).count()
    }

    /// How many files a process has open.
    pub fn open_files(&self, process: ProcessId) -> usize {
        self.processes[process].handles.iter().flatten().count()
    }

    /// The kind of fault that made a decision; `None` for an operator's action.
    pub fn fault_of(&self, decision: &Decision) -> Option<FaultKind> {
        self.slots[decision.slot as usize].fault().map(|fault| fault.kind)
    }
}
