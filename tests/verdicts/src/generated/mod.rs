//! Sweeps applications whose right verdict is known by construction, as their authors would.

mod application;

pub use application::Application;

use crate::case::merge;
use crate::sandbox::{Output, Sandbox};
use anyhow::{Result, bail};
use std::fs;
use toml::Table;

const SCENARIO: &str = "stormproof.toml";
/// Enough to exceed the lower limit on the rate.
const STEPS: u64 = 7;

/// What the program has said about an application.
pub struct Trial {
    /// The keys that it has asked for, and has got.
    pub declared: Vec<&'static str>,
    /// How the last sweep compares with the truth.
    pub verdict: Verdict,
    /// The output of the last sweep.
    pub output: String,
}

/// That, beside the truth.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// A correct application has passed, or a mistake was found.
    Right,
    /// No true declaration was left that the program has asked for.
    Inconclusive,
    /// A mistake has passed.
    FalsePass,
    /// A correct application was blamed.
    FalseAlarm,
    /// A loss was reported in another role than the one with the mistake.
    WrongBlame,
}

/// Sweeps this many seeds, and again after each declaration that the program asks for.
pub(crate) fn try_out(sandbox: &Sandbox, application: &Application, seeds: u64) -> Result<Trial> {
    write_scenario(sandbox, application)?;
    let (mut declarations, mut declared) = (application.declarations(), Vec::new());
    loop {
        let sweep = format!("stormproof sweep --seeds 0..{seeds} --jobs 1 --recheck 0 --stop-after-failures 1 --json");
        let output = sandbox.shell(&sweep, "")?;
        let is_asked =
            |(key, _): &mut (&str, String)| output.exit == Some(6) && output.text().contains(&format!("`{key}"));
        let Some((key, value)) = declarations.extract_if(.., is_asked).next() else {
            return Ok(Trial { declared, verdict: judge(application, &output)?, output: output.text() });
        };
        add_lines(sandbox, &format!("{key} = {value}"))?;
        declared.push(key);
    }
}

fn write_scenario(sandbox: &Sandbox, application: &Application) -> Result<()> {
    let roles = ["web", "queue", "worker", "ledger"];
    let servers = &roles[..roles.len() - usize::from(application.is_outside)];
    sandbox.write("Procfile", &String::from_iter(servers.iter().map(|role| format!("{role}: ./orders {role}\n"))))?;
    let mut new = "stormproof new --step './orders place {{step.id}}'".to_owned();
    new.extend(application.variables.iter().map(|(name, value)| format!(" --env {name}={value}")));
    new.extend(application.mistake.map(|mistake| format!(" --env MISTAKE={mistake}")));
    sandbox.require(&new, "")?;
    let ledger = if application.is_outside { "outside = true" } else { "finally.received = './orders list'" };
    let check = if application.checks_queue { "program.queue.finally = './orders drained'" } else { "" };
    let workers = application.workers;
    // `new` writes today's date, and a verdict must not depend on that.
    add_lines(
        sandbox,
        &format!(
            "date = '2027-01-01'\nlimits.requests = {STEPS}\nnodes.worker = {workers}\nprogram.ledger.{ledger}\n{check}"
        ),
    )
}

fn add_lines(sandbox: &Sandbox, lines: &str) -> Result<()> {
    let mut scenario: Table = fs::read_to_string(sandbox.folder().join(SCENARIO))?.parse()?;
    merge(&mut scenario, &lines.parse()?);
    sandbox.write(SCENARIO, &scenario.to_string())
}

fn judge(application: &Application, output: &Output) -> Result<Verdict> {
    let text = output.text();
    let is_named =
        |role: &str| text.contains(&format!("lost in {role}")) || text.contains(&format!("until {role} restarts"));
    let blames_another = ["web", "queue", "worker", "ledger", "client"]
        .into_iter()
        .any(|it| is_named(it) && Some(it) != application.culprit);
    Ok(
        match (
            output.exit.map(|code| if code == 6 && has_only_missed_faults(output) { 0 } else { code }),
            application.mistake,
        ) {
            (Some(0), None) => Verdict::Right,
            (Some(0), Some(_)) => Verdict::FalsePass,
            // The scenario is refused if no job is ever done.
            (Some(2 | 6), _) => Verdict::Inconclusive,
            (Some(1 | 3 | 4), None) => Verdict::FalseAlarm,
            (Some(1 | 3 | 4), Some(_)) if blames_another => Verdict::WrongBlame,
            (Some(1 | 3 | 4), Some(_)) => Verdict::Right,
            _ => bail!("the sweep has no verdict\n{text}"),
        },
    )
}

/// So few seeds may leave a kind of fault out. More would pass, unless that kind shows the mistake.
fn has_only_missed_faults(output: &Output) -> bool {
    let sweep: serde_json::Value = serde_json::from_str(&output.stdout).unwrap_or_default();
    sweep["scenarios"][0]["findings"].as_array().is_some_and(|all| all.iter().all(|it| it["kind"] == "missed_fault"))
}
