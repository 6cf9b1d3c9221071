//! The oracle `streams` as scenarios get it: the mesh owes no commit that had left its server's window before the mesh
//! asked for it, and nobody owes one whose server would not say that its account is active. That needs more facts than
//! [`Streams`] reads.

use super::streams::Streams;
use crate::fact::Fact;
use crate::testing::server::address;
use component::oracle::{Promises, Violation};
use component::{Facts, Oracle, Unreadable};
use contract::Observed;
use std::collections::BTreeMap;

component::facts! {
    pub(crate) enum Contact {
        JoinedLate { by: String, server: String } = "intake.joined_late",
        LeftWindow { server: u32, seq: u64 } = "server.left_window",
        EventsLost { by: String, server: String, why: String } = "intake.events_lost",
        /// A consumer has asked whether an account is active, and after this event its server has not said so.
        StatusDenied { server: String, did: String, seq: u64 } = "server.status_denied",
    }
}

pub(crate) enum AnyFact {
    Stream(Fact),
    Contact(Contact),
}

impl Facts for AnyFact {
    fn into_fact(self) -> contract::Fact {
        match self {
            AnyFact::Stream(fact) => fact.into_fact(),
            AnyFact::Contact(contact) => contact.into_fact(),
        }
    }

    fn read(fact: &contract::Fact) -> Option<Result<Self, Unreadable>> {
        let stream = Fact::read(fact).map(|fact| fact.map(AnyFact::Stream));
        stream.or_else(|| Some(Contact::read(fact)?.map(AnyFact::Contact)))
    }

    fn may_have_kind(kind: &str) -> bool {
        Fact::may_have_kind(kind) || Contact::may_have_kind(kind)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SinceFirstContact {
    streams: Streams,
    /// The last event that has left each server's window.
    expired: BTreeMap<u32, u64>,
    /// When a server has last not called an account active, by server and account: on its stream, and in the run.
    denied: BTreeMap<(String, String), (u64, u64)>,
}

impl SinceFirstContact {
    /// Whether a consumer that missed the account's reactivation could not learn of it, when it asked about this commit.
    fn was_denied(&self, server: &str, did: &str, commit: u64) -> bool {
        let denied = self.denied.get(&(server.to_owned(), did.to_owned()));
        denied.is_some_and(|(seq, event)| self.streams.was_sent_by(commit, server, *seq, *event))
    }
}

impl Oracle for SinceFirstContact {
    type Fact = AnyFact;
    const NAME: &'static str = Streams::NAME;
    const ABOUT: &'static str = Streams::ABOUT;
    const INVARIANTS: &'static [&'static str] = Streams::INVARIANTS;

    fn see(&mut self, fact: AnyFact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            AnyFact::Stream(Fact::Refused { by, server, did, commit, why, .. })
                if why == "inactive" && self.was_denied(&server, &did, commit) =>
            {
                self.streams.accept_refusal(&by, &server, commit);
            }
            AnyFact::Stream(fact) => self.streams.see(fact, seen)?,
            AnyFact::Contact(Contact::StatusDenied { server, did, seq }) => {
                self.denied.insert((server, did), (seq, seen.event));
            }
            AnyFact::Contact(Contact::LeftWindow { server, seq }) => _ = self.expired.insert(server, seq),
            AnyFact::Contact(Contact::EventsLost { why, .. }) if why != "OutdatedCursor" => {}
            AnyFact::Contact(
                Contact::JoinedLate { by, server: from } | Contact::EventsLost { by, server: from, .. },
            ) => {
                if by == "mesh"
                    && let Some((server, seq)) = self.expired.iter().find(|(server, _)| address(**server) == from)
                {
                    self.streams.stop_expecting(*server, *seq);
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &AnyFact) -> bool {
        matches!(fact, AnyFact::Stream(fact) if self.streams.counts(fact))
    }

    fn waits_for(&self) -> Option<String> {
        self.streams.waits_for()
    }

    fn promises(&self) -> Option<Promises> {
        self.streams.promises()
    }
}
