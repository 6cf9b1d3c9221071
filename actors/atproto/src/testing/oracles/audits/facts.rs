//! The facts that the oracle reads: each [`Fact`], and the details with which it checks the audit's excuses.

use crate::fact::Fact;
use component::{Facts, Unreadable};

component::facts! {
    pub(crate) enum Detail {
        Numbers { server: String, first: u64, last: u64 } = "intake.numbers_skipped",
        LeftWindow { server: u32, seq: u64 } = "server.left_window",
        Late { commit: u64 } = "audit.late",
        BaseWanted { server: String } = "audit.base_wanted",
        Base { server: String, seq: u64, gap: u64, position: u64 } = "audit.base",
        Refusal { server: String, seq: u64 } = "relay.refusal_admitted",
        Excuse { commit: u64, why: String, server: String, seq: u64, gap: u64 } = "audit.excuse",
        AccountVerdict { did: String, seq: u64, verdict: String } = "audit.account_verdict",
        Forgotten { position: u64, gap: u64, kept: u64, limit: u64 } = "audit.forgotten",
        SightingsLost { first: u64, last: u64, capacity: u64 } = "mesh.sightings_lost",
        Restored {} = "operator.restored",
        Replaced {} = "operator.disk_replaced",
    }
}

pub(crate) enum AnyFact {
    Fact(Fact),
    Detail(Detail),
}

impl Facts for AnyFact {
    fn into_fact(self) -> contract::Fact {
        match self {
            AnyFact::Fact(fact) => fact.into_fact(),
            AnyFact::Detail(detail) => detail.into_fact(),
        }
    }

    fn read(fact: &contract::Fact) -> Option<Result<Self, Unreadable>> {
        match Fact::read(fact) {
            Some(fact) => Some(fact.map(AnyFact::Fact)),
            None => Some(Detail::read(fact)?.map(AnyFact::Detail)),
        }
    }

    fn may_have_kind(kind: &str) -> bool {
        Fact::may_have_kind(kind) || Detail::may_have_kind(kind)
    }
}
