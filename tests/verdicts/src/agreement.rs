//! Checks that `run`, `sweep`, `replay`, `explain` and `debug` report the same of one seed.

use crate::sandbox::{Output, Sandbox};
use anyhow::{Context, Result};
use serde::Deserialize;

/// What the JSON of each command says of a run.
#[derive(Debug, Deserialize, PartialEq)]
struct Report {
    verdict: String,
    exit: i32,
    signature: Option<String>,
    fingerprint: String,
}

impl Report {
    fn parse(command: &str, json: &str, output: &Output) -> Result<Report> {
        serde_json::from_str(json).with_context(|| format!("`{command}` has reported no run:\n{}", output.text()))
    }
}

/// One complaint for each command that differs from `run`, for the seed of this token. Without one, that is seed 0.
pub fn disagreements(sandbox: &Sandbox, token: Option<&str>) -> Result<Vec<String>> {
    let seed = token.and_then(|token| token.split(':').find_map(|part| part.strip_prefix("seed=")));
    let seed: u64 = seed.unwrap_or("0").parse()?;
    let run = sandbox.shell(&format!("stormproof run --seed {seed} --json"), "")?;
    let expected = Report::parse("run", &run.stdout, &run)?;
    let token = run.token().context("`run` has printed no token")?;

    let mut complaints = Vec::new();
    let mut compare = |command: &str, report: Report, exit: Option<i32>| {
        if report != expected {
            complaints.push(format!("seed {seed}: `run` reports {expected:?}, but `{command}` reports {report:?}"));
        } else if exit != Some(expected.exit) {
            complaints.push(format!("seed {seed}: `{command}` reports {report:?}, but exits with {exit:?}"));
        }
    };
    compare("run", Report::parse("run", &run.stdout, &run)?, run.exit);
    for (command, arguments) in [("replay", format!("'{token}'")), ("explain", format!("--seed {seed}"))] {
        let output = sandbox.shell(&format!("stormproof {command} {arguments} --json"), "")?;
        compare(command, Report::parse(command, &output.stdout, &output)?, output.exit);
    }
    // A sweep's own exit code also says whether its runs have tested enough, so only its record of the run counts.
    let flags = format!("--seeds {seed}..{} --recheck 0 --shrink-time 0 --out ../agreement", seed + 1);
    let sweep = sandbox.shell(&format!("rm -rf ../agreement; stormproof sweep {flags}"), "")?;
    let record = sandbox.shell("cat ../agreement/results.jsonl", "")?;
    compare("sweep", Report::parse("sweep", &record.stdout, &sweep)?, Some(expected.exit));

    let debug = sandbox.shell(&format!("stormproof debug --seed {seed} --batch"), "run\n")?;
    if !shows(&debug, &expected) {
        let (exit, text) = (debug.exit, debug.text());
        complaints.push(format!("seed {seed}: `run` reports {expected:?}, but `debug` exits with {exit:?}:\n{text}"));
    }
    Ok(complaints)
}

/// The debugger answers in sentences, even with `--json`.
fn shows(debug: &Output, report: &Report) -> bool {
    debug.exit == Some(report.exit)
        && debug.stdout.contains(&format!("fingerprint {}", report.fingerprint))
        && report.signature.as_ref().is_none_or(|signature| debug.stdout.contains(signature))
}
