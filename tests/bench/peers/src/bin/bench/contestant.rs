//! A contestant: a program that runs as a separate process and prints one line of JSON.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use stormproof_peers::outcome::Outcome;

use crate::arguments::Arguments;
use crate::plan::{self, STORMPROOF};
use crate::report::Skipped;

/// No run of the plan should take nearly this long.
const RUN_TIME_MAX: Duration = Duration::from_secs(600);
/// How often a running contestant is polled. It measures its own time, so polling does not affect the result.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub struct Contestant {
    pub name: String,
    program: PathBuf,
    arguments: Vec<String>,
}

pub struct Contestants {
    pub present: Vec<Contestant>,
    pub missing: Vec<Skipped>,
}

/// All contestants, separated into those that are built and those that are missing. Stormproof comes first.
pub fn all(arguments: &Arguments) -> Result<Contestants> {
    let own = std::env::current_exe().context("where is this program?")?;
    let folder = own.parent().context("a program without a folder")?;
    let mut contestants = Contestants { present: Vec::new(), missing: Vec::new() };
    let stormproof = match &arguments.stormproof {
        Some(path) => path.clone(),
        None => project_release_folder(folder)?.join("bench-kernel"),
    };
    contestants.add(
        Contestant::new(STORMPROOF, stormproof, &[]),
        "cargo build --profile bench -p stormproof-tests --bin bench-kernel, in the project's folder",
    );
    for (name, command) in &arguments.extra {
        let (program, rest) = command.split_first().context("an empty command")?;
        contestants.add(Contestant::new(name, program.into(), rest), "as its --contestant says");
    }
    for peer in plan::PEERS {
        let extra: Vec<_> = peer.arguments.iter().map(|word| (*word).into()).collect();
        contestants.add(
            Contestant::new(peer.name, folder.join(peer.program), &extra),
            "cargo build --release --workspace, in tests/bench/peers",
        );
    }
    Ok(contestants)
}

/// Peers are built into `target/peers/release`, the project into `target/release`.
fn project_release_folder(peers: &Path) -> Result<PathBuf> {
    let target = peers.ancestors().nth(2).context("no target folder above this program")?;
    Ok(target.join("release"))
}

impl Contestants {
    fn add(&mut self, contestant: Contestant, how_to_build: &str) {
        if contestant.program.is_file() {
            self.present.push(contestant);
        } else {
            self.missing.push(Skipped { contestant: contestant.name, how_to_build: how_to_build.to_owned() });
        }
    }
}

impl Contestant {
    fn new(name: &str, program: PathBuf, arguments: &[String]) -> Self {
        Self { name: name.to_owned(), program, arguments: arguments.to_vec() }
    }

    /// Runs one workload and checks that it was completed.
    pub fn run(&self, workload: &[String], units: u64) -> Result<Outcome> {
        let line = self.output(workload).with_context(|| format!("{} {}", self.name, workload.join(" ")))?;
        let outcome: Outcome =
            serde_json::from_str(line.trim()).with_context(|| format!("{} printed {line:?}", self.name))?;
        ensure!(
            units <= outcome.units && 0 < outcome.nanos,
            "{} did {} of {units} units in {} ns",
            self.name,
            outcome.units,
            outcome.nanos
        );
        Ok(outcome)
    }

    /// The instructions that the whole program executes for a workload; `None` if Valgrind is not installed.
    pub fn instructions(&self, workload: &[String]) -> Result<Option<u64>> {
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"]);
        let output = match valgrind.arg(&self.program).args(workload).args(&self.arguments).output() {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            other => other?,
        };
        let said = String::from_utf8_lossy(&output.stderr);
        let count = counted(&said).filter(|_| output.status.success());
        count.map(Some).with_context(|| format!("{} under Valgrind: {said}", self.name))
    }

    fn output(&self, workload: &[String]) -> Result<String> {
        let mut child = Command::new(&self.program)
            .args(workload)
            .args(&self.arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .context("cannot be started")?;
        let started = Instant::now();
        // The output is a single line, which fits in the pipe, so it can be read after the process ends.
        while child.try_wait()?.is_none() {
            if RUN_TIME_MAX < started.elapsed() {
                child.kill()?;
                child.wait()?;
                bail!("took more than {} s", RUN_TIME_MAX.as_secs());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        let output = child.wait_with_output()?;
        ensure!(output.status.success(), "failed with {}", output.status);
        Ok(String::from_utf8(output.stdout)?)
    }
}

/// Reads the total from what Cachegrind prints.
fn counted(said: &str) -> Option<u64> {
    said.lines().find_map(|line| line.split_once(" refs:"))?.1.trim().replace(',', "").parse().ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_total_is_read_and_never_guessed() {
        assert_eq!(super::counted("==7== Command: x\n==7== I refs:      1,039,000,123\n"), Some(1_039_000_123));
        assert_eq!(super::counted("valgrind: x: No such file or directory"), None);
    }
}
