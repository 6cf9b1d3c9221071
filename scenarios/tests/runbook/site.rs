//! A cluster with every shipped service, and the operator's shell.

use super::clients::Clients;
use crate::program::{self, printed};
use crate::running::Running;
use host::disk_fill::SmallDisk;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

pub(super) const NODES: &str = "rcs-0 rcs-1 rcs-2 bookie-0 bookie-1 bookie-2 rls-0 rls-1 dss_store-0 dss_controller-0 \
    territory-0 territory-1 territory-2 manager-0 manager-1 egress-0 egress-1 stream-0 proxy-0 observer-0 \
    edge-0 primary-0 intake-0 boundary-0 purse-0 team-0 directory-0 pds-0 relay-0 mesh-0 audit-0 archive-0";

/// Small ledgers and frequent snapshots, so that logs are trimmed within a few writes.
const SETTINGS: &str = "[engines]\ndirectory = 'simulated'\npds = 'simulated'\n\
    [settings.rcs]\nsnapshot_entries = 100\n\
    [settings.rls]\nlogs = 3\nledger_records = 8\n\
    [settings.territory]\npublished = true\nsnapshot_entries = 12\n\
    [settings.dss_controller]\ngrace = '1s'\n\
    [settings.edge]\ndown = '0s'\ndrain_every = '100ms'\n";

/// Nothing takes longer unless it hangs, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Site {
    pub(super) clients: Clients,
    pub(super) running: Running,
    /// Dropped after the nodes that use them.
    pub(super) disks: Vec<SmallDisk>,
}

impl Site {
    /// Starts the nodes with `program`, or else with the one under test.
    pub(super) fn start(program: Option<&str>) -> Site {
        let running = Running::prepare("runbook", &Vec::from_iter(NODES.split(' ')), SETTINGS);
        let site = Site { clients: Clients::new(&running.folder.join("cluster.toml")), running, disks: Vec::new() };
        site.tool(program.unwrap_or(&program::path()), "cluster up");
        site
    }

    #[track_caller]
    pub(super) fn run(&self, line: &str) -> String {
        self.running.expect(line, 0, "")
    }

    #[track_caller]
    pub(super) fn refused(&self, line: &str, code: i32, reason: &str) {
        self.running.expect(line, code, reason);
    }

    /// Repeats a command until it ends with `code` and prints `text`.
    #[track_caller]
    pub(super) fn wait_for(&self, line: &str, code: i32, text: &str) -> String {
        eventually(line, || {
            let output = self.running.command(&Vec::from_iter(line.split(' '))).output().unwrap();
            let said = printed(&output);
            if output.status.code() == Some(code) && said.contains(text) { Ok(said) } else { Err(said) }
        })
    }

    #[track_caller]
    pub(super) fn tool(&self, program: &str, line: &str) {
        let output = Command::new(program).args(line.split(' ')).current_dir(&self.running.folder).output().unwrap();
        assert!(output.status.success(), "{program} {line}: {}", String::from_utf8_lossy(&output.stderr));
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.running.folder.join(name)
    }

    #[track_caller]
    pub(super) fn wait_until_dispensable(&self, nodes: &str) {
        self.run(&format!("cluster check {nodes} --wait --deadline {}", TIMEOUT.as_secs()));
    }

    pub(super) fn wipe(&self, node: &str) {
        self.run(&format!("cluster kill {node}"));
        std::fs::remove_dir_all(self.path("data").join(node)).unwrap();
    }

    pub(super) fn replace(&self, node: &str) {
        self.wipe(node);
        self.run(&format!("cluster replace {node}"));
    }

    /// The first LSN that a log still has.
    pub(super) fn first_lsn(&self, log: u32) -> u64 {
        let status: serde_json::Value = serde_json::from_str(&self.wait_for("log status --json", 0, "")).unwrap();
        status["logs"][log as usize]["first"].as_u64().unwrap_or(0)
    }
}

#[track_caller]
pub(super) fn eventually<T, E: std::fmt::Display>(what: &str, mut attempt: impl FnMut() -> Result<T, E>) -> T {
    let began = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(why) => assert!(began.elapsed() < TIMEOUT, "{what}: {why}"),
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}
