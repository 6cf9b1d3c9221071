//! What the program provides to run scenarios on real processes, and sweeps on many machines.
//!
//! The runner depends on no host. It reads the scenario, draws the seed's settings, builds the plan and runs the
//! oracles. The [`RealWorld`] starts the processes, injects faults, heals them and passes on the facts. It also
//! connects to the queue through which machines share a sweep.

use crate::console::Console;
use contract::time::{Duration, nanos};
use contract::{Observed, ProcessId};
use kernel::{FaultCount, FaultKind};
use scenario::engine::End;
use scenario::panics::Caught;
use scenario::{Drawn, Exit, Judge, Registry, Scenario, Verdict};
use search::sweep::queue::WorkQueue;
use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

/// An external service that replaces a role's own processes in a real run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Engine {
    /// The role, as in the scenario file.
    pub role: String,
    /// The service's URL. The program decides which schemes it supports.
    pub url: String,
}

impl FromStr for Engine {
    type Err = String;
    fn from_str(text: &str) -> Result<Engine, String> {
        match text.split_once('=') {
            Some((role, url)) if !role.is_empty() && url.contains("://") => {
                Ok(Engine { role: role.to_owned(), url: url.to_owned() })
            }
            _ => Err("write ROLE=SCHEME://HOST:PORT, for example rcs=etcd://127.0.0.1:2379".to_owned()),
        }
    }
}

impl std::fmt::Display for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}={}", self.role, self.url)
    }
}

/// A scenario with one seed, about to run on real processes.
pub struct RealJob<'a> {
    /// The file, for child processes that read it again.
    pub path: &'a Path,
    /// The scenario read from it.
    pub scenario: &'a Scenario,
    /// What the seed decided: plan, knobs, faults.
    pub drawn: &'a Drawn,
    /// The external services that replace roles; each role is one of the scenario's.
    pub engines: &'a [Engine],
}

/// The result of a real run, in addition to what the judge saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RealReport {
    /// From the first process's start to the end.
    pub elapsed: Duration,
    /// How often each kind of fault was asked for and fired, for the kinds that were attempted.
    pub faults: Vec<(FaultKind, FaultCount)>,
    /// Faults that this machine or host cannot inject, as sentences for the report.
    pub skipped: Vec<String>,
    /// Processes that panicked, each with the end of its error output.
    pub panics: Vec<(String, String)>,
    /// Whether [`Judge::converged`] held in time after healing.
    pub converged: bool,
    /// All facts, in order, with their times since the start.
    pub facts: Vec<Observed>,
}

/// The inputs that a real node has recorded, and how to show their replay.
pub struct Inputs<'a> {
    /// The recording.
    pub file: &'a Path,
    /// The event after which to stop and show the actor's state.
    pub until: Option<u64>,
    /// Whether to print every event.
    pub trace: bool,
    /// Whether to print only one JSON object.
    pub json: bool,
}

/// Runs real processes on a host.
///
/// Errors describe a failure of the machine, not of the system under test: exit code 7.
pub trait RealWorld {
    /// Runs the whole cluster: injects faults until [`Judge::is_quiescent`] or for at most `drawn.safety`, heals it,
    /// and waits for [`Judge::converged`] for at most `limits.liveness`. Passes every fact of the run to
    /// [`Judge::observe`] once, in time order; `judge` may be cloned to look ahead. `say` shows progress.
    fn run(&self, job: &RealJob<'_>, judge: &mut Judge, say: &mut dyn FnMut(&str)) -> Result<RealReport, String>;

    /// Runs one process of the plan in this operating-system process, which exits with that process's status. Returns
    /// only if the process cannot start.
    fn process(&self, job: &RealJob<'_>, process: ProcessId) -> Result<!, String>;

    /// Runs all processes of the plan on this machine, without faults, until `judge` says that every client is done.
    fn quiet(&self, job: &RealJob<'_>, judge: &mut Judge, say: &mut dyn FnMut(&str)) -> Result<(), String>;

    /// Runs a process again on its recorded inputs, and reports it. An error says why the file cannot be used.
    fn replay(&self, registry: &Registry, inputs: &Inputs<'_>, console: &mut Console<'_>) -> Result<Exit, String>;

    /// Measures this machine: sorted times, in nanoseconds, of `latency`, `read`, `write` and `sync`.
    fn measure(&self) -> Result<BTreeMap<String, Vec<u64>>, String>;

    /// The work queue at this URL.
    fn queue(&self, url: &str) -> Result<Arc<dyn WorkQueue>, String>;

    /// The URL of a queue or an engine without the secrets that it may contain, for printing.
    fn redacted(&self, url: &str) -> String {
        without_credentials(url)
    }
}

/// Keeps only the scheme of a URL that has a login or options. A host knows better which of them are secret.
pub(crate) fn without_credentials(url: &str) -> String {
    if !url.contains(['@', '?']) {
        return url.to_owned();
    }
    format!("{}***", url.find("://").map_or("", |at| &url[..at + "://".len()]))
}

/// Builds the verdict of a real run, like that of a simulated one.
pub(crate) fn verdict(scenario: &Scenario, seed: u64, judge: &mut Judge, report: &RealReport) -> Verdict {
    if report.converged {
        judge.finish();
    }
    let end = match (judge.violation(), report.panics.first()) {
        (Some(_), _) => End::Violated,
        (None, Some((process, words))) => {
            End::Panicked(Caught::new(format!("{process}: {words}"), "a real process".to_owned()))
        }
        (None, None) if report.converged => End::Converged,
        (None, None) => End::NotConverged,
    };
    let measured = Verdict {
        virtual_time: nanos(report.elapsed),
        events: judge.coverage().values().sum(),
        faults: report.faults.clone(),
        ..Verdict::default()
    };
    Verdict::of_real_run(measured, scenario, seed, &end, judge)
}
