//! Gives a new run what its servers need: prepared disks, a first start without faults, and restarts that back off.
//! Servers that are actors cannot be given sockets.

use super::Engine;
use crate::draw::setup::Drawn;
use crate::failure::blame::Blame;
use crate::failure::panics::{Caught, Interruption, Unwound};
use contract::plan::PlanError;

/// Unless a fault delays it, a server runs this long before those that await only its start.
const HEAD_START: contract::Duration = contract::Duration::from_secs(2);

impl Engine {
    /// Ends a run in which a program waits for actors to accept a connection. The stall would look like its own bug.
    pub(super) fn refuse_calls_to_actors(&mut self) -> Result<(), Box<Unwound>> {
        let Some(message) = self.judge.logs.call_to_actors(self.world.plan()) else { return Ok(()) };
        let caught = Caught::new(message, self.scenario.path.clone());
        Err(Box::new(Unwound { reason: Interruption::Failed(Blame::Simulator), caught }))
    }

    pub(super) fn prepare_servers(&mut self, drawn: &Drawn) {
        let Engine { scenario, world, .. } = self;
        if scenario.kind.has_steps() {
            world.aim_faults();
        }
        if scenario.holds_faults(drawn.seed) {
            world.hold_faults();
        }
        if scenario.options.limits.backoff.unwrap_or(true) {
            let servers = scenario.nodes_where(|group, _| group.is_executable_server());
            world.back_off_restarts(&servers, scenario.limits.liveness);
        }
        if scenario.shares_starts(drawn.seed) {
            world.share_starts(&scenario.nodes_where(|group, _| group.is_executable_server()));
        }
        if scenario.has_ordered_start() {
            world.order_starts(&scenario.nodes_where(|group, _| group.is_executable_server()), scenario.start_needs());
            world.follow_starts(scenario.start_follows(), HEAD_START);
        }
        let prepared = scenario.prepare(&drawn.knobs);
        let finished = prepared.iter().flatten().flat_map(|it| it.finished.iter().copied());
        scenario.place_containers(world, &Vec::from_iter(finished), false);
        match prepared {
            Ok(None) => {}
            Ok(Some(prepared)) => {
                world.set_disk_templates(prepared.disks.clone());
                self.judge.host_files.extend(&prepared.host_files);
                self.judge.logs.inherit(&prepared.logs);
                self.judge.calls.add_copy(&prepared.calls);
                prepared.inputs.note();
                for seen in &prepared.facts {
                    self.judge.inherit_fact(seen);
                }
                if let Some(caught) = &prepared.shortage {
                    self.end_unwound(Unwound { reason: Interruption::Failed(Blame::Machine), caught: caught.clone() });
                }
            }
            // Drawing a seed reports this error, so the caller must have changed the scenario since.
            Err(PlanError(message)) => {
                let caught = Caught::new(message, scenario.path.clone());
                self.end_unwound(Unwound { reason: Interruption::Failed(Blame::Program), caught });
            }
        }
    }
}
