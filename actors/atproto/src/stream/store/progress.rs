//! How far an intake has got with an account or a server, in the form that is stored.

use crate::identity::syntax::Tid;
use crate::wire::Cid;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The last commit of an account that was passed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// Its revision.
    pub rev: Tid,
    /// Its identifier.
    pub commit: Cid,
    /// The root of the tree.
    pub data: Cid,
}

/// How far a server's stream is processed. It has a few bytes, and at most 200 KiB while accounts are held.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub(crate) seq: u64,
    pub(crate) latest: Stamp,
    pub(crate) rewound: Rewound,
    pub(crate) held: Stored,
    /// A digest of event `seq`, by which a new connection recognises it.
    pub(crate) anchor: Option<u64>,
    /// Events up to this one were decided by a release that recorded less about them.
    pub(crate) inherited: u64,
}

/// [`Progress`] as 0.1.1 and 0.1.2 stored it. It is only read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OldProgress {
    seq: u64,
    latest: Stamp,
    rewound: Rewound,
    held: Stored,
}

impl From<OldProgress> for Progress {
    fn from(OldProgress { seq, latest, rewound, held }: OldProgress) -> Progress {
        Progress { seq, latest, rewound, held, anchor: None, inherited: seq.max(rewound.seq) }
    }
}

/// How far a server had got before it went back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rewound {
    pub(crate) seq: u64,
    pub(crate) latest: Stamp,
}

/// Orders a server's events even if it has used numbers twice, provided that its clock is right.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Stamp {
    pub(crate) time: i64,
    pub(crate) seq: u64,
}

/// The durable form of held accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stored {
    /// Whether accounts that are not listed stay as they are.
    pub(crate) is_partial: bool,
    pub(crate) starts: BTreeMap<String, Start>,
}

/// The durable form of a lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Start {
    /// `None` if the account is no longer held.
    pub(crate) first: Option<u64>,
    pub(crate) done: Stamp,
}
