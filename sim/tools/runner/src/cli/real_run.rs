//! `run --real`: runs the same scenarios on real processes, with the same oracles. Its hidden parts run one process, or all
//! of them without faults.

use super::{Error, Outcome, Session};
use crate::real::{Engine, RealJob, RealReport, RealWorld, verdict};
use crate::show;
use clap::Args;
use contract::ProcessId;
use scenario::diagnostic::listed;
use scenario::{Drawn, Exit, Scenario, Verdict};
use std::path::Path;

/// What to run.
#[derive(Args)]
pub struct RealArgs {
    /// The scenario file.
    #[arg(default_value = super::files::USUAL)]
    pub file: String,
    /// The seed; by default the scenario's own, or 0.
    #[arg(long, env = "STORMPROOF_SEED")]
    pub seed: Option<u64>,
    /// For real runs: an external service that replaces a role's own processes, as ROLE=URL. Can be repeated.
    #[arg(long, value_name = "ROLE=URL", help_heading = "Real processes")]
    pub engine: Vec<Engine>,
}

/// A scenario with its drawn settings and the real world to run it in.
pub struct Ready<'a> {
    args: RealArgs,
    pub scenario: Scenario,
    pub drawn: Drawn,
    pub real: &'a dyn RealWorld,
}

impl Ready<'_> {
    fn job(&self) -> RealJob<'_> {
        RealJob {
            path: Path::new(&self.args.file),
            scenario: &self.scenario,
            drawn: &self.drawn,
            engines: &self.args.engine,
        }
    }

    /// Runs it on real processes.
    pub fn run(&self, session: &mut Session<'_, '_>) -> Result<(Verdict, RealReport), Error> {
        let mut judge = self.scenario.judge(&self.drawn.plan, session.registry);
        let console = &mut *session.console;
        let outcome = self.real.run(&self.job(), &mut judge, &mut |line| console.note(line));
        let report = outcome.map_err(Error::infrastructure)?;
        Ok((verdict(&self.scenario, self.drawn.seed, &mut judge, &report), report))
    }
}

/// Runs on real processes and reports like a simulated run.
pub fn run(session: &mut Session<'_, '_>, args: RealArgs, json: bool) -> Outcome {
    let ready = prepare(session, args)?;
    let Ready { args, scenario, drawn, .. } = &ready;
    if !json {
        let oracles = scenario.judge(&drawn.plan, session.registry).panel.names();
        show::plan(session.console, scenario, drawn, &oracles);
    }
    let (verdict, report) = ready.run(session)?;
    if json {
        session.console.say(verdict.object());
        return Ok(verdict.exit());
    }
    show::verdict(session.console, &verdict, &[]);
    for skipped in &report.skipped {
        session.console.say(format!("skipped {skipped}"));
    }
    let mut arguments = ["run", &args.file, "--seed", &drawn.seed.to_string(), "--real"].map(str::to_owned).to_vec();
    arguments.extend(args.engine.iter().flat_map(|engine| ["--engine".to_owned(), engine.to_string()]));
    let command = session.secrets.command(&arguments);
    session.say_command("replay: ", &command);
    Ok(verdict.exit())
}

/// Runs one process of the plan.
pub fn process(session: &mut Session<'_, '_>, args: RealArgs, process: &str) -> Outcome {
    let ready = prepare(session, args)?;
    let processes = &ready.drawn.plan.processes;
    let Some(index) = processes.iter().position(|known| known.name == process) else {
        let known = listed(processes.iter().map(|process| &*process.name));
        return Err(Error::usage(format!("no process `{process}` in this scenario; it has {known}")));
    };
    let Err(why) = ready.real.process(&ready.job(), ProcessId(index as u32));
    Err(Error::infrastructure(why))
}

/// Runs the whole plan without faults.
pub fn quiet(session: &mut Session<'_, '_>, args: RealArgs) -> Outcome {
    let ready = prepare(session, args)?;
    let mut judge = ready.scenario.judge(&ready.drawn.plan, session.registry);
    let console = &mut *session.console;
    let ended = ready.real.quiet(&ready.job(), &mut judge, &mut |line| console.note(line));
    ended.map(|()| Exit::Passed).map_err(Error::infrastructure)
}

/// Reads the scenario and draws its settings.
pub fn prepare<'a>(session: &mut Session<'a, '_>, args: RealArgs) -> Result<Ready<'a>, Error> {
    let Some(real) = session.real else {
        return Err(Error::usage("this build has no real host: only simulated runs are possible"));
    };
    let scenario = session.load(&args.file)?;
    let roles = || scenario.groups.iter().map(|group| group.role.name);
    if let Some(engine) = args.engine.iter().find(|engine| roles().all(|role| role != engine.role)) {
        let role = &engine.role;
        let file = &args.file;
        return Err(Error::usage(format!("--engine: no role `{role}` in {file}; it has {}", listed(roles()))));
    }
    if let Some(key) = scenario.key_only_for_simulation() {
        return Err(Error::usage(format!("`{key}` works only in the simulator: remove it from {}", args.file)));
    }
    let seed = args.seed.or(scenario.seed).unwrap_or(0);
    let scenario = scenario.sized(seed).into_owned();
    let drawn = scenario.draw(seed, 0, false).map_err(Error::usage)?;
    Ok(Ready { args, scenario, drawn, real })
}
