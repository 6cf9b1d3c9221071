//! Ids are unique and rise, and a process starts with a fresh registry.

use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    pub enum Fact {
        Started {} = "ids.started",
        Counted { count: u64 } = "ids.counted",
        Asked { request: u64 } = "ids.asked",
        Taken { request: u64, id: u64 } = "ids.taken",
    }
}

#[derive(Clone, Default)]
pub struct Rising {
    count: u64,
    taken: BTreeSet<u64>,
    /// For each open request, the highest id that was taken before it.
    floors: BTreeMap<u64, u64>,
}

impl Oracle for Rising {
    type Fact = Fact;
    const NAME: &'static str = "rising";
    const ABOUT: &'static str = "an id is unique, and above all that were taken before it was asked for";
    const INVARIANTS: &'static [&'static str] = &["I1", "I2", "I3", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Started {} => self.count = 0,
            Fact::Asked { request } => self.floors.extend(self.taken.last().map(|floor| (request, *floor))),
            Fact::Taken { request, id } => {
                if !self.taken.insert(id) {
                    return Err(Self::broken("I1", "an id was issued twice", format!("id {id}")));
                }
                if let Some(floor) = self.floors.remove(&request).filter(|floor| id < *floor) {
                    return Err(Self::broken("I2", "ids went back", format!("{id} came after {floor}")));
                }
            }
            Fact::Counted { count } => {
                self.count += 1;
                if count != self.count {
                    let facts = format!("request {} of the process was counted as {count}", self.count);
                    return Err(Self::broken("I3", "the registry has not one meter for each process", facts));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Taken { .. })
    }
}

#[test]
fn bad_histories_are_rejected() {
    let check = |story| stormproof::oracle::check(stormproof::oracle::oracle::<Rising>(), story);
    check(
        "taker ids.taken request=1 id=5
         taker ids.taken request=2 id=4
         taker ids.taken request=3 id=5 <- I1",
    );
    check(
        "taker ids.taken request=1 id=5
         taker ids.asked request=2
         taker ids.taken request=2 id=4 <- I2",
    );
    check(
        "issuer ids.counted count=1
         issuer#2 ids.started
         issuer#2 ids.counted count=2 <- I3",
    );
}
