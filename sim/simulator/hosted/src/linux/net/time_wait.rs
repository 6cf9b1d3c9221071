//! Ports that ended connections keep in use. That happens only under quirks, and only to a TCP socket that has neither
//! `SO_REUSEADDR` nor `SO_REUSEPORT`.

use crate::outside::Outside;
use contract::time::nanos;
use contract::{Duration, Time};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// How long Linux keeps the end of a connection that closed first.
const TIME_WAIT: Duration = Duration::from_secs(60);
/// How much of that may be left when a process ends. A run has to converge soon after its faults have healed.
const INHERITED_MILLIS_MAX: usize = 5_000;

#[derive(Default)]
pub struct TimeWait {
    /// When the last accepted connection of each local address is forgotten.
    own: BTreeMap<SocketAddr, Time>,
    /// The same for the previous incarnation, whose connections are unknown. Drawn when it first matters.
    inherited: Option<Time>,
}

impl TimeWait {
    pub fn enter(&mut self, local: SocketAddr, now: Time) {
        self.own.retain(|_, until| *until > now);
        self.own.insert(local, now + TIME_WAIT);
    }

    /// Whether an address for which `is_wanted` holds is still in use.
    pub fn holds(&mut self, is_wanted: impl Fn(SocketAddr) -> bool, outside: &mut Outside) -> bool {
        let inherited = *self.inherited.get_or_insert_with(|| draw_inherited(outside));
        outside.now < inherited || self.own.iter().any(|(local, until)| outside.now < *until && is_wanted(*local))
    }
}

fn draw_inherited(outside: &mut Outside) -> Time {
    if outside.random.one_in(2) {
        return Time::ZERO;
    }
    let lasts = Duration::from_millis(outside.random.below(INHERITED_MILLIS_MAX) as u64);
    let left =
        outside.ask_machine(|machine| machine.since_last_exit().map_or(0, |ago| nanos(lasts.saturating_sub(ago))));
    outside.now + Duration::from_nanos(left)
}
