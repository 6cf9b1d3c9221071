//! Leadership (Q2): an epoch of a group has at most one leader.
//!
//! Two processes may believe at the same time that they lead, in different epochs, because a deposed
//! leader finds out late. So epochs may be reported in any order. But each epoch is won only once: not by
//! two processes, and not again by a process that forgot that it led, which could write other entries in
//! the same epoch. This is Election Safety (Ongaro and Ousterhout, "Raft", 2014, figure 3); ballots, views
//! and controller epochs promise the same. Checking a fact takes time logarithmic in the number of epochs.

use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

component::facts! {
    /// The facts that a new leader reports.
    pub enum Fact {
        /// It has won the election of `epoch`, and has not acted as leader yet.
        Elected { group: String, epoch: u64 } = "leader.elected",
    }
}

/// The oracle: who won each epoch of each group, and in which event.
#[derive(Clone, Debug, Default)]
pub struct Leadership(BTreeMap<(String, u64), (ProcessId, u64)>);

impl Oracle for Leadership {
    type Fact = Fact;
    const NAME: &'static str = "leadership";
    const ABOUT: &'static str = "an epoch of a group is won by one leader, once";
    const INVARIANTS: &'static [&'static str] = &["Q2", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, Fact::Elected { group, epoch }: Fact, seen: &Observed) -> Result<(), Violation> {
        let won = self.0.insert((group.clone(), epoch), (seen.process, seen.event));
        let Some((first, event)) = won else { return Ok(()) };
        let same = first == seen.process;
        let shape = if same { "leader elected twice in one epoch" } else { "two leaders in one epoch" };
        let facts = format!(
            "epoch {epoch} of {group} was won by {} and by {} at {}",
            name_of(first),
            name_of(seen.process),
            seen.at
        );
        Err(Self::broken("Q2", shape, facts).about("epoch", epoch).seen_in(&[event]))
    }

    fn promises(&self) -> Option<Promises> {
        let groups = Vec::from_iter(self.0.keys().map(|(group, _)| group));
        // If all elections are in one group, a rival would have shown up there.
        let compared = groups
            .chunk_by(|one, other| one == other)
            .map(<[_]>::len)
            .filter(|count| *count > 1 || *count == groups.len())
            .sum();
        let promises = Promises::new(groups.len(), "elected", compared, "compared");
        Some(promises.with_advice("let all replicas name the same `group`, and add faults that depose a leader"))
    }
}
