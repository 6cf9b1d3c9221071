//! Checks what the audit and the mesh say that they have had to forget. Each must have been full, and must report the loss.

use std::collections::{BTreeMap, BTreeSet};

/// The part of the relay's stream that the audit has forgotten.
///
/// It excuses a commit only until the audit has a base for its server that was asked for after that part.
#[derive(Clone, Debug, Default)]
pub(super) struct Forgotten {
    /// The position of the last forgotten event, by the number of gaps before it.
    positions: BTreeMap<u64, u64>,
    /// By server, the bases that the audit is sure to have used.
    bases: BTreeMap<String, Vec<Base>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Base {
    pub seq: u64,
    pub gap: u64,
    pub position: u64,
}

impl Forgotten {
    pub(super) fn forget(&mut self, gap: u64, position: u64) {
        let last = self.positions.entry(gap).or_default();
        *last = position.max(*last);
        // The audit keeps only a few bases, but always the latest one.
        for bases in self.bases.values_mut() {
            bases.drain(..bases.len().saturating_sub(1));
        }
    }

    pub(super) fn take_base(&mut self, server: String, base: Base) {
        self.bases.entry(server).or_default().push(base);
    }

    /// A crash may have come before the bases were durable.
    pub(super) fn restart(&mut self) {
        self.bases.clear();
    }

    /// Whether event `seq` of a server may have been in the forgotten part, for all that the audit can know.
    pub(super) fn may_contain(&self, server: &str, seq: u64, gap: u64) -> bool {
        let Some(forgotten) = self.positions.get(&gap) else { return false };
        let mut bases = self.bases.get(server).into_iter().flatten();
        !bases.any(|base| base.gap == gap && base.position >= *forgotten && base.seq < seq)
    }
}

/// The sightings that the mesh has dropped before the audit read them.
#[derive(Clone, Debug, Default)]
pub(super) struct Dropped {
    /// Each number with its commit. A restored mesh uses numbers again.
    sightings: BTreeSet<(u64, u64)>,
    commits: BTreeSet<u64>,
}

impl Dropped {
    pub(super) fn see_sighting(&mut self, number: u64, commit: u64) {
        self.sightings.insert((number, commit));
    }

    /// Believes a reported loss as far as enough later sightings have come to fill the mesh's `capacity`.
    pub(super) fn see_loss(&mut self, first: u64, last: u64, capacity: u64) {
        let displaced = self.sightings.iter().rev().skip(capacity as usize);
        self.commits.extend(displaced.filter(|(number, _)| (first..=last).contains(number)).map(|(_, commit)| commit));
    }

    pub(super) fn contains(&self, commit: u64) -> bool {
        self.commits.contains(&commit)
    }
}
