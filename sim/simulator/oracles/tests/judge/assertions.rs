//! What the oracle for a program's own assertions must reject and accept.

use crate::kind;
use component::trial::check;
use oracles::{fuzz_fact, parse_fact, parse_sdk_record};

#[test]
fn only_a_false_always_is_rejected() {
    check(
        kind("assertions"),
        "a assert.always message=stocked condition=true
        a assert.sometimes message=retried condition=false
        a assert.always message=stocked condition=false <- ALWAYS",
    );
}

#[test]
fn a_line_of_an_sdk_is_a_fact_and_no_damage_makes_its_reader_panic() {
    let line = br#"{"antithesis_assert": {"assert_type": "always", "hit": true, "must_hit": true, "condition": [],
        "message": "a\nb", "location": {"file": "a.py", "begin_line": 7}, "details": {"stock": -1}}}"#;
    let mark = parse_sdk_record(line).unwrap().unwrap();
    assert_eq!(
        (mark.flag("condition"), mark.text("message"), mark.text("place")),
        (Some(false), Some("a b"), Some("a.py:7"))
    );
    assert_eq!(parse_fact(line), Ok(mark));
    for seed in 0..5_000 {
        let mut damaged = line.to_vec();
        damaged[seed % line.len()] = (seed * 31 / 7) as u8;
        fuzz_fact(&damaged);
    }
}
