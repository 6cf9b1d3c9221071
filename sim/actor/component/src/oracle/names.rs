//! Lets an oracle write the name of a process, although its facts have only numbers.

use super::actors;
use contract::ProcessId;
use std::cell::RefCell;
use std::sync::Arc;

/// What a run calls its processes, by their numbers.
pub type ProcessNames = Arc<[ProcessName]>;

/// What a run calls one process.
#[derive(Clone, Debug)]
pub struct ProcessName {
    /// As in `shop-0/main`.
    pub process: String,
    /// What stands for its number after the word "client".
    pub client: String,
}

thread_local! {
    /// Set only during [`with_names`]. Nothing but the wording of a report may depend on it.
    static NAMES: RefCell<Option<ProcessNames>> = const { RefCell::new(None) };
    /// The same for [`with_actors`].
    static ACTORS: RefCell<Option<actors::Names>> = const { RefCell::new(None) };
}

/// Runs `body`, in which an oracle also writes the names of these actors.
pub(super) fn with_actors<T>(names: &actors::Names, body: impl FnOnce() -> T) -> T {
    if names.is_empty() {
        return body();
    }
    ACTORS.set(Some(Arc::clone(names)));
    let result = body();
    ACTORS.set(None);
    result
}

/// Runs `body`, in which oracles write these names.
pub fn with_names<T>(names: &ProcessNames, body: impl FnOnce() -> T) -> T {
    struct Restore(Option<ProcessNames>);
    impl Drop for Restore {
        fn drop(&mut self) {
            NAMES.set(self.0.take());
        }
    }
    let _outer = Restore(NAMES.replace(Some(Arc::clone(names))));
    body()
}

/// The name of a process for the sentence of a violation, or `process 2` in a history that has no plan.
pub fn name_of(process: ProcessId) -> String {
    known(process).map_or_else(|| format!("process {}", process.0), |name| name.process)
}

/// What follows the word "client" in a sentence about this process.
pub fn client_name_of(process: ProcessId) -> String {
    known(process).map_or_else(|| process.0.to_string(), |name| name.client)
}

fn known(process: ProcessId) -> Option<ProcessName> {
    if let Some((process, actor)) = ACTORS.with_borrow(|names| actors::find(names.as_ref()?, process)) {
        let [process, client] = [name_of(process), client_name_of(process)];
        let inside = |name: String| format!("{name}/{}", actor.trim_prefix('/'));
        return Some(ProcessName { process: inside(process), client: inside(client) });
    }
    NAMES.with_borrow(|names| names.as_ref()?.get(process.0 as usize).cloned())
}
