//! Set-up commands, faults that wait for the first success, and the reports of servers that do not serve.

use super::tools::Project;
use runner::Exit;
use serde_json::json;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

const RUN: &str = "run @/test.toml";
const FOREVER: &str = "exec sleep 999";
const SUCCEED: &str = r#"echo '{"kind": "history.invoke", "id": 1, "action": "ask", "input": null}
    {"kind": "history.complete", "id": 1, "outcome": "ok", "output": null}' >/dev/facts"#;

/// A server and a client in the shell.
fn project(server: &str, client: &str, more: &str) -> Project {
    Project::of(&format!(
        "title = 'two scripts'
        nodes.server = 1
        workload = [{{ name = 'client' }}]
        swarm = {{ safety = false, liveness = false }}
        expect.oracles = ['convergence']
        program.server.path = '/bin/sh'
        program.server.args = ['-c', {}]
        program.client.path = '/bin/sh'
        program.client.args = ['-c', {}]
        {more}",
        json!(server),
        json!(client)
    ))
}

#[track_caller]
fn assert_says(said: &str, expected: &str) {
    assert!(said.contains(expected), "{said}");
}

#[test]
fn every_seed_starts_from_the_same_durable_result_of_the_set_up() {
    let more = "program.server.files.gone = ''
        program.server.setup = 'echo {{node.name}} $(od -An -N8 -tx8 /dev/urandom) >id; chmod 600 id; rm gone'
        fault = [{ kind = 'power_loss', at = '1s', lasts = '10ms' }]";
    let project = project("sleep 5; test -e gone || echo $(stat -c %a id; cat id); exec sleep 999", FOREVER, more);
    let [first, second] = [1, 2].map(|seed| {
        let said = project.expect(Exit::NotConverged, &format!("{RUN} --seed {seed}"));
        said.split_once("| 600 server-0 ").unwrap_or_else(|| panic!("{said}")).1[..16].to_owned()
    });
    assert_eq!(first, second);
}

#[test]
fn a_seed_does_not_see_what_an_earlier_one_wrote() {
    let project =
        project("", "test $(cat state) = new && echo used >state", "program.client.setup = 'echo new >state'");
    project.expect(Exit::Passed, "sweep @/test.toml --seeds 0..3 --jobs 2");
}

#[test]
#[allow(clippy::disallowed_methods, reason = "it damages a real file")]
fn a_later_command_takes_the_set_up_from_the_cache_unless_an_input_has_changed() {
    const CACHE: &str = "XDG_CACHE_HOME";
    // The variable holds for a whole process, so this test runs again in one of its own.
    let Some(cache) = std::env::var_os(CACHE).filter(|_| std::env::var_os("IS_ALONE").is_some()) else {
        let (cache, mut again) = (tempfile::tempdir().unwrap(), Command::new(std::env::current_exe().unwrap()));
        again.arg("takes_the_set_up_from_the_cache").env("IS_ALONE", "1").env(CACHE, cache.path());
        let output = again.output().unwrap();
        return assert!(output.status.success(), "{output:?}");
    };
    let more = "project = '.'\nprogram.server.setup = 'echo $(cat a; test ! -e b || cat b; ls c) >made'";
    let project = project("cat made; stat -c '%i %a %y' made; exec sleep 999", FOREVER, more);
    let project = project.with("a", "one\n").with("c/x", "");
    let entry = || fs::read_dir(Path::new(&cache).join("stormproof/set-ups")).unwrap().next().unwrap().unwrap().path();
    let run = |project: &Project| (project.expect(Exit::NotConverged, RUN), entry().metadata().unwrap().ino());
    let (first, written) = run(&project);
    assert_says(&first, "| one x\n");
    assert_eq!(run(&project), (first.clone(), written));
    fs::write(entry(), "SPSETUP").unwrap();
    assert_eq!(run(&project).0, first);

    let mut project = project;
    for (path, text, made) in [("a", "two\n", "two x"), ("b", "new\n", "two new x"), ("c/y", "", "two new x y")] {
        project = project.with(path, text);
        assert_says(&run(&project).0, &format!("| {made}\n"));
    }
    let file = project.0.path().join("test.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("echo $(", "echo other $(")).unwrap();
    assert_says(&run(&project).0, "| other two new x y\n");
}

#[test]
fn a_shrunk_file_repeats_the_set_up() {
    let project =
        project("", "test ! -e made", "program.client.setup = ': >made'\nprogram.client.setup_needs = 'server'");
    project.expect(Exit::Passed, "shrink @/test.toml --seed 0 --effort 0 --out @/small.toml");
    assert_says(&project.expect(Exit::Panicked, "replay @/small.toml"), "it still fails the same way");
}

#[test]
fn a_server_that_a_set_up_needs_is_stopped_and_keeps_its_changes() {
    let server = "cat note; trap 'echo stopped >note; exit' TERM; sleep 999 & wait";
    let more = "program.client.setup = 'sleep 1'\nprogram.client.setup_needs = 'server'";
    assert_says(&project(server, FOREVER, more).expect(Exit::NotConverged, RUN), "server-0 | stopped");
}

#[test]
fn a_wrong_set_up_is_an_error_of_the_scenario() {
    for (more, expected) in [
        ("program.server.setup = 'echo no space; false; true'", "server-0 | no space"),
        ("program.server.setup = 'sleep 999'", "has not finished its command"),
        ("program.server.setup = '{{node.nam}}'", "node.name"),
        ("program.client.setup_needs = 'server'", "only for a set-up command"),
        ("program.client.setup = ':'\nprogram.client.setup_needs = 'sever'", "did you mean `server`"),
        ("program.server.setup = ':'\nprogram.server.setup_needs = 'server'", "wait for each other"),
        ("program.client.setup = 'sleep 99'\nprogram.client.setup_needs = 'server'", "server-0 cannot start"),
    ] {
        assert_says(&project("exit 1", "", more).expect(Exit::Usage, RUN), expected);
    }
}

#[test]
fn faults_can_wait_for_the_first_success() {
    let server = "test -e starting && kill -ABRT $$; : >starting; sleep 3; rm starting; exec sleep 999";
    let client = format!("sleep 4; {SUCCEED}; sleep 4");
    let fault = "fault = [{ kind = 'process_crash', at = '1s', lasts = '10ms' }]";
    project(server, &client, fault).expect(Exit::Panicked, RUN);
    let held = format!("{fault}\nbudget.after_first_success = true");
    project(server, &client, &held).expect(Exit::Passed, RUN);
    assert_says(&project(server, "sleep 8", &held).expect(Exit::Vacuous, RUN), "waited in vain");
}

#[test]
fn a_server_that_cannot_start_is_named_after_few_starts() {
    let said = project("echo starting; echo bad option; exit 1", FOREVER, "").expect(Exit::NotConverged, RUN);
    assert_says(&said, "server-0 | bad option");
    assert_says(&said, "server cannot start: exit code 1: bad option");
    assert!((5..=20).any(|starts| said.contains(&format!("cannot start: it has failed {starts} times"))), "{said}");
}

#[test]
fn a_server_that_fails_for_a_minute_still_gets_to_start() {
    let server = "test $(date +%M) = 00 && exit 1; echo serving; exec sleep 999";
    let said = project(server, FOREVER, "").expect(Exit::NotConverged, RUN);
    assert!(said.contains("server-0 | serving") && !said.contains("cannot start"), "{said}");
}

#[test]
fn each_replica_is_sometimes_the_first_address_of_its_role() {
    let look = "getent ahosts web | sed -n 1p | cut -d\" \" -f1";
    let project = Project::of(&format!(
        "nodes.web = 5
        limits.requests = 1
        expect.oracles = ['convergence']
        program.web.command = 'sleep 99'
        program.client.step = 'test $(for try in $(seq 30); do {look}; done | grep ^10 | sort -u | wc -l) = 5'"
    ));
    project.expect(Exit::Passed, "run @/test.toml --seed 0");
}

#[test]
fn nodes_see_a_database_of_the_project_only_if_it_is_meant_for_them() {
    const SQLITE: &str = "SQLite format 3\0";
    const ALWAYS_SEEN: &str = "fixtures/seed.db mounted.db node_modules/a/a.sqlite other.db";
    for (has_git, shown, hidden) in [(true, "", "db.sqlite3"), (false, "db.sqlite3", "")] {
        let mut project = Project::of(&format!(
            "project = '.'
            limits.requests = 1
            expect.oracles = ['convergence']
            program.web.command = 'sleep 99'
            program.client.mounts.'/app/mounted.db' = 'mounted.db'
            program.client.step = 'ls {ALWAYS_SEEN} {shown} && \
                for old in ledger.db ledger.db-wal dump.rdb pg/PG_VERSION {hidden}; do test ! -e $old || exit 1; done'"
        ));
        for path in ["fixtures/seed.db", "mounted.db", "node_modules/a/a.sqlite", "ledger.db", "db.sqlite3"] {
            project = project.with(path, SQLITE);
        }
        for path in ["other.db", "ledger.db-wal", "dump.rdb", "pg/PG_VERSION", "pg/global/a", "pg/postmaster.opts"] {
            project = project.with(path, "data");
        }
        let project = project.with(".gitignore", "ledger.db\n");
        if has_git {
            let mut git = std::process::Command::new("sh");
            git.args(["-c", "git init -q && git add fixtures"]).current_dir(project.0.path());
            assert!(git.status().unwrap().success());
        }
        project.says(Exit::Passed, "run @/test.toml --seed 0", &["old database ledger.db", "old database pg"]);
    }
}
