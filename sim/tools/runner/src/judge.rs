//! `stormproof judge` for a history in a file. The whole program also judges real clusters under this name.

use crate::{Exit, Registry};
use clap::Parser;
use contract::history::INVOKE;
use oracles::skipped::{Preparation, Skipped};
use oracles::{OracleKind, Panel, Violation, assertions, check_spelling, outstanding, read_edn, read_facts};
use scenario::Tested;
use scenario::diagnostic::nearest;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use textio::{input, output};

/// The command's description in the help.
pub const JUDGE_ABOUT: &str = "Runs oracles on a history in a file";
/// The whole history is held in memory, where it takes several times this size.
const HISTORY_BYTES_MAX: u64 = 256 << 20;

const AFTER: &str = "Examples:
  stormproof judge facts.jsonl --oracles durability
  stormproof judge history.edn --oracles snapshot_isolation

Exit codes:
  0 no violation · 1 an invariant was broken · 2 usage, or a malformed history · 6 inconclusive";

#[derive(Parser)]
#[command(bin_name = "stormproof judge", about = JUDGE_ABOUT, after_help = AFTER)]
struct Arguments {
    /// Facts as JSON lines (.jsonl), or a Jepsen history (.edn).
    file: PathBuf,
    /// The oracles; `stormproof list` shows all.
    #[arg(long, required = true, value_delimiter = ',', value_name = "NAME,NAME")]
    oracles: Vec<String>,
    /// Prints the verdict as a JSON object.
    #[arg(long)]
    json: bool,
}

/// Runs the command in a program without real clusters. `args` are those of the program.
pub fn judge_command(registry: &Registry, args: &[OsString]) -> ExitCode {
    let exit = match Arguments::try_parse_from(args.iter().skip(1)) {
        Ok(Arguments { file, oracles, json }) => judge_history(registry, &file, &oracles, json),
        Err(error) => {
            output::track(error.print());
            if error.use_stderr() { Exit::Usage } else { Exit::Passed }
        }
    };
    output::finish(exit.into())
}

/// Whether the file's name says that it holds a history.
pub fn is_history(file: &Path) -> bool {
    ["edn", "jsonl", "ndjson", "json"].iter().any(|extension| has_extension(file, extension))
}

fn has_extension(file: &Path, extension: &str) -> bool {
    file.extension().is_some_and(|it| it.eq_ignore_ascii_case(extension))
}

/// Judges a complete history, and prints the verdict. The caller must end with [`textio::output::finish`].
pub fn judge_history(registry: &Registry, file: &Path, oracles: &[String], json: bool) -> Exit {
    match Judgement::of(registry, file, oracles) {
        Ok(judgement) => {
            let text = if json { judgement.to_json() } else { judgement.to_text() };
            output::track(writeln!(output::Escaped::new(output::Stdout, output::is_github_job()), "{text}"));
            judgement.exit()
        }
        Err(why) => {
            // There is nowhere left to report a failure to write to standard error.
            let _ = writeln!(output::Escaped::new(std::io::stderr(), output::is_github_job()), "error: {why}");
            Exit::Usage
        }
    }
}

/// The oracles with these names, or a message about the first name that is unknown.
pub fn oracles_named(registry: &Registry, names: &[String]) -> Result<Vec<OracleKind>, String> {
    let unknown = |name: &str| match nearest(name, registry.known_oracles().map(|oracle| oracle.name)) {
        Some(near) => format!("no oracle `{name}`: did you mean `{near}`?"),
        None => format!("no oracle `{name}`: `stormproof list` shows all"),
    };
    names.iter().map(|name| registry.oracle(name).copied().ok_or_else(|| unknown(name))).collect()
}

struct Judgement {
    panel: Panel,
    facts: usize,
    /// The violation's events are lines of the file.
    violation: Option<Violation>,
    /// The operations that no oracle knows, and the violation that they may have caused.
    unknown: Vec<String>,
    tested: Tested,
    warnings: Vec<String>,
}

impl Judgement {
    fn of(registry: &Registry, file: &Path, oracles: &[String]) -> Result<Self, Box<dyn std::error::Error>> {
        let name = file.display();
        if !is_history(file) {
            let remedy = "its name must end in .jsonl or .edn; only the whole program judges clusters";
            return Err(format!("{name} is no history: {remedy}").into());
        }
        let mut kinds = oracles_named(registry, oracles)?;
        let text = input::Text::open(file)?.bytes_max(HISTORY_BYTES_MAX).whole()?;
        let names = Vec::from_iter(kinds.iter().map(|kind| kind.name));
        let facts = if has_extension(file, "edn") { read_edn(&text, &names) } else { read_facts(&text) };
        let facts = facts.map_err(|error| input::Error::at(&name, error.line, error.problem))?;
        // As in a run, an assertion counts whichever oracles are named.
        if facts.iter().any(|seen| seen.mark.kind == "assert.always") && !names.contains(&assertions().name) {
            kinds.push(assertions());
        }
        let mut panel = Panel::new(&kinds);
        let (mut actions, mut preparation) = (BTreeSet::new(), Preparation::default());
        let observed = facts.iter().try_for_each(|seen| {
            let prepares = preparation.see(&seen.mark, seen.process);
            actions.extend(seen.mark.text("action").filter(|_| seen.mark.kind == INVOKE && !prepares));
            check_spelling(&panel, seen).and_then(|()| panel.observe(seen))
        });
        // What must hold at rest need not hold in a history that ends while an oracle still waits.
        let mut violation = observed.and_then(|()| if panel.is_waiting() { Ok(()) } else { panel.finish() }).err();
        if let Some(Violation { invariant: Violation::MARKS, events, shape, .. }) = &violation
            && let Some(&line) = events.last()
        {
            return Err(input::Error::at(&name, line, shape).into());
        }
        let mut unknown = Vec::new();
        if let Some(skipped) = Skipped::among(&Vec::from_iter(actions), &panel, true) {
            unknown.push(skipped.to_string());
            unknown.extend(violation.take_if(|it| skipped.may_explain(it)).as_ref().map(Skipped::doubt));
        }
        let (mut tested, mut warnings) = Tested::of_history(&panel);
        tested.follow_goals(&facts);
        warnings.extend(tested.sweep_findings().1.into_iter().chain(outstanding(&panel)));
        Ok(Judgement { panel, facts: facts.len(), violation, unknown, tested, warnings })
    }

    /// The reasons why the absence of a violation proves too little.
    fn doubts(&self) -> Vec<String> {
        let mut doubts = Vec::new();
        if self.violation.is_some() {
            return doubts;
        } else if !self.unknown.is_empty() {
            return self.unknown.clone();
        }
        for (oracle, count) in self.panel.undecided() {
            doubts.push(format!("{oracle} left {count} undecided: use more keys, and write each value only once"));
        }
        for (oracle, what) in self.panel.pending() {
            doubts.push(format!("the history ends while {oracle} still waits: {what}"));
        }
        for (oracle, _) in self.panel.judged().into_iter().filter(|(_, count)| *count == 0) {
            doubts.push(format!("{oracle} judged nothing: check that the history has its facts, and reads data back"));
        }
        if !self.tested.is_trivial() {
            doubts.extend(self.tested.sweep_findings().0);
        }
        doubts
    }

    fn exit(&self) -> Exit {
        match self.violation {
            Some(_) => Exit::Violated,
            None if self.doubts().is_empty() => Exit::Passed,
            None => Exit::Vacuous,
        }
    }

    fn to_text(&self) -> String {
        if let Some(violation) = &self.violation {
            let lines: Vec<String> = violation.events.iter().map(u64::to_string).collect();
            return format!(
                "VIOLATED  {}\n  {}\n  lines: {}",
                violation.signature(),
                violation.description,
                lines.join(", ")
            );
        }
        let counts: Vec<String> = self.panel.judged().iter().map(|(name, count)| format!("{name} {count}")).collect();
        let summary = format!("no violation in {} facts; facts judged: {}", self.facts, counts.join(", "));
        let warnings = self.warnings.iter().map(|warning| format!("warning: {warning}"));
        let summary = Vec::from_iter([summary].into_iter().chain(self.tested.lines()).chain(warnings)).join("\n  ");
        match &self.doubts()[..] {
            [] => summary,
            doubts => format!("INCONCLUSIVE  {summary}\n  {}", doubts.join("\n  ")),
        }
    }

    fn to_json(&self) -> String {
        let violation = self.violation.as_ref();
        let verdict = json!({
            "marks": self.facts,
            "judged": BTreeMap::from_iter(self.panel.judged()),
            "undecided": BTreeMap::from_iter(self.panel.undecided()),
            "tested": self.tested.to_json(),
            "warnings": self.warnings,
            "inconclusive": self.doubts(),
            "signature": violation.map(Violation::signature),
            "facts": violation.map(|violation| &violation.description),
            "lines": violation.map(|violation| &violation.events),
        });
        verdict.to_string()
    }
}
