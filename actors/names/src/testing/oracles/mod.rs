//! At most one incarnation of a name acts (N1), and what it has answered stays true (N2).
//!
//! N1 goes by the revisions of the routing service, not by when a fact is stated: the reply to a commit that was in
//! time may arrive long after the next claim. N2 rests on the word of clients alone.

use crate::fact::Fact;
use component::Oracle;
use component::oracle::{OracleKind, Promises, Violation};
use contract::Observed;
use std::collections::BTreeMap;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![component::oracle::<Names>()]
}

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Names {
    /// By name and revision.
    writes: BTreeMap<String, BTreeMap<u64, Write>>,
    /// By name and number.
    numbers: BTreeMap<(String, u64), Numbered>,
}

#[derive(Clone, Copy, Debug)]
struct Write {
    token: u64,
    event: u64,
}

#[derive(Clone, Copy, Debug)]
struct Numbered {
    order: u64,
    event: u64,
}

impl Oracle for Names {
    type Fact = Fact;
    const NAME: &'static str = "names";
    const ABOUT: &'static str = "at most one incarnation of a named actor acts (N1), and its answers stay true (N2)";
    const INVARIANTS: &'static [&'static str] = &["N1", "N2", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let (name, token, revision) = match fact {
            Fact::Claimed { name, token } => (name, token, token),
            Fact::Committed { name, token, revision } => (name, token, revision),
            Fact::Numbered { name, order, number } => {
                let entry = self.numbers.entry((name.clone(), number));
                let Numbered { order: first, event } = *entry.or_insert(Numbered { order, event: seen.event });
                if first == order {
                    return Ok(());
                }
                let facts = format!("{name} gave number {number} to the orders {first} and {order}");
                return Err(Self::broken("N2", "a named actor forgot what it had answered", facts).seen_in(&[event]));
            }
        };
        let writes = self.writes.entry(name.clone()).or_default();
        let newer_before = writes.range(..revision).next_back().filter(|(_, write)| write.token > token);
        let older_after = writes.range(revision..).next().filter(|(_, write)| write.token < token);
        if let Some((at, Write { token: other, event })) = newer_before.or(older_after) {
            let facts =
                format!("{name}: incarnation {token} wrote at revision {revision}, and incarnation {other} at {at}");
            return Err(Self::broken("N1", "a replaced incarnation has acted", facts).seen_in(&[*event]));
        }
        writes.insert(revision, Write { token, event: seen.event });
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        let writes = || self.writes.values().map(BTreeMap::len);
        Some(Promises::new(writes().sum(), "written", writes().filter(|count| *count > 1).sum(), "compared"))
    }
}

#[cfg(test)]
mod tests {
    use component::trial::check;

    #[test]
    fn revisions_decide_which_incarnation_may_act() {
        let start = "
            a names.claimed name=x token=2
            b names.claimed name=x token=5
            a names.committed name=x token=2 revision=4
            b names.committed name=x token=5 revision=9
            a names.claimed name=y token=6
            client names.numbered name=x order=1 number=0
            client names.numbered name=y order=2 number=0
        ";
        for end in [
            "finish",
            "a names.committed name=x token=2 revision=7 <- N1",
            "a names.claimed name=x token=8 <- N1",
            "client names.numbered name=x order=3 number=0 <- N2",
        ] {
            check(component::oracle::<super::Names>(), &format!("{start}{end}"));
        }
    }
}
