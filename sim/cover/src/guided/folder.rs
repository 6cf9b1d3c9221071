//! Keeps a corpus and its failures as scenario files, from one search to the next.

use super::{Failure, Input};
use scenario::file::write::{Comments, write};
use scenario::token::Token;
use scenario::{Registry, Scenario};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// The first line of each kept run. No other file is ever removed.
const HEAD: &str = "Kept by `fuzz`, which removes this file once it is of no use.";

/// A folder with a subfolder for each scenario, and `failures`.
pub struct Folder<'a> {
    /// Where it is.
    pub path: &'a Path,
    /// The scenarios of the search.
    pub scenarios: &'a [Scenario],
}

impl Folder<'_> {
    /// The kept runs of the scenarios as they are now. A changed scenario may no longer allow its old runs.
    pub fn load(&self, registry: &Registry) -> Vec<Input> {
        let mut inputs = Vec::new();
        for (origin, scenario) in self.scenarios.iter().enumerate() {
            let version = version(scenario);
            let is_current =
                |file: &PathBuf| file.file_name().is_some_and(|it| it.to_string_lossy().starts_with(&version));
            let files = self.files(scenario).into_iter().filter(is_current);
            let loaded = files.filter_map(|file| Scenario::load(&file.to_string_lossy(), registry).ok());
            inputs.extend(loaded.map(|scenario| Input { origin, scenario: Arc::new(scenario) }));
        }
        // By turns, so that a short search repeats some runs of each scenario.
        inputs.sort_by_key(|input| input.scenario.seed);
        inputs
    }

    /// Replaces the kept runs of the scenarios.
    ///
    /// # Errors
    /// If a file cannot be written or removed.
    pub fn save(&self, inputs: &[Input]) -> Result<(), String> {
        let mut stale: BTreeSet<PathBuf> = self.scenarios.iter().flat_map(|it| self.files(it)).collect();
        for input in inputs {
            let origin = &self.scenarios[input.origin];
            let text = self.text(input, None, HEAD);
            let file = self.folder(origin).join(format!("{}{:016x}.toml", version(origin), xxh3_64(text.as_bytes())));
            if !stale.remove(&file) {
                replace(&file, &text)?;
            }
        }
        stale.iter().try_for_each(|file| fs::remove_file(file).map_err(|why| format!("{}: {why}", file.display())))
    }

    /// Writes a failure as a scenario file, and returns its path.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn save_failure(&self, Failure { input, verdict }: &Failure) -> Result<PathBuf, String> {
        let name = format!("{:08x}.toml", Token::digest(verdict.signature.as_deref().unwrap_or_default()));
        let file = self.path.join("failures").join(name);
        replace(&file, &self.text(input, verdict.signature.clone(), "Found by `fuzz`. `shrink` makes it smaller."))?;
        Ok(file)
    }

    fn text(&self, input: &Input, signature: Option<String>, head: &str) -> String {
        let mut scenario = Scenario::clone(&input.scenario);
        scenario.expect.reached.clear();
        scenario.expect.signature = signature;
        scenario.expect.origin = Some(self.scenarios[input.origin].path.clone());
        write(&scenario, &Comments { head: vec![head.to_owned()], faults: Vec::new() })
    }

    fn folder(&self, scenario: &Scenario) -> PathBuf {
        let name = Path::new(&scenario.path).file_stem().unwrap_or_default();
        self.path.join("runs").join(name)
    }

    fn files(&self, scenario: &Scenario) -> Vec<PathBuf> {
        let is_ours = |file: &PathBuf| input::source(file).is_ok_and(|text| text.starts_with(&format!("# {HEAD}")));
        let entries = fs::read_dir(self.folder(scenario)).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).filter(is_ours).collect()
    }
}

/// How the names of the kept runs begin.
fn version(scenario: &Scenario) -> String {
    format!("{:08x}-", scenario.hash as u32)
}

fn replace(file: &Path, text: &str) -> Result<(), String> {
    output::replace(file, text.as_bytes()).map_err(|why| format!("cannot write {}: {why}", file.display()))
}
