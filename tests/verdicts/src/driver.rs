//! Finds the cases, and runs one.

use crate::agreement::disagreements;
use crate::case::{Command, Source, merge, wrong_words};
use crate::generated::{self, Application, Trial, Verdict};
use crate::sandbox::Sandbox;
use crate::shared::Shared;
use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use toml::Table;

/// The file that a command reads if it names none.
const SCENARIO: &str = "stormproof.toml";
/// The generated applications that count as cases, and the seeds that each is swept with.
const GENERATED: &str = "generated/";
const GENERATED_SEEDS: std::ops::Range<u64> = 0..6;
const SWEPT_SEEDS: u64 = 6;

/// Runs cases with one program.
pub struct Driver {
    cases: PathBuf,
    program: PathBuf,
    shared: Shared,
}

impl Driver {
    /// `package` has the folders `cases` and `shared`. Built C programs are kept in `cache`.
    pub fn new(package: &Path, program: PathBuf, cache: PathBuf) -> Driver {
        Driver { cases: package.join("cases"), program, shared: Shared::new(package.join("shared"), cache) }
    }

    /// The names of all cases, as `SUBJECT/CASE`. A folder without `case.toml` is listed too, so that it fails.
    pub fn names(package: &Path) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for subject in entries(&package.join("cases"))? {
            let cases = entries(&package.join("cases").join(&subject))?;
            names.extend(cases.iter().map(|case| format!("{subject}/{case}")));
        }
        names.extend(GENERATED_SEEDS.map(|seed| format!("{GENERATED}{seed}")));
        names.sort();
        Ok(names)
    }

    /// Sweeps a generated application with this many seeds.
    pub fn try_generated(&self, application: &Application, seeds: u64) -> Result<Trial> {
        let sandbox = Sandbox::empty(&self.program)?;
        self.shared.install("orders.c", &sandbox.folder())?;
        generated::try_out(&sandbox, application, seeds)
    }

    /// Runs all commands of a case. The error has every complaint, with its file and line.
    ///
    /// Runs nothing if this machine `lacks` a program that the case needs.
    pub fn run(&self, name: &str, lacks: fn(&str) -> bool) -> Result<()> {
        if let Some(seed) = name.strip_prefix(GENERATED) {
            let application = Application::draw(seed.parse()?);
            let Trial { verdict, output, .. } = self.try_generated(&application, SWEPT_SEEDS)?;
            ensure!(verdict == Verdict::Right, "{verdict:?}: {application}\n{output}");
            return Ok(());
        }
        let folder = self.cases.join(name);
        let path = folder.join("case.toml").display().to_string();
        let source = Source { text: fs::read_to_string(&path).with_context(|| path.clone())?, path };
        let case = source.parse()?;
        if case.needs.iter().any(|program| lacks(program)) {
            return Ok(());
        }
        let mut sandbox = Sandbox::new(&folder, &self.program)?;
        for file in &case.uses {
            self.shared.install(file, &sandbox.folder()).with_context(|| source.path.clone())?;
        }
        let mut failures = Vec::new();
        for command in &case.commands {
            if let Err(error) = run_command(&mut sandbox, command.get_ref()) {
                let place = source.place(command.span().start);
                failures.push(format!("{place}: {}\n{error:#}", command.get_ref().run.trim()));
            }
        }
        ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
        Ok(())
    }
}

fn entries(folder: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?;
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

fn run_command(sandbox: &mut Sandbox, command: &Command) -> Result<()> {
    for (path, text) in &command.write {
        sandbox.write(path, text)?;
    }
    if let Some(script) = &command.before {
        sandbox.require(script, "")?;
    }
    if command.with.is_empty() {
        return check_command(sandbox, command);
    }
    let original = fs::read_to_string(sandbox.folder().join(SCENARIO)).context("`with` needs a stormproof.toml")?;
    let mut scenario: Table = original.parse().context(SCENARIO)?;
    merge(&mut scenario, &command.with);
    sandbox.write(SCENARIO, &scenario.to_string())?;
    let result = check_command(sandbox, command);
    sandbox.write(SCENARIO, &original)?;
    result
}

fn check_command(sandbox: &mut Sandbox, command: &Command) -> Result<()> {
    let output = sandbox.shell(&command.run, "")?;
    sandbox.remember_token(&output);
    let text = output.text();
    let mut complaints = wrong_words("the output", &text, &command.says, &command.never);
    if output.exit != Some(command.exit) {
        let exit = output.exit.map_or("a signal".to_owned(), |code| format!("exit code {code}"));
        complaints.insert(0, format!("it ended with {exit}, not with {}", command.exit));
    }
    for (pattern, words) in &command.file {
        match sandbox.require(&format!("cat -- {pattern}"), "") {
            Ok(text) => complaints.extend(wrong_words(pattern, &text, &words.get_ref().says, &words.get_ref().never)),
            Err(error) => complaints.push(error.to_string()),
        }
    }
    if let Some(Err(error)) = command.check.as_ref().map(|script| sandbox.require(script, &text)) {
        complaints.push(error.to_string());
    }
    if command.agree {
        complaints.extend(disagreements(sandbox, output.token()).unwrap_or_else(|error| vec![format!("{error:#}")]));
    }
    let quoted = String::from_iter(text.lines().map(|line| format!("\n  | {line}")));
    ensure!(complaints.is_empty(), "  {}{quoted}", complaints.join("\n  "));
    Ok(())
}
