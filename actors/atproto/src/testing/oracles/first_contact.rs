//! The oracle `streams` as scenarios get it: the mesh owes no commit that had left its server's window before the mesh
//! asked for it, and nobody owes one whose server would not say that its account is active. That needs more facts than
//! the released [`Streams`] can read.

use super::streams::Streams;
use crate::fact::Fact;
use crate::testing::server::address;
use component::oracle::{Promises, Violation};
use component::{Facts, Oracle, Unreadable};
use contract::{Mark, Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    pub(crate) enum Contact {
        JoinedLate { server: String } = "intake.joined_late",
        LeftWindow { server: u32, seq: u64 } = "server.left_window",
        EventsLost { server: String, why: String } = "intake.events_lost",
        /// A consumer has asked whether an active account is active, and its server has not said so.
        StatusWithheld { server: String, did: String } = "server.status_withheld",
    }
}

pub(crate) enum AnyFact {
    Stream(Fact),
    Contact(Contact),
}

impl Facts for AnyFact {
    fn into_mark(self) -> Mark {
        match self {
            AnyFact::Stream(fact) => fact.into_mark(),
            AnyFact::Contact(contact) => contact.into_mark(),
        }
    }

    fn read(mark: &Mark) -> Option<Result<Self, Unreadable>> {
        let stream = Fact::read(mark).map(|fact| fact.map(AnyFact::Stream));
        stream.or_else(|| Some(Contact::read(mark)?.map(AnyFact::Contact)))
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
    /// The consumers that came too late for a server's events up to a number.
    late: Vec<(ProcessId, u32, u64)>,
    /// The mesh's process, once it has dealt with a commit.
    mesh: Option<ProcessId>,
    /// The servers that have withheld a status, each with the account.
    withheld: BTreeSet<(String, String)>,
}

impl Oracle for SinceFirstContact {
    type Fact = AnyFact;
    const NAME: &'static str = Streams::NAME;
    const ABOUT: &'static str = Streams::ABOUT;
    const INVARIANTS: &'static [&'static str] = Streams::INVARIANTS;

    fn see(&mut self, fact: AnyFact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            AnyFact::Stream(fact) => {
                if matches!(&fact, Fact::Seen { .. }) || matches!(&fact, Fact::Refused { by, .. } if by == "mesh") {
                    self.mesh = Some(seen.process);
                }
                match fact {
                    Fact::Refused { by, server, did, commit, why, .. }
                        if why == "inactive" && self.withheld.contains(&(server.clone(), did.clone())) =>
                    {
                        self.streams.accept_refusal(&by, &server, commit);
                    }
                    fact => self.streams.see(fact, seen)?,
                }
            }
            AnyFact::Contact(Contact::StatusWithheld { server, did }) => _ = self.withheld.insert((server, did)),
            AnyFact::Contact(Contact::LeftWindow { server, seq }) => _ = self.expired.insert(server, seq),
            AnyFact::Contact(Contact::EventsLost { why, .. }) if why != "OutdatedCursor" => {}
            AnyFact::Contact(Contact::JoinedLate { server: from } | Contact::EventsLost { server: from, .. }) => {
                let expired = self.expired.iter().find(|(server, _)| address(**server) == from);
                self.late.extend(expired.map(|(server, seq)| (seen.process, *server, *seq)));
            }
        }
        if let Some(mesh) = self.mesh {
            for (_, server, seq) in self.late.drain(..).filter(|(consumer, ..)| *consumer == mesh) {
                self.streams.stop_expecting(server, seq);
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
