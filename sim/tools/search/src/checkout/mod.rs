//! Runs a scenario at other commits.
//!
//! The work happens in a clone, so the user's files, index and branches are never touched.
//!
//! - Roles in Rust are part of the program, so Cargo builds it at each commit. The clone is below Cargo's target folder,
//!   and its build is kept, so that Cargo compiles only what differs from the commit before.
//! - If all roles are executables, this program runs them on the commit's files. The clone is in git's own folder, where
//!   no tool of the project looks, and is deleted afterwards.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it runs git and cargo")]

pub mod named;
mod supplies;

use clap::Args;
use explain::story::{Divergence, Transcript};
use scenario::Scenario;
use scenario::file::Strategy;
use scenario::token::Token;
use scenario::units::counted;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use supplies::Supplies;
use textio::input;

/// The most ignored files that a note names.
const IGNORED_SHOWN: usize = 4;

// Clap would show a doc comment here as the description of each command that has these flags.
#[allow(missing_docs, reason = "how to build another commit")]
#[derive(Args, Clone, Debug, Default)]
pub struct Build {
    /// A shell command that makes another commit's executables ready, such as `make` or `npm ci`. It runs in the clone.
    #[arg(long, value_name = "COMMAND")]
    pub build: Option<String>,
    /// For roles in Rust: arguments for `cargo build`, such as --release or -p NAME.
    #[arg(last = true)]
    pub cargo: Vec<String>,
}

/// A clone of the repository around the current folder.
pub struct Checkout {
    root: PathBuf,
    /// The counterpart of the current folder in the clone.
    here: PathBuf,
    build: Build,
    needs_cargo: bool,
    /// Where the scenario is read at each commit.
    scenario: PathBuf,
    /// What is written there; `None` if the commit's own file counts.
    text: Option<String>,
    /// The counterparts of the scenario's files.
    scenario_files: Vec<PathBuf>,
    /// `None` without executables, because actors read no file of the project.
    supplies: Option<Supplies>,
    /// Two commands in one clone would test each other's commits.
    _lock: File,
}

/// The program for one commit. Valid until the next switch.
pub struct Built<'c> {
    checkout: &'c Checkout,
    program: PathBuf,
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
    let root = top()?;
    let top = root.to_string_lossy();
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
    checkout: &Checkout,
    scenario: &Scenario,
    seed: u64,
    commit: &str,
    transcript: &Transcript,
) -> Result<Option<Divergence>, String> {
    checkout.switch(commit)?;
    let built = checkout.build()?;
    let file = checkout.root.with_file_name("transcript.json");
    let broken = |error| format!("cannot write beside {}: {error}", file.display());
    fs::write(&file, serde_json::json!(transcript).to_string()).map_err(broken)?;
    let path = checkout.scenario.to_string_lossy().into_owned();
    // Only a token has the strategy, the aim and the forks that the file lacks. Another build gets them in its text.
    let run =
        if checkout.needs_cargo { path } else { Token { path, ..Token::unfinished(scenario, seed, "") }.to_string() };
    let mut explain = checkout.command(&built.program);
    explain.args(["explain", &run, &format!("--seed={seed}"), "--against"]).arg(&file);
    let printed = succeeds(&mut explain).map_err(|why| match why.to_string() {
        why if why.contains("--against") => "its release of Stormproof cannot compare runs; use `bisect`".to_owned(),
        why => why,
    })?;
    let answer: Value =
        serde_json::from_str(printed.lines().last().unwrap_or_default()).map_err(|why| why.to_string())?;
    serde_json::from_value(answer["divergence"].clone()).map_err(|why| why.to_string())
}

/// Whether a role of the scenario is Rust code in this program.
pub fn needs_cargo(scenario: &Scenario) -> bool {
    scenario.groups.iter().any(|group| group.executable().is_none())
}

/// Our folder for this scenario's clone.
pub fn scratch(scenario: &Scenario) -> Result<PathBuf, String> {
    let parent = if needs_cargo(scenario) {
        let printed = succeeds(Command::new("cargo").args(["metadata", "--no-deps", "--format-version=1"]));
        let printed = printed.map_err(|why| {
            format!("{} has roles in Rust, so run this in the Cargo project that builds them ({why})", scenario.path)
        })?;
        let metadata: Value = serde_json::from_str(&printed).unwrap_or_default();
        metadata["target_directory"].as_str().unwrap_or("target").to_owned()
    } else {
        git(&["rev-parse", "--absolute-git-dir"])?.concat()
    };
    let folder = Path::new(&parent).join("stormproof");
    let made = fs::create_dir_all(&folder).and_then(|()| folder.canonicalize());
    made.map_err(|error| format!("cannot make {}: {error}", folder.display()))
}

/// The top of the working tree.
pub fn top() -> Result<PathBuf, String> {
    let top = git(&["rev-parse", "--show-toplevel"])?.concat();
    Path::new(&top).canonicalize().map_err(|error| format!("{top}: {error}"))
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
    line.map_or_else(|| output.status.to_string(), |line| line.trim_prefix("error: ").to_owned())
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

impl Build {
    /// Refuses what the scenario has no use for.
    pub fn check(&self, scenario: &Scenario) -> Result<(), String> {
        let path = &scenario.path;
        if !self.cargo.is_empty() && !needs_cargo(scenario) {
            Err(format!("{path} has no role in Rust, so Cargo does not run; build executables with --build COMMAND"))
        } else if self.build.is_some() && !scenario.kind.has_executables() {
            Err(format!("{path} has no executable for --build to make; give Cargo its arguments after `--`"))
        } else {
            Ok(())
        }
    }
}

impl Checkout {
    /// Makes the clone, or uses it again.
    pub fn open(scenario: &Scenario, build: &Build) -> Result<Checkout, String> {
        let folder = scratch(scenario)?.join("commits");
        let broken = |error| format!("cannot write to {}: {error}", folder.display());
        fs::create_dir_all(&folder).map_err(broken)?;
        let lock = File::create(folder.join("lock")).map_err(broken)?;
        lock.try_lock().map_err(|_| {
            format!("another `bisect`, `prove` or `explain --since` uses {}; wait for it", folder.display())
        })?;
        let (top, root) = (top()?, folder.join("clone"));
        let here = root.join(git(&["rev-parse", "--show-prefix"])?.concat());
        let needs_cargo = needs_cargo(scenario);
        let mut supplies = None;
        let mut file = folder.join("scenario.toml");
        let mut text = needs_cargo.then(|| text_of(scenario)).transpose()?;
        let in_clone = |path: &Path| Some(root.join(path.strip_prefix(&top).ok()?));
        if scenario.kind.has_executables() {
            // A command that was killed has left files that may be outdated by now.
            fs::remove_dir_all(&root)
                .or_else(|it| if it.kind() == ErrorKind::NotFound { Ok(()) } else { Err(it) })
                .map_err(broken)?;
            supplies = Some(Supplies::of(&top, &root, &named::all(scenario), build.build.is_some())?);
            let own = named::real(scenario.path.as_ref()).filter(|own| !own.starts_with(folder.with_file_name("")));
            let own = own.and_then(|own| in_clone(&own));
            // A saved failure is the question, so it is the same at each commit. The scenario that it refers to is not.
            if text.is_none() && (own.is_none() || scenario.saved_seed().is_some()) {
                text = Some(input::source(&scenario.path)?);
            }
            file = own.unwrap_or_else(|| here.join(".stormproof-run.toml"));
        }
        if !root.join(".git").exists() {
            git(&["clone", "--quiet", "--shared", "--no-checkout", &top.to_string_lossy(), &root.to_string_lossy()])?;
        }
        let scenario_files = named::scenario_files(scenario).iter().filter_map(|file| in_clone(file)).collect();
        let build = build.clone();
        Ok(Checkout { root, here, build, needs_cargo, scenario: file, text, scenario_files, supplies, _lock: lock })
    }

    /// Whether anything is built at each commit.
    pub fn builds(&self) -> bool {
        self.needs_cargo || self.build.build.is_some()
    }

    /// Warns that the results of an earlier build would be the same at each commit.
    pub fn note(&self) -> Option<String> {
        let ignored = &self.supplies.as_ref().filter(|_| self.build.build.is_none())?.ignored;
        let mut names = Vec::from_iter(ignored.iter().take(IGNORED_SHOWN).map(|path| path.display().to_string()));
        names.extend(
            ignored.get(IGNORED_SHOWN..).filter(|rest| !rest.is_empty()).map(|rest| counted(rest.len(), "other")),
        );
        (!names.is_empty()).then(|| {
            format!(
                "note: other commits get your copy of what git ignores: {}\n      \
                 If some of that is built from the code, add --build COMMAND",
                names.join(", ")
            )
        })
    }

    /// Switches to a commit.
    pub fn switch(&self, commit: &str) -> Result<(), String> {
        // If the clone were damaged, git would otherwise look further up, and find the user's repository.
        let root = self.root.to_string_lossy();
        let done = git(&["-C", &root, "--git-dir=.git", "checkout", "--quiet", "--force", "--detach", commit]);
        done.map_err(|why| format!("{why}; delete {root} and try again"))?;
        let broken = |error| format!("cannot write to {root}: {error}");
        self.supplies.as_ref().map_or(Ok(()), Supplies::add)?;
        if let Some(text) = &self.text {
            // It may be a link to the user's file.
            let _ = fs::remove_file(&self.scenario);
            textio::output::replace(&self.scenario, text.as_bytes()).map_err(broken)?;
        }
        let Some(supplies) = &self.supplies else { return Ok(()) };
        fs::create_dir_all(&self.here).map_err(broken)?;
        self.scenario_files.iter().chain([&self.scenario]).try_for_each(|file| supplies.relocate(file)).map_err(broken)
    }

    /// Builds what the current commit needs; an error is the build's first.
    pub fn build(&self) -> Result<Built<'_>, String> {
        if let Some(command) = &self.build.build {
            // Cargo would otherwise replace the user's own build.
            succeeds(self.command("sh".as_ref()).env_remove("CARGO_TARGET_DIR").args(["-c", command]))?;
        }
        let own = std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
        if !self.needs_cargo {
            return Ok(Built { checkout: self, program: own });
        }
        let mut cargo = Command::new("cargo");
        cargo.current_dir(&self.here).env("CARGO_TARGET_DIR", self.root.with_file_name("target"));
        cargo.args(["build", "--color=never", "--message-format=json-render-diagnostics"]).args(&self.build.cargo);
        let program = |line| Some(PathBuf::from(serde_json::from_str::<Value>(line).ok()?["executable"].as_str()?));
        let printed = succeeds(&mut cargo)?;
        let programs: Vec<PathBuf> = printed.lines().filter_map(program).collect();
        let program = programs.iter().find(|program| programs.len() == 1 || program.file_name() == own.file_name());
        let program = program.ok_or("the build has several programs, or none: add `-- --bin NAME`")?.clone();
        Ok(Built { checkout: self, program })
    }

    /// A command that finds the clone's executables and scripts instead of the user's.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        if let Some(supplies) = &self.supplies {
            command.current_dir(&self.here).envs(supplies.variables());
        }
        command
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        // It may hold copies of private files.
        if self.supplies.is_some() {
            let _ = fs::remove_dir_all(&self.root);
        }
    }
}

impl Built<'_> {
    /// Sweeps the scenario, and counts the failures of each signature. An error says why the program refused.
    pub fn failures(&self, seeds: &Range<u64>) -> Result<BTreeMap<String, u64>, String> {
        let seeds = format!("--seeds={}..{}", seeds.start, seeds.end);
        let mut sweep = self.checkout.command(&self.program);
        sweep.arg("sweep").arg(&self.checkout.scenario).args([&seeds, "--all", "--json"]);
        if !self.checkout.needs_cargo {
            sweep.arg("--recheck=0");
        }
        let output = output(&mut sweep)?;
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
        // Executables may read any file.
        let rule =
            fs::read_to_string(self.program.with_extension("d")).ok().filter(|_| self.checkout.supplies.is_none());
        Inputs(rule.map(|rule| rule.replace("\\ ", " ")))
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
