//! Reads what a night's sweeps left behind, whether or not they finished.
//!
//! Not seeing a failure says little, because it may be rare. It counts as gone only if its own scenario ran and passed.

use anyhow::{Context, Result, bail};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

const BUILD: &str = "build";
const UNFINISHED: &str = "unfinished";

// GitHub refuses titles above 256 characters and bodies above 65,536.
const TITLE_MAX: usize = 200;
const LINES_MAX: usize = 16_000;
const SCENARIO_MAX: usize = 40_000;

/// The results of one night.
#[derive(Clone, Debug, Default)]
pub struct Night {
    /// Later nights have names that sort later.
    pub name: String,
    /// The causes of failures, by key.
    pub causes: BTreeMap<String, Cause>,
    /// The keys of the checks that passed.
    pub checked: BTreeSet<String>,
}

/// Something that deserves an issue.
#[derive(Clone, Debug, Default)]
pub struct Cause {
    /// The title.
    pub title: String,
    /// How many runs failed this way.
    pub runs: u64,
    /// The description, as plain text.
    pub lines: Vec<String>,
    /// The command that repeats the first of the runs.
    pub replay: Option<String>,
    /// The smallest scenario.
    pub scenario: Option<String>,
    /// Where its page is among the job's files.
    pub page: Option<PathBuf>,
    /// The address of the job.
    pub link: Option<String>,
}

/// `sweep.json`, which a sweep writes first, and `summary.json`, which it writes last.
#[derive(Deserialize)]
struct Scenarios<T> {
    scenarios: Vec<T>,
}

#[derive(Deserialize)]
struct Planned {
    path: String,
    negative: bool,
}

#[derive(Deserialize)]
struct Swept {
    scenario: String,
    verdict: String,
    why: Vec<String>,
    runs: u64,
    passed: u64,
}

/// A line of `results.jsonl`.
#[derive(Deserialize)]
struct Run {
    scenario: String,
    seed: u64,
    signature: Option<String>,
    facts: Vec<String>,
    replay: String,
}

impl Night {
    /// Reads the folders that the night's sweeps were to write. `broken_build` is the log of a build that failed, which
    /// explains why folders are missing.
    pub fn read(name: &str, folders: &[PathBuf], broken_build: Option<&str>) -> Night {
        let mut night = Night { name: name.to_owned(), ..Night::default() };
        for folder in folders {
            let read = night.sweep(folder);
            night.shrunk(folder);
            if let Err(why) = read
                && (broken_build.is_none() || folder.join("sweep.json").exists())
            {
                night.cause(UNFINISHED, "A sweep did not finish").lines.push(format!("{why:#}"));
            }
        }
        if let Some(log) = broken_build {
            let first_error = log.lines().position(|line| line.starts_with("error")).unwrap_or(0);
            night.cause(BUILD, "The build is broken").lines = log.lines().skip(first_error).map(Into::into).collect();
        }
        night
    }

    /// Whether the night has shown that a cause is gone.
    pub fn is_gone(&self, key: &str) -> bool {
        self.checked.contains(key) && !self.causes.contains_key(key)
    }

    fn cause(&mut self, key: &str, title: &str) -> &mut Cause {
        let title = || cut(&title.replace(char::is_control, " "), TITLE_MAX);
        self.causes.entry(key.to_owned()).or_insert_with(|| Cause { title: title(), ..Cause::default() })
    }

    fn sweep(&mut self, folder: &Path) -> Result<()> {
        let planned: Vec<Planned> = scenarios(&folder.join("sweep.json"))?;
        self.checked.insert(BUILD.to_owned());
        // These are meant to fail.
        let negative: BTreeSet<String> = planned.into_iter().filter(|it| it.negative).map(|it| it.path).collect();
        self.runs(&folder.join("results.jsonl"), &negative)?;
        for Swept { scenario, verdict, why, runs, passed } in scenarios(&folder.join("summary.json"))? {
            if verdict == "passed" && runs > 0 {
                // `fetch` names each scenario after the key of its issue.
                let stem = Path::new(&scenario).file_stem().unwrap_or_default().to_string_lossy().into_owned();
                self.checked.extend([stem, key("scenario", &scenario)]);
            } else if !matches!(&*verdict, "passed" | "skipped") && (passed == runs || negative.contains(&scenario)) {
                self.cause(&key("scenario", &scenario), &format!("{scenario} does not test what it should")).lines =
                    why;
            }
        }
        self.checked.insert(UNFINISHED.to_owned());
        Ok(())
    }

    /// Counts the failed runs. A damaged line does not hide those after it.
    fn runs(&mut self, path: &Path, negative: &BTreeSet<String>) -> Result<()> {
        let name = || path.display().to_string();
        let mut first_damaged = None;
        for (line, number) in BufReader::new(File::open(path).with_context(name)?).split(b'\n').zip(1_u64..) {
            match serde_json::from_slice(&line.with_context(name)?) {
                Ok(Run { signature: Some(signature), scenario, seed, facts, replay })
                    if !negative.contains(&scenario) =>
                {
                    let cause = self.cause(&key("failure", &signature), &signature);
                    cause.runs += 1;
                    if cause.runs == 1 {
                        cause.lines = [vec![format!("{scenario}, seed {seed}")], facts].concat();
                        cause.replay = Some(replay);
                    }
                }
                Ok(_) => {}
                Err(_) => first_damaged = first_damaged.or(Some(number)),
            }
        }
        if let Some(number) = first_damaged {
            bail!("{}:{number} is incomplete", path.display());
        }
        Ok(())
    }

    /// Adds what the sweep found out about its failures, as far as it got.
    fn shrunk(&mut self, folder: &Path) {
        let Ok(kept) = fs::read(folder.join("summary.json")) else { return };
        let summary: serde_json::Value = serde_json::from_slice(&kept).unwrap_or_default();
        for kept in summary["kept"].as_array().into_iter().flatten().filter(|kept| kept["negative"] == false) {
            let text = |name: &str| kept[name].as_str().unwrap_or_default();
            // A failure that an earlier sweep stored has no line among the results.
            let cause = self.cause(&key("failure", text("signature")), text("signature"));
            cause.runs = cause.runs.max(1);
            let read = |name| fs::read_to_string(folder.join(text("folder")).join(name)).ok();
            if cause.scenario.is_none() {
                cause.scenario = read("minimal.toml").filter(|text| text.len() <= SCENARIO_MAX);
                cause.page = Some(folder.join(text("folder")).join("report.html")).filter(|page| page.exists());
                if let Ok(lines) = Vec::deserialize(&kept["facts"]) {
                    (cause.lines, cause.replay) = (lines, Some(text("replay").to_owned()));
                }
            }
        }
    }
}

impl Cause {
    /// The cause as Markdown. What the tested program said is in code blocks, where it can mention nobody.
    pub fn details(&self) -> String {
        let block = |text: &str| format!("    {}", cut(&text.replace(['\r', '\n'], "\n    "), LINES_MAX).trim_end());
        let parts = [
            (self.runs > 0).then(|| format!("Runs that failed this way on the last of these nights: {}.", self.runs)),
            Some(block(&self.lines.join("\n"))),
            self.replay.as_ref().map(|replay| format!("Replay it:\n\n{}", block(replay))),
            self.page.as_ref().map(|page| format!("The explanation is `{}` in the job's files.", page.display())),
            self.link.as_ref().map(|link| format!("Job: {link}")),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n").trim_end().to_owned()
    }
}

fn scenarios<T: DeserializeOwned>(path: &Path) -> Result<Vec<T>> {
    let bytes = fs::read(path).with_context(|| path.display().to_string())?;
    let read = serde_json::from_slice::<Scenarios<T>>(&bytes);
    read.map(|read| read.scenarios).with_context(|| path.display().to_string())
}

fn key(kind: &str, name: &str) -> String {
    format!("{kind}-{:016x}", xxh3_64(name.as_bytes()))
}

fn cut(text: &str, most: usize) -> String {
    text.char_indices().nth(most).map_or_else(|| text.to_owned(), |(end, _)| format!("{}...", &text[..end]))
}
