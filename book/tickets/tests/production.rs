//! The box office as a real service: it runs from its cluster file, and is built without the simulator.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, clippy::unwrap_used, reason = "it runs real processes")]

use client::{Client, Cluster};
use host::ReservedPort;
use std::path::Path;
use std::process::{Child, Command};
use stormproof_node::actor::{Duration, Retry};
use tickets::Buy;

/// The program with all nodes, which is killed when this is dropped.
struct Running(Child);

impl Running {
    fn start(file: &Path) -> Running {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tickets"));
        Running(command.args(["node", "--all", "--config"]).arg(file).env("RUST_LOG", "error").spawn().unwrap())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

async fn buy(file: &Path, seat: u64) -> bool {
    let office = Client::new(&Cluster::read(file).unwrap().role("office").unwrap());
    let (first, longest) = (Duration::from_millis(200), Duration::from_secs(1));
    office.ask(Buy { seat }, Retry { first, longest, deadline: Some(Duration::from_secs(120)) }).await.unwrap()
}

#[tokio::test]
async fn a_sold_seat_stays_sold_after_the_program_is_killed() {
    let (mut text, mut ports) = (include_str!("../cluster.toml").to_owned(), Vec::new());
    for address in include_str!("../cluster.toml").split('"').filter(|part| part.starts_with("127.0.0.1:")) {
        let port = ReservedPort::on_loopback().unwrap();
        text = text.replace(&format!("{address:?}"), &format!("\"{}\"", port.address()));
        ports.push(port);
    }
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tickets-{}", std::process::id()));
    let file = folder.join("cluster.toml");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(&file, text).unwrap();

    let running = Running::start(&file);
    assert!(buy(&file, 7).await);
    drop(running);
    let running = Running::start(&file);
    assert_eq!([buy(&file, 7).await, buy(&file, 8).await], [false, true]);
    drop(running);
    std::fs::remove_dir_all(folder).unwrap();
}

/// The framework's crates that Cargo builds for this package, with all its features.
fn built_from(edges: &str) -> Vec<String> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--frozen", "--all-features", "--prefix", "none", "--edges", edges, "-p", "stormproof-tickets"]);
    // With features unified over the workspace, Cargo lists every member.
    let tree = tree.env_remove("CARGO_RESOLVER_FEATURE_UNIFICATION").output().unwrap();
    assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
    let tree = String::from_utf8(tree.stdout).unwrap();
    tree.lines().filter_map(|line| line.strip_prefix("stormproof-")?.split(' ').next()).map(str::to_owned).collect()
}

#[test]
fn the_program_is_built_without_the_simulator() {
    let (program, tests) = (built_from("normal,build"), built_from("normal,build,dev"));
    assert!(program.iter().any(|name| name == "host"), "{program:?}");
    for name in ["kernel", "kit", "oracles", "runner", "scenario", "explain", "search"].map(str::to_owned) {
        assert!(!program.contains(&name), "the program depends on stormproof-{name}");
        assert!(tests.contains(&name), "the tests no longer use stormproof-{name}: correct this list");
    }
}
