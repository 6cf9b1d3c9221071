//! Builds this program at other commits, and runs a scenario there.
//!
//! The work happens in a clone below Cargo's target folder. The user's files, index and branches are never touched, and
//! the clone's own build is kept, so that Cargo compiles only what differs from the commit before.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it runs git and cargo")]

use explain::story::{Divergence, Transcript};
use scenario::Scenario;
use scenario::file::Strategy;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use textio::input;

/// A clone of the repository around the current folder.
pub struct Checkout {
    root: PathBuf,
    /// The counterpart of the current folder in the clone.
    here: PathBuf,
    cargo: Vec<String>,
    /// Two commands in one clone would test each other's commits.
    _lock: File,
}

/// The program at one commit. Valid until the next build.
pub struct Built {
    program: PathBuf,
    scenario: PathBuf,
}

/// The files that a build has read, as the rule for `make` that Cargo writes; `None` if it has written none.
pub struct Inputs(Option<String>);

/// Runs git in the current folder, and returns the lines that it prints.
pub fn git(arguments: &[&str]) -> Result<Vec<String>, String> {
    let printed = succeeds(Command::new("git").args(["-c", "core.quotePath=false"]).args(arguments))?;
    Ok(printed.lines().map(str::to_owned).collect())
}

/// The hash of the commit that `name` names.
pub fn commit(name: &str) -> Result<String, String> {
    let found = git(&["rev-parse", "--verify", "--end-of-options", &format!("{name}^{{commit}}")]);
    found.map(|lines| lines.concat()).map_err(|why| format!("`{name}` is not a commit of this repository; {why}"))
}

pub use explain::locate::tracee::Changes;

/// The differences between a commit and the working tree, including Rust files that git does not know yet.
pub fn changes(since: &str) -> Result<Changes, String> {
    let commit = commit(since)?;
    let top = git(&["rev-parse", "--show-toplevel"])?.concat();
    let root = PathBuf::from(&top).canonicalize().map_err(|error| format!("{top}: {error}"))?;
    let plain =
        ["--no-color", "--no-ext-diff", "--no-textconv", "--dst-prefix=b/", "--inter-hunk-context=0", "--unified=0"];
    let mut changes = hunks(&git(&[&["-C", &top, "diff"], &plain[..], &[&commit, "--", "*.rs"]].concat())?, &root);
    for file in git(&["-C", &top, "ls-files", "--others", "--exclude-standard", "--", "*.rs"])? {
        changes.entry(root.join(file)).or_default().push(1..u32::MAX);
    }
    Ok(changes)
}

fn hunks(diff: &[String], root: &Path) -> Changes {
    let mut changes = Changes::new();
    let mut file = None;
    let mut is_header = false;
    for line in diff {
        if line.starts_with("diff ") {
            file = None;
            is_header = true;
        } else if let Some(path) = line.strip_prefix("+++ b/").filter(|_| is_header) {
            // Git ends a name that has a space with a tab.
            file = Some(root.join(path.trim_end_matches('\t')));
        } else if let Some((file, new)) = file.clone().zip(line.strip_prefix("@@ ").and_then(|it| it.split(' ').nth(1)))
        {
            is_header = false;
            let (first, count) = new.split_once(',').unwrap_or((new, "1"));
            if let (Ok(first), Ok(count)) = (first.parse::<u32>(), count.parse::<u32>()) {
                // A removal names the line before it.
                let first = first + u32::from(count == 0);
                changes.entry(file).or_default().push(first..first + count);
            }
        }
    }
    changes
}

/// Repeats a run at `commit`, and finds the first event that differs from the transcript.
pub fn divergence_at(
    scenario: &Scenario,
    seed: u64,
    commit: &str,
    cargo: &[String],
    transcript: &Transcript,
) -> Result<Option<Divergence>, String> {
    let checkout = Checkout::open(scenario, cargo)?;
    checkout.switch(commit)?;
    let built = checkout.build()?;
    let file = built.scenario.with_file_name("transcript.json");
    let broken = |error| format!("cannot write beside {}: {error}", file.display());
    fs::write(&file, serde_json::json!(transcript).to_string()).map_err(broken)?;
    let mut explain = Command::new(&built.program);
    explain.arg("explain").arg(&built.scenario).arg(format!("--seed={seed}")).arg("--against").arg(&file);
    let printed = succeeds(&mut explain).map_err(|why| match why.to_string() {
        why if why.contains("--against") => "its release of Stormproof cannot compare runs; use `bisect`".to_owned(),
        why => why,
    })?;
    let answer: Value =
        serde_json::from_str(printed.lines().last().unwrap_or_default()).map_err(|why| why.to_string())?;
    serde_json::from_value(answer["divergence"].clone()).map_err(|why| why.to_string())
}

/// Our folder below Cargo's target folder.
pub fn scratch() -> Result<PathBuf, String> {
    let printed = succeeds(Command::new("cargo").args(["metadata", "--no-deps", "--format-version=1"]))?;
    let metadata: Value = serde_json::from_str(&printed).unwrap_or_default();
    let folder = PathBuf::from(metadata["target_directory"].as_str().unwrap_or("target")).join("stormproof");
    fs::create_dir_all(&folder).map_err(|error| format!("cannot make {}: {error}", folder.display()))?;
    Ok(folder)
}

/// Why git, Cargo or a built program gave no result.
#[derive(Debug, thiserror::Error)]
enum CommandError {
    #[error("cannot run {program}: {error}")]
    Spawn { program: PathBuf, error: std::io::Error },
    #[error("{}", complaint(.0))]
    Failed(Output),
}

impl From<CommandError> for String {
    fn from(error: CommandError) -> String {
        error.to_string()
    }
}

fn output(command: &mut Command) -> Result<Output, CommandError> {
    // Git sets the first three for its hooks. They would lead from the clone back to the user's repository.
    for name in ["GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE", "STORMPROOF_SEED"] {
        command.env_remove(name);
    }
    command.output().map_err(|error| CommandError::Spawn { program: command.get_program().into(), error })
}

fn succeeds(command: &mut Command) -> Result<String, CommandError> {
    let output = output(command)?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        Err(CommandError::Failed(output))
    }
}

/// The first error that a program printed.
fn complaint(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let line = text.lines().find(|line| line.starts_with("error")).or(text.lines().next());
    line.map_or_else(|| output.status.to_string(), str::to_owned)
}

/// Older commits understand a file best as it is written. But a path in it would lead nowhere, it lacks a token's
/// strategy, aim and forks, and they would refuse a later stamp than their own.
fn text_of(scenario: &Scenario) -> Result<String, String> {
    let is_changed = scenario.strategy != Strategy::Uniform || scenario.aim.is_some() || !scenario.forks.is_empty();
    if !is_changed && !scenario.needs_other_files() && scenario.options.top.behaviour.is_none() {
        return Ok(input::source(&scenario.path)?);
    }
    // With a seed and no stamp, it would get the defaults of early releases. Every command names its seeds.
    let mut plain = scenario.clone();
    plain.options.top.behaviour = None;
    plain.seed = None;
    Ok(plain.text())
}

impl Checkout {
    /// Makes the clone, or uses it again. `cargo` are arguments for `cargo build`.
    pub fn open(scenario: &Scenario, cargo: &[String]) -> Result<Checkout, String> {
        let folder = scratch()?.join("commits");
        let broken = |error| format!("cannot write to {}: {error}", folder.display());
        fs::create_dir_all(&folder).map_err(broken)?;
        let lock = File::create(folder.join("lock")).map_err(broken)?;
        lock.try_lock().map_err(|_| {
            format!("another `bisect`, `prove` or `explain --since` uses {}; wait for it", folder.display())
        })?;
        fs::write(folder.join("scenario.toml"), text_of(scenario)?).map_err(broken)?;
        let root = folder.join("clone");
        if !root.join(".git").exists() {
            let origin = git(&["rev-parse", "--show-toplevel"])?.concat();
            git(&["clone", "--quiet", "--shared", "--no-checkout", &origin, &root.to_string_lossy()])?;
        }
        let here = root.join(git(&["rev-parse", "--show-prefix"])?.concat());
        Ok(Checkout { root, here, cargo: cargo.to_vec(), _lock: lock })
    }

    /// Switches to a commit.
    pub fn switch(&self, commit: &str) -> Result<(), String> {
        // If the clone were damaged, git would otherwise look further up, and find the user's repository.
        let root = self.root.to_string_lossy();
        let done = git(&["-C", &root, "--git-dir=.git", "checkout", "--quiet", "--force", "--detach", commit]);
        done.map(drop).map_err(|why| format!("{why}; delete {root} and try again"))
    }

    /// Builds the current commit; an error is the compiler's first.
    pub fn build(&self) -> Result<Built, String> {
        let mut cargo = Command::new("cargo");
        cargo.current_dir(&self.here).env("CARGO_TARGET_DIR", self.root.with_file_name("target"));
        cargo.args(["build", "--color=never", "--message-format=json-render-diagnostics"]).args(&self.cargo);
        let program = |line| Some(PathBuf::from(serde_json::from_str::<Value>(line).ok()?["executable"].as_str()?));
        let printed = succeeds(&mut cargo)?;
        let programs: Vec<PathBuf> = printed.lines().filter_map(program).collect();
        let own = std::env::current_exe().unwrap_or_default();
        let program = programs.iter().find(|program| programs.len() == 1 || program.file_name() == own.file_name());
        let program = program.ok_or("the build has several programs, or none: add `-- --bin NAME`")?.clone();
        Ok(Built { program, scenario: self.root.with_file_name("scenario.toml") })
    }
}

impl Built {
    /// Sweeps the scenario, and counts the failures of each signature. An error says why the program refused.
    pub fn failures(&self, seeds: &Range<u64>) -> Result<BTreeMap<String, u64>, String> {
        let seeds = format!("--seeds={}..{}", seeds.start, seeds.end);
        let output =
            output(Command::new(&self.program).arg("sweep").arg(&self.scenario).args([&seeds, "--all", "--json"]))?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let summary: Value = serde_json::from_str(printed.lines().last().unwrap_or_default()).unwrap_or_default();
        let failures = summary["scenarios"][0]["failures"].as_array().ok_or_else(|| complaint(&output))?;
        Ok(failures
            .iter()
            .filter_map(|it| Some((it["signature"].as_str()?.to_owned(), it["count"].as_u64()?)))
            .collect())
    }

    /// The files that the program was built from.
    pub fn inputs(&self) -> Inputs {
        Inputs(fs::read_to_string(self.program.with_extension("d")).ok().map(|rule| rule.replace("\\ ", " ")))
    }
}

impl Inputs {
    /// Whether a change of this file may change the program. In doubt, it may.
    pub fn has(&self, file: &str) -> bool {
        let Some(rule) = &self.0 else { return true };
        let name = file.rsplit('/').next().unwrap_or(file);
        match name.rsplit('.').next() {
            // A path with `..` in it would not be found as a whole.
            Some("rs") if name != "build.rs" => {
                rule.split_whitespace().any(|path| path.contains("..") && path.ends_with(name))
                    || rule.replace('\\', "/").contains(file)
            }
            Some("md" | "png" | "svg" | "yml") => rule.contains(name),
            // Cargo does not list manifests, or what build scripts read.
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn another_build_gets_the_aim_of_a_token_and_no_key_that_it_lacks() {
        let mut aimed = super::Scenario::default().aimed(0, "log.acked");
        let plain = aimed.text();
        aimed.seed = Some(4);
        aimed.set_current_stamp();
        assert_eq!(super::text_of(&aimed), Ok(plain));
    }

    #[test]
    fn a_diff_gives_the_new_lines_and_where_lines_were_removed() {
        let diff = "diff --git a b\n+++ b/a b.rs\t\n@@ -1 +1 @@\n+++ b/text\n@@ -7,2 +6,0 @@ fn a\n@@ -9,0 +8,3 @@\n\
                    diff --git c c\n+++ /dev/null\n@@ -1,5 +0,0 @@";
        let lines: Vec<String> = diff.lines().map(str::to_owned).collect();
        assert_eq!(super::hunks(&lines, "/p".as_ref()), [("/p/a b.rs".into(), vec![1..2, 7..7, 8..11])].into());
    }
}
