//! The command line in this process, and executables beside Rust functions.

use crate::harness::{said, say};
use facade::hosted::Sim;
use runner::{Console, Exit, Registry};
use serde_json::json;
use std::fs;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::sync::LazyLock;
use tempfile::TempDir;

static STORE: LazyLock<PathBuf> = LazyLock::new(|| super::build("store", &[]));

/// A folder with the scenario `test.toml`.
pub(super) struct Project(pub TempDir);

impl Project {
    /// A folder that has only this scenario.
    pub fn of(scenario: &str) -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        fs::write(project.0.path().join("test.toml"), scenario).unwrap();
        project
    }

    /// Adds a file, and its folder.
    pub fn with(self, path: &str, text: &str) -> Project {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        self
    }

    /// Returns all output. `@` stands for the folder.
    #[track_caller]
    pub fn expect(&self, exit: Exit, line: &str) -> String {
        let args = ["stormproof"].into_iter().chain(line.split(' '));
        let args = args.map(|word| word.replace('@', self.0.path().to_str().unwrap()).into());
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let mut console = Console { out: &mut out, err: &mut err, colour: false, live: false };
        let found = runner::cli::execute(
            &Registry::of(vec![hosted::executable()], []),
            None,
            Vec::<std::ffi::OsString>::from_iter(args),
            &mut console,
        );
        let output = String::from_utf8([out, err].concat()).unwrap();
        assert_eq!(found, exit, "{output}");
        output
    }
}

#[test]
fn a_function_reaches_an_executable() {
    let sim =
        Sim::new().executable("store", 1, STORE.to_str().unwrap()).args("store", ["sync"]).clients("user", 1, || {
            std::thread::sleep(std::time::Duration::from_secs(1));
            let mut connection = std::net::TcpStream::connect("store:7000").unwrap();
            let mut reply = [0; 5];
            connection.write_all(&9_u32.to_ne_bytes()).and_then(|()| connection.read_exact(&mut reply)).unwrap();
            say(reply);
        });
    assert_eq!(said(&sim, 0), ["[1, 0, 0, 0, 9]"]);
}

#[test]
fn an_upgrade_stops_a_node_with_sigterm_and_starts_the_other_executable_on_its_disk() {
    let script = r#"say() { echo "{\"kind\": \"test.said\", \"what\": \"$1\"}" >/dev/facts; }
        trap 'say stops; exit' TERM; echo $0 >>/starts; say "$(echo $(cat /starts))"; sleep 99 & wait"#;
    let text = format!(
        "program.shell = {{ path = '/bin/sh', other_path = '/bin/bash', args = ['-c', {}] }}
        fault = [{{ kind = 'version_skew', at = '1s', lasts = '3s' }}]
        swarm = {{ safety = false }}",
        json!(script)
    );
    let sim = Sim::new().nodes(1, contract::plan::Role { name: "shell", ..hosted::executable() }).with(&text);
    let said = said(&sim.clients("user", 1, || std::thread::sleep(std::time::Duration::from_secs(8))), 0);
    let said = said.join(", ").replace("/usr", "").replace("/bin/", "");
    assert_eq!(said, "sh, stops, sh bash, stops, sh bash sh");
}

#[test]
fn an_upgrade_that_stays_reaches_all_its_targets_and_is_never_rolled_back() {
    let script = r#"echo "{\"kind\": \"test.said\", \"what\": \"${0##*/}\"}" >/dev/facts; exec sleep 99"#;
    let text = format!(
        "program.shell = {{ other_path = '/bin/bash', args = ['-c', {}] }}
        fault = [{{ kind = 'version_skew', variant = 'stays', at = '1s', lasts = '1s' }}]
        limits.safety = '4s'
        swarm = {{ safety = false }}",
        json!(script)
    );
    let sim = Sim::new().executable("shell", 2, "/bin/sh").with(&text);
    let said = said(&sim.clients("user", 1, || std::thread::sleep(std::time::Duration::from_secs(30))), 0);
    assert_eq!(said, ["sh", "sh", "bash", "bash"]);
}

#[test]
fn the_time_of_executables_is_counted_for_the_run_limit() {
    let children = scenario::ChildTime::of_this_thread();
    let before = children.get();
    script("i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; sleep 999").expect(Exit::Vacuous, "run @/test.toml");
    assert!(children.get() > before + std::time::Duration::from_millis(20));
}

/// A server in the shell, and a client that only waits.
fn script(text: &str) -> Project {
    let project = Project(tempfile::tempdir().unwrap());
    let scenario = "title = 'a script'
        nodes = { server = 1 }
        workload = [{ name = 'client' }]
        program.server = { path = '/bin/sh', args = ['main.sh'], files.'main.sh'.from = 'main.sh' }
        program.client = { path = '/bin/sleep', args = ['1'] }
        expect.oracles = ['linearizability']";
    fs::write(project.0.path().join("test.toml"), scenario).unwrap();
    fs::write(project.0.path().join("main.sh"), text).unwrap();
    project
}
