//! What a sweep of executables says: whose fault a failure is, how servers exited, and whether old results still hold.

use super::tools::Project;
use runner::Exit;
use serde_json::json;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

const IDLE: &str = "exec sleep 999";

/// A server and a client in the shell. The client has the folder `app` as `/app`.
fn project(server: &str, client: &str) -> Project {
    let project = Project(tempfile::tempdir().unwrap());
    let scenario = format!(
        "title = 'two scripts'
        nodes = {{ server = 1 }}
        workload = [{{ name = 'client' }}]
        limits.restart = '10ms'
        swarm.liveness = false
        program.server = {{ path = '/bin/sh', args = ['-c', {}] }}
        program.client = {{ path = '/bin/sh', args = ['-c', {}], mounts.'/app' = 'app', strict = true }}",
        json!(server),
        json!(client)
    );
    fs::write(project.0.path().join("test.toml"), scenario).unwrap();
    fs::create_dir(project.0.path().join("app")).unwrap();
    project
}

#[test]
fn every_report_says_whose_fault_a_failure_is() {
    for (client, blame, headline, culprit, element) in [
        ("exit 1", "program", "PANICKED", "the program", "<failure type=\"panicked\""),
        ("exec mknod disk b 8 0", "simulator", "SIMULATOR GAP", "a gap", "<error type=\"simulator\""),
        ("exec head -c 17M /dev/zero >/dev/facts", "limit", "LIMIT REACHED", "a limit", "<error type=\"limit\""),
    ] {
        let project = project("", client);
        let read = |name: &str| fs::read_to_string(project.0.path().join(name)).unwrap();
        let files = "--out @/out --shrink-time 0 --junit @/junit.xml --github --github-summary @/job.md";
        let said = project.expect(Exit::Panicked, &format!("sweep @/test.toml --seeds 1..2 {files}"));
        assert!(said.starts_with(headline), "{said}");
        assert_eq!(said.to_lowercase().contains("panic"), blame == "program", "{said}");
        let annotation = said.lines().find(|line| line.starts_with("::error")).unwrap();
        for report in [annotation, &read("junit.xml"), &read("job.md")] {
            assert!(report.contains(&format!("blame: {culprit}")), "{report}");
        }
        assert!(read("junit.xml").contains(element));
        for file in ["out/results.jsonl", "out/summary.json", "out/index.html"] {
            assert!(read(file).contains(&format!(r#""blame":"{blame}""#)), "{file}");
        }
        let failure = fs::read_dir(project.0.path().join("out/failures")).unwrap().next().unwrap().unwrap().path();
        let page = fs::read_to_string(failure.join("report.html")).unwrap();
        assert!(page.contains(&format!(r#""culprit":"{culprit}"#)));
        assert_eq!(page.contains("no other run was tried"), blame != "program");
    }
}

#[test]
fn a_machine_without_the_programs_loader_exits_7() {
    let program = super::build("store", &["-Wl,--dynamic-linker=absent"]);
    let project = project(IDLE, "");
    let file = project.0.path().join("test.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("'/bin/sh'", &json!(program).to_string())).unwrap();
    for command in ["run @/test.toml", "shrink @/test.toml --seed 0", "sweep @/test.toml --seeds 0..1"] {
        assert!(project.expect(Exit::Infrastructure, command).contains("blame: this machine"));
    }
}

#[test]
fn the_run_limit_stops_a_program_that_computes_while_no_virtual_time_passes() {
    let project = project(IDLE, "while :; do i=$((i+1)); done");
    assert!(project.expect(Exit::NotConverged, "run @/test.toml --run-limit 100ms").contains("LIMIT REACHED"));
}

#[test]
fn each_distinct_error_exit_of_a_server_is_listed_once() {
    let server = "echo >>starts; case $(wc -l <starts) in
        1) echo order 17 is missing; exit 1;; 2) echo order 0xc4f is missing; exit 1;;
        3) printf 'negative balance\\n at a\\n at b\\n at c\\n'; exit 1;; 4) kill -KILL $$;; esac";
    let said = project(server, "exec sleep 5").expect(Exit::Passed, "sweep @/test.toml --seeds 1..3");
    let said = said.replace("\n    ", " | ");
    let prefix = "  2 of 2 runs had an error exit, the first with seed 1: server: ";
    let exits = Vec::from_iter(said.lines().filter_map(|line| line.strip_prefix(prefix)));
    assert_eq!(
        exits,
        ["exit code 1 | negative balance", "exit code 1 | order 17 is missing", "killed by signal 9"],
        "{said}"
    );
}

#[test]
fn a_sweep_is_not_resumed_after_a_change_of_anything_that_a_run_has_looked_at() {
    let check = |client: &str, changed: &str, change: &dyn Fn(&Path) -> std::io::Result<()>| {
        // The client ignores what it finds, so repeating a run would not show the change.
        let project = project("", &format!("{client}; true"));
        let app = project.0.path().join("app");
        fs::write(app.join("old"), "").and_then(|()| symlink("old", app.join("link"))).unwrap();
        let sweep = "sweep @/test.toml --seeds 1..2 --out @/results --resume";
        project.expect(Exit::Passed, sweep);
        project.expect(Exit::Passed, sweep);
        change(&app).unwrap();
        let said = project.expect(Exit::Usage, sweep);
        assert!(said.contains(&format!("/{changed} has changed since seed 1")), "{client}: {said}");
    };
    check("test -e /app/new", "new", &|app| fs::write(app.join("new"), ""));
    check(": /app/*.conf", "app", &|app| fs::write(app.join("new"), ""));
    check("test -e /app/old", "old", &|app| fs::remove_file(app.join("old")));
    check("test -s /app/old", "old", &|app| fs::write(app.join("old"), "longer"));
    check("test -x /app/old", "old", &|app| fs::set_permissions(app.join("old"), PermissionsExt::from_mode(0o755)));
    check("test -e /app/link", "link", &|app| {
        fs::remove_file(app.join("link")).and_then(|()| symlink("./old", app.join("link")))
    });
}

/// A server that aborts if a power loss has emptied its file.
fn unsynced_server() -> Project {
    let server = "echo up; if test -e f; then test -s f || kill -ABRT $$; else : >f; sync; echo x >f; fi; sleep 9";
    let project = project(server, "sleep 3");
    let file = project.0.path().join("test.toml");
    let fault = "\nswarm.safety = false\nfault = [{ kind = 'power_loss', at = '1s', lasts = '10ms' }]";
    fs::write(&file, fs::read_to_string(&file).unwrap() + fault).unwrap();
    project
}

#[test]
fn only_the_first_failure_of_a_signature_is_rerun_for_its_disk() {
    let said =
        unsynced_server().expect(Exit::Panicked, "sweep @/test.toml --seeds 1..99 --stop-after-failures 3 --json");
    assert!(said.contains(r#""disk_needs":{"unsynced-data (ext4, xfs, btrfs)":1},"disk_sample":1"#), "{said}");
}

#[test]
fn shown_output_says_where_a_rerun_begins() {
    if std::env::var_os("STORMPROOF_OUTPUT").is_some() {
        unsynced_server().expect(Exit::Panicked, "sweep @/test.toml --seeds 1..99 --stop-after-failures 1 --jobs 1");
        return;
    }
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    let output = child.args(["--nocapture", "shown_output_says"]).env("STORMPROOF_OUTPUT", "1").output().unwrap();
    let shown = String::from_utf8(output.stderr).unwrap();
    let (run, rerun) = shown.split_once("\n--- the run is repeated").unwrap_or_else(|| panic!("{shown}"));
    assert!(output.status.success() && [run, rerun].iter().all(|it| it.contains("server-0 | up")), "{shown}");
}

#[test]
fn memory_that_the_machine_refuses_is_not_the_fault_of_the_program() {
    const LIMITED: &str = "IS_LIMITED";
    // A limit holds for a whole process, so this test runs again in one of its own.
    if std::env::var_os(LIMITED).is_none() {
        let mut again = std::process::Command::new("sh");
        again.args(["-c", "ulimit -v 1500000 && exec \"$0\" memory_that_the_machine_refuses"]).env(LIMITED, "1");
        let output = again.arg(std::env::current_exe().unwrap()).output().unwrap();
        return assert!(output.status.success(), "{output:?}");
    }
    let greedy = "dd if=/dev/null of=/dev/null bs=1600M";
    for (setup, step) in [(greedy, "true"), ("true", greedy)] {
        let text =
            format!("program.web = {{ command = 'sleep 99', setup = '{setup}' }}\nprogram.client.step = '{step}'");
        Project::of(&text).says(Exit::Infrastructure, "run @/test.toml --seed 0", &["ulimit -v"]);
    }
}
