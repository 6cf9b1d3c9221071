//! Finds a line that runs in the failing runs of a cohort and hardly ever in the passing ones.
//!
//! This is spectrum-based fault localisation. Unlike [forcing](super::switching), it also finds a wrong
//! value or call, provided that the line is on a rare path.
//!
//! A line is named if every failing run reaches it, significantly fewer passing runs do, and no line in another
//! function separates the runs equally well. Significance is by Fisher's exact test, at 5 % divided by the number of
//! lines.

use super::source::Sources;
use super::{Case, Inconclusive};
use crate::significance::Share;
use crate::tracer::{Line, Statement};
use contract::Duration;
use std::collections::BTreeSet;

/// The most passing runs of each kind, and the most failing ones.
const RUNS_MAX: usize = 16;
/// The processor time for the passing runs, and that for the failing ones.
const TIME_MAX: Duration = Duration::from_secs(2);
/// A line is dropped if it runs in more than one in so many passing runs, with one to spare.
const RARE: u64 = 4;

/// A line that tells failing runs from passing ones.
#[derive(Clone, Debug)]
pub struct Telltale {
    /// The line.
    pub line: Line,
    /// The number of the event in which it first ran.
    pub event: u64,
    /// Where else it runs.
    pub spectrum: Spectrum,
    at: u64,
}

impl Telltale {
    /// A line of the failing run, before other runs are looked at.
    pub(crate) fn new(line: Line, statement: &Statement) -> Telltale {
        let spectrum = Spectrum { failing: (1, 1), passing: (0, 0) };
        Telltale { line, event: statement.after.parse().unwrap_or_default(), spectrum, at: statement.at }
    }
}

/// In how many runs a line ran, and how many runs there were.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spectrum {
    /// Among those that fail, with the run itself.
    pub failing: (u64, u64),
    /// Among those that pass.
    pub passing: (u64, u64),
}

impl Spectrum {
    /// Whether every failure runs the line, and too few passing runs do for it to be the luckiest of so many `lines`.
    fn is_telling(self, lines: usize) -> bool {
        let [failing, passing] = [self.failing, self.passing].map(|(hits, runs)| Share { hits, runs });
        failing.hits == failing.runs && failing.exceeds(passing, lines)
    }
}

/// The line that stands out.
pub(crate) fn telltale(case: &Case<'_>, sources: &mut Sources) -> Result<Telltale, Inconclusive> {
    let Case { run, tracee, program, cohort } = case;
    let mut all = Vec::new();
    for statement in tracee.statements(program).map_err(|error| Inconclusive::Untraced { what: "lines", error })? {
        let line = statement.lines.iter().find(|line| sources.is_own(line));
        all.extend(line.map(|line| Telltale::new(line.clone(), &statement)).filter(|it| !run.is_in_client(it.event)));
    }
    let lines = all.iter().map(|it| &it.line).collect::<BTreeSet<_>>().len();
    let failing = (1 + cohort.near.failing.len() + cohort.origin.failing.len()) as u64;
    let passing = (cohort.near.passing.len() + cohort.origin.passing.len()) as u64;
    if !(Spectrum { failing: (failing, failing), passing: (0, passing) }).is_telling(lines.max(1)) {
        return Err(Inconclusive::FewRuns { failing, passing });
    }
    measure(&mut all, case, |Spectrum { passing: (hits, runs), .. }| hits <= 1 + runs / RARE);
    best(all, lines, sources)
}

/// Counts the runs of the cohort that reach each line, and drops a line as soon as it is not worth keeping.
pub(crate) fn measure(all: &mut Vec<Telltale>, case: &Case<'_>, is_kept: fn(Spectrum) -> bool) {
    let Case { tracee, program, cohort, .. } = case;
    let mut lab = tracee.lab(program);
    // The passing runs first: they rule out most lines, and each line that is left costs a breakpoint in every run.
    for fails in [false, true] {
        let kinds = [&cohort.near, &cohort.origin].map(|runs| if fails { &runs.failing } else { &runs.passing });
        let mut spent = Duration::ZERO;
        for (variant, plain) in (0..RUNS_MAX).flat_map(|nth| kinds.map(|runs| runs.get(nth))).flatten() {
            let Some(reached) = lab.reached(*variant, &all.iter().map(|it| it.at).collect()) else { continue };
            for Telltale { spectrum, at, .. } in all.iter_mut() {
                let (ran, runs) = if fails { &mut spectrum.failing } else { &mut spectrum.passing };
                *ran += u64::from(reached.contains(at));
                *runs += 1;
            }
            all.retain(|it| is_kept(it.spectrum));
            spent += plain.took;
            if all.is_empty() || tracee.is_out_of_time(spent, TIME_MAX) {
                break;
            }
        }
    }
}

/// Within one place the earliest line is chosen: the others may only run because of it.
fn best(mut all: Vec<Telltale>, lines: usize, sources: &mut Sources) -> Result<Telltale, Inconclusive> {
    all.retain(|it| it.spectrum.is_telling(lines));
    let fewest = all.iter().map(|it| it.spectrum.passing.0).min();
    all.retain(|it| Some(it.spectrum.passing.0) == fewest);
    match sources.places(all.iter().map(|it| &it.line)) {
        0 => Err(Inconclusive::NoLine),
        1 => Ok(all.swap_remove(0)),
        places => Err(Inconclusive::Tie(places)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The best of lines that run in so many of ten failing and of `runs` passing runs.
    fn best_of(runs: u64, lines: &[(u64, u64)]) -> Option<u32> {
        let telltale = |(line, &(failing, passing))| Telltale {
            line: Line { file: String::new(), line, function: String::new() },
            event: 0,
            spectrum: Spectrum { failing: (failing, 10), passing: (passing, runs) },
            at: 0,
        };
        best((1..).zip(lines).map(telltale).collect(), 1_000, &mut Sources::default()).ok().map(|it| it.line.line)
    }

    #[test]
    fn a_line_is_named_only_if_it_stands_out() {
        assert_eq!(best_of(20, &[(10, 1), (10, 0), (10, 0), (9, 0)]), Some(2));
        assert_eq!(best_of(20, &[(10, 6), (9, 0)]), None);
        assert_eq!(best_of(20, &[(10, 0); 7]), None, "two places do equally well");
        assert_eq!(best_of(4, &[(10, 0)]), None, "one of a thousand lines does that by chance");
        assert_eq!(best_of(0, &[(10, 0)]), None, "without passing runs, nothing tells");
    }
}
