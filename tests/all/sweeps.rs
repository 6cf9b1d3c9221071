//! Sweeps the sound scenarios. Each seed of them all takes many seconds, so several tests examine one sweep.

#![allow(clippy::disallowed_methods, reason = "a test reads scenario files and results")]

use runner::{Console, Exit, Registry};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;

/// Seeds 0 to 3 of `scenarios/fast`, on eight threads.
pub static FIRST_SEEDS: LazyLock<Sweep> = LazyLock::new(|| Sweep::of(&files("scenarios/fast"), 0..4, 8, &[]));

/// A sweep in which no run failed.
pub struct Sweep {
    pub results: Vec<Verdict>,
    /// What each scenario lacks in order to pass, such as a fault that never fired.
    complaints: BTreeMap<String, Vec<Value>>,
}

/// A line of `results.jsonl`.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
pub struct Verdict {
    pub seed: u64,
    scenario: String,
    fingerprint: String,
    #[serde(skip)]
    line: String,
}

impl Sweep {
    pub fn of(files: &[String], seeds: Range<u64>, jobs: usize, flags: &[&str]) -> Sweep {
        let out = format!("{}/sweep-{}-{seeds:?}-{jobs}", env!("CARGO_TARGET_TMPDIR"), std::process::id());
        let mut args = vec!["sweep".to_owned(), "--json".to_owned()];
        args.extend([format!("--seeds={seeds:?}"), format!("--jobs={jobs}"), format!("--out={out}")]);
        args.extend(flags.iter().map(ToString::to_string));
        args.extend(files.iter().map(|file| root().join(file).display().to_string()));
        let (printed, exit) = stormproof(&scenarios::registry(), &args.iter().map(String::as_str).collect::<Vec<_>>());
        assert!([Exit::Passed.into(), Exit::Vacuous.into()].contains(&exit), "{printed}");
        let results = std::fs::read_to_string(format!("{out}/results.jsonl")).expect("a sweep writes its results");
        std::fs::remove_dir_all(&out).expect("the folder is ours");

        let summary: Value = serde_json::from_str(printed.lines().last().unwrap_or_default()).expect("a summary");
        let mut complaints = BTreeMap::new();
        for swept in summary["scenarios"].as_array().expect("a list of scenarios") {
            let mut why = swept["why"].as_array().expect("a list of complaints").clone();
            why.extend(faults_miss_the_work(swept).then(|| "its faults miss the work".into()));
            complaints.insert(swept["scenario"].as_str().expect("a path").to_owned(), why);
        }
        assert_eq!(complaints.len(), files.len());
        let parse = |line: &str| Verdict { line: line.to_owned(), ..serde_json::from_str(line).expect("a result") };
        Sweep { results: results.lines().map(parse).collect(), complaints }
    }

    /// The fingerprint of a run, if it was part of this sweep.
    pub fn fingerprint(&self, file: &str, seed: u64) -> Option<String> {
        let result = self.results.iter().find(|result| result.seed == seed && result.scenario.ends_with(file))?;
        Some(result.fingerprint.clone())
    }
}

/// Applies the sweep's warning to a few runs of a scenario; the sweep itself warns only from 16 runs on.
fn faults_miss_the_work(swept: &Value) -> bool {
    let count = |key: &str| swept[key].as_u64().expect("a count");
    let scenario = std::fs::read_to_string(swept["scenario"].as_str().expect("a path")).expect("it was swept");
    // A few seeds, such as 0, have no fault on purpose. So one such run is allowed, and its share is left out.
    let (runs, faultless) = (count("runs"), count("runs_without_faults"));
    let is_below_half = 2 * count("operations_under_faults") * runs < count("operations") * (runs - faultless);
    scenario.contains("[[fault]]") && (faultless > 1 || is_below_half)
}

/// A scenario gets more seeds only until its faults have fired and met the work. `make sweep` runs 10,000 of each.
#[test]
fn a_sweep_of_the_fast_folder_passes_with_every_fault_kind_fired() {
    let mut open = FIRST_SEEDS.complaints.clone();
    for first in (4..).step_by(4) {
        open.retain(|_, complaints| !complaints.is_empty());
        if open.is_empty() {
            return;
        }
        assert!(first < 40, "{open:#?}");
        let next = Sweep::of(&open.keys().cloned().collect::<Vec<_>>(), first..first + 4, 2, &[]);
        for (file, complaints) in &mut open {
            // A complaint is settled by any range that does not repeat it.
            complaints.retain(|why| next.complaints[file].contains(why));
        }
    }
}

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize().expect("the crate lies in the project")
}

/// The scenario files of a folder, relative to the project's root.
pub fn files(folder: &str) -> Vec<String> {
    let mut names: Vec<String> = std::fs::read_dir(root().join(folder))
        .expect("the folder exists")
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .filter(|name| name.ends_with(".toml"))
        .map(|name| format!("{folder}/{name}"))
        .collect();
    names.sort();
    assert!(!names.is_empty(), "{folder} holds scenarios");
    names
}

/// Runs a command line and returns its output and exit code.
pub fn stormproof(registry: &Registry, args: &[&str]) -> (String, ExitCode) {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let mut console = Console { out: &mut out, err: &mut err, colour: false, live: false };
    let args = std::iter::once("stormproof").chain(args.iter().copied()).map(OsString::from);
    let exit = runner::cli::execute(registry, None, args, &mut console);
    (String::from_utf8(out).expect("output is text"), exit.into())
}
