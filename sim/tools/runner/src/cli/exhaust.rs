//! `stormproof exhaust`: tries all short sequences of a file protocol's operations with every crash.

use super::{Error, Outcome, Pace, Session};
use crate::console::{Console, Tone};
use clap::Args;
use clap::builder::PossibleValuesParser;
use kernel::Profile;
use scenario::Exit;
use scenario::exhaust::{Counts, Crash, Failure, Options, Report, Subject};
use scenario::units::counted;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Args)]
pub struct ExhaustArgs {
    /// File protocols to check, or `all`; without any, lists them.
    names: Vec<String>,
    /// Longest sequences to try, in operations.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=8))]
    length: u8,
    /// The file system's profile, which decides what a power loss may leave, or `all`.
    #[arg(long, default_value = "posix-min", value_parser = profiles())]
    profile: String,
    /// Most states to try per crash point. If some are left out, the certificate is incomplete.
    #[arg(long, value_name = "N", default_value_t = 4096, value_parser = clap::value_parser!(u32).range(1..))]
    states: u32,
    /// Skips the sequences in which one call finds no disk space.
    #[arg(long)]
    no_refusals: bool,
    /// Prints a JSON object for each protocol and profile, and nothing else.
    #[arg(long)]
    json: bool,
}

fn profiles() -> PossibleValuesParser {
    PossibleValuesParser::new(Profile::all().map(Profile::name).chain(["all"]))
}

/// One protocol under one profile.
struct Trial<'a> {
    subject: &'a dyn Subject,
    options: Options,
}

/// Lists the protocols, or checks those that are named.
pub fn exhaust(session: &mut Session<'_, '_>, args: &ExhaustArgs) -> Outcome {
    let registry = session.registry;
    let known = &registry.file_protocols;
    if known.is_empty() {
        return Err(Error::usage(
            "this program has no file protocol to check: implement `contract::FileProtocol` for yours and add it to \
             `Registry::file_protocols` (in the book: Disks and crashes)",
        ));
    }
    if args.names.is_empty() {
        list(session.console, known, args.json);
        return Ok(Exit::Passed);
    }
    let mut chosen = Vec::new();
    for name in &args.names {
        let before = chosen.len();
        chosen.extend(known.iter().filter(|subject| name == "all" || subject.name() == name));
        if chosen.len() == before {
            let names: Vec<&str> = known.iter().map(|subject| subject.name()).collect();
            return Err(Error::usage(format!("no file protocol `{name}`; known: {}", names.join(", "))));
        }
    }
    let mut exit = Exit::Passed;
    for subject in chosen {
        for profile in Profile::all().filter(|profile| [profile.name(), "all"].contains(&&*args.profile)) {
            let length = usize::from(args.length);
            let states_max = args.states as usize;
            let options = Options { length, profile, states_max, refusals: !args.no_refusals };
            exit = exit.or_graver(try_one(session, &Trial { subject: &**subject, options }, args.json));
        }
    }
    Ok(exit)
}

fn list(console: &mut Console<'_>, known: &[Arc<dyn Subject>], as_json: bool) {
    if as_json {
        let object = |subject: &Arc<dyn Subject>| json!({ "name": subject.name(), "about": subject.about() });
        return console.say(known.iter().map(object).collect::<Value>());
    }
    for subject in known {
        console.say(format!("{:<18} {}", subject.name(), subject.about()));
    }
}

fn try_one(session: &mut Session<'_, '_>, trial: &Trial<'_>, as_json: bool) -> Exit {
    let Trial { subject, options } = trial;
    let mut pace = Pace::start();
    let report = subject.explore(options, &mut |Counts { sequences, states, recoveries, .. }| {
        let line =
            || [counted(sequences, "sequence"), counted(states, "state"), counted(recoveries, "recovery")].join(", ");
        pace.tell(session.console, line);
    });
    let exit = match &report.failure {
        Some(_) => Exit::Violated,
        None if report.counts.omitted > 0 => Exit::Vacuous,
        None => Exit::Passed,
    };
    let seconds = pace.started.elapsed().as_secs_f64();
    if as_json {
        session.console.say(object(trial, &report, exit, seconds));
        return exit;
    }
    say(session.console, trial, &report, seconds);
    if report.failure.is_some() {
        let refusals = if options.refusals { "" } else { " --no-refusals" };
        let profile = options.profile.name();
        let command = format!("exhaust {} --length {} --profile {profile}{refusals}", subject.name(), options.length);
        session.say_command("replay: ", &command);
    }
    exit
}

fn say(console: &mut Console<'_>, trial: &Trial<'_>, report: &Report, seconds: f64) {
    let Counts { sequences, points, states, recoveries, second, omitted } = report.counts;
    let name = console.paint(Tone::Strong, trial.subject.name());
    let refusals = if trial.options.refusals { ", one call refused" } else { "" };
    let operations = counted(trial.options.length, "operation");
    console.say(format!("{name}  up to {operations}{refusals}, under {}", trial.options.profile.name()));
    let counts = [counted(sequences, "sequence"), counted(points, "crash point"), counted(states, "state")];
    console.say(format!("  {} after a crash", counts.join(", ")));
    let recoveries = counted(recoveries, "different recovery");
    console.say(format!("  {recoveries}, {} after a second crash, {seconds:.1} s", counted(second, "state")));
    if let Some(failure) = &report.failure {
        say_failure(console, failure);
        return;
    }
    let (word, line) = if omitted > 0 {
        let limit = trial.options.states_max;
        let line =
            format!("{omitted} or more states left out (limit {limit} per point): no certificate; raise --states");
        (console.paint(Tone::Doubtful, "CUT SHORT"), line)
    } else {
        let line = format!("{states} of {}, {second} of {second} after a second crash", counted(states, "state"));
        (console.paint(Tone::Good, "RECOVERED"), line)
    };
    console.say(format!("  {word}  {line}"));
}

fn say_failure(console: &mut Console<'_>, failure: &Failure) {
    let Failure { steps, crash, then, second, found, why } = failure;
    let word = console.paint(Tone::Bad, "NOT RECOVERED");
    console.say(format!("  {word}  the shortest sequence that fails:"));
    if steps.is_empty() {
        console.say("    no operation");
    }
    let crashed = |crash: &Option<Crash>| crash.iter().flat_map(Crash::lines).collect::<Vec<_>>();
    for line in [steps.clone(), crashed(crash), then.clone(), crashed(second)].concat() {
        console.say(format!("    {line}"));
    }
    if !found.is_empty() {
        console.say(format!("    the recovery read back {found}"));
    }
    console.say_as(Tone::Bad, format!("    {why}"));
}

fn object(trial: &Trial<'_>, report: &Report, exit: Exit, seconds: f64) -> Value {
    let Options { length, states_max, refusals, .. } = trial.options;
    let mut object = json!({
        "protocol": trial.subject.name(), "profile": trial.options.profile.name(),
        "length": length, "refusals": refusals, "states_max": states_max,
        "verdict": exit, "exit": exit.code(), "wall_time": seconds, "failure": report.failure,
    });
    if let (Some(object), Value::Object(counts)) = (object.as_object_mut(), json!(report.counts)) {
        object.extend(counts);
    }
    object
}
