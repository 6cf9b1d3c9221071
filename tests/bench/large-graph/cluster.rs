//! A cluster on loopback, and what its processes cost according to `/proc`.

use crate::Result;
use std::fmt::Write;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

const NODES: &str =
    "rcs-0 rcs-1 rcs-2 bookie-0 bookie-1 bookie-2 rls-0 dss_store-0 dss_controller-0 territory-0 territory-1 manager-0";
const SETTINGS: &str = "[settings.rls]\nlogs = 2\n[settings.manager]\nterritories = 2\nsubgraphs = 4\n";
const TIMEOUT: Duration = Duration::from_secs(120);
/// Linux reports processor time in hundredths of a second.
const TICKS_PER_SECOND: f64 = 100.0;

/// The cost of a step, for the nodes and the command together.
#[derive(Clone, Copy, Default)]
pub struct Cost {
    pub wall_s: f64,
    pub processor_s: f64,
    /// The sum of each process's peak resident memory, less that of the empty cluster.
    pub mib: f64,
}

/// A row of `territory status` for a territory that is up.
struct Territory {
    epoch: u64,
    entry: u64,
    edges: u64,
}

pub struct Cluster {
    program: PathBuf,
    folder: PathBuf,
    empty_mib: f64,
    command_mib: f64,
    /// The processor time of nodes that were killed.
    killed_s: f64,
}

impl Cluster {
    pub fn start(program: &Path) -> Result<Cluster> {
        let folder = std::env::temp_dir().join(format!("stormproof-large-graph-{}", std::process::id()));
        fs::create_dir(&folder)?;
        let mut cluster = Cluster { program: program.into(), folder, empty_mib: 0.0, command_mib: 0.0, killed_s: 0.0 };
        // Below the range of outgoing connections, which could take a port while its node is down.
        let free = (24_000..25_000).filter(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
        let mut file = "name = \"large\"\ndata = \"data\"\n[nodes]\n".to_owned();
        for (node, port) in NODES.split(' ').zip(free) {
            writeln!(file, "{node} = \"127.0.0.1:{port}\"")?;
        }
        fs::write(cluster.path("cluster.toml"), file + SETTINGS)?;
        cluster.output("cluster up")?;
        cluster.run("query")?;
        cluster.empty_mib = cluster.over_nodes(peak_mib)?;
        Ok(cluster)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    pub fn cost(&mut self, step: impl FnOnce(&mut Cluster) -> Result<()>) -> Result<Cost> {
        let (began, before) = (Instant::now(), self.processor_s()?);
        self.command_mib = 0.0;
        step(self)?;
        let mib = self.over_nodes(peak_mib)? + self.command_mib - self.empty_mib;
        Ok(Cost { wall_s: began.elapsed().as_secs_f64(), processor_s: self.processor_s()? - before, mib })
    }

    /// Runs a `territory` command.
    pub fn run(&mut self, words: &str) -> Result<()> {
        let words = format!("territory {words} --deadline {}", TIMEOUT.as_secs());
        let errors = self.path("stderr");
        let mut child = self.command(&words).stdout(Stdio::null()).stderr(fs::File::create(&errors)?).spawn()?;
        loop {
            match child.try_wait()? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => return Err(format!("{words}: {status}: {}", fs::read_to_string(errors)?).into()),
                // A process that has just exited reports no memory.
                None => self.command_mib = self.command_mib.max(peak_mib(child.id()).unwrap_or(0.0)),
            }
            sleep(Duration::from_millis(10));
        }
    }

    /// Starts a `territory` command, and kills it once the graph has edges.
    pub fn interrupt(&mut self, words: &str) -> Result<()> {
        let mut child = self.command(&format!("territory {words}")).stdout(Stdio::null()).spawn()?;
        let waited = self.until(|it| it.edges > 0 || matches!(child.try_wait(), Ok(Some(_))));
        let peak = peak_mib(child.id());
        child.kill()?;
        child.wait()?;
        self.command_mib = peak.map_err(|_| format!("{words} ended before it could be interrupted"))?;
        waited.map(drop)
    }

    /// Kills and restarts all nodes. Waits for the log entry that decays the weights.
    pub fn crash(&mut self) -> Result<()> {
        let before = self.until(|it| it.edges > 0)?;
        self.killed_s += self.over_nodes(|pid| seconds(pid, OWN_TIME))?;
        self.output(&format!("cluster kill {NODES}"))?;
        self.output("cluster up")?;
        self.until(|it| it.edges > 0 && it.epoch > before.epoch && it.entry > before.entry).map(drop)
    }

    fn until(&self, mut holds: impl FnMut(&Territory) -> bool) -> Result<Territory> {
        let parse = |line: &str| {
            let cell = |column| line.split_whitespace().nth(column)?.parse().ok();
            let territory = Territory { epoch: cell(2)?, entry: cell(4)?, edges: cell(6)? };
            line.contains(" up ").then_some(territory)
        };
        let began = Instant::now();
        loop {
            let status = self.output("territory status")?;
            if let Some(found) = status.lines().filter_map(parse).find(&mut holds) {
                return Ok(found);
            }
            if began.elapsed() > TIMEOUT {
                return Err(format!("timed out: {status}").into());
            }
            sleep(Duration::from_millis(100));
        }
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(&self.program);
        // The variable would direct the commands at another cluster.
        command.args(words.split(' ')).current_dir(&self.folder).env_remove("STORMPROOF_CLUSTER");
        command
    }

    fn output(&self, words: &str) -> Result<String> {
        let output = self.command(words).output()?;
        if !output.status.success() {
            return Err(format!("{words}: {}", String::from_utf8_lossy(&output.stderr)).into());
        }
        Ok(String::from_utf8(output.stdout)?)
    }

    fn processor_s(&self) -> Result<f64> {
        Ok(self.over_nodes(|pid| seconds(pid, OWN_TIME))? + self.killed_s + seconds(std::process::id(), CHILD_TIME)?)
    }

    fn over_nodes(&self, figure: impl Fn(u32) -> Result<f64>) -> Result<f64> {
        let one = |node| figure(fs::read_to_string(self.path(&format!("data/{node}/lock")))?.trim().parse()?);
        NODES.split(' ').map(one).sum()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(why) = self.output("cluster down").and_then(|_| Ok(fs::remove_dir_all(&self.folder)?)) {
            eprintln!("{} is left behind: {why}", self.folder.display());
        }
    }
}

/// Where user and system time begin in `/proc/PID/stat`, counted from the field after the process's name.
const OWN_TIME: usize = 11;
const CHILD_TIME: usize = 13;

fn seconds(pid: u32, field: usize) -> Result<f64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(field).take(2).map(|ticks| Ok(ticks.parse::<f64>()? / TICKS_PER_SECOND)).sum()
}

fn peak_mib(pid: u32) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).ok_or("the process has exited")?;
    Ok(kib.trim_suffix("kB").trim().parse::<f64>()? / 1024.0)
}
