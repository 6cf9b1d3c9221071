//! Misspelt kinds of facts are reported, and a program's own kinds are not.

use crate::kind;
use component::trial::observed;
use contract::Observed;
use oracles::{DynOracle, OracleKind, Panel, Violation, check_spelling};

fn complaint(oracle: &str, fact: &str) -> Option<String> {
    let seen = &observed(&format!("client {fact}"))[0];
    check_spelling(&Panel::new(&[kind("causal"), kind(oracle)]), seen).err().map(|violation| violation.signature())
}

#[test]
fn a_misspelt_kind_gets_a_suggestion() {
    for wrong in "log.ack log.akced log.aked log.ackedd logs.acked log_acked Log.Acked log.acknowledged".split(' ') {
        let expected = format!("durability/MARKS: {wrong}: no oracle reads this kind; did you mean `log.acked`?");
        assert_eq!(complaint("durability", &format!("{wrong} log=a index=0 digest=1")), Some(expected));
    }
    assert!(complaint("at_least_once", "delivery.recieved consumer=a message=1").is_some());
}

#[test]
fn a_program_may_have_similar_kinds_of_its_own() {
    for (oracle, fact) in [
        ("durability", "log.ready log=a"),
        ("durability", "log.added log=a index=0 digest=1"),
        ("durability", "delivery.ack message=1"),
        ("delivery", "delivery.nacked message=1"),
        ("delivery", "delivery.resent message=1"),
        ("mutual_exclusion", "lock.acquire lock=a holder=1"),
        ("durability", "log.trim log=a until=1"),
    ] {
        assert_eq!(complaint(oracle, fact), None);
    }
}

/// A user's oracle that reads `log.ack` without declaring it.
#[derive(Clone)]
struct Acks(u64);

impl DynOracle for Acks {
    fn name(&self) -> &'static str {
        "acks"
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        self.0 += u64::from(seen.mark.kind == "log.ack");
        Ok(())
    }

    fn judged(&self) -> u64 {
        self.0
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

#[test]
fn an_oracle_may_read_a_similar_kind_without_declaring_it() {
    let own = OracleKind { name: "acks", about: "", invariants: &[], make: || Box::new(Acks(0)) };
    let panel = Panel::new(&[kind("durability"), own]);
    let check = |kind| check_spelling(&panel, &observed(&format!("client {kind} log=a index=0 digest=1"))[0]);
    assert!(check("log.ack").is_ok());
    assert!(check("log.aked").is_err());
}
