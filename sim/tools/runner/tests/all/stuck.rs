//! A sweep with a run that never ends. It exits, so the test starts this program again.

#![allow(clippy::disallowed_methods, reason = "the test starts a program and reads its files")]

use crate::fixture::{Folder, command, planted, registry};
use contract::cell::blueprint;
use contract::{Actor, Context, Halt, ProcessId};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

const FOLDER: &str = "STUCK_FOLDER";
const STUCK: &str = "title = 'stuck'\nnodes = { stuck = 1 }\nswarm.liveness = false\nexpect.oracles = ['idle']";

/// Never returns from its third start.
#[derive(Clone, Debug)]
struct Stuck;

impl Actor for Stuck {
    type Config = ();
    type Inbox = crate::fixture::TellerInbox;
    type Timer = ();

    fn boot((): &(), _: &mut Context<'_, Self>) -> Result<Self, Halt> {
        static STARTS: AtomicU32 = AtomicU32::new(0);
        while STARTS.fetch_add(1, Relaxed) >= 2 {
            std::thread::park();
        }
        Ok(Stuck)
    }

    fn on_message(&mut self, _: ProcessId, _: Self::Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

#[test]
fn a_handler_that_never_returns_ends_the_sweep_with_its_seed() {
    if let Ok(folder) = std::env::var(FOLDER) {
        let mut registry = registry();
        let build = |_: &contract::plan::Site<'_>| Ok(blueprint::<Stuck>(()));
        registry.roles.push(contract::plan::Role { name: "stuck", build, ..crate::fixture::UNRELATED });
        let out = format!("--out={folder}/out");
        let printed =
            command(&registry, &["sweep", &folder, "--seeds=1..5", "--all", "--jobs=1", "--run-limit=2s", &out]);
        panic!("the sweep has returned: {}", printed.err);
    }
    let folder = Folder::new("stuck");
    let earlier = folder.write("a.toml", &planted("T02", "caught_by = \"promise\""));
    let stuck = folder.write("b.toml", STUCK);
    let mut again = Command::new(std::env::current_exe().unwrap());
    let ended =
        again.args(["stuck::a_handler_that_never", "--nocapture"]).env(FOLDER, folder.path("")).output().unwrap();
    let said = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(ended.status.code(), Some(3), "{said}");
    assert!(said.contains(&format!("stuck: seed 3 of {stuck}\nreplay: stormproof replay ")), "{said}");
    assert!(said.contains(&format!("failed so far: {earlier}: ")), "{said}");
    assert_eq!(std::fs::read_to_string(folder.path("out/results.jsonl")).unwrap().lines().count(), 4);
}
