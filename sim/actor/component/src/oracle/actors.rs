//! Lets an oracle that tells processes apart do the same for the children and entities in them: each gets an id of its own.

use contract::{Observed, ProcessId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The ids of actors count down from here. No plan has that many processes, and the last id announces the healing.
const FIRST: u32 = u32::MAX - 1;

/// The process and the name of each actor, in the order of their ids.
pub(super) type Names = Arc<Vec<(ProcessId, Arc<str>)>>;

#[derive(Clone, Default)]
pub(super) struct Actors {
    /// The id and the incarnation of each.
    known: BTreeMap<ProcessId, BTreeMap<Arc<str>, (ProcessId, u32)>>,
    pub names: Names,
}

impl Actors {
    /// The fact as if its actor were a process; `None` if a process has stated it.
    pub fn own_fact(&mut self, seen: &Observed) -> Option<Observed> {
        let name = seen.actor()?;
        let of_process = self.known.entry(seen.process).or_default();
        if !of_process.contains_key(name) {
            let (name, id) = (Arc::<str>::from(name), ProcessId(FIRST - self.names.len() as u32));
            Arc::make_mut(&mut self.names).push((seen.process, Arc::clone(&name)));
            of_process.insert(name, (id, 1));
        }
        let (process, incarnation) = of_process[name];
        Some(Observed { process, incarnation, ..seen.clone() })
    }

    /// Ends the incarnation of one actor of a process, or of all. Returns their ids.
    pub fn end(&mut self, process: ProcessId, only: Option<&str>) -> Vec<ProcessId> {
        let Some(actors) = self.known.get_mut(&process) else { return Vec::new() };
        let end = |(id, incarnation): &mut (ProcessId, u32)| {
            *incarnation += 1;
            *id
        };
        match only {
            Some(name) => Vec::from_iter(actors.get_mut(name).map(end)),
            None => actors.values_mut().map(end).collect(),
        }
    }

    pub fn of(&self, process: ProcessId) -> impl Iterator<Item = ProcessId> {
        self.known.get(&process).into_iter().flat_map(|actors| actors.values().map(|(id, _)| *id))
    }
}

/// The process and the name of the actor with this id.
pub(super) fn find(names: &Names, id: ProcessId) -> Option<(ProcessId, Arc<str>)> {
    names.get(FIRST.checked_sub(id.0)? as usize).cloned()
}
