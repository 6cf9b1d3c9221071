//! The commands, their flags and their help.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long it takes is reported, never judged")]

mod bisect;
mod compare;
mod crash_points;
mod debug;
mod defects;
mod dependency;
mod describe;
mod destinations;
mod error;
mod exhaust;
mod explain;
mod explore;
mod history;
#[cfg(feature = "cover")]
mod instrumented;
mod new;
mod overview;
mod progress;
mod prove;
mod real_run;
mod record;
mod replay;
mod run;
mod secrets;
mod shrink;
mod sweep;
mod trial;
mod version;
mod worker;

pub use dependency::carry_framework;
pub use version::set_version;

use crate::console::Console;
use crate::real::RealWorld;
use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use destinations::{Checked, check_folder, write_file};
use error::Error;
use output::Escaped;
use scenario::exit::Exit;
use scenario::explore::again;
use scenario::file::{LoadError, Scenario};
use scenario::program;
use scenario::registry::Registry;
use scenario::token::Token;
use search::sweep::interrupt::Interrupt;
use search::sweep::queue::WorkQueue;
use secrets::Secrets;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time between two lines of progress.
const LINE_EVERY: Duration = Duration::from_secs(5);

const EXIT_CODES: &str = "Exit codes:
  0 passed · 1 an invariant was broken · 2 usage or a bad file · 3 not converged (liveness)
  4 an actor panicked · 5 not deterministic · 6 vacuous (a requested fault never took effect)
  7 infrastructure";

/// Tests distributed systems of actors in a deterministic, seeded simulator.
#[derive(Parser)]
#[command(name = "stormproof", version = version::get(), max_term_width = 110, after_help = EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs one seed of a scenario.
    #[command(after_help = "Prints the plan, the verdict and the command that replays the run.

Examples:
  stormproof run scenarios/fast/edge_custody.toml
  stormproof run scenarios/fast/edge_custody.toml --seed 43 --trace
  stormproof run scenarios/fast/edge_custody.toml --seed 43 --check-determinism
  stormproof run scenarios/negative/p01_teardown_unlink.toml --seed 0 --record lost.recording
  stormproof run scenarios/fast/edge_custody.toml --real
  stormproof run scenarios/fast/rcs_engines.toml --real --engine rcs=etcd://127.0.0.1:2379
A negative scenario (with `defect`) is reported like any other: exit 1 when its defect breaks an invariant.")]
    Run(run::RunArgs),
    /// Compares a simulated run with one on real processes.
    #[command(after_help = "Reports where the simulator's model differs from this machine.

Examples:
  stormproof compare scenarios/fast/edge_custody.toml --out both.html
  stormproof compare scenarios/fast/edge_custody.toml --seed 7 --json
Faults that cannot be injected into real processes are left out of all runs.
The exit code is that of the first run that fails.")]
    Compare(compare::CompareArgs),
    /// Runs many seeds on all cores and groups failures by signature.
    #[command(after_help = "Examples:
  stormproof sweep scenarios/fast
  stormproof sweep scenarios/fast --seeds 0..10000 --out results --junit results/junit.xml
  stormproof sweep scenarios/fast --time 10m --shard 2/8 --github
  stormproof sweep scenarios/fast --seeds 0..1000000 --out results --resume
  stormproof sweep scenarios/fast scenarios/regress --time 1m --changed $(git diff --name-only origin/main)
  stormproof sweep scenarios/fast --until-quiet --save-regressions
  stormproof sweep scenarios/fast/edge_custody.toml --strategy biased --events 1000000
  stormproof sweep scenarios/fast --seeds 0..1000000 --queue nats://queue.example.com:4222
A positive scenario passes when no seed fails and every fault kind it asks for fired in some run.
A negative scenario (with `defect`) passes when its first failing seed is caught by `caught_by`.")]
    Sweep(Box<sweep::SweepArgs>),
    #[cfg(feature = "cover")]
    #[command(flatten)]
    Instrumented(instrumented::Command),
    /// Runs the seeds that `sweep --queue` posts, until Ctrl-C.
    #[command(after_help = "Any number of machines can share a queue.

Examples:
  stormproof worker --queue nats://queue.example.com:4222
  stormproof worker --queue nats://127.0.0.1:4222/nightly --jobs 8 --idle 10m
A worker needs the same executable and scenario files as the sweep, and exits with 2 otherwise.
If it dies, another worker runs its seeds.")]
    Worker(worker::WorkerArgs),
    /// Replays a failure from its token, scenario file or recording.
    #[command(after_help = "Reports whether it still fails the same way.

Examples:
  stormproof replay SP1:scenarios/fast/edge_custody.toml:hash=0badcafe:seed=42:sig=ab12cd34:fp=0123456789abcdef
  stormproof replay scenarios/regress/lost_ack.toml
  stormproof replay lost.recording
  stormproof replay data/rcs-0/recordings/member-1.recording --until 500
A recording (--record of run, sweep and shrink) also says where the run first departs from the recorded one.
The exit code is that of the run: 0 means that the failure is gone.")]
    Replay(replay::ReplayArgs),
    /// Explains why a run failed, as HTML, text or a Perfetto trace.
    #[command(
        after_help = "Tells the steps that led to the failure: who heard what, what changed, and where in the code.

Examples:
  stormproof explain scenarios/negative/p01_teardown_unlink.toml --seed 0 --out report.html
  stormproof explain SP1:scenarios/fast/edge_custody.toml:hash=0badcafe:seed=42:sig=ab12cd34:fp=0123456789abcdef
  stormproof explain scenarios/fast/edge_custody.toml --seed 43 --text
  stormproof explain lost_ack.toml --since origin/main
  stormproof explain scenarios/fast/edge_custody.toml --seed 43 --perfetto trace.json
The page is one self-contained file. The exit code is that of the run."
    )]
    Explain(explain::ExplainArgs),
    /// Steps through a run, forward and back.
    #[command(after_help = "Shows states, disks, messages and oracles; injects faults and switches seeds.

Examples:
  stormproof debug scenarios/negative/p01_teardown_unlink.toml --seed 0
  stormproof debug SP1:scenarios/fast/edge_custody.toml:hash=0badcafe:seed=42:sig=ab12cd34:fp=0123456789abcdef
  stormproof debug scenarios/fast/edge_custody.toml --seed 43 --script commands.txt
  printf 'run\\noracles\\n' | stormproof debug scenarios/fast/edge_custody.toml --batch
On the terminal, `?` shows the keys. A script exits with the code of the run, or with 0 if the run is not over.")]
    Debug(debug::DebugArgs),
    /// Reduces a failing run to a small, commented scenario file.
    #[command(after_help = "Examples:
  stormproof shrink scenarios/fast/edge_custody.toml --seed 43 --out lost_ack.toml
  stormproof shrink SP1:scenarios/fast/edge_custody.toml:hash=0badcafe:seed=42:sig=ab12cd34:fp=0123456789abcdef
  stormproof shrink scenarios/negative/p01_teardown_unlink.toml --seed 3 --time 20s --json
Without --out, the file goes to the standard output. A run that passes exits 2: there is nothing to shrink.")]
    Shrink(shrink::ShrinkArgs),
    /// Finds the commit that made a scenario fail.
    #[command(after_help = "It builds in a separate clone, so your files stay as they are.

Examples:
  stormproof bisect lost_ack.toml
  stormproof bisect lost_ack.toml --good v1.2.0 --seeds 0..2000 -- --release
Exit 0 if it names one commit, 6 if it can only narrow them down.")]
    Bisect(bisect::BisectArgs),
    /// Checks a fix against other seeds, schedules and crashes.
    #[command(after_help = "The failure must be gone, and no oracle may have changed.

Examples:
  stormproof prove lost_ack.toml
  stormproof prove lost_ack.toml --before origin/main --runs 10000
Run it from a build that has the fix. Exit 6 if nothing fails but the evidence is too weak.")]
    Prove(prove::ProveArgs),
    /// Checks recovery from a crash at every effect boundary of a run.
    #[command(after_help = "It also tries a second crash during recovery.

Examples:
  stormproof crash-points scenarios/fast/edge_custody.toml
  stormproof crash-points scenarios/fast/edge_custody.toml --seed 7 --second all --jobs 8
  stormproof crash-points scenarios/negative/p01_teardown_unlink.toml --faults drawn
Exit 6 if --limit-time ends the check early, or if the run has no effects.")]
    CrashPoints(crash_points::CrashPointsArgs),
    /// Exports the history of a run as JSON lines or Jepsen's EDN.
    #[command(after_help = "Examples:
  stormproof history scenarios/fast/edge_custody.toml --seed 43 > marks.jsonl
  stormproof history scenarios/fast/edge_custody.toml --seed 43 --format edn --out history.edn
The exit code says whether it was written. How the run ended is printed on standard error.")]
    History(history::HistoryArgs),
    /// Checks a file protocol exhaustively for crash safety.
    #[command(
        after_help = "Tries all short sequences of operations, every crash point and every legal state of the disk.

Examples:
  stormproof exhaust
  stormproof exhaust edge-buffer
  stormproof exhaust all --length 3 --profile all
  stormproof exhaust edge-ledger --profile ext4-ordered --json
Exit 6 if states were left out: that certificate is not complete."
    )]
    Exhaust(exhaust::ExhaustArgs),
    /// Measures the seeds and time needed to find each planted defect.
    #[command(after_help = "Examples:
  stormproof defects
  stormproof defects P01 --ranges 20 --budget 1000
  stormproof defects --strategy uniform,pct --shrink 5s --table --keep defects.jsonl
  stormproof defects --pairs 50
Exit 1 if a defect is missed in some range, or first caught by an oracle other than `caught_by`.")]
    Defects(defects::DefectsArgs),
    /// Makes a project: an actor or a tokio service, with tests.
    #[command(
        after_help = "It depends on the git URL and revision from which this program was installed, if other machines
can fetch them. Otherwise it gets a copy of the framework.

Examples:
  stormproof new counter
  stormproof new shop --async
  stormproof new counter --git https://example.com/stormproof.git --rev v0.1.0"
    )]
    New(new::NewArgs),
    /// Prints a shell completion script.
    #[cfg(feature = "terminal")]
    #[command(after_help = "Examples:
  stormproof completions bash > ~/.local/share/bash-completion/completions/stormproof
  stormproof completions zsh > ~/.zfunc/_stormproof
  stormproof completions fish > ~/.config/fish/completions/stormproof.fish")]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Validates scenario files and their plans without running them.
    #[command(after_help = "Examples:\n  stormproof check scenarios/fast/*.toml")]
    Check {
        /// Scenario files, or folders of them.
        #[arg(required = true)]
        paths: Vec<String>,
        /// Prints a JSON object for each file.
        #[arg(long)]
        json: bool,
    },
    /// Prints the JSON Schema of scenario files or a command's output.
    #[command(after_help = "The schema of scenario files has this build's roles, knobs, faults and oracles.

Examples:\n  stormproof schema > scenario.schema.json\n  stormproof schema explain")]
    Schema {
        /// The command whose lines of JSON to describe.
        #[arg(value_parser = clap::builder::PossibleValuesParser::new(crate::outputs::commands()))]
        command: Option<String>,
    },
    /// Lists roles, workloads, knobs, faults, oracles and defects.
    #[command(after_help = "Examples:\n  stormproof list\n  stormproof list --json")]
    List {
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Deprecated: runs `sweep --strategy` with `--events` or `--time`.
    #[command(hide = true)]
    Explore(explore::ExploreArgs),
    /// Runs one process of a scenario. `run --real` starts it and passes it its addresses on standard input.
    #[command(hide = true)]
    RealProcess {
        #[command(flatten)]
        args: real_run::RealArgs,
        /// The process to run, as node/process.
        #[arg(long)]
        process: String,
    },
    /// Runs all processes of a scenario on this machine, without faults, until its clients are done.
    #[command(hide = true)]
    RealQuiet(real_run::RealArgs),
}

/// The run that a command works on.
#[derive(Args)]
struct ChosenRun {
    /// A scenario file, or the token that a failed run printed.
    file_or_token: String,
    /// The seed; by default the scenario's own, or 0. Ignored for a token, which contains its seed.
    #[arg(long, env = "STORMPROOF_SEED")]
    seed: Option<u64>,
}

/// The exit code of a command that has done its work, or why it could not.
type Outcome = Result<Exit, Error>;

/// The state of one command.
struct Session<'a, 'c> {
    registry: &'a Registry,
    real: Option<&'a dyn RealWorld>,
    console: &'a mut Console<'c>,
    /// The command line, without the program's name.
    arguments: Vec<String>,
    /// The arguments that must not be printed.
    secrets: Secrets,
    /// The files that the command will write.
    destinations: Vec<PathBuf>,
    /// Workflow commands for GitHub. They are printed last, and are the only output that is not escaped.
    annotations: Vec<String>,
}

/// Runs the command given by `args`, whose first element is the program's name.
pub fn execute(
    registry: &Registry,
    real: Option<&dyn RealWorld>,
    args: impl IntoIterator<Item = std::ffi::OsString>,
    console: &mut Console<'_>,
) -> Exit {
    let args: Vec<std::ffi::OsString> = args.into_iter().collect();
    let program = args.first().map_or_else(|| "stormproof".into(), |name| name.to_string_lossy());
    program::is_called(&program);
    let arguments: Vec<String> = args.iter().skip(1).map(|arg| arg.to_string_lossy().into_owned()).collect();
    let secrets = Secrets::find(&arguments, real);
    let parsed = command(registry, &program).try_get_matches_from(args);
    let for_github = match parsed.as_ref().ok().and_then(ArgMatches::subcommand) {
        // A shell would not understand the escapes.
        Some(("completions", _)) => false,
        Some((_, args)) if destinations::is_on(args, "github") => true,
        _ => output::is_github_job(),
    };
    let mut checked = Checked::new(console.out);
    let mut out = Escaped::new(&mut checked, for_github);
    let mut err = Escaped::new(&mut *console.err, for_github);
    let mut escaped = Console { out: &mut out, err: &mut err, ..*console };
    let mut session = Session {
        registry,
        real,
        console: &mut escaped,
        arguments,
        secrets,
        destinations: Vec::new(),
        annotations: Vec::new(),
    };
    let exit = match parsed {
        Ok(matches) => dispatch(&mut session, &matches).unwrap_or_else(|error| session.report(error)),
        Err(error) => usage(&error, &mut session),
    };
    let annotations = session.annotations;
    let mut verbatim = Console { out: &mut checked, err: &mut err, ..*console };
    verbatim.say_all(annotations);
    let Some(error) = checked.finish() else { return exit };
    console.note(format!("error: cannot write standard output: {error}; free some space or redirect the output"));
    exit.or_graver(Exit::Infrastructure)
}

/// Checks the command's output files, then runs it.
fn dispatch(session: &mut Session<'_, '_>, matches: &ArgMatches) -> Outcome {
    let cli = Cli::from_arg_matches(matches).map_err(|error| Error::Reported(usage(&error, session)))?;
    if let Some((name, args)) = matches.subcommand() {
        for file in destinations::files(name, args) {
            session.reserve(&file)?;
        }
    }
    match cli.command {
        Command::Run(args) => run::run(session, args),
        Command::Compare(args) => compare::compare(session, args),
        Command::Sweep(args) => sweep::sweep(session, &args),
        #[cfg(feature = "cover")]
        Command::Instrumented(command) => command.run(session),
        Command::Worker(args) => worker::worker(session, &args),
        Command::Replay(args) => replay::replay(session, &args),
        Command::Explain(args) => explain::explain(session, &args),
        Command::Debug(args) => debug::debug(session, &args),
        Command::Shrink(args) => shrink::shrink(session, &args),
        Command::Bisect(args) => bisect::bisect(session, &args),
        Command::Prove(args) => prove::prove(session, &args),
        Command::CrashPoints(args) => crash_points::crash_points(session, &args),
        Command::History(args) => history::history(session, &args),
        Command::Exhaust(args) => exhaust::exhaust(session, &args),
        Command::Defects(args) => defects::defects(session, &args),
        Command::New(args) => new::new(session, &args),
        #[cfg(feature = "terminal")]
        Command::Completions { shell } => completions(session, shell),
        Command::Check { paths, json } => describe::check(session, &paths, json),
        Command::Schema { command } => describe::schema(session, command.as_deref()),
        Command::List { json } => describe::list(session, json),
        Command::Explore(args) => explore::explore(session, &args),
        Command::RealProcess { args, process } => real_run::process(session, args, &process),
        Command::RealQuiet(args) => real_run::quiet(session, args),
    }
}

/// The runner's commands, plus those of components, so that the help lists them. Examples name this program and its own
/// scenarios.
fn command(registry: &Registry, program: &str) -> clap::Command {
    let extras = registry.extras.iter().map(|extra| clap::Command::new(extra.name).about(extra.about));
    let program = Path::new(program).file_name().map_or_else(|| program.into(), |name| name.to_string_lossy());
    let fit = |command: clap::Command| {
        let Some(help) = command.get_after_help().map(ToString::to_string) else { return command };
        let mut help = help.replace("stormproof ", &format!("{program} "));
        if let Some(example) = registry.example {
            let folder = example.rsplit_once('/').map_or(".", |(folder, _)| folder);
            let shipped = ["fast/edge_custody.toml", "fast/rcs_engines.toml", "negative/p01_teardown_unlink.toml"];
            for file in shipped {
                help = help.replace(&format!("scenarios/{file}"), example);
            }
            help = help.replace("scenarios/fast", folder).replace("scenarios/regress", folder);
        }
        command.after_help(help)
    };
    overview::grouped(Cli::command().bin_name(program.to_string()).mut_subcommands(fit).subcommands(extras))
}

#[cfg(feature = "terminal")]
fn completions(session: &mut Session<'_, '_>, shell: clap_complete::Shell) -> Outcome {
    let mut text = Vec::new();
    let mut command = command(session.registry, &program::command(""));
    let name = command.get_bin_name().unwrap_or_default().trim().to_owned();
    clap_complete::generate(shell, &mut command, name, &mut text);
    session.console.say(String::from_utf8_lossy(&text).trim_end());
    Ok(Exit::Passed)
}

/// Prints help and version as results, anything else from clap as a usage error.
fn usage(error: &clap::Error, session: &mut Session<'_, '_>) -> Exit {
    let Session { console, secrets, .. } = session;
    let rendered = error.render();
    #[cfg(feature = "terminal")]
    let text = if console.colour { rendered.ansi().to_string() } else { rendered.to_string() };
    #[cfg(not(feature = "terminal"))]
    let text = rendered.to_string();
    if error.use_stderr() {
        console.note(secrets.hide(text.trim_end()));
        return Exit::Usage;
    }
    console.say(text.trim_end());
    Exit::Passed
}

impl Session<'_, '_> {
    /// Prints a command of this program after a heading, ready to be pasted.
    fn say_command(&mut self, heading: &str, arguments: &str) {
        self.console.say(format!("{heading}{}", program::command(arguments)));
    }

    /// Reads a scenario, and checks that no output would replace it.
    fn load(&mut self, path: &str) -> Result<Scenario, Error> {
        let scenario = Scenario::load(path, self.registry).map_err(|error| match error {
            LoadError::Unreadable(why) => self.unreadable(path, why),
            LoadError::Wrong(errors) => Error::Scenario(*errors),
        })?;
        self.protect(&scenario)?;
        for warning in scenario.fallback_warnings() {
            self.console.note(format!("warning: {warning}"));
        }
        Ok(scenario)
    }

    /// The error for an unreadable scenario. Says how to get the shipped ones, if the program carries them.
    fn unreadable(&self, path: &str, mut why: String) -> Error {
        let path = Path::new(path.trim_start_matches("./"));
        let is_missing = path.starts_with("scenarios") && !path.exists();
        if is_missing && self.registry.extras.iter().any(|extra| extra.name == "examples") {
            why += &format!("\nhelp: `{}` writes the shipped scenarios into this folder", program::command("examples"));
        }
        Error::Usage(why)
    }

    /// The scenario and the seed that the command line selects.
    fn chosen(&mut self, ChosenRun { file_or_token, seed }: &ChosenRun) -> Result<(Scenario, u64), Error> {
        if Token::is_one(file_or_token) {
            let (scenario, token) = self.named(file_or_token)?;
            return Ok((scenario.sized(token.seed).into_owned(), token.seed));
        }
        let scenario = self.load(file_or_token)?;
        let seed = seed.or(scenario.seed).unwrap_or(0);
        Ok((scenario.sized(seed).into_owned(), seed))
    }

    /// Parses a token and prepares its scenario, as its strategy and forks changed it. Warns if the file has changed.
    fn named(&mut self, text: &str) -> Result<(Scenario, Token), Error> {
        let token = Token::parse(text).map_err(Error::usage)?;
        let scenario = self.load(&token.path)?;
        if scenario.hash as u32 != token.hash {
            self.console.note(format!("warning: {} has changed since the token was made", token.path));
        }
        let Token { seed, strategy, ref aim, ref forks, .. } = token;
        let planned = again(&scenario, self.registry, seed, strategy, aim.as_deref(), forks).map_err(Error::usage)?;
        Ok((planned, token))
    }

    /// Reads files and the *.toml files of folders; prints the errors of each.
    fn load_all(&mut self, paths: &[String]) -> Result<Vec<Scenario>, Error> {
        let mut files = Vec::new();
        for path in paths {
            files.extend(toml_files(path)?);
        }
        let mut scenarios = Vec::new();
        let mut exit = Exit::Passed;
        for file in &files {
            match self.load(file) {
                Ok(scenario) => scenarios.push(scenario),
                Err(error) => exit = self.report(error),
            }
        }
        if exit == Exit::Passed { Ok(scenarios) } else { Err(Error::Reported(exit)) }
    }

    /// Connects to a work queue.
    fn queue(&mut self, url: &str) -> Result<Arc<dyn WorkQueue>, Error> {
        let Some(real) = self.real else {
            return Err(Error::usage("--queue needs a program that is built with the feature `queue`"));
        };
        let queue = real.queue(url).map_err(Error::infrastructure)?;
        for warning in queue.warnings() {
            self.console.note(format!("warning: {warning}"));
        }
        Ok(queue)
    }

    /// Prints an error, and returns its exit code.
    fn report(&mut self, error: Error) -> Exit {
        let (exit, text) = match error {
            Error::Usage(why) => (Exit::Usage, format!("error: {why}")),
            Error::Infrastructure(why) => (Exit::Infrastructure, format!("error: {why}")),
            Error::NotDeterministic(why) => (Exit::NotDeterministic, format!("error: {why}")),
            Error::Scenario(errors) => (Exit::Usage, errors.render(self.console.colour)),
            Error::Reported(exit) => return exit,
        };
        self.console.note(self.secrets.hide(text.trim_end()));
        exit
    }
}

fn listen_for_interrupt() -> Result<Interrupt, Error> {
    Interrupt::listen().map_err(|error| Error::Infrastructure(format!("cannot listen for Ctrl-C: {error}")))
}

/// The file itself, or a folder's scenario files, sorted by name.
fn toml_files(path: &str) -> Result<Vec<String>, Error> {
    if !Path::new(path).is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let folder = path.trim_end_matches('/');
    let entries =
        std::fs::read_dir(path).map_err(|error| Error::Usage(format!("cannot read folder `{path}`: {error}")))?;
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let mut files: Vec<String> =
        names.filter(|name| name.ends_with(".toml")).map(|name| format!("{folder}/{name}")).collect();
    files.sort();
    if files.is_empty() { Err(Error::Usage(format!("folder `{path}` has no *.toml file"))) } else { Ok(files) }
}

/// Prints the progress of a long command at intervals.
struct Pace {
    started: Instant,
    last: Instant,
}

impl Pace {
    /// Starts the clock.
    fn start() -> Pace {
        let now = Instant::now();
        Pace { started: now, last: now }
    }

    /// Prints a line of progress, unless the last one is less than `LINE_EVERY` old.
    fn tell(&mut self, console: &mut Console<'_>, line: impl FnOnce() -> String) {
        if self.last.elapsed() >= LINE_EVERY {
            self.last = Instant::now();
            console.note(format!("{:>6} s  {}", self.started.elapsed().as_secs(), line()));
        }
    }
}
