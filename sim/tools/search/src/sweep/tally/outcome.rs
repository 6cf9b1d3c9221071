//! What a sweep has found about one scenario. The rule that decides a run's result decides the sweep's too.

use super::{GROUPS_MAX, Negative, Tally, Undecided};
use crate::sweep::demanded;
use scenario::units::counted;
use scenario::{Blame, Exit, Finding, FindingKind, Outcome, Verdict, how_to_decide};

const NOT_RUN: &str = "no seed was run: let the sweep go on for longer, or give it more seeds than shards";

impl Tally {
    /// The scenario's result, and the reasons for it besides its failed runs.
    pub fn outcome(&self) -> (Exit, Vec<String>) {
        let own = self.findings();
        let of_runs = self.failing_runs().into_iter().flat_map(Verdict::findings);
        (Outcome::of(of_runs.chain(&own)).exit, own.iter().flat_map(Finding::lines).collect())
    }

    /// What the runs show together, and none by itself.
    pub fn findings(&self) -> Vec<Finding> {
        let interruption = || {
            let message = format!("interrupted after {}, in which nothing failed", counted(self.counts.runs, "run"));
            Finding::new(FindingKind::TooFewRuns, message)
        };
        match (&self.negative, self.excuse) {
            (_, Some(excuse)) if self.is_skipped() => vec![Finding::detail(format!("skipped: {excuse}"))],
            _ if self.counts.runs == 0 && !self.cut_short => vec![Finding::new(FindingKind::TooFewRuns, NOT_RUN)],
            (Some(negative), _) if negative.found.is_some() || !self.cut_short => {
                vec![negative.finding(self.counts.runs)]
            }
            (None, _) if !self.groups.is_empty() => {
                let unlisted = self.unlisted;
                let message =
                    format!("{unlisted} more failed runs, of more than {GROUPS_MAX} signatures, are not listed");
                Vec::from_iter((unlisted > 0).then(|| Finding::detail(message)))
            }
            _ if self.cut_short => vec![interruption()],
            _ => self.doubts(),
        }
    }

    /// The runs whose failures count. That of a planted defect is expected.
    fn failing_runs(&self) -> Vec<&Verdict> {
        match &self.negative {
            Some(negative) => Vec::from_iter(negative.found.as_ref().filter(|found| !negative.is_caught_by(found))),
            None => self.groups.values().map(|group| &group.first).collect(),
        }
    }

    /// Why runs that have not failed prove too little.
    fn doubts(&self) -> Vec<Finding> {
        let mut doubts = self.gaps();
        doubts.extend(Finding::each(FindingKind::TooFewRuns, self.unsettled.clone()));
        let unrepeatable = self.notices.unrepeatable.lines(self.counts.runs, "depended on this machine", 1);
        doubts.extend(Finding::each(FindingKind::Unrepeatable, unrepeatable));
        for (oracle, Undecided { runs, first_seed }) in &self.undecided {
            let runs = format!("{}, the first with seed {first_seed}", counted(runs, "run"));
            let message = format!("oracle {oracle} left facts undecided in {runs}: {}", how_to_decide(oracle));
            doubts.push(Finding::new(FindingKind::Undecided, message).by(oracle));
        }
        if doubts.is_empty() && self.conclusive() == 0 && !self.is_regression && !self.is_brief {
            doubts.extend(untested(self.notices.why_none_passed()));
        }
        doubts
    }

    /// Names what the runs should have exercised, and did not.
    fn gaps(&self) -> Vec<Finding> {
        let runs = self.counts.runs;
        let missed = || untested(demanded::missed_by_regression(&self.demanded, &self.reached, runs));
        if self.is_regression {
            // Only its saved run is exempt from the counts. Further seeds are run to check a fix.
            let is_untested = runs > 1 && !self.tested.has_tested();
            return missed().chain(untested(if is_untested { self.tested.run_gaps() } else { Vec::new() })).collect();
        }
        let mut gaps = match self.is_brief {
            true => missed().chain(untested(self.tested.setup_gaps())).collect(),
            false => self.unmet_requests(),
        };
        for (fact, share) in &self.usual {
            if !self.reached.contains_key(fact.as_str()) && share.is_missed_in(runs - self.aimed) {
                let counts = format!("in {} of {} before, in 0 of {runs} now", share.seen, counted(share.of, "run"));
                let message =
                    format!("fact {fact} has fallen silent: {counts}; if that is intended, sweep with --learn");
                gaps.push(Finding::new(FindingKind::Untested, message));
            }
        }
        gaps.extend(untested(self.amounts.complaints()));
        gaps
    }

    /// Names the faults, actions, oracles and facts that the scenario asks for, and that no run exercised.
    fn unmet_requests(&self) -> Vec<Finding> {
        let runs = counted(self.counts.runs, "run");
        let mut missed = Vec::new();
        for kind in &self.requested_faults {
            if self.counts.faults.get(kind).is_none_or(|count| count.fired == 0) {
                let remedy = match kind {
                    kernel::FaultKind::VersionSkew => {
                        "give its targets an `other_path`, `other_command`, `other_image` or `other_build`, or run more seeds"
                    }
                    _ => "ask for it more often, or run more seeds",
                };
                missed.push(format!("fault {} never took effect in {runs}: {remedy}", kind.name()));
            }
        }
        for action in self.actions.iter().filter(|action| !self.reached.contains_key(&*action.done())) {
            let name = action.name();
            missed.push(format!("action {name} was never done in {runs}: ask for it earlier, or run more seeds"));
        }
        let mut unmet = Vec::from_iter(Finding::each(FindingKind::MissedFault, missed));
        for (oracle, idle) in
            self.idle.iter().filter(|(oracle, idle)| **idle == self.passed && !self.tested.explains(oracle))
        {
            let message = format!("oracle {oracle} judged nothing in {}", counted(idle, "run"));
            unmet.push(Finding::new(FindingKind::Untested, message).by(oracle));
        }
        unmet.extend(untested(self.tested.sweep_findings().0));
        unmet.extend(untested(demanded::missed(&self.demanded, &self.reached, self.counts.runs)));
        unmet
    }
}

fn untested(messages: impl IntoIterator<Item = String>) -> impl Iterator<Item = Finding> {
    Finding::each(FindingKind::Untested, messages)
}

impl Negative {
    /// A planted loop may well end at a limit, but neither a gap nor a slow or broken machine catches a defect.
    fn was_stopped_by(found: &Verdict) -> bool {
        found.is_late() || matches!(found.blame(), Some(Blame::Simulator | Blame::Machine))
    }

    fn is_caught_by(&self, found: &Verdict) -> bool {
        !Negative::was_stopped_by(found)
            && self.caught_by.is_none_or(|oracle| oracle == found.caught_by(self.caught_by))
    }

    fn finding(&self, runs: u64) -> Finding {
        let (defect, expected, seeds) = (self.defect, self.caught_by.unwrap_or("any oracle"), counted(runs, "seed"));
        let missed = |message| Finding::new(FindingKind::MissedDefect, message);
        let Some(found) = &self.found else {
            return missed(format!("defect {defect} was missed by {expected} in {seeds}"));
        };
        let (by, seed) = (found.caught_by(self.caught_by), found.seed);
        if Negative::was_stopped_by(found) {
            Finding::detail(format!("the search for defect {defect} was stopped at seed {seed}"))
        } else if self.is_caught_by(found) {
            Finding::detail(format!("defect {defect} caught by {by} after {seeds} (seed {seed})"))
        } else {
            missed(format!("defect {defect} was to be caught by {expected}, but seed {seed} was first stopped by {by}"))
        }
    }
}
