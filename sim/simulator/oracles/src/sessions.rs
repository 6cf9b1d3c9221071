//! Session guarantees (RYW, MR, MW, WFR): a client never sees or writes an older version than before.
//!
//! - **RYW** (read your writes) A read shows at least the newest version that its session wrote.
//! - **MR** (monotonic reads) A read shows at least the newest version that its session read.
//! - **MW** (monotonic writes) A later write of a session has a higher version than its earlier ones.
//! - **WFR** (writes follow reads) A write has a higher version than what its session read before.
//!
//! Versions number the writes of one key, in the system's order. An operation that takes time
//! reports in `since` when it was invoked, in nanoseconds, and is checked against what the
//! session had completed before that. A client that lost its memory starts a new session.
//!
//! Terry et al., "Session Guarantees for Weakly Consistent Replicated Data" (PDIS 1994), section 3.
//! Checking a fact takes time logarithmic in the number of operations of its session on its key.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, Time, Value};
use std::collections::BTreeMap;

component::facts! {
    /// The facts that a client reports about its session.
    pub enum Fact {
        /// Its write was acknowledged, as this version of the key.
        Wrote { session: String, key: Value, version: u64, since: Option<Time> } = "session.wrote",
        /// A read returned this version of the key; 0 for none.
        Read { session: String, key: Value, version: u64, since: Option<Time> } = "session.read",
    }
}

/// The oracle: what each session did with each key.
#[derive(Clone, Debug, Default)]
pub struct Sessions(BTreeMap<(String, Value), Past>);

/// The versions of a key that a session wrote and read.
#[derive(Clone, Debug, Default)]
struct Past {
    wrote: Peaks,
    read: Peaks,
    /// The number of operations that wrote or found a version.
    operations: usize,
    /// The number of operations that a later read was compared with.
    tested: usize,
}

/// The highest versions so far, by when they were reached.
#[derive(Clone, Debug, Default)]
struct Peaks(Vec<Peak>);

#[derive(Clone, Copy, Debug)]
struct Peak {
    at: Time,
    version: u64,
    event: u64,
}

impl Peaks {
    /// The highest version reached before `since`; without `since`, the highest so far.
    fn before(&self, since: Option<Time>) -> Option<Peak> {
        let count = match since {
            Some(since) => self.0.partition_point(|peak| peak.at < since),
            None => self.0.len(),
        };
        count.checked_sub(1).map(|last| self.0[last])
    }

    fn reach(&mut self, new: Peak) {
        if self.0.last().is_none_or(|last| last.version < new.version) {
            self.0.push(new);
        }
    }
}

impl Oracle for Sessions {
    type Fact = Fact;
    const NAME: &'static str = "sessions";
    const ABOUT: &'static str = "a client session never reads or writes an older version than it has seen or written";
    const INVARIANTS: &'static [&'static str] = &["RYW", "MR", "MW", "WFR", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let wrote = matches!(fact, Fact::Wrote { .. });
        let (Fact::Wrote { session, key, version, since } | Fact::Read { session, key, version, since }) = fact;
        let past = self.0.entry((session.clone(), key.clone())).or_default();
        let written = past.wrote.before(since);
        let read = past.read.before(since);
        if !wrote && [written, read].iter().flatten().any(|peak| peak.version > 0) {
            past.tested = past.operations;
        }
        past.operations += usize::from(version > 0);
        let new = Peak { at: seen.at, version, event: seen.event };
        let behind =
            |peak: Option<Peak>| peak.filter(|peak| version < peak.version || (wrote && version == peak.version));
        let broken = if wrote {
            past.wrote.reach(new);
            let earlier = behind(written).map(|peak| ("MW", "write not after the session's writes", peak));
            earlier.or_else(|| behind(read).map(|peak| ("WFR", "write not after the session's reads", peak)))
        } else {
            past.read.reach(new);
            let own = behind(written).map(|peak| ("RYW", "read misses the session's write", peak));
            own.or_else(|| behind(read).map(|peak| ("MR", "read goes back behind the session's read", peak)))
        };
        let Some((invariant, shape, peak)) = broken else { return Ok(()) };
        let verb = if wrote { "wrote" } else { "read" };
        let before = if matches!(invariant, "RYW" | "MW") { "written" } else { "read" };
        let facts = format!(
            "session {session} {verb} version {version} of {key} at {} after it had {before} version {}",
            seen.at, peak.version
        );
        Err(Self::broken(invariant, shape, facts).about("version", peak.version).seen_in(&[peak.event]))
    }

    fn promises(&self) -> Option<Promises> {
        let seen = self.0.values().map(|past| past.operations).sum();
        let tested = self.0.values().map(|past| past.tested).sum();
        let promises = Promises::new(seen, "written or read", tested, "read again");
        Some(promises.with_advice("let a client keep its `session`, and read the keys that it has used"))
    }
}
