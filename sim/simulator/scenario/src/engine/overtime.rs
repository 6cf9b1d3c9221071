//! Lets a healed run go on for clients and messages that no oracle waits for.
//!
//! The last read of a client is often the only one that shows a loss. But the scenario has not demanded that the client
//! finishes, so a run that reaches its limits in overtime passes with a warning. It fails if the client is stuck, because
//! the system must come back whatever oracles are named.

use super::{Engine, Phase};
use crate::programs::node_logs::node_of;
use contract::Time;

impl Engine {
    /// Whether a run whose oracles are at rest goes on. Copies only check liveness, and get no overtime.
    pub(super) fn needs_overtime(&mut self) -> bool {
        let is_needed = self.check.is_none() && self.judge.outstanding().is_some() && !self.is_beyond_budget();
        // A client that has finished may have added its last read.
        let working = self.judge.working_clients();
        if is_needed && self.rested.as_ref().is_none_or(|(_, before)| *before != working) {
            self.rested = Some((self.judge.panel.clone(), working));
        }
        is_needed
    }

    /// Ends a run that has reached a limit, if it is in overtime. Otherwise returns why not, if no oracle can say.
    pub(super) fn end_overtime(&mut self) -> Result<Phase, Option<String>> {
        let (rested, _) = self.rested.take().filter(|_| self.judge.outstanding().is_some()).ok_or(None)?;
        let recently =
            if self.world.is_idle() { Time::MAX } else { self.world.now() - self.scenario.limits.liveness / 2 };
        if let Some(client) = self.judge.stuck_client(recently).filter(|_| self.healed_at() <= Some(recently)) {
            let name = &node_of(self.world.plan(), client).name;
            return Err(Some(format!("{name} is not done, and no longer gets anywhere")));
        }
        if !self.judge.converged() {
            if self.judge.working_clients() == 0 {
                return Err(None);
            }
            // An endless client keeps the oracles busy, and their final checks need a moment of rest.
            self.judge.panel = rested;
        }
        Ok(self.finish())
    }
}
