//! Runs the commands in the `sh` blocks of the README and the quick start, and checks their exit codes.
//! A command must exit with 0, unless its line ends with a comment such as `# exits with 1`.

#![cfg(all(feature = "examples", feature = "planted"))]

use crate::program::{PROGRAM, printed, root, scratch};
use anyhow::{Context, Result, anyhow, bail, ensure};
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// Stands in for a reader's shell in an empty folder.
struct Shell {
    _scratch: TempDir,
    current: PathBuf,
    executed: usize,
}

impl Shell {
    fn new(test: &str) -> Shell {
        let scratch = scratch(test);
        let current = scratch.path().join("empty");
        fs::create_dir_all(&current).unwrap();
        Shell { _scratch: scratch, current, executed: 0 }
    }

    fn run_page(&mut self, page: &str) -> Result<()> {
        let mut language = None;
        for (index, line) in page.lines().map(str::trim).enumerate() {
            if let Some(fence) = line.strip_prefix("```") {
                language = language.is_none().then_some(fence);
                continue;
            }
            let result = match language {
                None | Some("text" | "toml" | "json" | "rust" | "rust,ignore") if !line.starts_with("$ ") => Ok(()),
                Some("sh") => self.run_line(line),
                _ => Err(anyhow!("put commands into a block marked `sh`, and output into one marked `text`")),
            };
            result.map_err(|error| anyhow!("{}: `{line}`: {error}", index + 1))?;
        }
        Ok(())
    }

    fn run_line(&mut self, line: &str) -> Result<()> {
        let (commands, comment) = line.split_once('#').unwrap_or((line, ""));
        let code = comment.split_once("exits with ").map_or(Ok(0), |(_, code)| code.parse());
        let code = code.context("the comment must end with the exit code")?;
        commands.split("&&").try_for_each(|command| self.run_command(command, code))
    }

    fn run_command(&mut self, command: &str, code: i32) -> Result<()> {
        ensure!(!command.contains(|c| "|;<>$*&\\'\"`".contains(c)), "unknown shell syntax; add it to {}", file!());
        match command.split_whitespace().collect::<Vec<_>>()[..] {
            [] => Ok(()),
            // There is no terminal, so the debugger loads the run and quits at the end of its empty input.
            ["stormproof", "debug", file] => self.execute(PROGRAM, &["debug", file, "--batch"], code),
            ["stormproof", ref args @ ..] => self.execute(PROGRAM, args, code),
            ["cd", folder] => {
                self.current = self.current.join(folder).canonicalize()?;
                Ok(())
            }
            // The rest compile for minutes, so only what they refer to is checked.
            ["make", target] => require("Makefile", &format!("\n{target}:")),
            ["cargo", "install", "--locked", "--path", folder] => {
                require(&format!("{folder}/Cargo.toml"), concat!("name = \"", env!("CARGO_PKG_NAME"), "\""))
            }
            ["cargo", "test"] => {
                self.execute(env!("CARGO"), &["metadata", "--no-deps", "--manifest-path", "Cargo.toml"], 0)
            }
            _ => bail!("unknown command; add it to {}", file!()),
        }
    }

    fn execute(&mut self, program: &str, args: &[&str], code: i32) -> Result<()> {
        let output = Command::new(program).args(args).current_dir(&self.current).output().unwrap();
        self.executed += 1;
        ensure!(output.status.code() == Some(code), "{}, expected {code}\n{}", output.status, printed(&output));
        Ok(())
    }
}

/// Checks that a file of the checkout contains a text.
fn require(file: &str, text: &str) -> Result<()> {
    let found = fs::read_to_string(root().join(file)).is_ok_and(|content| content.contains(text));
    found.then_some(()).with_context(|| format!("{file} does not contain {text:?}"))
}

fn check_page(test: &str, path: &str) {
    let mut shell = Shell::new(test);
    let page = fs::read_to_string(root().join(path)).unwrap();
    shell.run_page(&page).unwrap_or_else(|error| panic!("{path}:{error}"));
    assert!(shell.executed > 0, "{path} has no command to run");
}

#[test]
fn the_commands_of_the_readme_work() {
    check_page("readme", "README.md");
}

#[test]
fn the_commands_of_the_quick_start_work() {
    check_page("quick-start", "book/src/quick-start.md");
}

#[test]
fn wrong_and_unknown_commands_are_rejected() {
    let mut shell = Shell::new("wrong-page");
    for (block, expected) in [
        ("sh\nstormproof run missing.toml", "expected 0"),
        ("sh\nstormproof list # exits with 1", "expected 1"),
        ("sh\nmake missing", "Makefile does not contain"),
        ("sh\nstormproof list && ls", "unknown command"),
        ("sh\nstormproof list | wc", "unknown shell syntax"),
        ("bash\nstormproof list", "marked `sh`"),
        ("text\n$ stormproof list", "marked `sh`"),
    ] {
        let error = shell.run_page(&format!("```{block}\n```\n")).unwrap_err().to_string();
        assert!(error.starts_with("2: ") && error.contains(expected), "{error}");
    }
}

#[test]
fn a_missing_scenario_points_to_the_examples_which_equal_the_repository_and_overwrite_nothing() {
    let mut shell = Shell::new("examples");
    for command in ["sweep scenarios/fast", "run ./scenarios/fast/edge_custody.toml", "defects P01"] {
        let error = shell.run_line(&format!("stormproof {command}")).unwrap_err().to_string();
        assert!(error.contains("stormproof examples` writes"), "{error}");
    }
    assert!(!shell.run_line("stormproof run mine.toml").unwrap_err().to_string().contains("examples` writes"));
    shell.run_line("stormproof examples here").unwrap();
    let here = shell.current.join("here");
    for folder in ["scenarios/fast", "scenarios/negative", "scenarios/regress", "scenarios/slow", "deploy/outbound"] {
        for entry in fs::read_dir(root().join(folder)).unwrap().map(Result::unwrap) {
            let written = fs::read(here.join(folder).join(entry.file_name())).ok();
            assert!(written == fs::read(entry.path()).ok(), "{entry:?} differs");
        }
    }
    let (edited, deleted) = (here.join("deploy/cluster.toml"), here.join("deploy/secure.toml"));
    fs::write(&edited, "mine").unwrap();
    fs::remove_file(&deleted).unwrap();
    shell.run_line("stormproof examples here").unwrap();
    assert!(fs::read(edited).unwrap() == b"mine" && deleted.exists());
    shell.run_line("stormproof examples here/deploy/cluster.toml # exits with 7").unwrap();
}
