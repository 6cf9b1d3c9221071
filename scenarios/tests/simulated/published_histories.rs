//! The oracles agree with the verdicts of Knossos, Elle and elle-cli on those checkers' own test data.

use component::trial::{observed, set};
use contract::{Observed, Value};
use oracles::linearizability::Linearizability;
use oracles::{OracleKind, Panel, read_edn};
use std::process::Command;

#[test]
fn each_public_history_gets_its_listed_verdict() {
    let Some(folder) = skip::optional_data("histories") else { return };
    let registry = runner::Registry::of(Vec::new(), []);
    let kind = |name: &str| *registry.oracle(name).unwrap();
    let postponing = OracleKind { make: || Box::new(Linearizability::with_limit(0)), ..kind("linearizability") };
    let mut checked = 0;
    for row in std::fs::read_to_string(folder.join("verdicts.tsv")).unwrap().lines().skip(1) {
        let [file, model, expected] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
        let oracles = match model {
            "register-from-0" | "mutex" => vec![kind("linearizability"), postponing],
            "set" | "set-full" => vec![kind("set")],
            "counter" | "read-committed" | "snapshot-isolation" | "serializable" | "strict-serializable" => {
                vec![kind(&model.replace('-', "_"))]
            }
            _ => continue,
        };
        let unpacked = Command::new("gzip").arg("-dc").arg(folder.join(file)).output().unwrap();
        assert!(unpacked.status.success(), "{file}");
        let mut facts = read_edn(str::from_utf8(&unpacked.stdout).unwrap(), &[oracles[0].name]).expect(file);
        if model == "register-from-0" {
            apply_conventions_of_knossos(&mut facts);
        }
        for oracle in oracles {
            let mut panel = Panel::new(&[oracle]);
            let result = panel.observe_all(&facts).and_then(|()| panel.finish());
            let found = match &result {
                Ok(()) if panel.undecided().is_empty() => "valid",
                Err(violation) if violation.invariant != "MARKS" => "invalid",
                _ => "not decided",
            };
            assert_eq!(found, expected, "{row}: {result:?}");
        }
        checked += 1;
    }
    assert!(checked >= 154, "only {checked} verdicts were compared");
}

/// In these histories the register begins with 0, and a read of `nil` fits any value.
fn apply_conventions_of_knossos(facts: &mut Vec<Observed>) {
    for seen in facts.iter_mut() {
        if seen.mark.text("outcome") == Some("ok") && seen.mark.get("output") == Some(&Value::List(Vec::new())) {
            set(seen, "outcome", "info");
        }
    }
    let start = "a history.invoke id=0 action=write input=[x 0]\na history.complete id=0 outcome=ok output=0";
    facts.splice(0..0, observed(start));
}
