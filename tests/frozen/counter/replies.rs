//! Checks the replies that clients get against what the counter did.

use std::collections::BTreeMap;
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    /// The facts that this oracle reads.
    pub enum Fact {
        /// The counter has added a request, and now has this sum.
        Added { id: u64, sum: u64 } = "counter.added",
        /// A client has received this sum as the reply to a request.
        Answered { id: u64, sum: u64 } = "adder.answered",
    }
}

/// Remembers, for each request, its sum and the event that added it.
#[derive(Clone, Debug, Default)]
pub struct Replies {
    added: BTreeMap<u64, (u64, u64)>,
}

impl Oracle for Replies {
    type Fact = Fact;
    const NAME: &'static str = "replies";
    const ABOUT: &'static str = "a reply has the sum that its request produced";
    const INVARIANTS: &'static [&'static str] = &["R1", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Added { id, sum } => {
                self.added.insert(id, (sum, seen.event));
            }
            // `Added` may be missing, because a crash can come between a write and its fact.
            Fact::Answered { id, sum } => {
                if let Some(&(expected, event)) = self.added.get(&id)
                    && sum != expected
                {
                    let details = format!("request {id} made the sum {expected}, but its reply says {sum}");
                    return Err(Self::broken("R1", "a reply has the wrong sum", details).seen_in(&[event]));
                }
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Answered { .. })
    }
}

#[test]
fn a_wrong_sum_is_rejected() {
    let history = "
        counter counter.added id=1 sum=5
        counter counter.added id=2 sum=8
        adder adder.answered id=2 sum=8
        adder adder.answered id=1 sum=8   <- R1";
    stormproof::oracle::check(stormproof::oracle::oracle::<Replies>(), history);
}
