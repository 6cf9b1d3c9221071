//! Reads the newest snapshot of a territory into a state.

use crate::naming::name;
use crate::state::State;
use component::Ctx;
use contract::Halt;
use dss::access::{Access, Reply, Transfer, User};
use dss::recovery::{Ended, Recovery};
use std::sync::Arc;

/// A snapshot that is being read. It is kept for this reader until [`Loading::release`].
#[derive(Clone, Debug)]
pub struct Loading {
    recovery: Recovery,
    /// Whether all parts so far could be read.
    is_read: bool,
}

/// The outcome of loading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loaded {
    /// The state is that after this entry of the log; 0 if there is no snapshot.
    Until(u64),
    /// Start over after a while.
    Failed,
}

impl Loading {
    /// Asks for the newest snapshot.
    pub fn begin<U: User>(transfer: &Arc<Transfer>, territory: u32, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Self {
        Loading { recovery: Recovery::begin(transfer, &name(territory), access, ctx), is_read: false }
    }

    /// Handles the reply to its last request. Returns how it ended, if it did.
    ///
    /// # Errors
    /// If the snapshot is complete, and another version has written it.
    pub fn hear<U: User>(
        &mut self,
        reply: Reply,
        state: &mut State,
        access: &mut Access,
        ctx: &mut Ctx<'_, U>,
    ) -> Result<Option<Loaded>, Halt> {
        let Loading { recovery, is_read } = self;
        // A part that is damaged makes the checksum wrong, and the snapshot before this one is read.
        let load = |number, part: &[u8]| *is_read = state.decode(part) && (*is_read || number == 0);
        let lsn = match recovery.hear(reply, access, ctx, load) {
            None => return Ok(None),
            Some(Ended::Loaded(snapshot)) if *is_read => snapshot.lsn,
            Some(Ended::Loaded(snapshot)) => {
                let id = snapshot.snapshot_uuid;
                return Err(Halt::new(format!(
                    "snapshot {id} is complete, and not one of this version: upgrade this node"
                )));
            }
            Some(Ended::Nothing) => 0,
            Some(Ended::Failed) => return Ok(Some(Loaded::Failed)),
        };
        if lsn == 0 {
            *state = State::default();
        }
        state.lsn = lsn;
        Ok(Some(Loaded::Until(lsn)))
    }

    /// Says that neither the snapshot nor the log after it is needed any more.
    pub fn release<U: User>(&mut self, access: &mut Access, ctx: &mut Ctx<'_, U>) {
        self.recovery.release(access, ctx);
    }
}
