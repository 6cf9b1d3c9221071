//! `run --real`: runs a scenario's plan as OS processes.
//!
//! The parent spawns this program once for each process (`stormproof real-process`), injects the faults that the seed planned,
//! and judges the facts. Faults that real machines cannot reproduce are reported as skipped.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it starts real processes and measures real time"
)]

pub mod faults;
pub mod judge;
#[cfg(feature = "queue")]
mod queue;
mod replay;

/// The earlier name of [`faults`].
pub use faults as strikes;

use anyhow::{Context, anyhow, bail, ensure};
use contract::time::Duration;
use contract::{Observed, ProcessId, Time};
use host::cluster::How;
use host::engine::{Engines, Replaced, StandIn};
use host::gateway::access::redacted;
use host::{Assignment, Cluster, ClusterConfig, ClusterError, ExitStatus, Limits, ProcessConfig, run_process};
use kernel::{FaultCount, FaultKind};
use runner::queue::WorkQueue;
use runner::{Console, Exit, Inputs, Judge, RealJob, RealReport, RealWorld, Registry};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Instant, UNIX_EPOCH};
use tempfile::TempDir;

/// The size of a disk that will be filled: large enough for a scenario's records, small enough to fill quickly.
const SMALL_DISK: u64 = 64 << 20;
/// How often the facts are judged to see whether the run is over.
const POLL_EVERY: Duration = Duration::from_millis(250);
/// The time between two lines of progress.
const SAY_EVERY: Duration = Duration::from_secs(60);
/// How much of a panicked process's error output is shown, in bytes.
const LOG_TAIL_BYTES: usize = 400;
/// The variable that tells each process how many nanoseconds lie between the real date and that of the scenario.
const DATE_SHIFT: &str = "STORMPROOF_DATE_SHIFT";

const NO_ENGINES: &str = "this program supports no engines: remove --engine";

/// Runs scenarios on real processes.
#[derive(Default)]
pub struct Host {
    /// The external services that can replace processes.
    pub engines: Option<&'static dyn Engines>,
}

impl RealWorld for Host {
    fn run(&self, job: &RealJob<'_>, judge: &mut Judge, say: &mut dyn FnMut(&str)) -> Result<RealReport, String> {
        self.run_with_faults(job, judge, say).map_err(to_text)
    }

    fn replay(&self, registry: &Registry, inputs: &Inputs<'_>, console: &mut Console<'_>) -> Result<Exit, String> {
        replay::replay(registry, inputs, console).map_err(to_text)
    }

    fn measure(&self) -> Result<BTreeMap<String, Vec<u64>>, String> {
        host::probe::measure(run_folder().map_err(to_text)?.path()).map_err(to_text)
    }

    fn process(&self, job: &RealJob<'_>, process: ProcessId) -> Result<!, String> {
        let assignment = Assignment::receive()
            .map_err(|error| format!("no assignment on the standard input ({error}): `run --real` writes it"))?;
        if assignment.process != process {
            return Err(format!("assigned process {}, but started as {}", assignment.process.0, process.0));
        }
        host::shift_date(std::env::var(DATE_SHIFT).ok().and_then(|text| text.parse().ok()).unwrap_or(0));
        let stand_in = self.stand_in(job, process).map_err(to_text)?;
        let (blueprint, handle) = match stand_in {
            Some(stand_in) => (stand_in.blueprint, Some(stand_in.door)),
            None => (job.drawn.plan.processes[process.0 as usize].blueprint.clone(), None),
        };
        let limits = Limits::default();
        let config = ProcessConfig { assignment, blueprint, limits, seed: None, stop_at_stdin_end: true, door: handle };
        // Do not return from `main`: a thread may still be blocked on the disk.
        std::process::exit(i32::from(run_process(config).code()))
    }

    fn quiet(&self, job: &RealJob<'_>, judge: &mut Judge, say: &mut dyn FnMut(&str)) -> Result<(), String> {
        let folder = run_folder().map_err(to_text)?;
        let config = ClusterConfig::new(&job.drawn.plan, cluster_id(), folder.path().to_owned());
        let mut cluster = self.start(job, config).map_err(to_text)?;
        for (index, process) in job.drawn.plan.processes.iter().enumerate() {
            let address = cluster.address(ProcessId(index as u32)).map_or_default(|address| address.to_string());
            say(&format!("{:<24} {address}", process.name));
        }
        let mut watch = Watch::new(judge);
        watch.drive(&mut cluster, &mut Vec::new(), Duration::MAX, Judge::is_quiescent).map_err(to_text)?;
        say("every client is done");
        cluster.finish().map(drop).map_err(to_text)
    }

    fn queue(&self, url: &str) -> Result<Arc<dyn WorkQueue>, String> {
        #[cfg(feature = "queue")]
        return queue::Ranges::connect(url);
        #[cfg(not(feature = "queue"))]
        Err(format!("{}: this program was built without work queues: build it with `--features queue`", redacted(url)))
    }

    fn redacted(&self, url: &str) -> String {
        redacted(url)
    }
}

/// Judges a run while it goes on.
struct Watch {
    fresh: Judge,
    facts: Vec<Observed>,
    /// A judge that sees each fact once, and how many it has seen. A fact that arrives very late can mislead it, so it only
    /// says when a look at everything is worth its time.
    following: Option<(Judge, usize)>,
    /// The time of the newest fact at the last look. Older ones have most likely arrived by now.
    horizon: Time,
    next_look: Instant,
}

impl Watch {
    fn new(judge: &Judge) -> Watch {
        let following = Some((judge.clone(), 0));
        Watch { fresh: judge.clone(), facts: Vec::new(), following, horizon: Time::ZERO, next_look: Instant::now() }
    }

    /// Runs the cluster until `until`, or until `done` accepts the facts so far. Returns whether it did.
    fn drive(
        &mut self,
        cluster: &mut Cluster,
        injections: &mut Vec<host::Planned>,
        until: Duration,
        done: impl Fn(&Judge) -> bool,
    ) -> Result<bool, ClusterError> {
        let mut known = self.facts.len();
        cluster.drive(injections, until, &mut known, |seen| {
            self.facts.extend_from_slice(seen);
            self.look(&done)
        })
    }

    /// Whether `done` accepts the facts so far. Takes at most a tenth of the time, however long the run is.
    fn look(&mut self, done: impl Fn(&Judge) -> bool) -> bool {
        let began = Instant::now();
        if began < self.next_look {
            return false;
        }
        let over = self.follow().is_none_or(&done) && {
            let judge = self.judge();
            let over = done(&judge);
            self.following = self.following.take().map(|_| (judge, self.facts.len()));
            over
        };
        self.next_look = Instant::now() + POLL_EVERY.max(9 * began.elapsed());
        over
    }

    fn follow(&mut self) -> Option<&Judge> {
        let (judge, judged) = self.following.as_mut()?;
        let new = &mut self.facts[*judged..];
        new.sort_by_key(|seen| (seen.at, seen.process, seen.incarnation));
        let settled = new.partition_point(|seen| seen.at <= self.horizon);
        new[..settled].iter().all(|seen| judge.observe(seen));
        *judged += settled;
        self.horizon = new.last().map_or(self.horizon, |seen| seen.at);
        Some(judge)
    }

    /// Judges all facts from scratch, ordered by time, since facts of different processes arrive out of order.
    fn judge(&mut self) -> Judge {
        let mut judge = self.fresh.clone();
        self.facts.sort_by_key(|seen| (seen.at, seen.process, seen.incarnation));
        self.facts.iter().all(|seen| judge.observe(seen));
        judge
    }
}

impl Host {
    fn run_with_faults(
        &self,
        job: &RealJob<'_>,
        judge: &mut Judge,
        say: &mut dyn FnMut(&str),
    ) -> anyhow::Result<RealReport> {
        let folder = run_folder()?;
        let mut schedule = faults::plan(job.drawn);
        let mut config = ClusterConfig::new(&job.drawn.plan, cluster_id(), folder.path().to_owned());
        config.small_disks = schedule.small_disks.iter().map(|&node| (node, SMALL_DISK)).collect();
        let mut cluster = self.start(job, config)?;
        for skipped in schedule.skipped {
            cluster.skip(skipped);
        }
        let mut watch = Watch::new(judge);
        say(&format!("{} processes under {}", job.drawn.plan.processes.len(), folder.path().display()));
        let safety = job.drawn.safety;
        let is_over = |judge: &Judge| judge.violation().is_some() || judge.is_quiescent();
        loop {
            let until = safety.min(cluster.elapsed() + SAY_EVERY);
            if watch.drive(&mut cluster, &mut schedule.strikes, until, is_over)? || until == safety {
                break;
            }
            say(&format!("{} of {} s, {} facts, no violation", until.as_secs(), safety.as_secs(), watch.facts.len()));
        }
        say("healing");
        run_liveness_phase(&mut cluster, job.scenario.limits.liveness, watch)?;
        finish(cluster, job, judge)
    }

    /// The replacement for a process, if its role has an engine.
    fn stand_in(&self, job: &RealJob<'_>, process: ProcessId) -> anyhow::Result<Option<StandIn>> {
        let replaced = Replaced::of(&job.drawn.plan, process);
        let Some(engine) = job.engines.iter().find(|engine| engine.role == replaced.role) else { return Ok(None) };
        self.engines.context(NO_ENGINES)?.stand_in(&engine.url, &replaced).map(Some).map_err(anyhow::Error::msg)
    }

    fn start(&self, job: &RealJob<'_>, config: ClusterConfig) -> anyhow::Result<Cluster> {
        for engine in job.engines {
            let checked = self.engines.ok_or(NO_ENGINES.to_owned());
            let checked = checked.and_then(|engines| engines.check(&engine.role, &engine.url));
            checked.map_err(|why| anyhow!("--engine {}={}: {why}", engine.role, redacted(&engine.url)))?;
        }
        let program = std::env::current_exe().context("cannot find this program")?;
        let names: Vec<String> = job.drawn.plan.processes.iter().map(|process| process.name.clone()).collect();
        let file = job.path.to_owned();
        let seed = job.drawn.seed.to_string();
        let engines: Vec<String> = job.engines.iter().map(|engine| format!("--engine={engine}")).collect();
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as i64;
        let date_shift = job.scenario.date().map_or(0, |date| date.0 - now).to_string();
        let spawn = move |process: ProcessId| {
            let mut command = Command::new(&program);
            command.arg("real-process").arg(&file).args(["--seed", &seed, "--process", &names[process.0 as usize]]);
            command.args(&engines).env(DATE_SHIFT, &date_shift);
            command
        };
        Ok(Cluster::start(config, spawn)?)
    }
}

/// Heals the cluster, and runs it until its clients are done and no oracle waits. Lists its files if necessary.
fn run_liveness_phase(cluster: &mut Cluster, limit: Duration, mut watch: Watch) -> Result<(), ClusterError> {
    watch.following = None;
    cluster.heal()?;
    let until = cluster.elapsed() + limit;
    let is_over = |judge: &Judge| judge.violation().is_some() || judge.converged();
    let seems_over =
        |judge: &Judge| judge.violation().is_some() || (judge.panel.is_settled() && judge.outstanding().is_none());
    while watch.drive(cluster, &mut Vec::new(), until, seems_over)? && watch.judge().panel.wants_files() {
        cluster.state_files()?;
        watch.facts.extend(cluster.facts_after(watch.facts.len()));
        if is_over(&watch.judge()) {
            break;
        }
    }
    Ok(())
}

/// Stops all processes, and judges the whole run in order of time.
fn finish(cluster: Cluster, job: &RealJob<'_>, judge: &mut Judge) -> anyhow::Result<RealReport> {
    let processes = &job.drawn.plan.processes;
    let started = cluster.started();
    let elapsed = cluster.elapsed();
    let logs: Vec<PathBuf> = (0..processes.len()).map(|index| cluster.error_log(ProcessId(index as u32))).collect();
    let log = cluster.finish()?;
    let lost = log.facts_lost;
    ensure!(lost == 0, "{lost} facts exceeded the limit, so the run cannot be checked: lower limits.requests");
    let mut panics = Vec::new();
    for exit in &log.exits {
        let index = exit.process.0 as usize;
        let name = &processes[index].name;
        let exited_with = |status: ExitStatus| exit.how == How::Code(status.code().into());
        if exited_with(ExitStatus::CouldNotStart(String::new())) {
            bail!("{name} could not start: {}", log_tail(&logs[index]));
        }
        if exited_with(ExitStatus::Panicked(String::new())) {
            panics.push((name.clone(), log_tail(&logs[index])));
        }
    }
    log.facts.iter().all(|seen| judge.observe(seen));
    let count = |tally: &host::cluster::Tally| {
        let count = FaultCount { asked: tally.asked, fired: tally.fired };
        FaultKind::from_name(tally.kind).map(|kind| (kind, count))
    };
    Ok(RealReport {
        elapsed,
        faults: log.faults.iter().filter_map(count).collect(),
        skipped: log.skipped.iter().map(|skipped| skipped.0.clone()).collect(),
        panics,
        converged: judge.converged(),
        facts: log.facts.into_iter().map(|seen| Observed { at: Time::ZERO + seen.at.since(started), ..seen }).collect(),
    })
}

/// Distinguishes our processes from those of other runs on this machine.
fn cluster_id() -> u64 {
    u64::from(std::process::id())
}

/// The error with its causes, for [`RealWorld`], whose errors are text.
fn to_text(error: impl std::fmt::Display) -> String {
    format!("{error:#}")
}

fn log_tail(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let text = text.trim();
    let start = (text.len().saturating_sub(LOG_TAIL_BYTES)..=text.len()).find(|&at| text.is_char_boundary(at));
    text[start.unwrap_or(0)..].to_owned()
}

/// The folder for data and error logs of one run, removed at its end.
fn run_folder() -> anyhow::Result<TempDir> {
    _ = std::fs::create_dir_all(std::env::temp_dir());
    TempDir::with_prefix("stormproof-").context("cannot make a folder for the run")
}

#[cfg(test)]
mod tests {
    use super::run_folder;

    #[test]
    fn a_run_never_gets_the_data_of_another_with_the_same_process_id() {
        let left = run_folder().unwrap();
        std::fs::write(left.path().join("data"), "old").unwrap();
        assert_eq!(std::fs::read_dir(run_folder().unwrap().path()).unwrap().count(), 0);
        assert!(left.path().join("data").exists());
    }
}
