//! The facts that each scenario normally reaches, so that a sweep notices when one is no longer reached.
//!
//! `reach.txt` lies beside the scenario files and belongs in the repository. Each line says in how many runs of a
//! scenario a kind of fact was seen, and its usual count per operation: `edge_custody.toml edge.requeued 412/1000 0..0.25`.
//! One more says about how long a run takes: `edge_custody.toml 8ms`. Others say what grows with the number of requests:
//! `edge_custody.toml grows: primary disk bytes`, or `grows: nothing`. Files of earlier releases have neither counts
//! nor growth.

#![allow(clippy::disallowed_methods, reason = "the file belongs to whoever starts the sweep")]

use super::amounts::rates::Band;
use super::amounts::{Baseline, LUCK};
use super::error::Error;
use super::tally::Tally;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use textio::input;

const HEAD: &str = "# In how many runs each scenario reached each kind of fact, and how often per operation; how long a run takes, and\n\
                    # what grows with the number of requests. Written by `sweep --learn`.\n";
/// Stands between a scenario and something that grows in it.
const GROWS: &str = " grows: ";
/// Says that growth was measured, and that none was found.
const NOTHING: &str = "nothing";

/// The entries of one scenario in `reach.txt`.
#[derive(Clone, Debug, Default)]
pub struct Reach {
    /// By the kind of fact.
    pub facts: BTreeMap<String, Share>,
    /// Milliseconds for a run, as a power of two so that the file rarely changes; 0 if unknown.
    pub millis: u64,
    /// How often its facts occur, and what grows.
    pub(super) amounts: Baseline,
}

/// In how many runs a fact was seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    /// The runs with the fact.
    pub seen: u64,
    /// All runs.
    pub of: u64,
}

impl Share {
    /// Whether `runs` further runs without the fact are more than bad luck. This is Fisher's exact test: the chance
    /// that all sightings fall into the earlier runs although nothing has changed.
    pub fn is_missed_in(self, runs: u64) -> bool {
        let mut chance = 1.0;
        (1..=runs).any(|run| {
            chance *= 1.0 - self.seen as f64 / (self.of as f64 + run as f64);
            chance < LUCK
        })
    }
}

/// Reads the entries of a scenario; empty if it has none.
pub fn usual(scenario: &str) -> Result<Reach, String> {
    Ok(usual_of([scenario])?.pop().unwrap_or_default())
}

/// The entries of each scenario. Reads each file once.
pub(super) fn usual_of<'s>(scenarios: impl IntoIterator<Item = &'s str>) -> Result<Vec<Reach>, Error> {
    let places: Vec<(PathBuf, String)> = scenarios.into_iter().map(|path| (file(path), name(path))).collect();
    let names: BTreeSet<&str> = places.iter().map(|(_, name)| &**name).collect();
    let mut files = BTreeMap::new();
    for file in places.iter().map(|(file, _)| file).collect::<BTreeSet<_>>() {
        files.insert(file, read(file, |name| names.contains(name))?);
    }
    Ok(places.iter().map(|(file, name)| files[file].get(name).cloned().unwrap_or_default()).collect())
}

/// Replaces what is known about the tally's scenario, and returns the file.
pub fn learn(tally: &Tally) -> Result<PathBuf, String> {
    let file = file(&tally.path);
    let mut all = read(&file, |_| true)?;
    let shares = tally.reached.iter().map(|(fact, &seen)| (fact.to_string(), Share { seen, of: tally.counts.runs }));
    let millis = (tally.wall.as_millis() as u64 / tally.timed.max(1)).next_power_of_two();
    let facts: BTreeMap<String, Share> = shares.collect();
    let runs = facts.keys().map(|fact| (fact.clone(), tally.counts.runs)).collect();
    let amounts = Baseline { runs, bands: tally.amounts.rates.bands(), growth: tally.amounts.growth.to_learn() };
    all.insert(name(&tally.path), Reach { facts, millis, amounts });
    let mut text = HEAD.to_owned();
    for (name, reach) in all.iter().filter(|(name, _)| file.with_file_name(name).exists()) {
        text += &lines(name, reach);
    }
    super::files::replace(&file, &text)?;
    Ok(file)
}

fn lines(name: &str, reach: &Reach) -> String {
    let Baseline { bands, growth, .. } = &reach.amounts;
    let mut text = format!("{name} {}ms\n", reach.millis);
    if growth.as_ref().is_some_and(BTreeSet::is_empty) {
        text += &format!("{name}{GROWS}{NOTHING}\n");
    }
    for what in growth.iter().flatten() {
        text += &format!("{name}{GROWS}{what}\n");
    }
    for (fact, Share { seen, of }) in &reach.facts {
        let band = bands.get(fact).map_or_default(|band| format!(" {band}"));
        text += &format!("{name} {fact} {seen}/{of}{band}\n");
    }
    text
}

/// The file that holds what was learned about a scenario.
pub fn file(scenario: &str) -> PathBuf {
    Path::new(scenario).with_file_name("reach.txt")
}

/// The scenario's name in that file.
fn name(scenario: &str) -> String {
    Path::new(scenario).file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Checks all lines, but keeps only the facts of the wanted scenarios.
fn read(file: &Path, wants: impl Fn(&str) -> bool) -> Result<BTreeMap<String, Reach>, Error> {
    let text = match input::read(file) {
        Err(error) if error.is_missing() => String::new(),
        text => text?,
    };
    let mut all = BTreeMap::<String, Reach>::new();
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty() && !line.starts_with('#')) {
        read_line(line.trim_end(), &wants, &mut all)
            .ok_or_else(|| Error::MalformedReach { path: file.to_owned(), line: number })?;
    }
    Ok(all)
}

/// Adds what a line says; `None` if it is malformed.
fn read_line(line: &str, wants: impl Fn(&str) -> bool, all: &mut BTreeMap<String, Reach>) -> Option<()> {
    // First, because the name of a field may end in `ms`.
    if let Some((name, what)) = line.split_once(GROWS) {
        let growth = all.entry(name.to_owned()).or_default().amounts.growth.get_or_insert_default();
        growth.extend((what != NOTHING).then(|| what.to_owned()));
        return Some(());
    }
    let (rest, last) = line.rsplit_once(' ')?;
    if let Some(millis) = last.strip_suffix("ms") {
        all.entry(rest.to_owned()).or_default().millis = millis.parse().ok()?;
        return Some(());
    }
    let band = Band::parse(last);
    let (name, fact, share) = parse(if band.is_some() { rest } else { line })?;
    if wants(name) {
        let learned = all.entry(name.to_owned()).or_default();
        learned.facts.insert(fact.to_owned(), share);
        learned.amounts.runs.insert(fact.to_owned(), share.of);
        learned.amounts.bands.extend(band.map(|band| (fact.to_owned(), band)));
    }
    Some(())
}

fn parse(line: &str) -> Option<(&str, &str, Share)> {
    let (names, share) = line.trim_end().rsplit_once(' ')?;
    // Both names may contain blanks.
    let (name, fact) = names.split_at(names.find(".toml ").map(|at| at + ".toml".len()).or_else(|| names.find(' '))?);
    let (seen, of) = share.split_once('/')?;
    let share = Share { seen: seen.parse().ok()?, of: of.parse().ok()? };
    (share.seen <= share.of).then_some((name, &fact[1..], share))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rarer_a_fact_the_more_runs_it_takes_to_miss_it() {
        let needed = |seen| (0..3_000).find(|runs| Share { seen, of: 1_000 }.is_missed_in(*runs));
        assert_eq!([1_000, 500, 1].map(needed), [Some(4), Some(31), None]);
    }

    #[test]
    fn lines_of_this_and_of_earlier_releases_are_written_as_they_were_read() {
        let earlier = "a b.toml 8ms\na b.toml edge.requeued 4/9\n";
        let grows = "a.toml 1ms\na.toml grows: store/main field items\na.toml edge.requeued 4/9 0..0.25\n";
        for text in [earlier, grows, "a.toml 1ms\na.toml grows: nothing\n"] {
            let mut all = BTreeMap::new();
            for line in text.lines() {
                read_line(line, |_| true, &mut all).unwrap();
            }
            assert_eq!(all.iter().map(|(name, learned)| lines(name, learned)).collect::<String>(), text);
        }
        assert_eq!(read_line("a.toml edge.requeued 4/9 2..1", |_| true, &mut BTreeMap::new()), None);
    }

    proptest::proptest! {
        #[test]
        fn lines_read_back_and_nothing_panics(name in "[a-zä ]+", fact in "[a-z. ]+", seen: u64, other: String) {
            let name = name + ".toml";
            assert_eq!(parse(&format!("{name} {fact} {seen}/{seen}")), Some((&*name, &*fact, Share { seen, of: seen })));
            parse(&format!("{other} 1/2"));
        }
    }
}
