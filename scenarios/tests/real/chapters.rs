//! Follows the operators' chapters of the book.

#![cfg(all(feature = "examples", target_os = "linux"))]

use crate::atproto::World;
use crate::program::{PROGRAM, root, scratch};
use crate::reader::Reader;
use std::collections::BTreeSet;
use std::fs;
use tempfile::TempDir;

/// The pages of each example. They share a folder, in this order.
const EXAMPLES: [(&str, &[&str]); 8] = [
    (
        "cluster",
        &["cluster", "routing", "log", "snapshots", "edge", "monitor", "clients", "replace", "backup", "repair"],
    ),
    ("secure", &["secure"]),
    ("real-runs", &["real-runs"]),
    ("graph", &["graph", "edge-lists"]),
    ("gateway", &["gateway", "gateway-reference"]),
    ("workspace", &["workspace", "workspace-format"]),
    ("relay", &["relay", "relay-reference", "audit", "archive"]),
    ("rest", &["install", "deploy", "engines", "etcd", "event-sourcing", "input", "oracles"]),
];

/// A folder with the example files. Its nodes are stopped in the end.
struct Trial {
    reader: Reader,
    pages: &'static [&'static str],
    /// What the pages say, and what stands for it here.
    replacements: Vec<(String, String)>,
    folder: TempDir,
}

impl Trial {
    fn new(example: &str) -> Trial {
        let index = EXAMPLES.iter().position(|(name, _)| *name == example).unwrap();
        let folder = scratch(example);
        let mut reader = Reader::new(root(), folder.path(), &[("stormproof", PROGRAM.as_ref())]);
        // The example files share their ports, so each trial gets a loopback address of its own.
        let [low, high, ..] = std::process::id().to_le_bytes();
        let address = format!("127.{}.{high}.{low}", index + 1);
        reader.run_line(&format!("stormproof examples && sed -i s/127.0.0.1/{address}/ deploy/*.toml")).unwrap();
        let replacements = ["127.0.0.1:7", "127.0.0.1:9"].map(|it| (it.to_owned(), it.replace("127.0.0.1", &address)));
        Trial { reader, pages: EXAMPLES[index].1, replacements: replacements.into(), folder }
    }

    fn replace(mut self, shown: &str, actual: &str) -> Trial {
        self.replacements.push((shown.to_owned(), actual.to_owned()));
        self
    }

    fn follow(mut self) {
        let mut errors = Vec::new();
        for page in self.pages {
            let text = fs::read_to_string(root().join(format!("book/src/systems/{page}.md"))).unwrap();
            let text = self.replacements.iter().fold(text, |text, (shown, actual)| text.replace(shown, actual));
            errors.extend(self.reader.follow_text(&text).err().map(|error| format!("{page}.md:\n{error}")));
        }
        assert!(errors.is_empty(), "{}", errors.join("\n"));
    }
}

impl Drop for Trial {
    fn drop(&mut self) {
        let _ = self.reader.run_line("stormproof cluster down");
    }
}

#[test]
fn every_chapter_is_followed() {
    let followed = BTreeSet::from_iter(EXAMPLES.iter().flat_map(|(_, pages)| *pages).map(|page| format!("{page}.md")));
    let names = fs::read_dir(root().join("book/src/systems")).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(followed, BTreeSet::from_iter(names.map(|name| name.into_string().unwrap())));
}

#[test]
fn the_example_cluster_works_as_shown() {
    if !skip::lacks("curl") && !skip::lacks("jq") {
        Trial::new("cluster").replace("/etc/stormproof/", "./").replace("./make-report.sh", "true").follow();
    }
}

#[test]
fn a_secure_cluster_works_as_shown() {
    Trial::new("secure").follow();
}

#[test]
fn real_runs_and_recordings_work_as_shown() {
    Trial::new("real-runs").follow();
}

#[test]
fn the_graph_works_as_shown() {
    Trial::new("graph").follow();
}

#[test]
fn the_gateway_works_as_shown() {
    // This tool only asks whether the gateway is there, so that nothing leaves the machine.
    let tool = "curl --silent --retry 60 --retry-delay 1 --retry-connrefused \"${OPENAI_BASE_URL%/openai/v1}\"";
    if !skip::lacks("curl") {
        Trial::new("gateway").replace("your-tool", tool).follow();
    }
}

#[test]
fn the_workspace_works_as_shown() {
    Trial::new("workspace").follow();
}

#[test]
fn the_relay_its_audit_and_its_archive_work_as_shown() {
    let world = World::begin(false);
    let server = world.server.trim_prefix("http://");
    let trial = Trial::new("relay");
    fs::write(trial.folder.path().join("stream.bin"), &world.capture).unwrap();
    trial.replace("http://localhost:2582", &world.directory).replace("localhost:2583", server).follow();
}

#[test]
fn the_other_chapters_work_as_shown() {
    Trial::new("rest").follow();
}
