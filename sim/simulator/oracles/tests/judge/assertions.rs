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
    let fact = parse_sdk_record(line).unwrap().unwrap();
    assert_eq!(
        (fact.flag("condition"), fact.text("message"), fact.text("place")),
        (Some(false), Some("a b"), Some("a.py:7"))
    );
    assert_eq!(parse_fact(line), Ok(fact));
    for seed in 0..5_000 {
        let mut damaged = line.to_vec();
        damaged[seed % line.len()] = (seed * 31 / 7) as u8;
        fuzz_fact(&damaged);
    }
}

#[test]
fn no_detail_makes_an_assertion_unreadable() {
    let deep = "[".repeat(500) + &"]".repeat(500);
    let huge = "9".repeat(400);
    let odd = ["NaN", "-nan", "INF", "-Infinity", "1e999", r#""\udce9 \ud83d\ude00""#, "\"a\tb\"", &deep, &huge];
    for detail in odd.map(str::as_bytes).into_iter().chain([&b"\"\xe9\""[..]]) {
        let plain = br#"{"kind": "assert.always", "condition": true, "message": "NaN", "a": "#;
        let record = br#"{"antithesis_assert": {"assert_type": "always", "hit": true, "must_hit": true,
            "condition": true, "message": "NaN", "details": {"a": "#;
        for line in [[&plain[..], detail, b"}"].concat(), [&record[..], detail, b"}}}"].concat()] {
            let fact = parse_sdk_record(&line).unwrap().unwrap();
            assert_eq!((fact.flag("condition"), fact.text("message")), (Some(true), Some("NaN")));
            assert_eq!(parse_fact(&line), Ok(fact));
        }
    }
    assert!(parse_fact(br#"{"kind": "log.acked", "digest": NaN}"#).is_err(), "other facts must be exact");
}
