//! Parses the command line, and runs the command that it names.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long it takes is reported, never judged")]

mod bar;
mod bisect;
mod commands;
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
mod files;
mod help;
mod history;
#[cfg(feature = "cover")]
mod instrumented;
mod list;
mod new;
mod new_scenario;
pub(crate) mod omitted;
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

pub use commands::EXIT_CODES;

use crate::console::Console;
use crate::real::RealWorld;
use clap::{ArgMatches, Args, CommandFactory, FromArgMatches};
use commands::{Cli, Command};
use destinations::{Checked, check_folder, write_file};
use error::Error;
use omitted::Omitted;
use scenario::diagnostic::FileErrors;
use scenario::exit::Exit;
use scenario::file::LoadError;
use scenario::registry::Registry;
use scenario::token::Token;
use scenario::{Scenario, program};
use search::sweep::interrupt::Interrupt;
use search::sweep::queue::WorkQueue;
use secrets::Secrets;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use textio::output::Escaped;
use textio::{input, output};

/// The time between two lines of progress.
const LINE_EVERY: Duration = Duration::from_secs(5);

/// The simulator's commands with their flags and help, from which the book's reference is generated.
pub fn commands() -> clap::Command {
    Cli::command()
}

/// The run that a command works on.
#[derive(Args)]
struct ChosenRun {
    /// A scenario file, the folder of a failure, or the token that a failed run printed.
    #[arg(default_value = files::USUAL)]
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
    omitted: Option<Omitted>,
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
    execute_in(registry, real, None, args.into_iter().collect(), console)
}

/// Like [`execute`], for a program that may leave out parts of a larger one.
pub fn execute_in(
    registry: &Registry,
    real: Option<&dyn RealWorld>,
    omitted: Option<Omitted>,
    args: Vec<std::ffi::OsString>,
    console: &mut Console<'_>,
) -> Exit {
    let program = args.first().map_or_else(|| "stormproof".into(), |name| name.to_string_lossy());
    program::is_called(&program);
    let arguments: Vec<String> = args.iter().skip(1).map(|arg| arg.to_string_lossy().into_owned()).collect();
    let secrets = Secrets::find(&arguments, real);
    let parsed = help::command(registry, &program, omitted).try_get_matches_from(args);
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
        omitted,
        console: &mut escaped,
        arguments,
        secrets,
        destinations: Vec::new(),
        annotations: Vec::new(),
    };
    let exit = match (omitted.and_then(|omitted| omitted.in_arguments(&session.arguments)), parsed) {
        (Some(error), _) => session.report(error),
        (None, Ok(matches)) => dispatch(&mut session, &matches).unwrap_or_else(|error| session.report(error)),
        (None, Err(error)) => usage(&error, &mut session),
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
    scenario::check_checkpoint_setting().map_err(Error::usage)?;
    if let Some((name, args)) = matches.subcommand() {
        for file in destinations::files(name, args) {
            session.reserve(&file)?;
        }
    }
    if cli.command.only_simulates() {
        isolate();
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
        Command::Completions { shell } => {
            let program = help::command(session.registry, &program::command(""), session.omitted);
            session.console.say(help::completions(&program, shell));
            Ok(Exit::Passed)
        }
        Command::Check { paths, json } => describe::check(session, &paths, json),
        Command::Schema { command } => describe::schema(session, command.as_deref()),
        Command::List(args) => list::list(session, &args),
        Command::RealProcess { args, process } => real_run::process(session, args, &process),
        Command::RealQuiet(args) => real_run::quiet(session, args),
    }
}

impl Command {
    /// Whether it runs actors in this process and needs no network. A queue is connected before the isolation.
    fn only_simulates(&self) -> bool {
        use Command::{CrashPoints, Debug, Defects, Exhaust, Explain, History, Replay, Shrink};
        match self {
            Command::Run(args) => !args.real,
            Command::Sweep(args) => args.options.queue.is_none(),
            Replay(_) | Explain(_) | Debug(_) | Shrink(_) | CrashPoints(_) | History(_) | Exhaust(_) | Defects(_) => {
                true
            }
            _ => false,
        }
    }
}

/// Isolation cannot be undone, so it is only for a command that is the `main` of its process.
fn isolate() {
    if program::FILE.get().is_some() {
        scenario::isolation::isolate_this_thread();
    }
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
            LoadError::Wrong(errors) => self.invalid(*errors),
        })?;
        self.protect(&scenario)?;
        for warning in scenario.load_warnings() {
            self.console.note(format!("warning: {warning}"));
        }
        Ok(scenario)
    }

    /// The error for a scenario that does not parse, perhaps only because this build lacks its roles.
    fn invalid(&self, errors: FileErrors) -> Error {
        self.omitted.and_then(|omitted| omitted.in_scenario(&errors)).unwrap_or(Error::InvalidFile(errors))
    }

    /// The error for an unreadable scenario. Says how to get one, if it is missing.
    fn unreadable(&self, path: &str, mut why: String) -> Error {
        let path = Path::new(path.trim_start_matches("./"));
        let is_missing = path.starts_with("scenarios") && !path.exists();
        if is_missing && self.omitted.is_none() && self.registry.extras.iter().any(|extra| extra.name == "examples") {
            why += &format!("\nhelp: `{}` writes the shipped scenarios into this folder", program::command("examples"));
        }
        if path == Path::new(files::USUAL) && !path.exists() {
            why += &format!("\nhelp: name a scenario file, or see `{}` to make one", program::command("new --help"));
        }
        Error::Usage(why)
    }

    /// The scenario and the seed that the command line selects.
    fn chosen(&mut self, ChosenRun { file_or_token, seed }: &ChosenRun) -> Result<(Scenario, u64), Error> {
        let file_or_token = &stored_run(file_or_token);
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
        let planned = token.scenario(&scenario, self.registry).map_err(Error::usage)?;
        Ok((planned, token))
    }

    /// Reads files and the scenarios of folders; prints the errors of each.
    fn load_all(&mut self, paths: &[String]) -> Result<Vec<Scenario>, Error> {
        let mut files = Vec::new();
        for path in paths {
            files.extend(self.scenario_files(path)?);
        }
        let mut scenarios = Vec::new();
        let mut exit = Exit::Passed;
        for file in &files {
            match self.load(file) {
                Ok(scenario) => scenarios.push(scenario),
                // One remedy serves all files.
                Err(error @ Error::NotBuilt(_)) => return Err(error),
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
        // The connection has a thread of its own by now.
        isolate();
        for warning in queue.warnings() {
            self.console.note(format!("warning: {warning}"));
        }
        Ok(queue)
    }

    /// Prints an error, and returns its exit code.
    fn report(&mut self, error: Error) -> Exit {
        let (exit, text) = match error {
            Error::Usage(why) => (Exit::Usage, format!("error: {why}")),
            Error::NotBuilt(why) => {
                let remedy = self.omitted.as_ref().map_or_default(Omitted::remedy);
                (Exit::Usage, format!("error: {why}\n{remedy}"))
            }
            Error::Infrastructure(why) => (Exit::Infrastructure, format!("error: {why}")),
            Error::NotDeterministic(why) => (Exit::NotDeterministic, format!("error: {why}")),
            Error::InvalidFile(errors) => (Exit::Usage, errors.render(self.console.colour)),
            Error::Reported(exit) => return exit,
        };
        self.console.note(self.secrets.hide(text.trim_end()));
        exit
    }
}

fn listen_for_interrupt() -> Result<Interrupt, Error> {
    Interrupt::listen().map_err(|error| Error::Infrastructure(format!("cannot listen for Ctrl-C: {error}")))
}

/// The folder of a failure stands for its smallest scenario, or else for its token. A file with a token stands for that.
/// Any other text stays as it is.
fn stored_run(what: &str) -> String {
    let minimal = Path::new(what).join(search::sweep::first_failure::MINIMAL);
    if minimal.is_file() {
        return minimal.to_string_lossy().into_owned();
    }
    let files = [Path::new(what).join(search::sweep::first_failure::TOKEN), what.into()];
    let text = files.iter().find(|file| file.is_file()).and_then(|file| input::read(file).ok());
    text.as_deref().map(str::trim).filter(|text| Token::is_one(text)).unwrap_or(what).to_owned()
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
