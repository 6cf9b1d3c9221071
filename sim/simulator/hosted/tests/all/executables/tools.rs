//! The commands of the simulator, on a small store and its client.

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

/// A folder with a copy of the store, and the scenario `test.toml`.
pub(super) struct Project(pub TempDir);

impl Project {
    fn new(mode: &str, faults: &[&str]) -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        let faults = Vec::from_iter(faults.iter().map(|kind| format!("{{ kind = '{kind}' }}"))).join(", ");
        let text = format!(
            "title = 'a store'
            nodes = {{ store = 1 }}
            limits = {{ requests = 8, safety = '1s' }}
            workload = [{{ name = 'client' }}]
            fault = [{faults}]
            program.store = {{ path = './store', args = ['{mode}'] }}
            program.client = {{ path = {}, args = ['client'] }}
            expect.oracles = ['durability', 'convergence']",
            json!(*STORE)
        );
        fs::write(project.0.path().join("test.toml"), text).unwrap();
        fs::copy(&*STORE, project.0.path().join("store")).unwrap();
        project
    }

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

    /// Requires the exit code, and these phrases in the output.
    #[track_caller]
    pub fn says(&self, exit: Exit, line: &str, phrases: &[&str]) {
        let said = self.expect(exit, line);
        for phrase in phrases {
            assert!(said.contains(phrase), "{phrase:?} is not in: {said}");
        }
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
fn a_store_that_syncs_survives_faults_and_repeats_on_any_number_of_jobs() {
    let project = Project::new("sync", &["process_crash", "power_loss", "disk_full", "partition"]);
    let results = [1, 4].map(|jobs| {
        project.expect(Exit::Passed, &format!("sweep @/test.toml --seeds 0..24 --jobs {jobs} --out @/{jobs}"));
        fs::read_to_string(project.0.path().join(format!("{jobs}/results.jsonl"))).unwrap()
    });
    assert_eq!(results[0], results[1]);
}

#[test]
fn a_missing_sync_is_found_shrunk_and_explained_and_a_replay_names_a_changed_file() {
    let project = Project::new("lazy", &["power_loss"]);
    let found = project.expect(Exit::Violated, "sweep @/test.toml --seeds 0..8");
    assert!(found.contains("needs: an unsynced creation, rename or removal is lost"), "{found}");
    let token = found.split_whitespace().find(|word| word.starts_with("SP3:")).unwrap();
    project.expect(Exit::Passed, &format!("shrink {token} --effort 0 --out @/small.toml"));
    assert!(project.expect(Exit::Violated, "replay @/small.toml").contains("it still fails the same way"));
    let story = project.expect(Exit::Violated, "explain @/small.toml --out @/page.html");
    for expected in ["rename /new -> /log", "warning: there is no log", "store.c:"] {
        assert!(story.contains(expected), "{expected}: {story}");
    }
    assert!(
        fs::read_to_string(project.0.path().join("small.toml")).unwrap().contains("possible on ext4, xfs and btrfs")
    );
    assert!(!project.expect(Exit::Violated, &format!("replay {token}")).contains("has changed"));
    fs::File::options().append(true).open(project.0.path().join("store")).unwrap().write_all(b"!").unwrap();
    let replay = project.expect(Exit::Violated, &format!("replay {token}"));
    assert!(replay.contains("/opt/store/store has changed") && !replay.contains("libc"), "{replay}");
}

#[test]
fn crash_points_find_the_missing_sync_without_any_fault_in_the_file() {
    Project::new("lazy", &[]).expect(Exit::Violated, "crash-points @/test.toml --second 0 --variants 1");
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
fn only_a_shrunk_scenario_finds_its_executable_in_a_folder_above() {
    let project = Project::new("sync", &[]);
    let text = fs::read_to_string(project.0.path().join("test.toml")).unwrap();
    let below = project.0.path().join("below");
    fs::create_dir(&below).unwrap();
    fs::write(below.join("plain.toml"), &text).unwrap();
    fs::write(below.join("shrunk.toml"), text + "\nseed = 1\nexpect.signature = 'durability/L1: lost'").unwrap();
    assert!(project.expect(Exit::Usage, "check @/below/plain.toml").contains("there is no executable"));
    project.expect(Exit::Passed, "check @/below/shrunk.toml");
}

#[test]
fn a_sweep_is_not_resumed_with_another_executable() {
    let project = Project::new("sync", &[]);
    let sweep = "sweep @/test.toml --seeds 0..2 --out @/results";
    project.expect(Exit::Passed, sweep);
    project.expect(Exit::Passed, &format!("{sweep} --resume"));
    fs::File::options().append(true).open(project.0.path().join("store")).unwrap().write_all(b"!").unwrap();
    project.expect(Exit::Usage, &format!("{sweep} --resume"));
}

#[test]
fn a_sweep_is_not_resumed_after_a_change_of_a_mounted_file_that_any_seed_has_read() {
    let project = script("read step </dev/steps; case $step in *3*) . /app/rare.sh;; esac");
    let write = |name: &str, text: &str| fs::write(project.0.path().join(name), text).unwrap();
    let scenario = "title = 'mounted'
        nodes = { server = 1 }
        workload = [{ name = 'client' }]
        program.server = { path = '/bin/sleep', args = ['999'] }
        program.client = { path = '/bin/sh', args = ['/app/main.sh'], mounts.'/app' = '.', draws.n = 4 }";
    write("test.toml", scenario);
    write("rare.sh", "true");
    let sweep = "sweep @/test.toml --seeds 0..8 --recheck 0 --out @/results --resume";
    project.expect(Exit::Passed, sweep);
    write("unread.sh", "true");
    project.expect(Exit::Passed, sweep);
    write("rare.sh", "exit");
    let said = project.expect(Exit::Usage, sweep);
    assert!(said.contains("rare.sh has changed") && !said.contains("seed 0 "), "{said}");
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

#[test]
fn a_stored_file_with_a_fallback_runs_that_only_without_its_script() {
    let project = script("kill -SEGV $$\n");
    let text = fs::read_to_string(project.0.path().join("test.toml")).unwrap();
    let text = text.replace(".from = 'main.sh'", " = { from = 'main.sh', fallback = 'kill -ABRT $$' }");
    let project = project.with("stored.toml", &text);
    project.says(Exit::Panicked, "run @/stored.toml", &["segmentation fault"]);
    fs::remove_file(project.0.path().join("main.sh")).unwrap();
    project.says(Exit::Panicked, "run @/stored.toml", &["main.sh` is missing, so its `fallback` copy is used"]);
}

#[test]
fn a_sweep_warns_of_a_server_that_cannot_start_and_of_facts_that_nothing_checks() {
    for (text, warning) in [
        ("echo no config; exit 3", "server-0 failed before any fault, with exit code 3; its last output: no config"),
        (r#"echo '{"kind": "history.invoke", "id": 1, "action": "sum", "input": 1}' >/dev/facts"#, "add \"counter\""),
        (r#"echo '{"kind": "history.invoke", "id": 1, "action": "get", "input": 1}' >/dev/facts"#, "call it \"read\""),
    ] {
        let said = script(&format!("{text}; sleep 999")).expect(Exit::Vacuous, "sweep @/test.toml --seeds 0..2");
        assert!(said.contains(warning), "{said}");
    }
}

#[test]
fn no_fault_hides_a_server_that_cannot_start() {
    let sweep = |text: &str, at: &str| {
        let project = script(text);
        let mut file = fs::File::options().append(true).open(project.0.path().join("test.toml")).unwrap();
        writeln!(file, "\nlimits.restart = '50ms'\nswarm.faults = false").unwrap();
        writeln!(file, "fault = [{{ kind = 'process_crash', scope = 'all', at = '{at}', lasts = '10ms' }}]").unwrap();
        project.expect(Exit::Vacuous, "sweep @/test.toml --seeds 0..1")
    };
    let said = sweep("exit 3", "20ms");
    assert!(said.contains("server-0 failed before any fault, with exit code 3"), "{said}");
    let said = sweep("sleep 0.05; exit 3", "1ms");
    assert!(said.contains("server-0 kept failing until the run ended, with exit code 3"), "{said}");
    let said = sweep("sleep 0.05; for n in 1 2 3; do mkdir $n && exit 3; done; sleep 999", "1ms");
    assert!(!said.contains("warning") && said.contains("had an error exit"), "{said}");
}

#[test]
fn shrink_keeps_another_failure_that_it_meets() {
    let project = Project::of(
        r#"limits = { requests = 2, liveness = '1ms' }
        program.idle.command = 'true'
        program.client.step = 'echo >>/done'
        program.client.finally = 'test $(wc -l </done) = 2 && echo Error: both >&2 || echo Error: one >&2; false'"#,
    );
    let said = project.expect(Exit::Passed, "shrink @/test.toml --seed 0 --effort 0 --time 10m --out @/small.toml");
    let line = said.lines().find(|line| line.contains("met another failure") && line.contains("Error: one"));
    let (_, other) = line.and_then(|line| line.split_once("`: see ")).expect(&said);
    project.says(Exit::Violated, &format!("replay {other}"), &["Error: one", "it still fails the same way"]);
    project.says(Exit::Violated, "replay @/small.toml", &["Error: both", "it still fails the same way"]);
    fs::write(other, "# Edited.").unwrap();
    let again = "shrink @/test.toml --seed 0 --effort 0 --time 10m --out @/small.toml";
    project.says(Exit::Passed, again, &[&format!("it was not saved, because {other} exists")]);
    assert_eq!(fs::read_to_string(other).unwrap(), "# Edited.");
}
