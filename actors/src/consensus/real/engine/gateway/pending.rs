//! The requests that wait for a worker, or have one.
//!
//! Clients retry after milliseconds. If each retry went to etcd, a slow server would get several times the load, and stay slow.

use component::ReplyMessage;
use consensus::rcs::message::Ask;
use contract::Addr;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Clones share the requests.
#[derive(Clone, Debug, Default)]
pub struct Pending(Arc<Mutex<BTreeSet<Call>>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Call {
    reply_to: Addr<ReplyMessage<Ask>>,
    id: u64,
}

/// Keeps a request pending until it is dropped.
#[derive(Debug)]
pub struct Permit {
    pending: Pending,
    call: Call,
}

impl Pending {
    /// `None` for a retry of a pending request, whose answer serves both.
    pub fn admit(&self, reply_to: Addr<ReplyMessage<Ask>>, id: u64) -> Option<Permit> {
        let call = Call { reply_to, id };
        let is_new = self.lock().insert(call);
        is_new.then(|| Permit { pending: self.clone(), call })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<Call>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.pending.lock().remove(&self.call);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::ProcessId;
    use contract::plan::Directory;

    #[test]
    fn a_retry_is_served_only_after_its_request_has_ended() {
        let pending = Pending::default();
        let admit = |process, id| pending.admit(Directory::known(ProcessId(process)), id);
        let first = admit(0, 1).unwrap();
        assert!(admit(0, 1).is_none());
        assert!(admit(0, 2).is_some() && admit(1, 1).is_some());
        drop(first);
        assert!(admit(0, 1).is_some());
    }
}
