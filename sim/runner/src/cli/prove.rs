//! `stormproof prove`: checks that a fix is one, and says how far the evidence goes.
//!
//! That one seed passes says little: almost any change moves a run's timing, and so does not meet the defect any more.

use super::{Outcome, Pace, Session};
use crate::show;
use clap::Args;
use contract::Time;
use contract::plan::PlanError;
use scenario::exit::Exit;
use scenario::explore::lessons;
use scenario::file::write::{Comments, write};
use scenario::file::{Fork, Scenario, Strategy};
use scenario::parallel;
use scenario::program;
use scenario::run::{self, Keep};
use scenario::verdict::Verdict;
use search::checkout::{self, Checkout, git};
use search::crash_points::{self, Background, Base, Subject};
use serde::Serialize;
use serde_json::json;
use std::borrow::Cow;
use std::collections::BTreeSet;

#[derive(Args)]
pub struct ProveArgs {
    /// The scenario file that failed, as `shrink` wrote it.
    file: String,
    /// The commit before the fix. It is built, to see that the same runs fail there.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    before: String,
    /// How many other schedules, fresh seeds and biased seeds to run, each.
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(10..=1 << 30))]
    runs: u64,
    /// An oracle or scenario that has changed, and that you know is no weaker. May be repeated.
    #[arg(long, value_name = "FILE")]
    reviewed: Vec<String>,
    #[command(flatten)]
    crashes: crash_points::Options,
    /// Prints one JSON object and nothing else.
    #[arg(long)]
    json: bool,
    /// Arguments for `cargo build`, such as --release or -p NAME.
    #[arg(last = true)]
    cargo: Vec<String>,
}

/// One part of the proof.
#[derive(Serialize)]
struct Check {
    check: &'static str,
    verdict: Exit,
    says: String,
}

/// How a check ended, and why.
type Checked = Result<(Exit, String), String>;

struct Proof<'a> {
    args: &'a ProveArgs,
    scenario: Scenario,
    /// The same with timing that varies, for fresh seeds.
    loose: Scenario,
    /// The run that used to fail.
    own: Verdict,
    before: String,
    /// How many of the fresh seeds showed the failure there.
    failed_before: u64,
}

/// Runs the checks, cheapest first, until one finds a failure.
pub fn prove(session: &mut Session<'_, '_>, args: &ProveArgs) -> Outcome {
    let scenario = session.load(&args.file)?;
    let Some(seed) = scenario.saved_seed() else {
        return Err(session.refused(format!("{} needs `seed` and `expect.signature`; `shrink` writes both", args.file)));
    };
    let before = checkout::commit(&args.before).map_err(|why| session.refused(why))?;
    let own = run::run(&scenario, session.registry, seed, Keep::LITTLE).map_err(|why| session.refused(why))?.verdict;
    let loose = loosened(session, &scenario)?;
    let mut proof = Proof { args, scenario, loose, own, before, failed_before: 0 };
    type Step = fn(&mut Proof<'_>, &mut Session<'_, '_>) -> Checked;
    let steps: [(&str, Step); 7] = [
        ("replay", |proof, _| Ok(proof.replay())),
        ("judges", |proof, _| proof.judges()),
        ("schedules", |proof, session| proof.schedules(session)),
        ("seeds", |proof, session| proof.seeds(session, Strategy::Uniform, "fresh seeds")),
        ("biased", |proof, session| proof.seeds(session, Strategy::Biased, "seeds of the strategy `biased`")),
        ("crashes", |proof, session| proof.crashes(session)),
        ("before", |proof, session| proof.before(session)),
    ];
    let (mut checks, mut exit) = (Vec::new(), Exit::Passed);
    for (check, step) in steps {
        let (verdict, says) = step(&mut proof, session).map_err(|why| session.broken(why))?;
        if !args.json {
            let painted = session.console.paint(show::tone(verdict), &says);
            session.console.row(check, painted);
        }
        checks.push(Check { check, verdict, says });
        exit = exit.or_graver(verdict);
        if !matches!(exit, Exit::Passed | Exit::Vacuous) {
            break;
        }
    }
    let sentence = proof.sentence(exit, &checks);
    match args.json {
        true => session.console.say(json!({ "exit": exit.code(), "sentence": sentence, "checks": checks })),
        false => session.console.say_as(show::tone(exit), format!("\n{sentence}")),
    }
    Ok(exit)
}

/// The scenario for fresh seeds, in a file that tokens can name.
fn loosened(session: &mut Session<'_, '_>, scenario: &Scenario) -> Result<Scenario, Exit> {
    let path =
        checkout::scratch().map_err(|why| session.broken(why))?.join(format!("loose-{:016x}.toml", scenario.hash));
    session.write(&path, write(&scenario.loosened(), &Comments::default()).as_bytes())?;
    session.load(&path.to_string_lossy())
}

fn failure(verdict: &Verdict, replay: &str) -> (Exit, String) {
    (verdict.exit, format!("{}; replay: {replay}", verdict.signature.as_deref().unwrap_or_default()))
}

impl Proof<'_> {
    fn replay(&self) -> (Exit, String) {
        match &self.own {
            own if own.failed() => failure(own, &own.replay()),
            own => (Exit::Passed, format!("seed {} passes", own.seed)),
        }
    }

    /// Whether a change makes an oracle weaker cannot be computed, so every change needs a person's word.
    fn judges(&self) -> Checked {
        let changed = git(&["diff", "--name-only", "--no-renames", "--no-relative", "--diff-filter=MD", &self.before])?;
        let mut doubtful = Vec::new();
        for file in changed.iter().filter(|file| !self.args.reviewed.contains(file)) {
            let signs: &[&str] = match file.rsplit('.').next() {
                Some("rs") => &["Judge for ", "Oracle for ", "OracleKind", "Registry"],
                Some("toml") => &["[expect]", "[[fault]]", "[[workload]]"],
                _ => &[],
            };
            let text = if signs.is_empty() { Vec::new() } else { git(&["show", &format!("{}:{file}", self.before)])? };
            let is_named_so = ["judge", "oracle", "reach.txt"].iter().any(|word| file.contains(word));
            if is_named_so && !file.ends_with(".md") || text.iter().any(|line| signs.iter().any(|it| line.contains(it)))
            {
                doubtful.push(format!("--reviewed {file}"));
            }
        }
        Ok(match (doubtful.is_empty(), self.args.reviewed.is_empty()) {
            (true, true) => (Exit::Passed, "no oracle or scenario has changed".to_owned()),
            (true, false) => (Exit::Passed, format!("unchanged, apart from {}", self.args.reviewed.join(", "))),
            _ => (
                Exit::Vacuous,
                format!("oracles or scenarios have changed; if none is weaker, add {}", doubtful.join(" ")),
            ),
        })
    }

    /// The run itself, with new timing from moments all over its storm.
    fn schedules(&self, session: &mut Session<'_, '_>) -> Checked {
        let storm = self.own.virtual_time.min(contract::time::nanos(self.scenario.limits.safety));
        self.all(session, "other schedules of that run", |nth| {
            let fork = Fork { at: Time(storm / self.args.runs * nth), seed: nth };
            let mut scenario = self.scenario.clone();
            scenario.forks.retain(|earlier| earlier.at < fork.at);
            scenario.forks.push(fork);
            (Cow::Owned(scenario), self.own.seed)
        })
    }

    fn seeds(&self, session: &mut Session<'_, '_>, strategy: Strategy, what: &str) -> Checked {
        let lessons = lessons::learn(&self.loose, session.registry).map_err(|PlanError(why)| why)?;
        self.all(session, what, |nth| {
            let seed = self.own.seed + 1 + nth;
            (strategy.plan(&self.loose, seed, &lessons), seed)
        })
    }

    /// Runs what `plan` makes of each number, until one fails.
    fn all<'s>(
        &self,
        session: &mut Session<'_, '_>,
        what: &str,
        plan: impl Fn(u64) -> (Cow<'s, Scenario>, u64) + Sync,
    ) -> Checked {
        let (registry, runs, mut pace) = (session.registry, self.args.runs, Pace::start());
        let one = |nth| {
            let (scenario, seed) = plan(nth);
            (nth, run::run(&scenario, registry, seed, Keep::LITTLE).map(|finished| finished.verdict))
        };
        let (mut end, mut struck, mut distinct) = (None, false, BTreeSet::new());
        parallel::in_order(parallel::threads(self.args.crashes.jobs), 0..runs, one, |(nth, verdict)| {
            pace.tell(session.console, || format!("{nth} of {runs} {what}"));
            match verdict {
                Ok(it) if it.failed() => end = Some(Ok(failure(&it, &it.replay()))),
                Ok(it) => {
                    struck |= it.faults.iter().any(|(_, count)| count.fired > 0);
                    distinct.insert(it.fingerprint);
                }
                Err(PlanError(why)) => end = Some(Err(why)),
            }
            end.is_none()
        });
        end.unwrap_or(Ok(match struck || self.scenario.faults.is_empty() {
            true => (Exit::Passed, format!("{runs} {what} pass ({} distinct)", distinct.len())),
            false => (Exit::Vacuous, format!("{runs} {what} pass, but no fault fires any more")),
        }))
    }

    fn crashes(&self, session: &mut Session<'_, '_>) -> Checked {
        let (scenario, registry, seed) = (&self.scenario, session.registry, self.own.seed);
        let subject = Subject { scenario, registry, seed, background: Background::Drawn };
        let (base, mut pace) = (Base::new(subject, Keep::LITTLE).map_err(|PlanError(why)| why)?, Pace::start());
        let replay = |points: &[_]| program::command(&super::crash_points::command(points, &base));
        if base.verdict.failed() {
            return Ok(failure(&base.verdict, &replay(&[])));
        }
        let certificate = crash_points::certify(&base, &self.args.crashes, &mut |what, done, of| {
            pace.tell(session.console, || format!("{done} of {of} {what}"));
        });
        let (first, second) = (certificate.struck, certificate.second.0);
        Ok(match certificate.failure {
            Some(it) => {
                failure(&it.verdict, &replay(&it.struck.into_iter().map(|(_, point)| point).collect::<Vec<_>>()))
            }
            None if certificate.cut_short => (Exit::Vacuous, format!("time was up after {first} crash points")),
            None => {
                (Exit::Passed, format!("it recovers at all {first} crash points, and from {second} second crashes"))
            }
        })
    }

    fn before(&mut self, session: &mut Session<'_, '_>) -> Checked {
        let (name, seed, runs) = (&self.args.before, self.own.seed, self.args.runs);
        session.console.note(format!("building {name}"));
        let checkout = Checkout::open(&self.loose, &self.args.cargo)?;
        checkout.switch(&self.before)?;
        let built = checkout.build().map_err(|why| format!("{name} does not build: {why}"))?;
        let signature = self.scenario.expect.signature.as_deref().unwrap_or_default();
        self.failed_before = built.failures(&(seed + 1..seed + 1 + runs))?.get(signature).copied().unwrap_or(0);
        Ok(match self.failed_before {
            0 => (
                Exit::Vacuous,
                format!("no fresh seed fails this way at {name} either; check --before, or raise --runs"),
            ),
            // If nothing had changed, each failure would be as likely after as before: five in a row have 1 in 32.
            few @ 1..5 => (Exit::Vacuous, format!("only {few} of the fresh seeds fail at {name}; raise --runs")),
            many => (Exit::Passed, format!("{many} of the {runs} fresh seeds fail at {name}")),
        })
    }

    fn sentence(&self, exit: Exit, checks: &[Check]) -> String {
        let open: Vec<&str> = checks.iter().filter(|it| it.verdict == exit).map(|it| it.check).collect();
        let (failed, runs) = (self.failed_before, self.args.runs);
        match exit {
            // The rule of three.
            Exit::Passed => format!(
                "Fixed: {failed} of {runs} fresh seeds failed before and none does now, so with 95 % confidence \
                 fewer than 1 in {} runs of this scenario still fail.",
                runs / 3
            ),
            Exit::Vacuous => format!("Not proven: no run fails, but see `{}`.", open.join("`, `")),
            _ => format!("Not fixed: see `{}`.", open.join("`, `")),
        }
    }
}
