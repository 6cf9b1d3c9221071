//! Programs outside the cluster that are connected to this node. They do not listen: replies go back over the connection
//! that brought the request.

use crate::queue::OutQueue;
use contract::ProcessId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The first id of a client. Processes of a plan have smaller ones.
const FIRST: u32 = 1 << 31;

/// Whether `process` is a program outside the cluster.
pub(crate) fn is_client(process: ProcessId) -> bool {
    process.0 >= FIRST
}

/// The id of a client, made from random bits.
pub(crate) fn client_id(random: u32) -> ProcessId {
    // The largest id is not used: it stands for whoever accepts a message.
    ProcessId(FIRST | (random & (FIRST - 1)).min(FIRST - 2))
}

/// The connected clients, each with the frames that wait for it.
#[derive(Debug, Default)]
pub(crate) struct Clients(Mutex<BTreeMap<ProcessId, Arc<OutQueue>>>);

impl Clients {
    /// Adds a client; `false` if another one has its id.
    pub(crate) fn add(&self, client: ProcessId, queue: &Arc<OutQueue>) -> bool {
        assert!(is_client(client), "processes of the plan are reached by links");
        let mut clients = self.lock();
        let free = !clients.contains_key(&client);
        if free {
            clients.insert(client, Arc::clone(queue));
        }
        free
    }

    pub(crate) fn remove(&self, client: ProcessId) {
        self.lock().remove(&client);
    }

    /// The frames that wait for a client, if it is connected.
    pub(crate) fn queue(&self, client: ProcessId) -> Option<Arc<OutQueue>> {
        self.lock().get(&client).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ProcessId, Arc<OutQueue>>> {
        // No change of the map can stop half-way.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_has_its_id_to_itself_while_it_is_connected() {
        let (clients, queue) = (Clients::default(), Arc::new(OutQueue::new(1, 1)));
        let id = client_id(u32::MAX);
        assert!(is_client(id) && id.0 < u32::MAX && is_client(client_id(0)));
        assert!(clients.add(id, &queue) && !clients.add(id, &queue));
        clients.remove(id);
        assert!(clients.queue(id).is_none() && clients.add(id, &queue));
    }
}
