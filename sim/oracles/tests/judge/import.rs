//! Reading facts from JSON, and histories from files.

use component::trial::each_case;
use contract::{Mark, Value};
use oracles::internal::{fuzz_fact, parse_fact};

const LINES: [&str; 3] = [
    r#"{"kind": "log.read", "log": "a", "digests": [1, null, true]}"#,
    r#"{"kind": "log.read", "facts": {"log": "a", "digests": [1, [], true]}}"#,
    r#"{"at":5,"process":1,"mark":{"kind":"log.read","facts":[["log","a"],["digests",[1,[],true]]]}}"#,
];

#[test]
fn all_forms_give_one_mark_and_no_number_is_rounded() {
    let digests = Value::List(vec![Value::Number(1), Value::List(Vec::new()), Value::Flag(true)]);
    for line in LINES {
        assert_eq!(
            parse_fact(line.as_bytes()),
            Ok(Mark::new("log.read").with("digests", digests.clone()).with("log", "a"))
        );
    }
    for value in ["-1", "1.5", "18446744073709551616", "{}"] {
        assert!(parse_fact(format!(r#"{{"kind": "a", "b": {value}}}"#).as_bytes()).unwrap_err().contains("\"b\" must"));
    }
    assert!(parse_fact(br#"{"kind": "system.exit"}"#).unwrap_err().contains("only the simulator"));
    assert!(parse_fact(br#"{"kind": "history.completed"}"#).unwrap_err().contains("`kind` must"));
    assert!(parse_fact(br#"{"kind": "history.complete", "outcome": "OK"}"#).unwrap_err().contains("`outcome` must"));
}

#[test]
fn a_damaged_line_is_refused_or_reads_back() {
    each_case(3_000, 1, |_, random| {
        let line = LINES[random.below(LINES.len())];
        let mut bytes = line.as_bytes().to_vec();
        bytes[random.below(line.len())] = line.as_bytes()[random.below(line.len())];
        fuzz_fact(&bytes);
    });
}
