//! The processes under test.

use crate::usage::{SURPRISE, memory_kib, processor_seconds};
use client::{Client, Cluster};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

pub const RELAY: &str = "relay-0";
pub const ARCHIVE: &str = "archive-0";
pub const AUDIT: &str = "audit-0";
pub const GATEWAY: &str = "pds-0";
pub const FRONT: &str = "front";
pub const ALL: [&str; 5] = ["directory-0", GATEWAY, RELAY, ARCHIVE, FRONT];

/// Dropping it kills the processes and deletes their data.
pub struct Nodes {
    program: PathBuf,
    folder: tempfile::TempDir,
    pub front: String,
    running: BTreeMap<&'static str, Child>,
    /// The most anonymous memory that each process was seen with, in MiB. Unlike the page cache, it cannot be reclaimed.
    pub heap: BTreeMap<&'static str, f64>,
}

impl Nodes {
    pub fn new(program: &Path, directory: &str, workers: usize) -> Nodes {
        let tables = format!(
            "[engines]\ndirectory = \"{directory}\"\npds = \"sockets://everywhere\"\n\
            [settings.relay]\nworkers = {workers}\nserver_accounts = 100000000\n\
            per_second = 1000000\nper_hour = 1000000000\nper_day = 1000000000\n"
        );
        Nodes::with(program, &ALL, &tables)
    }

    /// A cluster that audits the relay at this address.
    pub fn for_audit(program: &Path, relay: &str) -> Nodes {
        Nodes::with(
            program,
            &["directory-0", GATEWAY, RELAY, "mesh-0", AUDIT],
            &format!("[engines]\nrelay = {relay:?}\n"),
        )
    }

    fn with(program: &Path, names: &[&str], tables: &str) -> Nodes {
        let folder = tempfile::tempdir().expect(SURPRISE);
        // Below the ephemeral ports, so that no connection takes one while its node is down.
        let addresses = (7_830..8_000).map(|port| format!("127.0.0.1:{port}"));
        let mut free = addresses.filter(|address| TcpListener::bind(address).is_ok());
        let lines = names
            .iter()
            .filter(|name| **name != FRONT)
            .map(|name| format!("{name} = {:?}", free.next().expect(SURPRISE)));
        let nodes = lines.collect::<Vec<_>>().join("\n");
        let text = format!("name = \"scale\"\ndata = \"data\"\n[nodes]\n{nodes}\n{tables}");
        fs::write(folder.path().join("cluster.toml"), text).expect(SURPRISE);
        let front = free.next().expect(SURPRISE);
        Nodes { program: program.to_owned(), folder, front, running: BTreeMap::new(), heap: BTreeMap::new() }
    }

    pub fn client(&self, role: &str) -> Client {
        Client::new(
            &Cluster::read(self.folder.path().join("cluster.toml")).expect(SURPRISE).role(role).expect(SURPRISE),
        )
    }

    pub fn disk(&self, name: &str) -> PathBuf {
        self.folder.path().join("data").join(name).join("disk")
    }

    pub fn start(&mut self, name: &'static str) {
        let mut command = Command::new(&self.program);
        match name {
            FRONT => command.args(["atproto", "relay", "--listen", &self.front, "--cluster"]),
            _ => command.args(["node", "--node", name, "--config"]),
        };
        let log = File::options().create(true).append(true).open(self.folder.path().join(name)).expect(SURPRISE);
        command
            .arg(self.folder.path().join("cluster.toml"))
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
            let peak = self.heap.entry(name).or_default();
            *peak = peak.max(memory_kib(child.id(), "RssAnon:") / 1_024.0);
        }
    }

    pub fn processor_seconds(&self) -> BTreeMap<&'static str, f64> {
        self.running.iter().map(|(name, child)| (*name, processor_seconds(child.id()))).collect()
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for name in ALL.into_iter().chain([AUDIT]) {
            self.kill(name);
            if std::thread::panicking() {
                let log = fs::read_to_string(self.folder.path().join(name)).unwrap_or_default();
                for line in log.lines().skip(log.lines().count().saturating_sub(10)) {
                    eprintln!("{name}: {line}");
                }
            }
        }
    }
}
