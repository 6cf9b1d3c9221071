//! Tells whether a step that is not done can no longer be, because no node has it.

use crate::application_readers::handovers::step_ids;
use crate::programs::node_logs::{NodeLogs, node_of};
use contract::plan::RoleKind;
use contract::{NodeId, ProcessId};
use kernel::World;
use std::collections::BTreeSet;

/// Of a larger file nothing is known.
const FILE_MAX: usize = 256 << 20;

/// Whether one of the `missing` ids is on no disk, and in the memory of no server that has sent or received it.
///
/// That an id is not found shows nothing if the programs store ids in another form. So some of the `listed` ones must be.
pub(crate) fn is_any_gone(missing: &[u64], listed: &[u64], world: &World, logs: &NodeLogs) -> bool {
    let Some(stored) = ids_on_disks(world) else { return false };
    listed.iter().any(|id| stored.contains(id))
        && missing.iter().any(|id| !stored.contains(id) && !may_be_in_memory(*id, world, logs))
}

/// `None` if some file cannot be searched.
fn ids_on_disks(world: &World) -> Option<BTreeSet<u64>> {
    let mut ids = BTreeSet::new();
    for node in (0..world.plan().nodes.len() as u32).map(NodeId) {
        for (path, bytes, _) in world.files(node) {
            if bytes > FILE_MAX as u64 {
                return None;
            }
            ids.extend(step_ids(path.as_bytes()));
            if bytes > 0 {
                ids.extend(step_ids(&world.read_file(node, path.trim_start_matches('/'))?));
            }
        }
    }
    Some(ids)
}

/// Also true if the id was never seen to travel, as behind TLS.
fn may_be_in_memory(id: u64, world: &World, logs: &NodeLogs) -> bool {
    let holds = |process: ProcessId, since| {
        node_of(world.plan(), process).kind == RoleKind::System && world.started(process) <= since
    };
    let messages = logs.handovers.by_id.get(&id);
    messages.is_none_or(|all| all.iter().any(|it| holds(it.sent.node, it.sent.at) || holds(it.to, it.sent.at)))
}
