//! Words the results of one scenario, so that the terminal and the reports for CI say the same.

use super::tally::Tally;
use scenario::units::counted;
use scenario::{Blame, Exit, Tested};

/// The most distinct error exits of one scenario in a brief report.
const EXITS_SHOWN: usize = 20;
/// The most answers that differ from Linux in a brief summary.
const GAPS_SHOWN: usize = 8;

/// How much a report says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Detail {
    /// Only what needs attention.
    Brief,
    /// Also why single runs were excused or inconclusive.
    Full,
}

/// A view of a tally for reports.
#[derive(Clone, Copy)]
pub struct Digest<'t>(&'t Tally);

impl<'t> Digest<'t> {
    /// The view of this tally.
    pub fn of(tally: &'t Tally) -> Digest<'t> {
        Digest(tally)
    }

    /// The result as JSON names it.
    pub fn word(self) -> &'static str {
        if self.0.is_skipped() { "skipped" } else { self.0.outcome().0.word() }
    }

    /// The result as people read it.
    pub fn label(self) -> &'static str {
        if self.0.is_skipped() { "skipped" } else { self.0.outcome().0.label() }
    }

    /// Whether it is a negative scenario whose planted defect was caught.
    pub fn has_found_defect(self) -> bool {
        self.0.is_negative() && !self.0.is_skipped() && self.0.outcome().0 == Exit::Passed
    }

    /// Whether it passes although none of its runs did, as a regression test or a few seeds for a change may.
    pub fn is_excused(self) -> bool {
        self.0.notices.excused > 0 && self.0.conclusive() == 0 && self.0.outcome().0 == Exit::Passed
    }

    /// Whose fault the scenario's failure is, and how it ended; `None` if it has not failed.
    pub fn failure(self) -> Option<(Blame, Exit)> {
        let (exit, _) = self.0.outcome();
        if matches!(exit, Exit::Passed | Exit::Vacuous) {
            return None;
        }
        let runs = self.0.groups.values().map(|group| &group.first);
        match Digest::foremost(runs.map(|run| (run.blame().unwrap_or(Blame::Program), run.exit()))) {
            Some(failure) if !self.0.is_negative() => Some(failure),
            // A negative scenario also fails if no run does, or if the wrong oracle objects.
            failure => Some((failure.map_or(Blame::Program, |(blame, _)| blame), exit)),
        }
    }

    /// The failure that gives several their headline. A bug comes first, so that no gap or limit can hide one.
    pub fn foremost(failures: impl Iterator<Item = (Blame, Exit)>) -> Option<(Blame, Exit)> {
        let (bugs, others): (Vec<_>, Vec<_>) = failures.partition(|(blame, _)| blame.is_bug());
        let candidates = if bugs.is_empty() { others } else { bugs };
        let gravest = candidates.iter().map(|(_, exit)| *exit).reduce(Exit::or_graver)?;
        candidates.into_iter().find(|(_, exit)| *exit == gravest)
    }

    /// How the runs ended, as in `12 runs, 9 passed, 2 excused, 1 failed`.
    pub fn runs(self) -> String {
        let tally = self.0;
        let is_stopped = |signature: &str| tally.groups[signature].first.blame().is_some_and(|it| !it.is_bug());
        let stopped = tally.groups.iter().filter(|(signature, _)| is_stopped(signature)).map(|(_, it)| it.count).sum();
        let mut parts = vec![counted(tally.counts.runs, "run")];
        for (count, word) in [
            (tally.conclusive(), "passed"),
            (tally.notices.excused, "excused"),
            (tally.vacuous, "inconclusive"),
            (tally.counts.runs.saturating_sub(tally.passed + stopped), "failed"),
            (stopped, "stopped"),
        ] {
            if count > 0 {
                parts.push(format!("{count} {word}"));
            }
        }
        parts.join(", ")
    }

    /// What the oracles tested in all runs.
    pub fn tested(self) -> &'t Tested {
        &self.0.tested
    }

    /// Lines on that, and on where the crashes fell.
    pub fn tested_lines(self) -> Vec<String> {
        self.0.tested.lines().into_iter().chain(self.0.points.line()).collect()
    }

    /// What deserves a look although it fails no run.
    pub fn notices(self, detail: Detail) -> Vec<String> {
        let Tally { notices, counts, .. } = self.0;
        let gaps = |most| notices.unsimulated.lines(counts.runs, "used what is not simulated", most);
        let exits = |most| notices.error_exits.lines(counts.runs, "had an error exit", most);
        let excuses = |most| notices.excuses.lines(counts.runs, "had a check excused", most);
        match detail {
            Detail::Brief if self.is_excused() => {
                [self.0.warnings(), exits(EXITS_SHOWN), gaps(GAPS_SHOWN), excuses(1)].concat()
            }
            Detail::Brief => {
                [self.0.warnings(), exits(EXITS_SHOWN), gaps(GAPS_SHOWN), Vec::from_iter(self.usual_doubt())].concat()
            }
            Detail::Full => {
                let doubts = notices.doubts.lines(counts.runs, "proved nothing", usize::MAX);
                [self.0.warnings_up_to(usize::MAX), exits(usize::MAX), gaps(usize::MAX), excuses(usize::MAX), doubts]
                    .concat()
            }
        }
    }

    /// Says why most runs were inconclusive, if the scenario passes all the same.
    fn usual_doubt(self) -> Option<String> {
        let is_weak =
            self.0.vacuous * 2 > self.0.counts.runs && self.0.groups.is_empty() && self.0.outcome().0 == Exit::Passed;
        let usual = self.0.notices.doubts.commonest().filter(|_| is_weak)?;
        Some(format!("most runs were inconclusive; seed {}: {}", usual.first_seed, usual.message))
    }

    /// How many runs failed with this signature, the facts of the first, and whose fault it is.
    pub fn failure_lines(self, signature: &str) -> Vec<String> {
        let group = &self.0.groups[signature];
        let sample = self.0.disk_sample(group);
        let needs = self.0.disk_needs.get(signature).filter(|_| sample > 1).into_iter().flatten();
        let needs = needs.map(|(label, runs)| format!("needed by {runs} of the first {sample} runs: {label}"));
        group.lines().chain(needs).chain(group.first.blame().map(Blame::line)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use scenario::Verdict;
    use scenario::{Finding, FindingKind};

    #[test]
    fn no_warning_hides_another_and_a_mostly_inconclusive_pass_says_why() {
        let mut tally = Tally::default();
        let mut verdict = Verdict::default();
        verdict.extend(["a 1", "a 2", "b"].map(|warning| Finding::new(FindingKind::Warning, warning)));
        tally.count(&verdict);
        for seed in [1, 2] {
            let mut verdict = Verdict { seed, ..Verdict::default() };
            verdict.extend([Finding::new(FindingKind::MissedFault, "missed")]);
            tally.count(&verdict);
        }
        let expected = [
            "1 of 3 runs passed with a warning, the first with seed 0: a 1",
            "1 of 3 runs passed with a warning, the first with seed 0: b",
            "most runs were inconclusive; seed 1: missed",
        ];
        assert_eq!(Digest::of(&tally).notices(Detail::Brief), expected);
    }
}
