//! The command `stormproof-triage`.

#![allow(clippy::disallowed_methods, reason = "it reads and writes a CI job's files")]

use anyhow::{Context, Error, Result};
use clap::{Args, Parser};
use serde_json::{Value, json};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use textio::{input, output};
use triage::{Action, Change, Folder, GitHub, Night, State, Tracker};

/// Turns the results of nightly sweeps into one issue per cause.
#[derive(Parser)]
#[command(
    version,
    after_help = "Examples:
  stormproof-triage file results --night 2026-12-25 --folder issues
  stormproof-triage file sweep-1 sweep-2 --night 2026-12-25 --github acme/store
  stormproof-triage fetch open --github acme/store && stormproof sweep open
Exit 0 if the issues are up to date, even if sweeps failed. After exit 7 it is safe to run the command again."
)]
enum Command {
    /// Files, updates, closes and reopens issues.
    File(File),
    /// Saves the scenarios of all open issues. An issue is closed once a night's sweep of its scenario passes.
    Fetch {
        /// The folder for the scenarios.
        out: PathBuf,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Args)]
struct File {
    /// The --out folders of all sweeps. Name missing folders too: they are reported as unfinished sweeps.
    #[arg(required = true)]
    results: Vec<PathBuf>,
    /// When the night began, as 2026-12-25 or 2026-12-25T02:00. A job that is repeated must give the same date.
    #[arg(long, value_name = "DATE", value_parser = date)]
    night: String,
    #[command(flatten)]
    target: Target,
    /// The output of the build, if it failed.
    #[arg(long, value_name = "LOG")]
    broken_build: Option<PathBuf>,
    /// The address of the job, where people find its files.
    #[arg(long, value_name = "URL")]
    link: Option<String>,
    /// Also posts each issue that is filed, closed or reopened to this address, as JSON.
    #[arg(long, value_name = "URL", env = "STORMPROOF_WEBHOOK", hide_env_values = true)]
    webhook: Option<String>,
    /// Only prints what would change.
    #[arg(long)]
    dry_run: bool,
    /// Prints a JSON object for each change.
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
#[group(required = true, multiple = false)]
struct Target {
    /// The issues are in this repository. Reads GITHUB_TOKEN, and GITHUB_API_URL if it is set.
    #[arg(long, value_name = "OWNER/NAME")]
    github: Option<String>,
    /// The issues are Markdown files in this folder.
    #[arg(long, value_name = "DIR")]
    folder: Option<PathBuf>,
}

impl Target {
    fn open(&self) -> Result<Box<dyn Tracker>> {
        let Some(repository) = &self.github else {
            return Ok(Box::new(Folder(self.folder.clone().unwrap_or_default())));
        };
        let token =
            std::env::var("GITHUB_TOKEN").ok().context("set GITHUB_TOKEN to a token with access to the issues")?;
        let api = std::env::var("GITHUB_API_URL").unwrap_or_else(|_| "https://api.github.com".to_owned());
        Ok(Box::new(GitHub::new(&api, repository, &token)))
    }
}

fn main() -> ExitCode {
    let done = match Command::try_parse() {
        Ok(Command::File(args)) => file(&args),
        Ok(Command::Fetch { out, target }) => fetch(&out, &target),
        Err(error) if error.use_stderr() => error.exit(),
        Err(help) => {
            output::track(help.print());
            Ok(())
        }
    };
    output::finish(
        done.inspect_err(|why| eprintln!("error: {why:#}")).map_or(ExitCode::from(7), |()| ExitCode::SUCCESS),
    )
}

/// Prints a line that may quote the title of an issue.
fn say(line: &str) {
    output::track(writeln!(output::Escaped::new(std::io::stdout(), output::is_github_job()), "{line}"));
}

/// Accepts only what sorts in the order of time.
fn date(text: &str) -> Result<String, &'static str> {
    let shape = text.replace(|letter: char| letter.is_ascii_digit(), "0");
    let fits = shape.len() >= 10 && "0000-00-00T00:00:00Z".starts_with(&shape);
    fits.then(|| text.to_owned()).ok_or("write it as 2026-12-25 or 2026-12-25T02:00")
}

fn file(args: &File) -> Result<()> {
    let log = args.broken_build.as_ref().map(|path| match input::bytes(path, input::FILE_BYTES_MAX) {
        // A build log may mix encodings, and is still worth reporting.
        Ok(log) => input::Text::new(path.display(), &log[..])
            .whole()
            .unwrap_or_else(|_| String::from_utf8_lossy(&log).into_owned()),
        Err(error) => format!("cannot read {error}"),
    });
    let mut night = Night::read(&args.night, &args.results, log.as_deref());
    for cause in night.causes.values_mut() {
        cause.link.clone_from(&args.link);
    }
    let announce = |change: &Change| match (args.webhook.as_deref(), change.action) {
        (None | Some(""), _) | (_, Action::Update | Action::Merge) => Ok(()),
        (Some(address), _) => triage::post(address, &object(&night, change)),
    };
    let tracker = args.target.open()?;
    let changes = match args.dry_run {
        true => triage::changes(&night, tracker.issues().map_err(Error::msg)?),
        false => triage::file(&night, &*tracker, announce).map_err(Error::msg)?,
    };
    for change in &changes {
        say(&if args.json { object(&night, change).to_string() } else { line(change) });
    }
    eprintln!("causes: {}, changes: {}", night.causes.len(), changes.len());
    Ok(())
}

fn word(action: Action) -> String {
    format!("{action:?}").to_lowercase()
}

fn line(Change { action, issue }: &Change) -> String {
    let number = issue.number.map_or_default(|number| format!(" #{number}"));
    format!("{}{number}: {}", word(*action), issue.title)
}

/// Chat services show `text`. Other receivers can recognise a repetition by `id`.
fn object(night: &Night, change: &Change) -> Value {
    let action = word(change.action);
    let issue = &change.issue;
    json!({
        "id": format!("{}/{}/{action}", night.name, issue.record.key), "text": line(change),
        "action": action, "number": issue.number, "title": issue.title, "body": issue.body(),
    })
}

fn fetch(out: &Path, target: &Target) -> Result<()> {
    let unwritable = || format!("cannot write to {}", out.display());
    fs::create_dir_all(out).with_context(unwritable)?;
    for issue in target.open()?.issues().map_err(Error::msg)?.into_iter().filter(|issue| issue.state == State::Open) {
        let Some(scenario) = issue.scenario else { continue };
        let path = out.join(format!("{}.toml", issue.record.key));
        output::replace(&path, scenario.as_bytes()).with_context(unwritable)?;
        say(&format!("{}  #{} {}", path.display(), issue.number.unwrap_or_default(), issue.title));
    }
    Ok(())
}
