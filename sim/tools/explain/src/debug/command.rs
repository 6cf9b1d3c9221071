//! The commands of the debugger.

use super::timeline::Target;
use contract::plan::Plan;
use contract::time::nanos;
use contract::{NodeId, ProcessId, Time};
use scenario::units::duration;

/// Why a command was not executed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("there is no command `{0}`; `help` lists them")]
    UnknownCommand(String),
    #[error("wrong number of arguments; write {0}")]
    Arguments(&'static str),
    #[error("`{0}` is not a whole number")]
    Number(String),
    #[error("{0}")]
    Time(String),
    #[error("there is no {what} `{name}`; there are {known}")]
    UnknownName { what: &'static str, name: String, known: String },
    #[error("there is no fault `{0}`; `stormproof list` shows all kinds")]
    UnknownFault(String),
    #[error("`{0}` does not change a run")]
    NotAnAct(String),
    #[error("the run is over; go back first")]
    RunOver,
    #[error("the safety phase is over, so no fault can be injected; go back first")]
    Healed,
    #[error("the process is down already")]
    AlreadyDown,
}

impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}

/// The syntax of each command, and what it does.
pub const HELP: [(&str, &str); 25] = [
    ("next [N]", "N moves forward (1): an event, or the end of a phase"),
    ("back [N]", "N moves back (1); undoes interventions on the way"),
    ("fact [KIND]", "forward to the next fact whose kind contains KIND"),
    ("backfact [KIND]", "back to the nearest earlier one"),
    ("run", "to a broken invariant, or to the end"),
    ("goto EVENT|TIME", "to event 1200, or to 12.5s, forward or back"),
    ("trace [N]", "the last N events (20)"),
    ("processes", "which processes are up, down, busy or paused"),
    ("state PROCESS", "an actor's state"),
    ("tree [PROCESS]", "children, and what their supervisors decided"),
    ("disk NODE [FILE]", "files and unsynced changes, or a file's bytes"),
    ("queue [PROCESS]", "messages in flight"),
    ("clocks", "each node's clocks, and the true time"),
    ("oracles", "verdict, and what each oracle waits for"),
    ("faults", "active faults, their counts, and your interventions"),
    ("crash PROCESS [FOR]", "kills a process; it starts again after FOR (1s)"),
    ("power NODE [FOR]", "cuts a node's power; unsynced changes may be lost"),
    ("pause NODE [FOR]", "pauses a node"),
    ("cut NODE [FOR]", "cuts a node off from all others"),
    ("inject KIND NODE [FOR]", "any fault of a scenario file, at its default strength"),
    ("heal", "ends all active faults; later ones still occur"),
    ("fork SEED", "choices from here on come from another seed"),
    ("acts", "your interventions, as a script that repeats them"),
    ("help", "this list"),
    ("quit", "leaves the debugger"),
];

const SHORT: [(&str, &str); 5] = [("n", "next"), ("b", "back"), ("m", "fact"), ("q", "quit"), ("?", "help")];

/// The list of commands, one per line.
pub fn help() -> Vec<String> {
    HELP.iter().map(|(form, about)| format!("{form:<24}{about}")).collect()
}

/// Splits a line into words and expands an abbreviated command. Empty for a blank line or a comment. An error says what
/// to write instead.
pub fn words(line: &str) -> Result<Vec<&str>, Error> {
    let line = line.split('#').next().unwrap_or_default();
    let mut words: Vec<&str> = line.split_whitespace().collect();
    let Some(first) = words.first_mut() else { return Ok(words) };
    *first = SHORT.iter().find(|(short, _)| short == first).map_or(*first, |(_, long)| long);
    // Stored scripts may use the other name of `inject`.
    let name = if *first == "strike" { "inject" } else { *first };
    let form = HELP.iter().map(|(form, _)| form).find(|form| form.split(' ').next() == Some(name));
    let form = form.ok_or_else(|| Error::UnknownCommand(name.to_owned()))?;
    let least = form.split(' ').filter(|word| !word.starts_with('[')).count();
    let most = form.split(' ').count();
    if (least..=most).contains(&words.len()) { Ok(words) } else { Err(Error::Arguments(form)) }
}

/// Parses a whole number; `usual` if there is none.
pub fn count(word: Option<&str>, usual: u64) -> Result<u64, Error> {
    let Some(word) = word else { return Ok(usual) };
    word.parse().map_err(|_| Error::Number(word.to_owned()))
}

/// Parses an event number or a time.
pub fn target(word: &str) -> Result<Target, Error> {
    match word.parse() {
        Ok(event) => Ok(Target::Event(event)),
        Err(_) => duration(word).map(|time| Target::Time(Time(nanos(time)))).map_err(Error::Time),
    }
}

/// The process with this name.
pub fn process(plan: &Plan, name: &str) -> Result<ProcessId, Error> {
    let names = plan.processes.iter().map(|process| &*process.name);
    find(names, "process", name).map(|index| ProcessId(index as u32))
}

/// The node with this name.
pub fn node(plan: &Plan, name: &str) -> Result<NodeId, Error> {
    let names = plan.nodes.iter().map(|node| &*node.name);
    find(names, "node", name).map(|index| NodeId(index as u32))
}

fn find<'p>(names: impl Iterator<Item = &'p str> + Clone, what: &'static str, name: &str) -> Result<usize, Error> {
    names.clone().position(|it| it == name).ok_or_else(|| {
        let all: Vec<&str> = names.collect();
        Error::UnknownName { what, name: name.to_owned(), known: all.join(" ") }
    })
}
