//! Keeps entries of a new version out of the logs until all their readers are upgraded, because an older one would halt.

use super::Manager;
use crate::message::{FORMAT, Format, FullOrder, Order, UpgradeOrder};
use component::config::Place;
use component::{Ctx, Reply, To, once};
use contract::knobs::Knob;
use contract::plan::{Directory, PlanError};
use contract::{Duration, ProcessId, Time};
use std::collections::BTreeSet;
use std::num::NonZeroU64;

/// The format that a manager of 0.1.2 records. Clusters of earlier releases stop for their upgrade.
const ROLLING_FORMAT: u8 = 3;
const POLL_EVERY: Duration = Duration::from_secs(2);

/// The processes that read the logs of territories.
#[derive(Clone, Debug, Default)]
pub struct Readers(BTreeSet<ProcessId>);

impl component::Settings for Readers {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let readers = [("territory", "host"), ("egress", "egress"), ("shadow", "shadow")];
        let entries = place.site.directory.entries().iter();
        let reading = entries.filter(|it| readers.iter().any(|(role, name)| it.role == *role && it.process == *name));
        Ok(Readers(reading.map(|it| it.id).collect()))
    }
}

/// The progress of a rolling upgrade.
#[derive(Clone, Debug, Default)]
pub(super) struct Upgrade {
    /// The readers that have not confirmed [`FORMAT`] yet.
    awaited: BTreeSet<ProcessId>,
    polled_at: Option<Time>,
}

impl Upgrade {
    pub fn from_format(recorded: u8, readers: &Readers) -> Upgrade {
        let awaited = if recorded == ROLLING_FORMAT { readers.0.clone() } else { BTreeSet::new() };
        Upgrade { awaited, polled_at: None }
    }

    /// The format that all readers know.
    pub fn format(&self) -> u8 {
        if self.awaited.is_empty() { FORMAT } else { ROLLING_FORMAT }
    }

    pub fn poll(&mut self, ctx: &mut Ctx<'_, Manager>) {
        if self.polled_at.is_none_or(|polled_at| ctx.now().since(polled_at) >= POLL_EVERY) {
            self.polled_at = Some(ctx.now());
            for reader in &self.awaited {
                let to: To<Format> = Directory::known(*reader);
                ctx.request(to, Format, once(POLL_EVERY));
            }
        }
    }

    pub fn on_reply(&mut self, reply: &Reply<Format>) {
        if reply.answer >= Some(FORMAT) {
            self.awaited.remove(&reply.to.process());
        }
    }
}

impl Manager {
    /// Sends an order. During an upgrade it asks for no decay, because the rule that all readers know removes edges.
    pub(super) fn send_order(&self, to: To<FullOrder>, order: Order, ctx: &mut Ctx<'_, Self>) {
        let timeout = once(self.config.host_timeout());
        if self.watch.upgrade.format() == FORMAT {
            let decay_ms = NonZeroU64::new(super::downtime::millis(self.config.decay_time)).unwrap_or(NonZeroU64::MIN);
            ctx.request(to, FullOrder { order, decay_ms }, timeout);
        } else {
            let to: To<UpgradeOrder> = Directory::known(to.process()).of_child(to.child());
            ctx.request(to, UpgradeOrder(FullOrder { order, decay_ms: NonZeroU64::MAX }), timeout);
        }
    }
}
