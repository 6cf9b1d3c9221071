//! Facts and histories: oracles read exactly what was reported.

use contract::history::{Done, Op, Outcome};
use contract::{Fact, Value, mark};

#[test]
fn a_fact_gives_each_fact_back_by_name_and_type() {
    let stated = mark!("edge.acked", id = 7_u64, place = "active", late = false, ids = vec![1_u64, 2]);
    assert_eq!(stated.kind, "edge.acked");
    assert_eq!(stated.number("id"), Some(7));
    assert_eq!(stated.text("place"), Some("active"));
    assert_eq!(stated.flag("late"), Some(false));
    assert_eq!(stated.numbers("ids"), [1, 2]);
    assert_eq!((stated.number("place"), stated.text("id"), stated.get("absent")), (None, None, None));
}

#[test]
fn a_fact_reads_as_one_line() {
    let stated = mark!("a.b", n = 1_u64, t = "x y", l = vec![1_u64, 2], f = true);
    assert_eq!(stated.to_string(), r#"a.b n=1 t="x y" l=[1 2] f=true"#);
}

#[test]
fn a_list_of_other_things_leaves_out_what_is_no_number() {
    let mixed = Value::List(vec![Value::Number(1), Value::Text("two".into()), Value::Number(3)]);
    assert_eq!(Fact::new("a.b").with("ids", mixed).numbers("ids"), [1, 3]);
}

#[test]
fn an_invocation_and_its_completion_are_facts_of_the_same_operation() {
    let op = Op { id: 5, action: "append", input: Value::Number(9) };
    assert_eq!(op.into_fact(), mark!("history.invoke", id = 5_u64, action = "append", input = 9_u64));
    for (outcome, word) in [(Outcome::Ok, "ok"), (Outcome::Failed, "fail"), (Outcome::Unknown, "info")] {
        let done = Done { id: 5, outcome, output: Value::Flag(true) };
        assert_eq!(done.into_fact(), mark!("history.complete", id = 5_u64, outcome = word, output = true));
    }
}
