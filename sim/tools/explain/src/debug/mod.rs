//! A debugger for runs: steps forward and back, shows all state, injects faults and switches to another seed.
//!
//! The [`Debugger`] takes one command per line and answers in text. It needs no terminal: [`screen`] draws it and turns
//! keys into commands.

mod act;
mod command;
mod hex;
#[cfg(feature = "terminal")]
pub mod screen;
mod show;
#[cfg(feature = "terminal")]
mod terminal;
mod timeline;

#[cfg(feature = "terminal")]
pub use terminal::run as run_in_terminal;
pub use timeline::{Moment, Target, Timeline};

use command::{count, target};
use contract::plan::PlanError;
use scenario::engine::Phase;
use scenario::run::conclude;
use scenario::{Exit, Registry, Scenario, Verdict};

/// Maximum number of events that can be listed. To see earlier ones, go back.
const LISTED: usize = 512;

/// One run under the debugger.
pub struct Debugger {
    scenario: Scenario,
    seed: u64,
    /// The run with its history.
    pub timeline: Timeline,
    /// The verdict of `stormproof run`, which holds until the user intervenes.
    verdict: Verdict,
}

/// The result of a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// The output, line by line.
    pub lines: Vec<String>,
    /// Whether to leave the debugger.
    pub quit: bool,
}

impl Debugger {
    /// Opens a run at its start. The steps lead to the run that decides the verdict, such as a healed copy.
    /// Fails only if the scenario's plan cannot be built.
    pub fn new(scenario: &Scenario, registry: &Registry, seed: u64) -> Result<Debugger, PlanError> {
        let drawn = scenario.draw(seed, LISTED, true)?;
        let deciding = conclude(scenario.checked_engine(registry, &scenario.draw(seed, 1, false)?));
        let timeline = Timeline::new(scenario.checked_engine(registry, &drawn).along(deciding.route()));
        let verdict = scenario.finish(seed, deciding.ended()).verdict;
        Ok(Debugger { scenario: scenario.clone(), seed, timeline, verdict })
    }

    /// Executes one line. If the line is wrong, returns the reason and changes nothing.
    pub fn execute(&mut self, line: &str) -> Result<Answer, String> {
        let words = command::words(line)?;
        if words.is_empty() || words == ["quit"] {
            return Ok(Answer { lines: Vec::new(), quit: !words.is_empty() });
        }
        if let Some(lines) = show::look(self, &words)? {
            return Ok(Answer { lines, quit: false });
        }
        let timeline = &mut self.timeline;
        let second = words.get(1).copied();
        let kind = second.unwrap_or_default();
        let mut reached = true;
        match words[0] {
            "next" => reached = (0..count(second, 1)?).all(|_| timeline.step()),
            "back" => timeline.back(count(second, 1)?),
            "fact" => reached = timeline.to_fact(kind),
            "backfact" if timeline.back_to_fact(kind) => {}
            "backfact" => return Err(format!("there is no earlier fact `{kind}`")),
            "run" => while timeline.step() {},
            "goto" => timeline.go(target(kind)?),
            _ => timeline.act(&words)?,
        }
        let mut lines = show::standing(self);
        if !reached {
            lines.insert(0, "the run ended before that point".to_owned());
        }
        Ok(Answer { lines, quit: false })
    }

    /// The manual interventions as a script that repeats them from the start, with the moves in between. Empty if there
    /// were none.
    pub fn script(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut before = 0;
        for (at, act) in &self.timeline.acts {
            let moves = at - before - 1;
            lines.extend((moves > 0).then(|| format!("next {moves}")));
            lines.push(act.clone());
            before = *at;
        }
        lines
    }

    /// The exit code that `stormproof run` would return; passed while the run is not over.
    pub fn exit(&self) -> Exit {
        self.verdict().map_or(Exit::Passed, |verdict| verdict.exit())
    }

    /// The verdict, once the run is over.
    fn verdict(&self) -> Option<Verdict> {
        let engine = &self.timeline.here.engine;
        let over = matches!(engine.phase(), Phase::Over(_));
        over.then(|| match self.timeline.acts.is_empty() {
            true => self.verdict.clone(),
            false => self.scenario.finish(self.seed, engine.clone().ended()).verdict,
        })
    }
}
