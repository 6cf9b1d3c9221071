//! The shadow's planted defect. Nothing here is correct.

use crate::state::State;

/// Remembers the id of a write that was taken back, in place of the oldest one.
pub(super) fn leak_id(state: &mut State, subgraph: u32, id: u64) {
    if let Some(found) = state.subgraphs.get_mut(&subgraph)
        && !found.head.recent.contains(&id)
        && found.head.recent.pop_front().is_some()
    {
        found.head.recent.push_back(id);
    }
}
