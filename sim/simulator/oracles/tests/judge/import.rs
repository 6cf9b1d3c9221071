//! Reading facts from JSON, and histories from files.

use crate::kind;
use component::trial::{each_case, observed, told, verdict};
use contract::{Fact, Value};
use oracles::{fuzz_fact, fuzz_history, parse_fact, read_edn, read_facts};

const LINES: [&str; 3] = [
    r#"{"kind": "log.read", "log": "a", "digests": [1, null, true]}"#,
    r#"{"kind": "log.read", "facts": {"log": "a", "digests": [1, [], true]}}"#,
    r#"{"at":5,"process":1,"mark":{"kind":"log.read","facts":[["log","a"],["digests",[1,[],true]]]}}"#,
];

#[test]
fn all_forms_give_one_fact_and_no_number_is_rounded() {
    let digests = Value::List(vec![Value::Number(1), Value::List(Vec::new()), Value::Flag(true)]);
    for line in LINES {
        assert_eq!(
            parse_fact(line.as_bytes()),
            Ok(Fact::new("log.read").with("digests", digests.clone()).with("log", "a"))
        );
    }
    for value in ["-9223372036854775809", "1.5", "18446744073709551616", "{}"] {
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

const EDN: &str = r#"; A comment (
[#jepsen.history.Op{:process 1, :type :invoke, :f :add, :value "é\u0041\"", :time 7N}
 {:process :nemesis, :type :info, :value {[\] -1.5 ##Inf] #inst "2020"}} #_ {:type :ok}
 {:process 1, :type :ok} {:type :invoke, :f :read}
 {:type :ok, :f :read, :value #{"éA\""}}]"#;

#[test]
fn edn_may_have_comments_tags_sets_and_a_nemesis() {
    let facts = read_edn(EDN, &["set"]).unwrap();
    assert_eq!(facts.iter().map(|seen| seen.event).collect::<Vec<_>>(), [2, 4, 4, 5]);
    assert_eq!(verdict(kind("set"), &facts), (None, 1));
}

#[test]
fn an_error_names_its_line() {
    for (text, problem) in [
        ("{:type :ok}", "no open operation"),
        ("{:type :done}", ":type must"),
        ("{:type}", "a value for each key"),
        ("{:process :a}", ":process must"),
        ("[{:type :invoke}\n", "not closed"),
        ("]", "closes nothing"),
        ("\"a", "closing quote"),
        ("7", "is a map"),
        (&"[".repeat(100_000), "nested"),
        (&"#_".repeat(100_000), "nested"),
    ] {
        let error = read_edn(&format!("\n{text}"), &[]).unwrap_err();
        assert!(error.line == 2 && error.problem.contains(problem), "{error:?}");
    }
    assert_eq!(read_facts(&format!("{}\n\n{{\"kind\"", LINES[0])).unwrap_err().line, 3);
}

#[test]
fn exported_histories_read_back() {
    each_case(60, 60, |steps, _| {
        let facts = crate::linearizability::generate(steps);
        let (mut json, mut edn, mut again) = (Vec::new(), Vec::new(), Vec::new());
        for seen in &facts {
            oracles::write_log(&mut json, seen).unwrap();
        }
        assert_eq!(read_facts(str::from_utf8(&json).unwrap()).unwrap(), facts);
        oracles::write_edn(&mut edn, &facts).unwrap();
        oracles::write_edn(&mut again, &read_edn(str::from_utf8(&edn).unwrap(), &[]).unwrap()).unwrap();
        assert!(edn == again, "{}", told(&facts));
    });
}

#[test]
fn a_damaged_history_is_refused_or_read() {
    each_case(2_000, 4, |steps, random| {
        let mut bytes = [EDN, EDN, LINES[2]][random.below(3)].as_bytes().to_vec();
        for _ in steps {
            let at = random.below(bytes.len());
            bytes[at] = bytes[random.below(bytes.len())];
        }
        fuzz_history(&bytes[..bytes.len().min(random.below(600))]);
    });
}

#[test]
fn commas_separate_the_items_of_a_list_in_a_story() {
    let value = |text: &str| observed(&format!("a kind value={text}"))[0].mark.get("value").cloned();
    for text in ["[1, 2, [true, x], y]", "[1,2,[true,x],y]", "[1 , 2 [true x,] y]"] {
        assert_eq!(value(text), value("[1 2 [true x] y]"), "{text}");
    }
    assert_eq!(value("[1:5,6]"), Some(Value::List(vec!["1:5,6".into()])));
    assert_eq!(value("1,2"), Some("1,2".into()));
}
