//! The facts in which bookies and logs report their copies to the oracles.

use crate::chain::{Chain, Stretch};
use crate::message::LedgerId;
use component::facts::Field;
use contract::Value;

component::facts! {
    /// The facts about copies.
    pub enum Fact {
        /// A bookie starts on this disk, which has these records.
        Found { disk: u64, has: Vec<Stretch> } = "rls.found",
        /// These records are now durable on the disk.
        Kept { disk: u64, has: Vec<Stretch> } = "rls.kept",
        /// The bookie is about to remove the ledgers of the log before this one.
        Dropped { start: LedgerId } = "rls.dropped",
        /// This is the list of ledgers. Each record should have this many copies, if there are that many bookies.
        Listed { log: u32, revision: u64, copies: usize, parts: Vec<Stretch> } = "rls.listed",
    }
}

impl Fact {
    /// The fact that this is the list now.
    pub fn listed(log: u32, revision: u64, copies: usize, chain: &Chain) -> Fact {
        let mut parts: Vec<Stretch> = Vec::new();
        for ledger in &chain.ledgers {
            for fragment in &ledger.fragments {
                if let Some(before) = parts.last_mut() {
                    before.until = fragment.first;
                }
                parts.push(Stretch { ledger: ledger.id, from: fragment.first, until: u64::MAX });
            }
        }
        Fact::Listed { log, revision, copies, parts }
    }
}

impl Field for LedgerId {
    fn into_value(self) -> Option<Value> {
        vec![u64::from(self.log), self.epoch, self.roll].into_value()
    }
    fn from_value(value: Option<&Value>) -> Option<Self> {
        let [log, epoch, roll] = Vec::<u64>::from_value(value)?.try_into().ok()?;
        Some(LedgerId { log: u32::try_from(log).ok()?, epoch, roll })
    }
}

impl Field for Stretch {
    fn into_value(self) -> Option<Value> {
        let LedgerId { log, epoch, roll } = self.ledger;
        vec![u64::from(log), epoch, roll, self.from, self.until].into_value()
    }
    fn from_value(value: Option<&Value>) -> Option<Self> {
        let [log, epoch, roll, from, until] = Vec::<u64>::from_value(value)?.try_into().ok()?;
        Some(Stretch { ledger: LedgerId { log: u32::try_from(log).ok()?, epoch, roll }, from, until })
    }
}
