//! Shrinking on the shipped systems. `make bench NAME=reproductions` covers every planted defect.

// Scenario files are read from the project's folder. Builds without planted defects cannot read them.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, clippy::unwrap_used)]

use crate::isolation::known_verdict;
use runner::Scenario;
use scenario::run::Keep;
use scenario::{Verdict, run};
use search::shrink;
use std::path::Path;

/// Seeds of each scenario whose draws are compared. The first of them is also run; `STORMPROOF_RUNS` asks for more.
const SEEDS: u64 = 30;

#[test]
fn writing_out_the_draws_of_a_run_keeps_its_verdict_and_fingerprint() {
    let runs: u64 = std::env::var("STORMPROOF_RUNS").map_or(1, |runs| runs.parse().unwrap());
    let registry = scenarios::registry();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let entries = ["fast", "negative"].into_iter().flat_map(|name| folder.join(name).read_dir().unwrap());
    let mut files: Vec<String> = entries.map(|entry| entry.unwrap().path().display().to_string()).collect();
    files.retain(|file| file.ends_with(".toml"));
    files.sort();
    let mut failures = 0;
    for (file, index) in files.iter().zip(0_u64..) {
        let scenario = Scenario::load(file, &registry).unwrap();
        for nth in 0..=SEEDS.max(runs) {
            // Another test has run seed 0 already. The other seeds are spread over all 64 bits.
            let seed = if nth == 0 { 0 } else { (index << 20 | nth).wrapping_mul(0x9e37_79b9_7f4a_7c15) };
            let drawn = scenario.draw(seed, Keep::LITTLE.trace, false).unwrap();
            let text = shrink::explicit(&scenario, &drawn).text();
            let written = Scenario::parse(file, &text, &registry).unwrap_or_else(|it| panic!("{}", it.render(false)));
            let again = written.draw(written.seed.unwrap(), Keep::LITTLE.trace, false).unwrap();
            assert_eq!((&again.knobs, again.safety), (&drawn.knobs, drawn.safety), "{text}");
            assert_eq!(written.draw_checks(&again), scenario.draw_checks(&drawn), "{text}");
            if nth < runs {
                let known = known_verdict(file, seed).cloned();
                let before = known.unwrap_or_else(|| scenario.run_drawn(&registry, &drawn).verdict);
                let after = run::memoizing(seed, || written.run_drawn(&registry, &again)).verdict;
                // These describe the file, which now spares the faults that this seed left out.
                let (hash, tested, idle_faults) = (before.hash, before.tested.clone(), before.idle_faults.clone());
                assert_eq!(Verdict { hash, tested, idle_faults, ..after }, before, "{text}");
                failures += u32::from(before.failed());
            }
        }
    }
    assert!(failures >= 10, "only {failures} of the runs fail");
}

#[test]
fn each_baseline_fails_by_its_oracle_and_passes_without_its_defect() {
    let registry = scenarios::registry();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("all/optima");
    let mut seen = 0;
    for defect in &registry.defects {
        let path = folder.join(format!("{}.toml", defect.id.to_lowercase()));
        let Ok(text) = std::fs::read_to_string(&path) else { continue };
        seen += 1;
        let scenario = Scenario::parse(path.to_str().unwrap(), &text, &registry).unwrap();
        let seed = scenario.seed.unwrap();
        let verdict = scenario.run(&registry, seed, Keep::LITTLE).unwrap().verdict;
        assert_eq!(verdict.oracle(), Some(defect.oracle), "{}: {:?}", defect.id, verdict.signature());
        assert!(verdict.events < 100, "{} is small: {} events", defect.id, verdict.events);
        let lines: Vec<&str> =
            text.lines().filter(|line| !line.starts_with("defect") && !line.starts_with("caught_by")).collect();
        let control = Scenario::parse(path.to_str().unwrap(), &lines.join("\n"), &registry).unwrap();
        let verdict = control.run(&registry, seed, Keep::LITTLE).unwrap().verdict;
        assert!(!verdict.failed(), "{} fails without its defect: {:?}", defect.id, verdict.signature());
    }
    assert!(seen >= 5, "the folder of reproductions was not found");
}
