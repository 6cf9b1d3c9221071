//! What a node and its operator tell each other, in the simulator as in production: readiness, and restores.

use crate::metrics::{self, Meter};
use contract::cell::{Blueprint, Cell};
use contract::disk::{Disk, Open};
use contract::host::Host;
use contract::{DiskError, Fact, Halt, Protocol, Wall};
use std::sync::Arc;

/// The file that a restore leaves on the disk of every node. It stays until the next restore.
pub const RESTORED: &str = contract::admission::RESTORED;

/// The contents of [`RESTORED`] for a restore at that time. The time stands twice, once inverted, so that damage shows.
pub fn restore_record(at: Wall) -> Vec<u8> {
    format!("restored/1 {} {:016x}\n", at.0, !at.0).into_bytes()
}

/// When this node was last restored from a backup, by the operator's clock. All nodes of a restore get the same time.
///
/// # Errors
/// If the record cannot be read; [`DiskError::Io`] if it is damaged.
pub fn restored_at(disk: &mut Disk<'_>) -> Result<Option<Wall>, DiskError> {
    if !disk.exists(RESTORED)? {
        return Ok(None);
    }
    let file = disk.open(RESTORED, Open::Read)?;
    let bytes = disk.read_range(file, 0, 64);
    disk.close(file);
    parse(&bytes?).map(Some).ok_or(DiskError::Io)
}

fn parse(bytes: &[u8]) -> Option<Wall> {
    let at = Wall(str::from_utf8(bytes).ok()?.split(' ').nth(1)?.parse().ok()?);
    (restore_record(at) == bytes).then_some(at)
}

/// Lets the `needed` metrics of `role` decide whether the node of a process is ready. `ready` in
/// [`roles!`](crate::roles!) calls this.
pub fn with_readiness(blueprint: Arc<dyn Blueprint>, role: &str, metrics: &[metrics::Role]) -> Arc<dyn Blueprint> {
    let Some(&role) = metrics.iter().find(|it| it.role == role) else { return blueprint };
    let kinds = role.metrics.iter().filter(|metric| metric.is_needed()).map(|metric| metric.kinds()).collect();
    Arc::new(Monitored { blueprint, role, kinds })
}

struct Monitored {
    blueprint: Arc<dyn Blueprint>,
    role: metrics::Role,
    /// The facts that each needed metric reads; empty if it reads all.
    kinds: Vec<Vec<&'static str>>,
}

impl Blueprint for Monitored {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        self.blueprint.boot(host)
    }

    fn accepts(&self, protocol: Protocol) -> bool {
        self.blueprint.accepts(protocol)
    }

    fn answer_while_down(&self, message: Box<dyn contract::Payload>) -> Option<Box<dyn contract::Payload>> {
        self.blueprint.answer_while_down(message)
    }

    fn has_fixed_membership(&self) -> bool {
        self.blueprint.has_fixed_membership()
    }

    fn affects_readiness(&self, kind: &str) -> bool {
        self.kinds.iter().any(|kinds| kinds.is_empty() || kinds.contains(&kind))
    }

    fn is_ready(&self, facts: &mut dyn Iterator<Item = &Fact>) -> bool {
        let mut meter = Meter::new(&self.role);
        for fact in facts {
            meter.see(fact);
        }
        meter.is_ready()
    }
}

/// Implements `fixed_membership` in [`roles!`](crate::roles!), before [`with_readiness`].
#[doc(hidden)]
pub fn with_fixed_membership(blueprint: Arc<dyn Blueprint>, fixed: bool) -> Arc<dyn Blueprint> {
    if fixed { Arc::new(FixedMembership(blueprint)) } else { blueprint }
}

struct FixedMembership(Arc<dyn Blueprint>);

impl Blueprint for FixedMembership {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        self.0.boot(host)
    }

    fn accepts(&self, protocol: Protocol) -> bool {
        self.0.accepts(protocol)
    }

    fn answer_while_down(&self, message: Box<dyn contract::Payload>) -> Option<Box<dyn contract::Payload>> {
        self.0.answer_while_down(message)
    }

    fn has_fixed_membership(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_record_reads_back_and_shows_every_flipped_bit_and_cut() {
        for at in [0, -1, 1_798_000_000_123_456_789, i64::MIN, i64::MAX].map(Wall) {
            let record = restore_record(at);
            assert_eq!(parse(&record), Some(at));
            for bit in 0..record.len() * 8 {
                let mut damaged = record.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                assert_eq!((parse(&damaged), parse(&record[..bit / 8])), (None, None));
            }
        }
    }
}
