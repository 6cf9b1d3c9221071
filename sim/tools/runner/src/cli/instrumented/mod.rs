//! The commands that build an instrumented copy of the project: `cover` and `mutants`.

mod coverage;
mod learn;
mod mutants;
mod score;

use super::{Error, Outcome, Pace, Session, listen_for_interrupt, write_file};
use crate::cover;
use crate::cover::coverage::Coverage;
use crate::cover::project::{Project, Scope};
use clap::{Args, Subcommand};
use scenario::{Exit, program};
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// The variable that tells the instrumented program where the list of its probes is.
const PROBES: &str = "STORMPROOF_PROBES";

#[derive(Subcommand)]
pub enum Command {
    /// Shows the lines and branches that no seed reached.
    #[command(after_help = "It builds a copy of the project with counters, so your files stay as they are.

Examples:
  stormproof cover scenarios/fast --time 1m --out coverage
  stormproof cover scenarios/fast --diff origin/main
  stormproof cover scenarios/fast --seeds 0..16 --learn
  stormproof cover scenarios/fast --shard 2/8 --out shard-2 -- --release
  stormproof cover --merge shard-* --out coverage
The exit code is that of a failing run, or 6 if --diff has code that no run reached.")]
    Cover(coverage::CoverArgs),
    /// Measures how many random mistakes sweeps find and explain.
    #[command(
        after_help = "It builds a copy of the project with all mutants. Those that a sweep misses face the tests of their \
crate. Run it again to resume.

Examples:
  stormproof mutants scenarios/fast
  stormproof mutants scenarios/fast --count 90 --seed 7 --out results
  stormproof mutants scenarios/fast --time 10s --shrink-time 0 --test-time 0 -- --release
Survivors do not change the exit code: some are harmless."
    )]
    Mutants(mutants::MutantsArgs),
}

/// What to instrument, and how to build it.
#[derive(Args)]
struct BuildArgs {
    /// Instruments only this file or folder, even if it is test code. By default: all of the workspace but the
    /// framework. May be repeated.
    #[arg(long, value_name = "PATH", help_heading = "What to instrument")]
    only: Vec<PathBuf>,
    /// Leaves this file or folder out. May be repeated.
    #[arg(long, value_name = "PATH", help_heading = "What to instrument")]
    skip: Vec<PathBuf>,
    /// Arguments for `cargo build`, such as --release or -p NAME.
    #[arg(last = true)]
    cargo: Vec<String>,
}

impl Command {
    pub(super) fn run(self, session: &mut Session<'_, '_>) -> Outcome {
        match self {
            Command::Cover(args) => coverage::cover(session, &args),
            Command::Mutants(args) => mutants::mutants(session, &args),
        }
    }
}

impl BuildArgs {
    /// Opens the project, and builds it with `build`, which gets a function for Cargo's progress.
    fn build<T>(
        &self,
        session: &mut Session<'_, '_>,
        build: impl FnOnce(&Project, &Scope, &mut dyn FnMut(&str)) -> Result<T, String>,
    ) -> Result<(Project, T), Error> {
        let project = Project::open(&self.cargo).map_err(Error::usage)?;
        let scope = Scope { only: self.only.clone(), skip: self.skip.clone() };
        let mut pace = Pace::start();
        for line in project.left_out(&scope) {
            session.console.note(line);
        }
        session.console.note("building an instrumented copy of the project");
        let built = build(&project, &scope, &mut |line| pace.tell(session.console, || line.to_owned()));
        Ok((project, built.map_err(Error::usage)?))
    }

    /// In the instrumented program, calls `work` with its probes. In any other, builds that program and repeats the
    /// command there.
    fn with_probes(
        &self,
        session: &mut Session<'_, '_>,
        work: impl FnOnce(&mut Session<'_, '_>, Coverage) -> Outcome,
    ) -> Outcome {
        if let Some(file) = std::env::var_os(PROBES) {
            let coverage = Coverage::load(Path::new(&file)).map_err(Error::infrastructure)?;
            return work(session, coverage);
        }
        let (project, (program, coverage)) = self.build(session, cover::coverage::build)?;
        let file = project.scratch("probes.json");
        write_file(&file, coverage.stored().as_bytes())?;
        // Ctrl-C also reaches the child, which then reports what it has.
        let _interrupt = listen_for_interrupt()?;
        let mut child = std::process::Command::new(&program);
        child.args(&session.arguments).env(PROBES, file).stderr(Stdio::inherit());
        coverage.arm(&mut child);
        // Replay commands should name the user's own build.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::arg0(&mut child, program::command("").trim_end());
        let output =
            child.output().map_err(|why| Error::infrastructure(format!("cannot run {}: {why}", program.display())))?;
        session.console.say_all(String::from_utf8_lossy(&output.stdout).lines());
        let exit = output.status.code().and_then(Exit::from_code);
        exit.ok_or_else(|| Error::infrastructure(format!("the instrumented program ended with {}", output.status)))
    }
}

/// Loads scenarios in which correct code must pass.
fn load_sound(session: &mut Session<'_, '_>, paths: &[String]) -> Result<Vec<scenario::Scenario>, Error> {
    let scenarios = session.load_all(paths)?;
    match scenarios.iter().find(|it| it.is_negative()) {
        Some(it) => Err(Error::usage(format!("{} plants a defect: name only sound scenarios", it.path))),
        None => Ok(scenarios),
    }
}
