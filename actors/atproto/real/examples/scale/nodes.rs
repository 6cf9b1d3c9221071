//! The processes under test.

use crate::SURPRISE;
use client::{Client, Cluster};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

pub const RELAY: &str = "relay-0";
pub const ARCHIVE: &str = "archive-0";
pub const GATEWAY: &str = "pds-0";
pub const FRONT: &str = "front";
pub const ALL: [&str; 5] = ["directory-0", GATEWAY, RELAY, ARCHIVE, FRONT];

/// Dropping it kills the processes and deletes their data.
pub struct Nodes {
    program: PathBuf,
    folder: PathBuf,
    pub front: String,
    running: BTreeMap<&'static str, Child>,
    /// The most anonymous memory that each process was seen with, in MiB. Unlike the page cache, it cannot be reclaimed.
    pub heap: BTreeMap<&'static str, f64>,
}

impl Nodes {
    pub fn new(program: &Path, directory: &str, workers: usize) -> Nodes {
        let folder = std::env::temp_dir().join(format!("stormproof-scale-{}", std::process::id()));
        fs::create_dir(&folder).expect(SURPRISE);
        // Below the ephemeral ports, so that no connection takes one while its node is down.
        let addresses = (7_830..8_000).map(|port| format!("127.0.0.1:{port}"));
        let mut free = addresses.filter(|address| TcpListener::bind(address).is_ok());
        let lines = ALL
            .iter()
            .filter(|name| **name != FRONT)
            .map(|name| format!("{name} = {:?}", free.next().expect(SURPRISE)));
        let nodes = lines.collect::<Vec<_>>().join("\n");
        let text = format!(
            "name = \"scale\"\ndata = \"data\"\n[nodes]\n{nodes}\n\
            [engines]\ndirectory = \"{directory}\"\npds = \"sockets://everywhere\"\n\
            [settings.relay]\nworkers = {workers}\nserver_accounts = 100000000\n\
            per_second = 1000000\nper_hour = 1000000000\nper_day = 1000000000\n"
        );
        fs::write(folder.join("cluster.toml"), text).expect(SURPRISE);
        let front = free.next().expect(SURPRISE);
        Nodes { program: program.to_owned(), folder, front, running: BTreeMap::new(), heap: BTreeMap::new() }
    }

    pub fn client(&self, role: &str) -> Client {
        Client::new(&Cluster::read(self.folder.join("cluster.toml")).expect(SURPRISE).role(role).expect(SURPRISE))
    }

    pub fn disk(&self, name: &str) -> PathBuf {
        self.folder.join("data").join(name).join("disk")
    }

    pub fn start(&mut self, name: &'static str) {
        let mut command = Command::new(&self.program);
        match name {
            FRONT => command.args(["atproto", "relay", "--listen", &self.front, "--cluster"]),
            _ => command.args(["node", "--node", name, "--config"]),
        };
        let log = File::options().create(true).append(true).open(self.folder.join(name)).expect(SURPRISE);
        command
            .arg(self.folder.join("cluster.toml"))
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect(SURPRISE))
            .stderr(log);
        self.running.insert(name, command.spawn().expect(SURPRISE));
    }

    /// Sends SIGKILL.
    pub fn kill(&mut self, name: &str) {
        if let Some(mut child) = self.running.remove(name) {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }

    pub fn sample_heap(&mut self) {
        for (name, child) in &self.running {
            let status = fs::read_to_string(format!("/proc/{}/status", child.id())).expect(SURPRISE);
            let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.split_whitespace().next());
            let kib: f64 = kib.unwrap_or_else(|| panic!("{name} has exited")).parse().expect(SURPRISE);
            let peak = self.heap.entry(name).or_default();
            *peak = peak.max(kib / 1_024.0);
        }
    }

    pub fn processor_seconds(&self) -> BTreeMap<&'static str, f64> {
        self.running.iter().map(|(name, child)| (*name, processor_seconds(child.id()))).collect()
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for name in ALL {
            self.kill(name);
            if std::thread::panicking() {
                let log = fs::read_to_string(self.folder.join(name)).unwrap_or_default();
                log.lines().skip(log.lines().count().saturating_sub(10)).for_each(|line| eprintln!("{name}: {line}"));
            }
        }
        let _ = fs::remove_dir_all(&self.folder);
    }
}

pub fn processor_seconds(process: u32) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).expect(SURPRISE);
    let user_and_system = stat.rsplit(')').next().expect(SURPRISE).split_whitespace().skip(11).take(2);
    user_and_system.map(|ticks| ticks.parse::<f64>().expect(SURPRISE) / 100.0).sum()
}
