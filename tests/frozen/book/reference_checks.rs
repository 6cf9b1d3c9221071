//! The examples of book/src/reference/checks.md.

mod example_1 {
fn main() {
use stormproof::oracle::mark;

let stated = mark!("edge.requeued", id = 7_u64, place = "edge-0/active");
assert_eq!(stated.to_string(), r#"edge.requeued id=7 place="edge-0/active""#);
}
}

mod example_2 {
fn main() {
use stormproof::actor::{Ctx, Service};
use stormproof::general::durability::Fact;

fn acknowledge<S: Service>(index: u64, amount: u64, ctx: &mut Ctx<'_, S>) {
    ctx.emit(Fact::Acked { log: "ledger".into(), index, digest: amount.into() });
}
}
}

mod example_3 {
fn main() {
use stormproof::oracle::check;

let cycles = stormproof::testing::general_oracles().into_iter().find(|oracle| oracle.name == "cycles").unwrap();
check(cycles, "
    anna history.invoke id=1 action=txn input=[[r x []] [append y 1]]
    bob history.invoke id=2 action=txn input=[[r y []] [append x 1]]
    anna history.complete id=1 outcome=ok output=[[r x []] [append y 1]]
    bob history.complete id=2 outcome=ok output=[[r y []] [append x 1]]
    finish      <- G2-item");
}
}
