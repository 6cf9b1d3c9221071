//! The log's planted defects. Nothing here is correct.

use super::recovery::Recovered;
use crate::chain::{Ledger, Member};
use crate::message::Sealed;
use std::collections::BTreeMap;

/// Ends a sealed ledger as soon as one bookie has answered in full, even one that has lost data.
pub(super) fn recover_from_one(ledger: &Ledger, replies: &BTreeMap<Member, Sealed>) -> Option<Recovered> {
    replies.values().any(|sealed| !sealed.more).then(|| Recovered::gather(ledger, replies))
}
