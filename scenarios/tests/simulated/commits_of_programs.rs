//! `bisect`, `prove` and `explain --since` in repositories without Cargo, whose programs are shell scripts.

use crate::program::{PROGRAM, scratch};
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

const SCENARIO: &str = "project = '.'\nlimits = { requests = 1, safety = '2s', liveness = '2s' }\n\
                        [program.shop]\ncommand = 'sh shop.sh && sleep 99999'\nfinally = 'sh check.sh'\n\
                        [program.buyer]\nstep = 'true'\n";
const GOOD: &str = "echo 2 > total\n";
const BAD: &str = "echo 3 > total\n";
const SHRINK: &str = "shrink --effort 0 --jobs 1 --out red.toml";

struct Project(TempDir);

impl Project {
    fn new(name: &str) -> Option<Project> {
        if skip::lacks("git") {
            return None;
        }
        let project = Project(scratch(name));
        project.git(&["init"]);
        project.write("stormproof.toml", SCENARIO);
        project.write("check.sh", "test \"$(cat total)\" = 2\n");
        Some(project)
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().canonicalize().unwrap().join(file)
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.path(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn run(&self, program: &str, arguments: &[&str]) -> (i32, String) {
        let mut command = Command::new(program);
        command
            .current_dir(&self.0)
            .env("GIT_CONFIG_GLOBAL", "none")
            .env_remove("GIT_DIR")
            .env_remove("GIT_INDEX_FILE");
        let output = command.args(arguments).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
    }

    fn git(&self, arguments: &[&str]) {
        let (code, said) = self.run("git", &[&["-c", "user.name=A", "-c", "user.email=a@b"], arguments].concat());
        assert_eq!(code, 0, "{said}");
    }

    fn commit(&self, file: &str, text: &str, subject: &str) {
        self.write(file, text);
        self.git(&["add", file]);
        self.git(&["commit", "-m", subject]);
    }

    #[track_caller]
    fn check(&self, line: &str, code: i32, parts: &[&str]) {
        let (exit, said) = self.run(PROGRAM, &line.split(' ').collect::<Vec<_>>());
        assert!(exit == code && parts.iter().all(|part| said.contains(part)), "{line}: exit {exit}\n{said}");
        assert!(!self.path(".git/stormproof/commits/clone").exists() && !self.path("target").exists());
    }
}

#[test]
fn commits_from_before_the_test_get_its_files() {
    let Some(project) = Project::new("untracked") else { return };
    project.commit("shop.sh", GOOD, "good");
    project.commit("shop.sh", BAD, "culprit");
    project.commit("stormproof.toml", SCENARIO, "add the test");
    project.check(SHRINK, 0, &[]);
    project.check("bisect red.toml", 0, &["8 of 8 seeds fail here", " culprit\n"]);
    project.check("explain red.toml --since HEAD~2 --text", 1, &["is the first that differs from HEAD~2"]);
    project.check("bisect red.toml -- --release", 2, &["--build COMMAND"]);
}

#[test]
fn a_shrunk_file_runs_the_commands_of_each_commit() {
    let Some(project) = Project::new("commands") else { return };
    project.commit("shop.sh", "echo ${1:-2} > total\n", "begin");
    project.commit("stormproof.toml", SCENARIO, "good");
    project.commit("stormproof.toml", &SCENARIO.replace("shop.sh", "shop.sh 3"), "culprit");
    project.commit("notes.md", "later", "unrelated");
    project.check(SHRINK, 0, &[]);
    project.check(
        "bisect red.toml --good HEAD~2 --seeds 0..2",
        0,
        &[" culprit\n", "the test itself (stormproof.toml)"],
    );
}

#[test]
fn installed_packages_lead_to_the_code_of_each_commit() {
    let Some(project) = Project::new("installed") else { return };
    project.commit(".gitignore", ".venv\nnode_modules\n.settings\n", "ignore");
    project.write(".settings", "TOOL=serve\n");
    // As pip and npm do: an absolute path into the project, and a link to a package of the workspace.
    let serve = format!("#!/bin/sh\nsh {}/main.sh\n", project.path("node_modules/core").display());
    project.write(".venv/bin/serve", &serve);
    fs::create_dir(project.path("node_modules")).unwrap();
    symlink("../core", project.path("node_modules/core")).unwrap();
    project.commit("shop.sh", ". ./.settings; $TOOL\n", "begin");
    project.commit("core/main.sh", GOOD, "good");
    project.commit("core/main.sh", BAD, "culprit");
    project.check(SHRINK, 0, &[]);
    project.check("bisect red.toml --good HEAD~1 --seeds 0..2", 0, &[" culprit\n", "git ignores: .settings, .venv"]);
    assert_eq!(fs::read_to_string(project.path(".venv/bin/serve")).unwrap(), serve);
}

#[test]
fn a_build_makes_the_program_of_each_commit_and_leaves_the_users_alone() {
    let Some(project) = Project::new("built") else { return };
    project.commit(".gitignore", "shop.sh\n", "ignore");
    project.commit("build.sh", "cat source > shop.sh\n", "begin");
    project.commit("source", GOOD, "good");
    project.commit("source", BAD, "culprit");
    project.write("shop.sh", BAD);
    project.check(SHRINK, 0, &[]);
    let bisect = "bisect red.toml --good HEAD~1 --seeds 0..2";
    project.check(bisect, 6, &["git ignores: shop.sh", "--build COMMAND"]);
    project.check(&format!("{bisect} --build ./build.sh"), 0, &[" culprit\n"]);
    assert_eq!(fs::read_to_string(project.path("shop.sh")).unwrap(), BAD);
}

#[test]
fn prove_accepts_a_fix_and_no_weaker_check() {
    let Some(project) = Project::new("prove") else { return };
    project.write("shop.sh", BAD);
    project.git(&["add", "."]);
    project.git(&["commit", "-m", "bug"]);
    project.check(SHRINK, 0, &[]);
    let prove = "prove red.toml --runs 10";
    project.check(prove, 1, &["Not fixed"]);
    project.write("shop.sh", GOOD);
    project.check(prove, 0, &[" crash points of ", "Fixed: 10 of 10"]);
    project.write("shop.sh", BAD);
    project.write("check.sh", "true\n");
    project.check(prove, 6, &["add --reviewed check.sh", "Not proven"]);
}
