//! Spends a short sweep on what a change touches.
//!
//! [`ran`](super::ran) says which scenarios ran a source file, and those that ran more of it get more time.
//!
//! Where that is not recorded, it is guessed. A source file names the kinds of facts that it states, and [`reach`] says which
//! scenarios reach them. Half of the time then goes to the scenarios that are about the changed crate, the other half to those
//! that reach the file's own facts, above all the rare ones.
//!
//! A scenario gets more for each saved failure that it has found. Some seeds aim their faults at the file's facts.
//!
//! A scenario that ran twice as much of a file gets four times the time. Run times come from `reach.txt`; without it,
//! turns are divided instead of time.

#![allow(clippy::disallowed_methods, reason = "the sources belong to whoever starts the sweep")]

use super::ran::{Part, Records};
use super::reach::{self, Reach};
use scenario::Scenario;
use scenario::units::counted;
use serde::Serialize;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The variable with which `mutants` tells a sweep the most runs to do, and to report after a signal as after its last run.
pub const TRIAL_RUNS: &str = crate::watchdog::TRIAL_RUNS;

/// A guess leaves out a scenario that would get less than this part of the largest portion.
const LEAST: f64 = 0.05;
/// One of this many seeds is aimed.
const AIMED: u64 = 4;
/// Turns in a round, after which the order repeats.
const TURNS: usize = 1_000;

/// One scenario's share of a sweep.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Portion {
    /// Its path.
    pub scenario: String,
    /// Its part of the time, from 0 to 1; 0 for an old failure, which runs once.
    pub time: f64,
    /// The kinds of facts that some of its seeds aim their faults at.
    pub aims: Vec<String>,
    /// How many milliseconds one of its runs takes.
    millis: u64,
}

/// The string literals in and around one changed file. Some of them are kinds of facts.
struct Change<'p> {
    path: &'p Path,
    is_source: bool,
    in_file: BTreeSet<String>,
    in_crate: BTreeSet<String>,
}

/// What was learned about the scenarios, in their order.
struct Learned {
    reaches: Vec<Reach>,
    records: Records,
    /// Whether `reach.txt` or `ran.txt` has the scenario.
    is_known: Vec<bool>,
}

/// Drops the scenarios that have little to do with the changed files, and returns the portions of the others. If none has
/// anything to do with them, all get the same time.
///
/// # Errors
/// When `ran.txt` or `reach.txt` cannot be read, or neither knows any of the scenarios.
/// For each changed source file, `tell` gets a line that says how its scenarios were picked.
pub fn apportion(
    scenarios: &mut Vec<Scenario>,
    changed: &[PathBuf],
    tell: &mut dyn FnMut(String),
) -> Result<Vec<Portion>, String> {
    let changes: Vec<Change<'_>> = changed.iter().map(|path| Change::read(path)).collect();
    let learned = Learned::read(scenarios)?;
    if !changed.is_empty() && !learned.is_known.contains(&true) {
        let remedy = "run `cover` or `sweep` on the scenarios with --learn first";
        return Err(format!("--changed needs ran.txt or reach.txt: {remedy}"));
    }
    let mut weights = vec![0.0; scenarios.len()];
    for change in &changes {
        let parts = learned.records.parts(change.path);
        if change.is_source {
            tell(format!("{}: {}", change.path.display(), method(&parts, scenarios, &learned)));
        }
        for (best, weight) in weights.iter_mut().zip(change.weights(scenarios, &learned, &parts)) {
            *best = f64::max(*best, weight);
        }
    }
    let is_unrelated = weights.iter().all(|weight| *weight == 0.0);
    let mut portions = Vec::new();
    for (at, (scenario, weight)) in scenarios.iter().zip(weights).enumerate() {
        let reach = &learned.reaches[at];
        let finds = scenarios.iter().filter(|saved| saved.expect.origin.as_ref() == Some(&scenario.path)).count();
        // An old failure has a seed of its own, and nothing was learned about it. So has a scenario that the change adds.
        let is_old = !learned.is_known[at] && weight == 0.0;
        let time = match scenario.saved_seed().or(scenario.seed.filter(|_| is_old)) {
            Some(_) => 0.0,
            None if is_unrelated => 1.0,
            None if weight == 0.0 => continue,
            None => weight * (1.0 + finds as f64).sqrt(),
        };
        // A fault that waits for a rare fact would hardly ever occur.
        let common = reach.facts.iter().filter(|(_, share)| share.seen >= share.of / 2).map(|(fact, _)| fact);
        let aims = common.filter(|fact| changes.iter().any(|change| change.in_file.contains(*fact))).cloned().collect();
        portions.push(Portion { scenario: scenario.path.clone(), time, aims, millis: reach.millis.max(1) });
    }
    let sum = portions.iter().map(|portion| portion.time).sum::<f64>().max(f64::MIN_POSITIVE);
    for portion in &mut portions {
        portion.time /= sum;
    }
    scenarios.retain(|scenario| portions.iter().any(|portion| portion.scenario == scenario.path));
    Ok(portions)
}

/// Says how the scenarios for a source file are picked.
fn method(parts: &[Part], scenarios: &[Scenario], learned: &Learned) -> String {
    if parts.iter().all(|part| *part == Part::Unknown) {
        return "not in ran.txt, so its scenarios are guessed from its facts".to_owned();
    }
    let mut line = match parts.iter().filter(|part| matches!(part, Part::Percent(1..))).count() {
        0 => "no scenario ran it, according to ran.txt".to_owned(),
        count => format!("{} ran it, according to ran.txt", counted(count, "scenario")),
    };
    // Old failures run anyway.
    let is_guessed =
        |at: &usize| parts[*at] == Part::Unknown && (learned.is_known[*at] || scenarios[*at].seed.is_none());
    let guessed = (0..parts.len()).filter(is_guessed).count();
    if guessed > 0 {
        line += &format!("; guessed from its facts for {} that ran.txt lacks", counted(guessed, "scenario"));
    }
    line
}

/// The order in which the portions take turns: each old failure once, then always the one that is furthest behind.
pub(super) fn round(portions: &[Portion]) -> Vec<usize> {
    let (mut round, others): (Vec<usize>, Vec<usize>) = (0..portions.len()).partition(|at| portions[*at].time == 0.0);
    let mut turns = vec![0.0; portions.len()];
    for _ in 0..TURNS {
        let due = |at: &usize| (turns[*at] + 0.5) * portions[*at].millis as f64 / portions[*at].time;
        let Some(next) = others.iter().copied().min_by(|a, b| due(a).total_cmp(&due(b))) else { break };
        turns[next] += 1.0;
        round.push(next);
    }
    round
}

/// The fact that this seed aims its faults at, if any.
pub(super) fn aim(aims: &[String], seed: u64) -> Option<&str> {
    let is_aimed = seed % AIMED == AIMED - 1 && !aims.is_empty();
    is_aimed.then(|| &*aims[(seed / AIMED % aims.len() as u64) as usize])
}

impl Learned {
    fn read(scenarios: &[Scenario]) -> Result<Learned, String> {
        let paths = || scenarios.iter().map(|it| &*it.path);
        let reaches = reach::usual_of(paths())?;
        let records = Records::read(paths())?;
        let mut is_known = records.known();
        for (is_known, reach) in is_known.iter_mut().zip(&reaches) {
            *is_known |= !reach.facts.is_empty();
        }
        Ok(Learned { reaches, records, is_known })
    }
}

impl Change<'_> {
    /// Reads the file and the sources of its crate. A deleted file still has a crate.
    fn read(path: &Path) -> Change<'_> {
        let is_source = path.extension() == Some("rs".as_ref());
        let root = path.ancestors().skip(1).find(|folder| is_source && folder.join("Cargo.toml").exists());
        let file = sources(path);
        let all = root.map_or_default(|root| sources(&root.join("src")));
        let literals = |text: &str| text.split('"').map(str::to_owned).collect::<BTreeSet<_>>();
        // A typed fact is declared as `Name { fields } = "kind"`, perhaps in another file.
        let fact = |(at, _): (usize, &str)| {
            let name = all[..at].rsplit_once('{')?.0.split_whitespace().last()?;
            all[at..].split('"').nth(1).filter(|_| file.contains(&format!("::{name} {{"))).map(str::to_owned)
        };
        let in_file = literals(&file).into_iter().chain(all.match_indices("} = \"").filter_map(fact)).collect();
        Change { path, is_source, in_file, in_crate: literals(&all) }
    }

    /// The relevance of each scenario to this change, from 0 to 1, so that each changed file counts the same.
    fn weights(&self, scenarios: &[Scenario], learned: &Learned, parts: &[Part]) -> Vec<f64> {
        let mut guesses = self.guesses(scenarios, &learned.reaches);
        if self.is_source && guesses.iter().all(|guess| *guess == 0.0) {
            // Code that states no fact, such as a library, may matter to every scenario.
            guesses = learned.is_known.iter().map(|is_known| f64::from(*is_known)).collect();
        }
        let best_guess = guesses.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
        let mut best_percent = 1;
        for part in parts {
            if let Part::Percent(percent) = part {
                best_percent = best_percent.max(*percent);
            }
        }
        let mut weights = Vec::new();
        for (part, guess) in parts.iter().zip(guesses) {
            weights.push(match part {
                // Squared, because many scenarios may run only a file's constructors.
                Part::Percent(percent) => (f64::from(*percent) / f64::from(best_percent)).powi(2),
                Part::Unknown if guess / best_guess < LEAST => 0.0,
                Part::Unknown => guess / best_guess,
            });
        }
        weights
    }

    /// The relevance of each scenario, judged by the facts that it reaches.
    fn guesses(&self, scenarios: &[Scenario], reaches: &[Reach]) -> Vec<f64> {
        let is_changed =
            |it: &Scenario| fs::canonicalize(&it.path).is_ok_and(|own| Some(own) == self.path.canonicalize().ok());
        if scenarios.iter().any(is_changed) {
            return scenarios.iter().map(|it| f64::from(is_changed(it))).collect();
        }
        let of_crate = |reach: &Reach| {
            let own: f64 =
                shares(reach).filter(|(fact, _)| self.in_crate.contains(*fact)).map(|(_, share)| share).sum();
            (own / shares(reach).map(|(_, share)| share).sum::<f64>().max(f64::MIN_POSITIVE)).powi(2)
        };
        let mut of_file = vec![0.0; reaches.len()];
        for fact in &self.in_file {
            let share = |reach| shares(reach).find(|(other, _)| *other == fact).map_or(0.0, |(_, share)| share);
            let each: Vec<f64> = reaches.iter().map(share).collect();
            // The rarer a fact is even in its best scenario, the more runs it needs.
            let rarity = 1.0 / each.iter().copied().fold(0.01, f64::max);
            for (sum, part) in of_file.iter_mut().zip(parts(&each)) {
                *sum += part * rarity;
            }
        }
        let of_crate: Vec<f64> = reaches.iter().map(of_crate).collect();
        parts(&of_crate).zip(parts(&of_file)).map(|(one, other)| one + other).collect()
    }
}

/// The part of a scenario's runs that reaches each fact, without the facts that every scenario has.
fn shares(reach: &Reach) -> impl Iterator<Item = (&String, f64)> {
    let is_general = |fact: &str| ["system.", "history.", "workload."].iter().any(|it| fact.starts_with(it));
    let facts = reach.facts.iter().filter(move |(fact, _)| !is_general(fact));
    facts.map(|(fact, share)| (fact, share.seen as f64 / share.of.max(1) as f64))
}

/// Each number as a part of their sum.
fn parts(numbers: &[f64]) -> impl Iterator<Item = f64> {
    let sum = numbers.iter().sum::<f64>().max(f64::MIN_POSITIVE);
    numbers.iter().map(move |number| number / sum)
}

/// The text of a source file, or of all those below a folder.
fn sources(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| sources(&entry.path())).collect(),
        Err(_) if path.extension() == Some("rs".as_ref()) => fs::read_to_string(path).unwrap_or_default(),
        Err(_) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_follow_the_parts_of_the_time() {
        let portion = |(time, millis)| Portion { scenario: String::new(), time, aims: Vec::new(), millis };
        let round = round(&[(0.5, 1), (0.0, 1), (0.25, 1), (0.25, 4)].map(portion));
        assert_eq!(round[..3], [1, 0, 2]);
        assert_eq!([0, 1, 2, 3].map(|file| round.iter().filter(|it| **it == file).count()), [615, 1, 308, 77]);
    }
}
