//! Keeps the last output and the last failure of each hosted program, across its restarts.

use super::contacts::Contacts;
use super::excerpts::Head;
use crate::application_readers::handovers::Handovers;
use crate::mask::Mask;
use contract::plan::{NodePlan, Plan};
use contract::{Duration, ProcessId, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::LazyLock;

/// A log keeps this many distinct lines, and this many bytes of each.
const LINES_MAX: usize = 6;
const LINE_BYTES: usize = 300;
/// A report shows the logs of this many nodes.
const NODES_MAX: usize = 12;
const WARNINGS_MAX: usize = 4;

/// Whether all that programs print goes to the standard error, as `STORMPROOF_OUTPUT=1` asks.
#[allow(clippy::disallowed_methods, reason = "showing output changes no run")]
pub fn is_output_shown() -> bool {
    static IS_SHOWN: LazyLock<bool> = LazyLock::new(|| std::env::var("STORMPROOF_OUTPUT").is_ok_and(|it| it == "1"));
    *IS_SHOWN
}

/// The logs of all programs of a run.
#[derive(Clone, Default)]
pub(crate) struct NodeLogs {
    nodes: BTreeMap<ProcessId, NodeLog>,
    /// The ids of steps that they have sent to each other.
    pub handovers: Handovers,
}

/// The log of one program.
#[derive(Clone, Default)]
pub(crate) struct NodeLog {
    lines: VecDeque<Line>,
    unfinished: Line,
    /// All output, if that is kept.
    pub(crate) transcript: Option<Transcript>,
    pub(crate) failure: Option<Failure>,
    /// What an executable has done on the network.
    pub contacts: Contacts,
    /// How often it has started.
    pub(super) incarnations: usize,
    /// The system calls of an executable, in earlier incarnations and in the current one.
    pub(super) system_calls: (u64, u64),
    /// Only the progress of a command may depend on this.
    pub(super) real_time: Duration,
    pub(super) has_unproved_loop: bool,
    pub(super) has_unfinished_child: bool,
    /// The program or library whose absence has ended the run.
    pub(super) missing_file: Option<String>,
    /// The latest error reply to one of its steps.
    refusal: Option<String>,
    has_acknowledged_step: bool,
    pub(super) is_throttled: bool,
    pub(super) doubt: Option<String>,
    /// Says that the current incarnation has exited with 0.
    clean_exit: Option<String>,
    warnings: BTreeSet<String>,
}

/// The writes of each incarnation, with their times.
pub(crate) type Transcript = Vec<Vec<(Time, Vec<u8>)>>;

#[derive(Clone, Default)]
struct Line {
    at: Time,
    start: Head,
    repeats: u64,
}

/// An exit with an error.
#[derive(Clone)]
pub struct Failure {
    /// How the program ended, as in `exit code 1`.
    pub status: String,
    /// The lines of its output that say why.
    pub reasons: Vec<String>,
    /// The cause, without the words that may differ from seed to seed.
    pub cause: Option<String>,
}

pub(crate) fn node_of(plan: &Plan, process: ProcessId) -> &NodePlan {
    &plan.nodes[plan.processes[process.0 as usize].node.0 as usize]
}

impl NodeLogs {
    pub fn of(&mut self, process: ProcessId) -> &mut NodeLog {
        self.nodes.entry(process).or_default()
    }

    pub fn failure(&self, process: ProcessId) -> Option<&Failure> {
        self.nodes.get(&process)?.failure.as_ref()
    }

    /// The servers that have exited with 0. Then each node's last lines, in the form that `STORMPROOF_OUTPUT=1` gives them.
    pub fn last_lines(&self, plan: &Plan) -> Vec<String> {
        let mut shown = Vec::new();
        let mut logs = self.nodes.iter().filter(|(_, log)| log.lines().next().is_some());
        for (process, log) in logs.by_ref().take(NODES_MAX) {
            let name = &node_of(plan, *process).name;
            for Line { at, start, repeats } in log.lines() {
                let text = String::from_utf8_lossy(start.bytes()).replace(char::is_control, " ");
                let count = if *repeats == 0 { String::new() } else { format!(" ({} times)", repeats + 1) };
                shown.push(format!("  {at} {name} | {}{count}", text.trim_end()));
            }
        }
        if !shown.is_empty() {
            let which = if logs.next().is_some() { format!("the first {NODES_MAX} nodes") } else { "each node".into() };
            shown.insert(0, format!("the last output of {which}; STORMPROOF_OUTPUT=1 shows all of it:"));
        }
        self.nodes.values().filter_map(|log| log.clean_exit.clone()).chain(shown).collect()
    }

    pub fn contacts(&self) -> impl Iterator<Item = (ProcessId, &Contacts)> {
        self.nodes.iter().map(|(process, log)| (*process, &log.contacts))
    }

    /// The servers that have exited with 0, and are still down.
    pub fn clean_exits(&self) -> impl Iterator<Item = (ProcessId, &Contacts)> {
        self.nodes.iter().filter(|(_, log)| log.clean_exit.is_some()).map(|(process, log)| (*process, &log.contacts))
    }

    /// Takes a server's exit with 0 as the end of its work, which deserves no warning. Returns whether there was one.
    pub(crate) fn accept_clean_exit(&mut self, process: ProcessId) -> bool {
        let Some(log) = self.nodes.get_mut(&process) else { return false };
        let Some(sentence) = log.clean_exit.take() else { return false };
        log.warnings.retain(|warning| *warning != sentence);
        true
    }

    /// Whether a server has told the latest attempt at some step to slow down.
    pub fn is_throttled(&self) -> bool {
        self.nodes.values().any(|log| log.is_throttled)
    }

    /// What a node has seen, and cannot judge unless the scenario says more.
    pub fn doubt(&self) -> Option<String> {
        self.nodes.values().find_map(|log| log.doubt.clone())
    }

    /// The system calls of all executables: a measure of what the run has cost that is the same on every machine.
    pub fn system_calls(&self) -> u64 {
        self.nodes.values().map(|log| log.system_calls.0 + log.system_calls.1).sum()
    }

    /// Each program with the mean of the system calls of its incarnations.
    pub fn calls_per_start(&self) -> impl Iterator<Item = (ProcessId, u64)> {
        let mean = |log: &NodeLog| (log.system_calls.0 + log.system_calls.1) / log.incarnations.max(1) as u64;
        self.nodes.iter().map(move |(process, log)| (*process, mean(log)))
    }

    /// The real time that each program has taken.
    pub fn real_times(&self) -> impl Iterator<Item = (ProcessId, Duration)> {
        self.nodes.iter().map(|(process, log)| (*process, log.real_time))
    }

    /// The programs with an interrupted loop that might have ended by itself on a faster machine.
    pub fn unproved_loops(&self) -> impl Iterator<Item = ProcessId> {
        self.nodes.iter().filter(|(_, log)| log.has_unproved_loop).map(|(process, _)| *process)
    }

    pub fn missing_files(&self) -> impl Iterator<Item = (ProcessId, &str)> {
        self.nodes.iter().filter_map(|(process, log)| Some((*process, log.missing_file.as_deref()?)))
    }

    /// The clients whose steps all got an error reply, with the latest one.
    pub fn refused_clients(&self) -> impl Iterator<Item = (ProcessId, &str)> {
        let never_served = self.nodes.iter().filter(|(_, log)| !log.has_acknowledged_step);
        never_served.filter_map(|(process, log)| Some((*process, log.refusal.as_deref()?)))
    }

    /// What deserves a look however the run has ended.
    pub fn notices(&self) -> BTreeSet<String> {
        self.nodes.values().flat_map(|log| &log.warnings).cloned().collect()
    }

    /// Warns of a client that may have been cut short.
    pub fn warning(&self) -> Option<String> {
        let text = "a client exited before its child process, whose remaining facts are lost: wait for it, or kill it";
        self.nodes.values().any(|log| log.has_unfinished_child).then(|| text.to_owned())
    }

    /// Takes over the unproved loops of a set-up or of a liveness check, on which this run's result depends.
    pub fn inherit(&mut self, other: &NodeLogs) {
        for process in other.unproved_loops() {
            self.nodes.entry(process).or_default().has_unproved_loop = true;
        }
    }
}

impl NodeLog {
    /// Adds output, at the true time of the run.
    pub fn print(&mut self, at: Time, bytes: &[u8], mask: &Mask) {
        if let Some(writes) = self.transcript.as_mut().and_then(|all| all.last_mut()) {
            writes.push((at, bytes.to_vec()));
        }
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let line = &mut self.unfinished;
            line.at = at;
            line.start.push(part, LINE_BYTES, mask);
            if part.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    /// Records a start of the program.
    pub fn begin_incarnation(&mut self) {
        self.end_line();
        self.clean_exit = None;
        self.incarnations += 1;
        self.system_calls = (self.system_calls.0 + self.system_calls.1, 0);
        if let Some(all) = &mut self.transcript {
            all.push(Vec::new());
        }
    }

    /// Ends the current line. A repeated line is kept once, so that it does not push its cause out.
    fn end_line(&mut self) {
        let mut line = std::mem::take(&mut self.unfinished);
        if line.start.bytes().trim_ascii().is_empty() {
            return;
        }
        let earlier = self
            .lines
            .iter()
            .position(|it| it.start.bytes() == line.start.bytes())
            .and_then(|at| self.lines.remove(at));
        line.repeats = earlier.map_or(0, |it| it.repeats + 1);
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
        }
        self.lines.push_back(line);
    }

    /// Records the end of a step, and the error reply that it got.
    pub fn note_step(&mut self, refusal: Option<String>) {
        self.has_acknowledged_step |= refusal.is_none();
        self.refusal = refusal;
    }

    /// Records that a server has exited with 0.
    pub fn note_clean_exit(&mut self, node: &str) {
        let sentence = format!("the server {node} has exited with code 0, so it is not restarted");
        self.warn(sentence.clone());
        self.clean_exit = Some(sentence);
    }

    /// Records something that deserves a look however the run ends.
    pub fn warn(&mut self, sentence: String) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.insert(sentence);
        }
    }

    fn lines(&self) -> impl Iterator<Item = &Line> {
        self.lines.iter().chain([&self.unfinished]).filter(|line| !line.start.bytes().is_empty())
    }
}

impl Failure {
    /// What a signature says about it.
    pub fn shape(&self) -> String {
        self.cause.as_ref().map_or_else(|| self.status.clone(), |cause| format!("{}: {cause}", self.status))
    }
}
