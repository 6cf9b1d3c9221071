//! The stored form of a log entry.
//!
//! | version | bytes | its outages round |
//! |---|---|---|
//! | 1 | the [`Event`] | down |
//! | 2 | `ff 02`, then the event | stochastically |
//!
//! No event begins with `ff`, so 0.1.0 cannot mistake version 2 for its own. Events without an outage are written as version 1.

use crate::decay::Rounding;
use crate::event::{Event, Outage};
use crate::fact::Fact;
use component::Facts;
use contract::{Halt, Mark, Value, codec};

/// Precedes the version number.
const VERSIONED: u8 = 0xff;

/// An event, and the rule by which it is applied.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// What happened.
    pub event: Event,
    /// How the outages in it round.
    pub rounding: Rounding,
}

/// An entry of version 1.
impl From<Event> for Entry {
    fn from(event: Event) -> Entry {
        Entry { event, rounding: Rounding::Down }
    }
}

impl Entry {
    /// The entry for an outage that has just ended.
    pub fn recovered(outage: Outage) -> Entry {
        Entry { event: Event::Recovered(outage), rounding: Rounding::Stochastic }
    }

    /// Its bytes in the log.
    pub fn encode(&self) -> Vec<u8> {
        match self.rounding {
            Rounding::Down => self.event.encode(),
            Rounding::Stochastic => [vec![VERSIONED, 2], self.event.encode()].concat(),
        }
    }

    /// Decodes an entry of either version.
    ///
    /// # Errors
    /// If a newer program or another component wrote it.
    pub fn decode(lsn: u64, payload: &[u8]) -> Result<Entry, Halt> {
        let (rounding, event) = match payload {
            [VERSIONED, 2, event @ ..] => (Rounding::Stochastic, event),
            [VERSIONED, version @ 3..=u8::MAX, ..] => {
                return Err(Halt::new(format!("entry {lsn} of the log has version {version}: upgrade this node")));
            }
            event => (Rounding::Down, event),
        };
        let remedy = if lsn == 1 { ": if the log has another user, set `territories` back" } else { "" };
        let foreign = |why| Halt::new(format!("entry {lsn} of the log is not one of a territory: {why}{remedy}"));
        Ok(Entry { event: codec::decode(event).map_err(foreign)?, rounding })
    }

    /// Its [`Fact`] for the oracles, with the flag `stochastic` in version 2.
    pub(crate) fn mark(&self, territory: u32, lsn: u64) -> Mark {
        let mut mark = Fact::of(territory, lsn, &self.event).into_mark();
        if self.rounding == Rounding::Stochastic {
            mark.facts.push(("stochastic".into(), Value::Flag(true)));
        }
        mark
    }
}

#[cfg(test)]
mod tests {
    use super::Entry;
    use crate::event::{Event, Outage};
    use crate::follower::apply_early;
    use crate::planted::Planted;
    use crate::state::State;

    const MINUTE: Outage = Outage { epoch: 2, lost_ms: 0, back_ms: 60_000 };
    const VERSION_1: &[u8] = &[2, 2, 0, 0xfc, 0xc0, 0xd4, 1, 0];
    const VERSION_2: &[u8] = &[0xff, 2, 2, 2, 0, 0xfc, 0xc0, 0xd4, 1, 0];

    /// Eight edges of weight 3.
    fn star() -> State {
        let mut state = State::default();
        (0..8).for_each(|to| state.subgraphs.entry(0).or_default().graph.change(1, to, |_| 3));
        state
    }

    fn replayed(payload: &[u8]) -> State {
        let mut state = star();
        state.apply_entry(1, Entry::decode(1, payload).unwrap(), Planted::default());
        state
    }

    #[test]
    fn each_version_keeps_its_bytes_and_its_result() {
        assert_eq!(Entry::from(Event::Recovered(MINUTE)).encode(), VERSION_1);
        assert_eq!(Entry::recovered(MINUTE).encode(), VERSION_2);
        let weights = |payload| replayed(payload).subgraphs[&0].graph.edges().map(|it| it.weight).collect::<Vec<_>>();
        assert_eq!(weights(VERSION_1), [1; 8]);
        assert_eq!(weights(VERSION_2), [2, 2, 2, 2, 2, 1, 1, 1]);
    }

    proptest::proptest! {
        #[test]
        fn damaged_bytes_are_refused_or_survive_a_round_trip(at in 0..VERSION_2.len(), byte: u8, cut in 0..3_usize) {
            let mut bytes = VERSION_2.to_vec();
            bytes[at] = byte;
            if let Ok(entry) = Entry::decode(1, &bytes[..bytes.len() - cut]) {
                proptest::prop_assert_eq!(Entry::decode(1, &entry.encode()).unwrap(), entry);
            }
        }
    }

    #[test]
    fn newer_versions_are_refused() {
        assert!(contract::codec::decode::<Event>(VERSION_2).is_err(), "as 0.1.0 decodes");
        let refusal = format!("{:?}", Entry::decode(7, &[0xff, 3, 0]).unwrap_err());
        assert!(refusal.contains("entry 7 of the log has version 3: upgrade"), "{refusal}");
    }

    #[test]
    fn a_follower_that_applies_bare_events_reaches_the_same_state() {
        let (mut state, entry) = (star(), Entry::recovered(MINUTE));
        apply_early(&mut state, 1, &entry);
        state.apply(1, entry.event, Planted::default());
        assert_eq!(state, replayed(VERSION_2));
    }
}
