//! File listings of the disks: they are shown to oracles that ask for them, once the system is healed, and do not
//! affect the run.

use crate::fixture::{Folder, PASSING, command, registry};
use contract::{Observed, Value};
use oracles::{DynOracle, OracleKind, Violation};
use runner::{Exit, Registry};

/// An oracle that waits until it has seen the tellers' files `left` more times.
#[derive(Clone)]
struct Inspector {
    left: u64,
    judged: u64,
}

impl DynOracle for Inspector {
    fn name(&self) -> &'static str {
        "inspector"
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        if seen.mark.kind == "system.files" && seen.mark.get("names") == Some(&Value::List(vec!["numbers".into()])) {
            self.left = self.left.saturating_sub(1);
            self.judged += 1;
        }
        Ok(())
    }

    fn pending(&self) -> Option<String> {
        (self.judged > 0 && self.left > 0).then(|| "something is left".to_owned())
    }

    fn wants_files(&self) -> bool {
        true
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

fn with(make: fn() -> Box<dyn DynOracle>) -> Registry {
    let mut registry = registry();
    registry.oracles.push(OracleKind { name: "inspector", about: "looks at disks", invariants: &[], make });
    registry
}

/// The verdict of `run --json` for a seed, without the fields that depend on the file.
fn run(registry: &Registry, file: &str, seed: u64) -> (Exit, serde_json::Value) {
    let printed = command(registry, &["run", file, "--json", "--seed", &seed.to_string()]);
    let mut verdict: serde_json::Value = serde_json::from_str(&printed.out).unwrap();
    for key in ["scenario", "replay"] {
        verdict[key].take();
    }
    verdict["tested"].as_object_mut().unwrap().remove("inspector");
    (printed.exit, verdict)
}

#[test]
fn a_look_at_the_disks_changes_nothing() {
    let folder = Folder::new("look");
    let blind = folder.write("blind.toml", PASSING);
    let file = folder.write("looks.toml", &PASSING.replace("\"answered\"]", "\"answered\", \"inspector\"]"));
    let registry = with(|| Box::new(Inspector { left: 1, judged: 0 }));
    for seed in 0..10 {
        assert_eq!(run(&registry, &file, seed), run(&registry, &blind, seed), "seed {seed}");
    }
    let history = command(&registry, &["history", &file, "--seed", "0"]);
    let looks = history.out.lines().filter(|line| line.contains("system.files"));
    // Two tellers and two clients, at the end of the run.
    assert_eq!(looks.count(), 4, "{}", history.out);
}

#[test]
fn who_is_not_satisfied_is_shown_the_disks_as_long_as_anything_may_change() {
    let folder = Folder::new("looks");
    // Without a tempo, this seed leaves events for more than ten looks.
    let text = PASSING.replace("\"answered\"]", "\"answered\", \"inspector\"]") + "[swarm]\ntempo = false\n";
    let file = folder.write("looks.toml", &text);
    let (exit, verdict) = run(&with(|| Box::new(Inspector { left: 10, judged: 0 })), &file, 0);
    assert_ne!(exit, Exit::NotConverged, "{verdict}");
    let (exit, verdict) = run(&with(|| Box::new(Inspector { left: 100_000, judged: 0 })), &file, 0);
    assert_eq!((exit, &verdict["oracle"]), (Exit::NotConverged, &"inspector".into()));
}
