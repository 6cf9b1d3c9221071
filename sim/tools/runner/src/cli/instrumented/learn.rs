//! `cover --learn`: counts each scenario apart, and writes which files it ran to `ran.txt`.

use super::Session;
use crate::cli::{Error, Pace};
use crate::cover;
use crate::cover::coverage::{Coverage, take_counts};
use scenario::units::counted;
use scenario::{Scenario, Verdict, parallel};
use search::sweep::tally::Tally;
use search::sweep::{self, Options, Watcher, ran};
use std::collections::BTreeMap;

/// The sweep of one scenario.
struct Counted {
    tallies: Vec<Tally>,
    counts: Vec<u64>,
}

/// Sweeps the scenarios, adds their counts to `coverage`, and writes their records.
pub fn sweep(
    session: &mut Session<'_, '_>,
    scenarios: &[Scenario],
    options: &Options,
    coverage: &mut Coverage,
) -> Result<Vec<Tally>, Error> {
    let root = cover::project::root().map_err(Error::usage)?;
    // What the program did to start belongs to no scenario.
    coverage.add_counts(&take_counts(), 0);
    // Counters belong to a thread, so each scenario stays on one.
    let alone = Options { jobs: Some(1), ..options.clone() };
    let registry = session.registry;
    let count = |scenario: &Scenario| {
        let tallies = sweep::sweep(std::slice::from_ref(scenario), registry, &alone, None, &mut Silent)
            .map_err(|error| error.to_string())?;
        Ok::<_, String>(Counted { tallies, counts: take_counts() })
    };
    let mut all = Vec::new();
    let mut measured = BTreeMap::new();
    let mut failure = None;
    let mut pace = Pace::start();
    parallel::in_order(options.threads(), scenarios, count, |result| {
        match result {
            Ok(Counted { tallies, counts }) => {
                coverage.add_counts(&counts, 0);
                for tally in tallies.iter().filter(|tally| !tally.cut_short && tally.counts.runs > 0) {
                    measured.insert(tally.path.clone(), coverage.percentages(&counts));
                }
                all.extend(tallies);
                pace.tell(session.console, || format!("{} of {}", all.len(), counted(scenarios.len(), "scenario")));
            }
            Err(why) => failure = Some(why),
        }
        failure.is_none()
    });
    if let Some(why) = failure {
        return Err(Error::infrastructure(why));
    }
    for file in ran::learn(&root, &measured).map_err(Error::infrastructure)? {
        session.console.note(format!("wrote {}", file.display()));
    }
    let missing = all.iter().filter(|tally| !measured.contains_key(&tally.path)).count();
    if missing > 0 {
        session.console.note(format!("nothing learned from {} that did not finish", counted(missing, "scenario")));
    }
    Ok(all)
}

/// Progress is shown by scenario.
struct Silent;

impl Watcher for Silent {
    fn finished(&mut self, _: usize, _: &Scenario, _: &Verdict) -> std::io::Result<()> {
        Ok(())
    }

    fn tick(&mut self, _: u64, _: Option<u64>, _: u64) {}
}
