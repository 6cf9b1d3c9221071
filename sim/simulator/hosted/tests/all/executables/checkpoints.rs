//! Runs that share a beginning run it once, and are still the same runs.

use super::linux::client;
use scenario::Scenario;
use serde_json::json;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;
use tempfile::TempDir;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::build("checkpoints", &[]));

struct Fixture {
    folder: TempDir,
    registry: scenario::Registry,
    scenario: Scenario,
}

impl Fixture {
    fn new(memory: &str) -> Fixture {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("version"), "a").unwrap();
        let sim = client(&PROGRAM, &[memory]).with(&format!("program.test.mounts.'/data' = {}", json!(folder.path())));
        let registry = sim.registry();
        let mut scenario = Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap_or_else(|it| panic!("{it}"));
        scenario.limits.requests = 3;
        scenario.swarm.liveness = false;
        Fixture { folder, registry, scenario }
    }

    /// The fingerprint of a run in which each sync takes this long, and what its program said.
    fn run(&self, scenario: &Scenario, sync_millis: u64) -> (u64, Vec<String>) {
        let mut scenario = scenario.clone();
        scenario.hardware.disk.sync = kernel::Span::exactly(Duration::from_millis(sync_millis));
        let ended = scenario::run::conclude(
            scenario.checked_engine(&self.registry, &scenario.draw(1, 16, false).unwrap()).recording(),
        )
        .ended();
        let said = Vec::from_iter(ended.history.iter().filter_map(|seen| seen.mark.text("what").map(str::to_owned)));
        assert_eq!(said.len(), 3, "{:?}", ended.end);
        (ended.world.fingerprint(), said)
    }
}

#[test]
fn a_run_that_departs_from_an_earlier_one_does_not_start_its_program_again() {
    let fixture = Fixture::new("private");
    let resuming = fixture.scenario.with_checkpoints();
    let (_, first) = fixture.run(&resuming, 1);
    // This run departs where the next one will, and leaves a checkpoint there.
    fixture.run(&resuming, 3);
    // Only a program that starts again sees this.
    OpenOptions::new().write(true).open(fixture.folder.path().join("version")).unwrap().write_all(b"b").unwrap();
    let (_, resumed) = fixture.run(&resuming, 2);
    let (_, restarted) = fixture.run(&fixture.scenario, 2);
    assert_ne!(resumed, first);
    assert!(resumed[0].starts_with('a') && restarted[0].starts_with('b'), "{resumed:?} {restarted:?}");
}

#[test]
fn checkpoints_change_no_run_whatever_memory_and_clocks_it_uses() {
    for memory in ["private", "shared", "wiped"] {
        let fixture = Fixture::new(memory);
        let plain = [1, 2].map(|sync_millis| fixture.run(&fixture.scenario, sync_millis));
        assert_ne!(plain[0], plain[1]);
        let resuming = fixture.scenario.with_checkpoints();
        for nth in [0, 1, 0] {
            assert_eq!(fixture.run(&resuming, 1 + nth as u64), plain[nth], "{memory}");
        }
    }
}
