//! The stored form of a log entry.
//!
//! | version | bytes | its outages round |
//! |---|---|---|
//! | 1 | the [`Event`] | down |
//! | 2 | `ff 02`, then the event | stochastically |
//! | 3 | `ff 03`, then an event with its `decay_time`, a feed's change, or a fragment of a long entry | stochastically |
//! | 4 | `ff 04`, then a `decay_time` and an event | stochastically, but never to 0 |
//!
//! No event begins with `ff`, so 0.1.0 cannot mistake later versions for its own. Each entry gets the lowest version that can hold it.

use crate::decay::Rounding;
use crate::event::{Change, Event, Outage};
use crate::fact::Fact;
use crate::growth::Position;
use component::Facts;
use contract::{Blob, Halt, Value, codec};
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;

/// Precedes the version number.
const VERSIONED: u8 = 0xff;
/// The lowest `record_bytes` of the role `rls`. Entries of this size fit into any log, even if the setting changes meanwhile.
pub(crate) const RECORD_BYTES_MIN: usize = 1_024;
/// Leaves room for the other fields of a [`Fragment`].
const FRAGMENT_BYTES: usize = RECORD_BYTES_MIN - 32;

/// An event, and the rule by which it is applied.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// The event.
    pub event: Event,
    /// How the outages in it round.
    pub rounding: Rounding,
    /// Set if the change in it came from a [feed](crate::message::Feed).
    pub(crate) position: Option<Position>,
    /// Set if it is a fragment. The event then changes nothing.
    pub(crate) fragment: Option<Fragment>,
}

/// Some bytes of a migration's entry, which takes effect with the last of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fragment {
    pub subgraph: u32,
    /// The migration's epoch.
    pub epoch: u64,
    pub is_first: bool,
    pub is_last: bool,
    pub bytes: Blob,
}

#[derive(Serialize, Deserialize)]
enum Version3 {
    Timed(NonZeroU64, Event),
    Fed(Position, Event),
    Fragment(Fragment),
}

impl Version3 {
    fn encode(&self) -> Vec<u8> {
        versioned(3, self)
    }

    fn into_entry(self) -> Entry {
        match self {
            Version3::Timed(decay_ms, event) => Entry { rounding: Rounding::Timed { decay_ms }, ..event.into() },
            Version3::Fed(position, event) => Entry { position: Some(position), ..event.into() },
            Version3::Fragment(fragment) => Entry { fragment: Some(fragment), ..Event::Passed(0).into() },
        }
    }
}

fn versioned(version: u8, body: &impl Serialize) -> Vec<u8> {
    let mut bytes = vec![VERSIONED, version];
    codec::encode_into(body, &mut bytes).unwrap_or_else(|why| unreachable!("an entry is far below the limit: {why}"));
    bytes
}

/// Splits an encoded entry of a migration into records of at most [`RECORD_BYTES_MIN`].
pub(crate) fn fragments(subgraph: u32, epoch: u64, entry: &[u8]) -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    for (number, bytes) in entry.chunks(FRAGMENT_BYTES).enumerate() {
        records.push(
            Version3::Fragment(Fragment {
                subgraph,
                epoch,
                is_first: number == 0,
                is_last: (number + 1) * FRAGMENT_BYTES >= entry.len(),
                bytes: bytes.into(),
            })
            .encode(),
        );
    }
    records
}

/// An entry of version 1.
impl From<Event> for Entry {
    fn from(event: Event) -> Entry {
        Entry { event, rounding: Rounding::Down, position: None, fragment: None }
    }
}

impl Entry {
    /// The entry of version 2 for an outage that has just ended.
    pub fn recovered(outage: Outage) -> Entry {
        Entry { rounding: Rounding::Stochastic, ..Event::Recovered(outage).into() }
    }

    /// The entry for a feed's change.
    pub(crate) fn fed(subgraph: u32, change: Change, position: Position) -> Entry {
        // With this `since`, applying the bare event after the entry has no effect: see `Follower::hear_log`.
        Entry { position: Some(position), ..Event::Changed(subgraph, Change { since: 0, ..change }).into() }
    }

    /// Whether the event says all, as in version 1.
    pub(crate) fn is_bare(&self) -> bool {
        self.rounding == Rounding::Down && self.position.is_none() && self.fragment.is_none()
    }

    /// Its bytes in the log.
    pub fn encode(&self) -> Vec<u8> {
        if let Some(fragment) = &self.fragment {
            return Version3::Fragment(fragment.clone()).encode();
        }
        if let Some(position) = self.position {
            return Version3::Fed(position, self.event.clone()).encode();
        }
        match self.rounding {
            Rounding::Down => self.event.encode(),
            Rounding::Stochastic => [vec![VERSIONED, 2], self.event.encode()].concat(),
            Rounding::Timed { decay_ms } => Version3::Timed(decay_ms, self.event.clone()).encode(),
            Rounding::KeepingEdges { decay_ms } => versioned(4, &(decay_ms, &self.event)),
        }
    }

    /// Decodes an entry of any version.
    ///
    /// # Errors
    /// If a newer program or another component wrote it.
    pub fn decode(lsn: u64, payload: &[u8]) -> Result<Entry, Halt> {
        let decoded = match payload {
            [VERSIONED, 2, event @ ..] => {
                codec::decode(event).map(|event: Event| Entry { rounding: Rounding::Stochastic, ..event.into() })
            }
            [VERSIONED, 3, body @ ..] => codec::decode(body).map(Version3::into_entry),
            [VERSIONED, 4, body @ ..] => codec::decode(body).map(|(decay_ms, event): (NonZeroU64, Event)| Entry {
                rounding: Rounding::KeepingEdges { decay_ms },
                ..event.into()
            }),
            [VERSIONED, version @ 5..=u8::MAX, ..] => {
                return Err(Halt::new(format!("entry {lsn} of the log has version {version}: upgrade this node")));
            }
            event => codec::decode::<Event>(event).map(Entry::from),
        };
        let remedy = if lsn == 1 { ": if the log has another user, set `territories` back" } else { "" };
        let foreign = |why| Halt::new(format!("entry {lsn} of the log is not one of a territory: {why}{remedy}"));
        decoded.map_err(foreign)
    }

    /// Its [`Fact`] for the oracles. An outage has the flag `stochastic` from version 2 on, `decay_ms` from version 3 on,
    /// and the flag `keeps_edges` in version 4.
    pub(crate) fn fact(&self, territory: u32, lsn: u64) -> contract::Fact {
        let mut fact = Fact::of(territory, lsn, &self.event);
        if let (Fact::Changed { since, .. }, Some(_)) = (&mut fact, self.position) {
            // It is never too late.
            *since = u64::MAX;
        }
        let mut fact = fact.into_fact();
        if let Rounding::Timed { decay_ms } | Rounding::KeepingEdges { decay_ms } = self.rounding {
            fact.fields.push(("decay_ms".into(), decay_ms.get().into()));
        }
        if matches!(self.rounding, Rounding::KeepingEdges { .. }) {
            fact.fields.push(("keeps_edges".into(), Value::Flag(true)));
        }
        if self.rounding != Rounding::Down {
            fact.fields.push(("stochastic".into(), Value::Flag(true)));
        }
        fact
    }
}

#[cfg(test)]
mod tests {
    use super::{Entry, Position, Rounding, fragments};
    use crate::event::{Change, Event, Outage};
    use crate::follower::apply_early;
    use crate::planted::Planted;
    use crate::state::State;

    const MINUTE: Outage = Outage { epoch: 2, lost_ms: 0, back_ms: 60_000 };
    const VERSION_1: &[u8] = &[2, 2, 0, 0xfc, 0xc0, 0xd4, 1, 0];
    const VERSION_2: &[u8] = &[0xff, 2, 2, 2, 0, 0xfc, 0xc0, 0xd4, 1, 0];
    const VERSION_3: &[u8] = &[0xff, 3, 0, 0xfb, 0x30, 0x75, 2, 2, 0, 0xfc, 0xc0, 0xd4, 1, 0];
    const VERSION_4: &[u8] = &[0xff, 4, 1, 2, 2, 0, 0xfc, 0xc0, 0xd4, 1, 0];

    /// Eight edges of weight 3.
    fn star() -> State {
        let mut state = State::default();
        for to in 0..8 {
            state.subgraphs.entry(0).or_default().graph.change(1, to, |_| 3);
        }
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
        let rounding = Rounding::Timed { decay_ms: 30_000.try_into().unwrap() };
        assert_eq!(Entry { rounding, ..Entry::recovered(MINUTE) }.encode(), VERSION_3);
        assert_eq!(weights(VERSION_3), [1; 8]);
        let decay_ms = 1.try_into().unwrap();
        let encoded = |rounding| Entry { rounding, ..Entry::recovered(MINUTE) }.encode();
        assert_eq!(encoded(Rounding::KeepingEdges { decay_ms }), VERSION_4);
        assert_eq!(weights(VERSION_4), [1; 8]);
        assert!(weights(&encoded(Rounding::Timed { decay_ms })).is_empty());
    }

    #[test]
    fn version_3_keeps_its_bytes_and_any_damage_is_refused_or_survives_a_round_trip() {
        let change = Change { id: 9, since: 8, edits: Vec::new(), step: None };
        let fed = Entry::fed(7, change, Position { source: 5, sequence: 6 }).encode();
        assert_eq!(fed, [0xff, 3, 1, 5, 6, 1, 7, 9, 0, 0, 0]);
        let fragment = fragments(7, 4, &[9]).remove(0);
        assert_eq!(fragment, [0xff, 3, 2, 7, 4, 1, 1, 1, 9]);
        for intact in [VERSION_3, VERSION_4, &fed, &fragment] {
            for damage in 0..intact.len() * 256 {
                let mut bytes = intact.to_vec();
                bytes[damage / 256] = damage as u8;
                if let Ok(entry) = Entry::decode(1, &bytes) {
                    assert_eq!(Entry::decode(1, &entry.encode()).unwrap(), entry);
                }
            }
        }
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
        let refusal = format!("{:?}", Entry::decode(7, &[0xff, 5, 0]).unwrap_err());
        assert!(refusal.contains("entry 7 of the log has version 5: upgrade"), "{refusal}");
    }

    #[test]
    fn a_follower_that_applies_bare_events_reaches_the_same_state() {
        let (mut state, entry) = (star(), Entry::recovered(MINUTE));
        apply_early(&mut state, 1, &entry);
        state.apply(1, entry.event, Planted::default());
        assert_eq!(state, replayed(VERSION_2));
    }
}
