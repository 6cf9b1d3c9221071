//! Follows `#account` and `#identity` events from their servers through a relay that bars nobody. Needs a `watcher` node.
//!
//! - **K3** The relay passes on none more often than it was sent, and no status from a server that never had the account.
//! - **K4** It lists an account only under a server that has had it.
//! - **K5** It passes on no status that a server sent after the account had left it, unless the account has returned.
//! - **K6** It announces no account that has been idle since before the run. Consumers would download its repository for nothing.
//! - In the end, it has decided about every commit. It has also passed on every such event, unless the account has moved or
//!   its server has gone back.

use crate::fact::BY_SERVER;
use crate::wire::Frame;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    pub(crate) enum Fact {
        Home { did: String, server: String } = "directory.key",
        /// `seq` is 0 for the reply to a request for the status.
        Announced { server: String, seq: u64, did: String, what: String } = "server.announced",
        WentBack { server: String } = "server.went_back",
        Watched {} = "watcher.started",
        Heard { seq: u64, did: String, what: String } = "watcher.heard",
        Listed { did: String, server: String } = "watcher.listed",
        Old { did: String } = "server.old_account",
        Resynced { did: String } = "relay.resynced",
        Forged { did: String } = "server.forged",
        Sent { did: String, commit: u64 } = "server.sent",
        Relayed { commit: u64 } = "relay.sent",
        Hidden { commit: u64 } = "relay.hidden",
        Refused { by: String, commit: u64 } = "intake.refused",
    }
}

/// An `#account` or `#identity` event, as facts name it.
pub(crate) struct Notice {
    pub(crate) seq: u64,
    pub(crate) did: String,
    pub(crate) what: String,
}

impl Notice {
    pub(crate) fn of(frame: &Frame<'_>) -> Option<Notice> {
        let (seq, did, what, time) = match frame {
            Frame::Identity(event) => (event.seq, event.did, "identity", event.time),
            Frame::Account(event) => (event.seq, event.did, event.status.unwrap_or("active"), event.time),
            _ => return None,
        };
        Some(Notice { seq, did: did.to_owned(), what: format!("{what}@{time}") })
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts {
    /// The servers that each account has had.
    homes: BTreeMap<String, BTreeSet<String>>,
    /// The server that each has now.
    current: BTreeMap<String, String>,
    /// By account and content.
    events: BTreeMap<(String, String), Copies>,
    went_back: BTreeSet<String>,
    /// The accounts from before the run, each with whether it has been idle since.
    old: BTreeMap<String, bool>,
    sent: BTreeSet<u64>,
    decided: BTreeSet<u64>,
    /// Without a watcher, nobody reports what the relay passes on.
    is_watched: bool,
}

#[derive(Clone, Debug, Default)]
struct Copies {
    /// Servers and their numbers.
    sent: BTreeSet<(String, u64)>,
    /// The relay's numbers.
    heard: BTreeSet<u64>,
    /// Whether a sender has had the account at some time since.
    is_from_home: bool,
}

impl Accounts {
    fn note_activity(&mut self, did: &str) {
        if let Some(is_idle) = self.old.get_mut(did) {
            *is_idle = false;
        }
    }
}

impl Oracle for Accounts {
    type Fact = Fact;
    const NAME: &'static str = "accounts";
    const ABOUT: &'static str = "a relay passes on each change of an account once, and believes only its own server";
    const INVARIANTS: &'static [&'static str] = &["K3", "K4", "K5", "K6", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        let was_home = |did: &str, server: &str| self.homes.get(did).is_some_and(|homes| homes.contains(server));
        match fact {
            Fact::Home { did, server } => {
                for (_, copies) in self.events.iter_mut().filter(|((of, _), _)| *of == did) {
                    copies.is_from_home |= copies.sent.iter().any(|(sender, _)| *sender == server);
                }
                self.current.insert(did.clone(), server.clone());
                self.homes.entry(did).or_default().insert(server);
            }
            Fact::Announced { server, seq, did, what } => {
                if seq > 0 {
                    self.note_activity(&did);
                }
                let is_home = self.current.get(&did) == Some(&server);
                let copies = self.events.entry((did, what)).or_default();
                copies.is_from_home |= is_home;
                copies.sent.insert((server, seq));
            }
            Fact::Watched {} => self.is_watched = true,
            Fact::WentBack { server } => _ = self.went_back.insert(server),
            Fact::Heard { seq, did, what } => {
                let Copies { sent, heard, is_from_home } = self.events.entry((did.clone(), what.clone())).or_default();
                heard.insert(seq);
                let allowed = sent.iter().filter(|(server, _)| what.starts_with("identity") || was_home(&did, server));
                if heard.len() > allowed.count() {
                    let facts = format!("{what} of {did} was sent as {sent:?}, and passed on as {heard:?}");
                    return Err(Self::broken("K3", "a change of an account is repeated or made up", facts));
                }
                if !*is_from_home && !what.starts_with("identity") {
                    let facts = format!("{what} of {did} was sent as {sent:?}, after the account had moved");
                    return Err(Self::broken("K5", "a former server changes an account", facts));
                }
            }
            Fact::Listed { did, server } if !was_home(&did, &server) => {
                let facts = format!("{did} was never on {server:?}");
                return Err(Self::broken("K4", "an account is listed under a foreign server", facts));
            }
            Fact::Old { did } => _ = self.old.entry(did).or_insert(true),
            Fact::Resynced { did } if self.old.get(&did) == Some(&true) => {
                let facts = format!("{did} has had no event since before the relay's first contact");
                return Err(Self::broken("K6", "an idle account is announced", facts));
            }
            Fact::Forged { did } => self.note_activity(&did),
            Fact::Sent { did, commit } => {
                self.note_activity(&did);
                self.sent.insert(commit);
            }
            Fact::Relayed { commit } | Fact::Hidden { commit } => _ = self.decided.insert(commit),
            Fact::Refused { by, commit } if by == "relay" || by == BY_SERVER => _ = self.decided.insert(commit),
            Fact::Refused { .. } | Fact::Listed { .. } | Fact::Resynced { .. } => {}
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Heard { .. })
    }

    fn waits_for(&self) -> Option<String> {
        if !self.is_watched {
            return None;
        }
        if let Some(commit) = self.sent.difference(&self.decided).next() {
            return Some(format!("the relay has not decided about commit {commit}"));
        }
        self.events.iter().find_map(|((did, what), Copies { sent, heard, .. })| {
            let home = self.homes.get(did).filter(|homes| homes.len() == 1 && homes.is_disjoint(&self.went_back))?;
            let due = sent.iter().filter(|(server, seq)| *seq > 0 && home.contains(server)).count();
            (heard.len() < due)
                .then(|| format!("the relay has not passed on a change of an account; it is {what} of {did}"))
        })
    }

    fn promises(&self) -> Option<Promises> {
        let heard = self.events.values().filter(|copies| !copies.heard.is_empty()).count();
        Some(Promises::new(self.events.len(), "announced", heard, "heard"))
    }
}
