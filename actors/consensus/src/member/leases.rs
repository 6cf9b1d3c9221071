//! The leader times the clients' leases. A lease ends only through the log, so no other member needs a clock for it.

use super::serving::{Serving, Width};
use super::{Member, Timer};
use crate::rcs::Command;
use crate::rcs::store::{Applied, LeaseEvent};
use component::Ctx;
use contract::Halt;

impl Serving {
    /// Gives every lease its full time, since a new leader does not know when it was last renewed.
    pub(super) fn begin_leases(&mut self, ctx: &mut Ctx<'_, Member>) {
        let now = ctx.now();
        let config = &self.config;
        self.leases =
            self.store.leases().map(|(number, lease)| (number, now + config.lease_timeout(lease.ttl_ms))).collect();
        self.schedule_leases(ctx);
    }

    pub(super) fn note_lease(&mut self, applied: &Applied, ctx: &mut Ctx<'_, Member>) {
        match applied.lease {
            Some(LeaseEvent::Runs { lease, ttl_ms, .. }) if self.raft.leads() => {
                self.leases.insert(lease, ctx.now() + self.config.lease_timeout(ttl_ms));
                self.schedule_leases(ctx);
            }
            Some(LeaseEvent::Ended { lease }) => {
                self.leases.remove(&lease);
            }
            _ => {}
        }
    }

    fn schedule_leases(&self, ctx: &mut Ctx<'_, Member>) {
        ctx.wake_at(Timer::Lease, self.leases.values().min().copied());
    }

    /// Proposes to end the leases whose time has passed. They end when that entry is applied.
    pub(super) fn expire_leases(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let now = ctx.now();
        let over: Vec<u64> = self.leases.iter().filter(|(_, at)| **at <= now).map(|(lease, _)| *lease).collect();
        for lease in over {
            let known = self.store.lease(lease).map(|lease| lease.renewals);
            let Some(renewals) = known else {
                self.leases.remove(&lease);
                continue;
            };
            // A renewal that commits first raises the count, and the store then ignores this entry.
            self.propose(&Command::Expire { lease, renewals }, Width::Plain, ctx)?;
            // Proposes it again later in case this entry is lost.
            if let Some(at) = self.leases.get_mut(&lease) {
                *at = now + self.config.tuning.longest_election();
            }
        }
        self.schedule_leases(ctx);
        Ok(())
    }
}
