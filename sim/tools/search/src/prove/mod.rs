//! Checks that a fix is one, and says how far the evidence goes.
//!
//! That one seed passes says little: almost any change moves a run's timing, and so does not meet the defect any more.

mod helpers;

use crate::Effort;
use crate::checkout::{self, Build, Checkout, git, named};
use crate::crash_points::{self, Background};
use crate::{BaseRun, CrashTarget};
use contract::Time;
use helpers::Helpers;
use scenario::file::{Fork, Strategy};
use scenario::run::Keep;
use scenario::units::counted;
use scenario::{Exit, Registry, Scenario, Verdict, parallel, program};
use serde::Serialize;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use textio::input;

/// Words with which programs state an assertion, in any language.
const ASSERTING: [&str; 3] = ["assert", "always", "unreachable"];

/// A failure that is said to be fixed, and how thoroughly to check that.
pub struct Claim<'a> {
    /// What the scenario may name.
    pub registry: &'a Registry,
    /// The scenario that failed.
    pub scenario: Scenario,
    /// The same with timing that varies, for fresh seeds.
    pub loose: Scenario,
    /// Today's result of the run that used to fail.
    pub own: Verdict,
    /// The hash of the commit before the fix.
    pub before: String,
    /// What the user calls that commit.
    pub before_name: &'a str,
    /// How many other schedules, fresh seeds and biased seeds to run, each.
    pub runs: u64,
    /// Changed oracles and scenarios that the user knows to be no weaker.
    pub reviewed: &'a [String],
    /// How thoroughly to try crash points.
    pub crashes: &'a crash_points::Options,
    /// How to build the commit before the fix.
    pub build: &'a Build,
}

/// The checks that a claim has undergone so far.
#[derive(Default)]
pub struct Proof {
    /// Their results, in order.
    pub checks: Vec<Check>,
    /// The gravest of their verdicts.
    pub exit: Exit,
    /// How many of the fresh seeds showed the failure before the fix.
    failed_before: u64,
}

/// One part of the proof.
#[derive(Serialize)]
pub struct Check {
    /// Its name.
    pub check: &'static str,
    /// Its result.
    pub verdict: Exit,
    /// What it has found, as a sentence.
    pub says: String,
}

/// What a check is doing.
pub enum Progress<'a> {
    /// It has done some of its runs.
    Running {
        /// What it runs.
        what: &'a str,
        /// How many are done.
        done: u64,
        /// How many there are.
        of: u64,
    },
    /// It turns to the commit before the fix.
    Before(&'a Checkout),
}

type Tell<'a> = &'a mut dyn FnMut(Progress<'_>);
/// How a check ended, and why.
type Checked = Result<(Exit, String), Box<dyn std::error::Error>>;

impl Proof {
    /// Runs the next check, cheapest first; `None` once all are done or one has found a failure.
    pub fn check_next(&mut self, claim: &Claim<'_>, tell: Tell<'_>) -> Result<Option<&Check>, String> {
        let (check, checked) = match self.checks.len() {
            _ if !matches!(self.exit, Exit::Passed | Exit::Vacuous) => return Ok(None),
            0 => ("replay", Ok(claim.replay())),
            1 => ("judges", claim.oracles()),
            2 => ("schedules", claim.schedules(tell)),
            3 => ("seeds", claim.seeds(tell, Strategy::Uniform, "fresh seeds")),
            4 => ("biased", claim.seeds(tell, Strategy::Biased, "seeds of the strategy `biased`")),
            5 => ("crashes", claim.crashes(tell)),
            6 => ("before", claim.before(tell, &mut self.failed_before)),
            _ => return Ok(None),
        };
        let (verdict, says) = checked.map_err(|error| error.to_string())?;
        self.exit = self.exit.or_graver(verdict);
        self.checks.push(Check { check, verdict, says });
        Ok(self.checks.last())
    }

    /// The conclusion.
    pub fn conclusion(&self, runs: u64) -> String {
        let open: Vec<&str> = self.checks.iter().filter(|it| it.verdict == self.exit).map(|it| it.check).collect();
        let failed = self.failed_before;
        match self.exit {
            // The rule of three.
            Exit::Passed => format!(
                "Fixed: {failed} of {runs} fresh seeds failed before and none does now, so with 95 % confidence \
                 fewer than 1 in {} of this scenario still fail.",
                counted(runs / 3, "run")
            ),
            Exit::Vacuous => format!("Not proven: no run fails, but see `{}`.", open.join("`, `")),
            _ => format!("Not fixed: see `{}`.", open.join("`, `")),
        }
    }
}

fn failure(verdict: &Verdict, replay: &str) -> (Exit, String) {
    (verdict.exit(), format!("{}; replay: {replay}", verdict.signature().unwrap_or_default()))
}

impl Claim<'_> {
    fn replay(&self) -> (Exit, String) {
        match &self.own {
            own if own.failed() => failure(own, &own.replay()),
            own => (Exit::Passed, format!("seed {} passes", own.seed)),
        }
    }

    /// Whether a change makes an oracle weaker cannot be computed, so every change needs a person's word.
    fn oracles(&self) -> Checked {
        let changed = git(&["diff", "--name-only", "--no-renames", "--no-relative", "--diff-filter=MD", &self.before])?;
        let helpers = [self.changed_helpers(&changed)?, self.changed_checks(&changed)?].concat();
        let mut doubtful = Vec::new();
        for file in changed.iter().filter(|file| !self.reviewed.contains(file)) {
            let signs: &[&str] = match file.rsplit('.').next() {
                Some("rs") => &["Oracle for ", "OracleKind", "Registry"],
                Some("toml") => &["[expect]", "[[fault]]", "[[workload]]"],
                _ => &[],
            };
            let text = if signs.is_empty() { Vec::new() } else { git(&["show", &format!("{}:{file}", self.before)])? };
            let is_named_so = ["judge", "oracle", "reach.txt"].iter().any(|word| file.contains(word));
            let has_sign = text.iter().any(|line| signs.iter().any(|it| line.contains(it)));
            if is_named_so && !file.ends_with(".md") || has_sign || helpers.contains(file) {
                doubtful.push(format!("--reviewed {file}"));
            }
        }
        Ok(match (doubtful.is_empty(), self.reviewed.is_empty()) {
            (true, true) => (Exit::Passed, "no oracle or scenario has changed".to_owned()),
            (true, false) => (Exit::Passed, format!("unchanged, apart from {}", self.reviewed.join(", "))),
            _ => (
                Exit::Vacuous,
                format!(
                    "oracles, their inputs or scenarios have changed; if none is weaker, add {}",
                    doubtful.join(" ")
                ),
            ),
        })
    }

    /// The changed files that decide whether executables pass: the scenario, what its clients and final checks run, and
    /// code that has lost an assertion.
    fn changed_checks(&self, changed: &[String]) -> Result<Vec<String>, String> {
        if !self.scenario.kind.has_executables() {
            return Ok(Vec::new());
        }
        let top = checkout::top()?;
        let checks = [named::scenario_files(&self.scenario), named::of_checks(&self.scenario)].concat();
        let assertions =
            |text: &str| ASSERTING.map(|word| text.to_lowercase().matches(word).count()).iter().sum::<usize>();
        let has_lost_one = |file: &str| {
            let before = git(&["show", &format!("{}:{file}", self.before)]).unwrap_or_default().join("\n");
            // A deleted file counts as empty, and a binary one has no assertions to count.
            let now =
                input::read(top.join(file)).or_else(|it| if it.is_missing() { Ok(String::new()) } else { Err(it) });
            !file.ends_with(".md") && now.is_ok_and(|now| assertions(&now) < assertions(&before))
        };
        Ok(changed.iter().filter(|file| checks.contains(&top.join(file)) || has_lost_one(file)).cloned().collect())
    }

    /// The changed files with code that an oracle depended on before the fix.
    fn changed_helpers(&self, changed: &[String]) -> Result<Vec<String>, String> {
        let top = checkout::top()?;
        // A deleted file counts as empty.
        let current = |file: &str| input::read(top.join(file)).unwrap_or_default();
        let mut before = BTreeMap::new();
        let files = git(&["ls-tree", "-r", "--name-only", "--full-tree", &self.before])?;
        for file in files.iter().filter(|file| file.ends_with(".rs")) {
            let text = if changed.contains(file) {
                git(&["show", &format!("{}:{file}", self.before)])?.join("\n")
            } else {
                current(file)
            };
            before.insert(file, text);
        }
        let helpers = Helpers::of(before.values().map(String::as_str));
        let may_weaken = |file: &&String| before.get(file).is_some_and(|text| helpers.may_weaken(text, &current(file)));
        Ok(changed.iter().filter(may_weaken).cloned().collect())
    }

    /// The run itself, with new timing from moments all over its safety phase.
    fn schedules(&self, tell: Tell<'_>) -> Checked {
        let safety = self.own.virtual_time.min(contract::time::nanos(self.scenario.limits.safety));
        self.all(tell, "other schedules of that run", |nth| {
            let fork = Fork { at: Time(safety / self.runs * nth), seed: nth };
            let mut scenario = self.scenario.clone();
            scenario.forks.retain(|earlier| earlier.at < fork.at);
            scenario.forks.push(fork);
            (Cow::Owned(scenario), self.own.seed)
        })
    }

    fn seeds(&self, tell: Tell<'_>, strategy: Strategy, what: &str) -> Checked {
        let lessons = self.loose.learn(self.registry)?;
        self.all(tell, what, |nth| {
            let seed = self.own.seed + 1 + nth;
            (self.loose.planned(strategy, seed, &lessons), seed)
        })
    }

    /// Runs what `plan` makes of each number, until one fails.
    fn all<'s>(&self, tell: Tell<'_>, what: &str, plan: impl Fn(u64) -> (Cow<'s, Scenario>, u64) + Sync) -> Checked {
        let registry = self.registry;
        let runs = self.runs;
        let one = |nth| {
            let (scenario, seed) = plan(nth);
            (nth, scenario.run(registry, seed, Keep::LITTLE).map(|finished| finished.verdict))
        };
        let mut end = None;
        let mut has_fired = false;
        let mut distinct = BTreeSet::new();
        parallel::in_order(parallel::threads(self.crashes.jobs), 0..runs, one, |(nth, verdict)| {
            tell(Progress::Running { what, done: nth, of: runs });
            match verdict {
                Ok(it) if it.failed() => end = Some(Ok(failure(&it, &it.replay()))),
                Ok(it) => {
                    has_fired |= it.faults.iter().any(|(_, count)| count.fired > 0);
                    distinct.insert(it.fingerprint);
                }
                Err(error) => end = Some(Err(error.into())),
            }
            end.is_none()
        });
        end.unwrap_or(Ok(if has_fired || self.scenario.faults.is_empty() {
            (Exit::Passed, format!("{runs} {what} pass ({} distinct)", distinct.len()))
        } else {
            (Exit::Vacuous, format!("{runs} {what} pass, but no fault fires any more"))
        }))
    }

    fn crashes(&self, tell: Tell<'_>) -> Checked {
        let scenario = &self.scenario;
        let registry = self.registry;
        let subject = CrashTarget { scenario, registry, seed: self.own.seed, background: Background::Drawn };
        let mut base = BaseRun::new(subject, Keep::LITTLE)?;
        let all = base.boundaries.list.len();
        let mut options = *self.crashes;
        if !Effort::of(scenario).tries_all_crash_points {
            // Each point takes up to four runs.
            options = base.sample(self.runs / 3, options);
        }
        let replay = |points: &[_]| program::command(&base.command(points));
        if base.verdict.failed() {
            return Ok(failure(&base.verdict, &replay(&[])));
        }
        let certificate = base.certify(&options, &mut |what, done, of| {
            tell(Progress::Running { what, done, of });
        });
        let first = counted(certificate.struck, "crash point");
        let second = counted(certificate.second.0, "second crash");
        Ok(match certificate.failure {
            Some(failed) => {
                let points: Vec<_> = failed.struck.into_iter().map(|(_, point)| point).collect();
                failure(&failed.verdict, &replay(&points))
            }
            None if certificate.cut_short => (Exit::Vacuous, format!("time was up after {first}")),
            None if base.boundaries.list.len() < all => {
                (Exit::Passed, format!("it recovers at {first} of {all}, and from {second}"))
            }
            None => (Exit::Passed, format!("it recovers at all {first}, and from {second}")),
        })
    }

    fn before(&self, tell: Tell<'_>, failed: &mut u64) -> Checked {
        let name = self.before_name;
        let seed = self.own.seed;
        let runs = self.runs;
        let checkout = Checkout::open(&self.loose, self.build)?;
        tell(Progress::Before(&checkout));
        checkout.switch(&self.before)?;
        let built = checkout.build().map_err(|why| format!("{name} does not build: {why}"))?;
        let signature = self.scenario.expect.signature.as_deref().unwrap_or_default();
        *failed = built.failures(&(seed + 1..seed + 1 + runs))?.get(signature).copied().unwrap_or(0);
        Ok(match *failed {
            0 => (
                Exit::Vacuous,
                format!("no fresh seed fails this way at {name} either; check --before, or raise --runs"),
            ),
            // If nothing had changed, each failure would be as likely after as before: five in a row have 1 in 32.
            few @ 1..5 => (Exit::Vacuous, format!("only {few} of the fresh seeds fail at {name}; raise --runs")),
            many => (Exit::Passed, format!("{many} of the {runs} fresh seeds fail at {name}")),
        })
    }
}
