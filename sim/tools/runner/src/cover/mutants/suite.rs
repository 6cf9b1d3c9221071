//! Runs a crate's own tests on the mutants that sweeps have missed.
//!
//! The tests are built once from the copy that has all switches, and first run without a mutant. Only those that pass
//! then can find one.

use super::Mutant;
use super::confinement::Confinement;
use super::harness::{self, Exit, Limits, Run};
use crate::cover::project::{Project, TestPrograms};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// With a mutant, a test program may take so many times as long as without, and [`SLACK`] more.
const SLOWER: u32 = 3;
const SLACK: Duration = Duration::from_secs(10);

/// The tests of one crate that pass without a mutant.
pub struct Suite<'a> {
    package: String,
    folder: PathBuf,
    programs: Vec<Program>,
    left_out: Vec<String>,
    basis: String,
    confinement: Option<Confinement>,
    interrupted: &'a AtomicBool,
}

struct Program {
    file: PathBuf,
    /// The tests that fail without a mutant.
    failing: BTreeSet<String>,
    /// How long it may take with a mutant.
    time: Duration,
}

/// What a crate's tests made of a mutant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Tested {
    /// The first test that fails with the mutant and passes without; `None` if there is none.
    pub found: Option<String>,
    /// See [`Suite::basis`].
    pub basis: String,
}

impl<'a> Suite<'a> {
    /// A hash of what the result of a package's tests depends on, apart from the sources.
    ///
    /// # Errors
    /// If a test's file cannot be read.
    pub fn basis(project: &Project, package: &str, time: Duration) -> Result<String, String> {
        Ok(format!("{:016x}", project.hash_of_tests(package)?.wrapping_add(time.as_millis() as u64)))
    }

    /// Builds the tests of the package in this folder, and runs each of their programs for at most `time`. The program
    /// with the mutants may be replaced, so its sweeps must be over. `note` gets Cargo's progress.
    ///
    /// # Errors
    /// If the tests cannot be built or started, or cannot be confined although `is_confined` is set.
    pub fn build(
        project: &Project,
        package: &str,
        time: Duration,
        is_confined: bool,
        interrupted: &'a AtomicBool,
        note: &mut dyn FnMut(&str),
    ) -> Result<Suite<'a>, String> {
        let basis = Suite::basis(project, package, time)?;
        let confinement = is_confined.then(|| Confinement::new(project.copy())).transpose().map_err(|why| {
            format!("cannot keep them away from your files ({why}): in a container, pass --unconfined")
        })?;
        let TestPrograms { package, folder, programs } = project.build_tests(package, note)?;
        let mut suite =
            Suite { package, folder, programs: Vec::new(), left_out: Vec::new(), basis, confinement, interrupted };
        for file in programs {
            let limits = Limits { time, stops_at_failure: false, interrupted };
            let Run { exit, took, output } = suite.execute(&mut suite.command(&file, None), &limits)?;
            let name = name(&file);
            match exit {
                Exit::Late => suite.left_out.push(format!("{name} takes too long without a mutant; raise --test-time")),
                Exit::Aborted => suite.left_out.push(format!("{name} crashes without a mutant")),
                Exit::Passed | Exit::Failed => {
                    suite
                        .left_out
                        .extend(output.failed.iter().map(|it| format!("{name}: {it} fails without a mutant")));
                    suite.programs.push(Program { file, failing: output.failed, time: took * SLOWER + SLACK });
                }
            }
        }
        // A quick program may save running a slow one. Times of a few seconds are too noisy to decide the order.
        suite.programs.sort_by_key(|it| (it.time.as_secs() / 30, name(&it.file)));
        Ok(suite)
    }

    /// A sentence for each test or test program that does not count.
    pub fn left_out(&self) -> &[String] {
        &self.left_out
    }

    /// Runs the tests with a mutant until one fails. The result means nothing if the user has interrupted.
    ///
    /// # Errors
    /// If a test program cannot be started.
    pub fn run(&self, mutant: &Mutant) -> Result<Tested, String> {
        let mut found = None;
        for program in &self.programs {
            found = self.first_failure(program, mutant)?;
            if found.is_some() {
                break;
            }
        }
        Ok(Tested { found, basis: self.basis.clone() })
    }

    fn first_failure(&self, program: &Program, mutant: &Mutant) -> Result<Option<String>, String> {
        let limits = Limits { time: program.time, stops_at_failure: true, interrupted: self.interrupted };
        let mut skipped = program.failing.clone();
        while !self.interrupted.load(Relaxed) {
            let mut command = self.command(&program.file, Some(mutant));
            for test in &skipped {
                command.args(["--skip", test]);
            }
            let Run { exit, output, .. } = self.execute(&mut command, &limits)?;
            if exit == Exit::Passed {
                break;
            }
            // A program with a harness of its own names no test.
            let suspect = output.failed.first().cloned().or(output.last);
            // A test may fail by chance, or the machine may have been busy. So the test runs again, with and without.
            let passes = |mutant| {
                let mut command = self.command(&program.file, mutant);
                self.execute(command.args(&suspect), &limits).map(|run| run.exit == Exit::Passed)
            };
            if !passes(Some(mutant))? && passes(None)? {
                let program = name(&program.file);
                return Ok(Some(suspect.map_or(program.clone(), |test| format!("{program}: {test}"))));
            }
            if !suspect.is_some_and(|test| skipped.insert(test)) {
                break;
            }
        }
        Ok(None)
    }

    fn command(&self, file: &Path, mutant: Option<&Mutant>) -> Command {
        let mut command = Command::new(file);
        // With one thread the harness names each test before it runs, and mutants can be tried side by side.
        command.args(["--test-threads=1", "--exact"]).current_dir(&self.folder);
        command.env("CARGO_MANIFEST_DIR", &self.folder).env("CARGO_PKG_NAME", &self.package);
        command.env_remove("STORMPROOF_SEED").env_remove("RUST_TEST_NOCAPTURE").env_remove(probe::MUTANT);
        command.envs(mutant.map(|it| (probe::MUTANT, it.number.to_string())));
        command
    }

    fn execute(&self, command: &mut Command, limits: &Limits<'_>) -> Result<Run, String> {
        harness::run(command, self.confinement.as_ref(), limits)
            .map_err(|why| format!("cannot run {}: {why}", command.get_program().display()))
    }
}

/// The name of a test program, without the hash that Cargo appends.
fn name(file: &Path) -> String {
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    name.rsplit_once('-').map_or(&*name, |(name, _)| name).to_owned()
}
