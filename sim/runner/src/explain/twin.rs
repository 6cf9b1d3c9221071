//! Repeats a run in a separate process that can be traced line by line.
//!
//! The process runs this same program with the same scenario and seed, so it behaves identically down to the last line.

use super::places;
use crate::draw::Drawn;
use crate::engine::Phase;
use crate::exit::Exit;
use crate::registry::Registry;
use crate::run;
use crate::scenario::Scenario;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use trail::{Branch, Line, Program};

/// Time limits in seconds: for tracing the whole run, and for a run with an inverted branch.
const SECONDS: (u32, u32) = (60, 5);
/// How often a run may reach its inverted branch before it is stopped.
const TURNS_MAX: u32 = 3_000;

/// Tells a process which twin it is.
const ROLE: &str = "STORMPROOF_TWIN";

/// How to start the process.
pub struct Twin {
    program: PathBuf,
    arguments: Vec<String>,
    environment: Option<(&'static str, String)>,
}

/// What a twin reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The position at each event and effect.
    Lines,
    /// The start, and at the end the marks that were stated.
    Branch,
}

/// By event, the lines that ran before each effect and after the last one.
pub type Trails = BTreeMap<u64, Vec<Vec<Line>>>;

impl Twin {
    /// A twin of the run that this program explains when given these arguments.
    pub fn of_this(subject: Vec<String>) -> Option<Twin> {
        crate::program::FILE.get().map(|program| Twin::of(program.clone(), subject))
    }

    /// A twin of the run that `program` explains when given these arguments.
    pub fn of(program: PathBuf, subject: Vec<String>) -> Twin {
        Twin { program, arguments: [vec!["explain".to_owned()], subject].concat(), environment: None }
    }

    /// A twin of a run that a test makes: the test program with this test alone, and with a variable that names the run.
    pub fn of_test(name: &str, subject: (&'static str, String)) -> Option<Twin> {
        let arguments = [name, "--exact", "--nocapture", "--include-ignored"].map(str::to_owned).to_vec();
        std::env::current_exe().ok().map(|program| Twin { program, arguments, environment: Some(subject) })
    }

    fn command(&self, role: Role) -> Command {
        let mut command = Command::new(&self.program);
        // The seed comes from the arguments or the scenario, not from the environment.
        command.args(&self.arguments).env_remove("STORMPROOF_SEED").envs(self.environment.clone());
        command.env(ROLE, if role == Role::Lines { "lines" } else { "branch" });
        command
    }

    /// Traces the lines that run in these events.
    pub fn follow(&self, events: &BTreeSet<u64>) -> io::Result<(Program, Trails)> {
        let (mut trails, mut now) = (Trails::new(), 0);
        let wants = |file: &str| places::is_component(Path::new(file));
        let program = Program::follow(&mut self.command(Role::Lines), &wants, &mut |name, lines| {
            let lines: Vec<Line> = lines.into_iter().cloned().collect();
            if let Some(next) = name.strip_prefix("next ") {
                if events.contains(&now) {
                    trails.entry(now).or_default().push(lines);
                }
                now = next.parse().unwrap_or_default();
            } else if events.contains(&now) {
                trails.entry(now).or_default().push(lines);
            }
            events.contains(&now)
        })?;
        Ok((program, trails))
    }

    /// Inverts a branch and returns what the run did; `None` if it still fails or never reaches the branch.
    pub fn passes(&self, program: &Program, branch: &Branch) -> Option<Passed> {
        let turned = program.turned(&mut self.command(Role::Branch), branch, TURNS_MAX).ok()?;
        let marks = turned.last.split_whitespace().filter_map(|mark| mark.split_once('='));
        let marks = marks.filter_map(|(mark, count)| Some((mark.to_owned(), count.parse().ok()?))).collect();
        (turned.code == Some(0) && turned.times > 0).then_some(Passed { marks, times: turned.times })
    }
}

/// A run that passes with a branch inverted.
pub struct Passed {
    /// How often it stated each mark.
    pub marks: BTreeMap<String, u64>,
    /// How often it reached the branch.
    pub times: u32,
}

/// What this process has to do, if it is a twin.
#[allow(clippy::disallowed_methods, reason = "its parent has set the variable")]
pub fn asked() -> Option<Role> {
    match &*std::env::var(ROLE).ok()? {
        "lines" => Some(Role::Lines),
        "branch" => Some(Role::Branch),
        _ => None,
    }
}

/// Runs the twin process.
pub fn be(role: Role, scenario: &Scenario, registry: &Registry, drawn: Drawn) -> io::Result<Exit> {
    match role {
        Role::Lines => lines(scenario, registry, drawn),
        Role::Branch => branch(scenario, registry, drawn),
    }
}

fn lines(scenario: &Scenario, registry: &Registry, mut drawn: Drawn) -> io::Result<Exit> {
    trail::begin(SECONDS.0)?;
    drawn.settings.narrate = true;
    drawn.settings.finder = kernel::Finder(|| {
        trail::moment("effect");
        kernel::Origin::default()
    });
    let mut engine = run::checked(scenario, registry, &drawn);
    while !matches!(engine.phase(), Phase::Over(_)) {
        trail::moment(&format!("next {}", engine.world().events() + 1));
        engine.step();
    }
    trail::moment("next 0");
    Ok(run::finished(scenario, drawn.seed, engine.run()).verdict.exit)
}

fn branch(scenario: &Scenario, registry: &Registry, mut drawn: Drawn) -> io::Result<Exit> {
    trail::begin(SECONDS.1)?;
    drawn.settings.narrate = false;
    let engine = run::checked(scenario, registry, &drawn);
    trail::moment("begins");
    let verdict = run::finished(scenario, drawn.seed, engine.run()).verdict;
    let marks: Vec<String> = verdict.coverage.iter().map(|(mark, count)| format!("{mark}={count}")).collect();
    trail::moment(&marks.join(" "));
    Ok(verdict.exit)
}
