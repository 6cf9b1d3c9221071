//! Read-only views of a world: counts, states, files and the trace. Nothing here changes a run.

use crate::disk::audit::UsedWeaknesses;
use crate::fault::{FaultCount, FaultKind};
use crate::fault_state::Decision;
use crate::note::Note;
use crate::trace::{Happening, Record, TraceLine, What};
use crate::world::World;
use contract::cell::Cell;
use contract::{Duration, NodeId, Observed, ProcessId, Time, mark};
use std::collections::{BTreeMap, BTreeSet};

impl World {
    /// For each fault kind in the settings, how often it occurred and how often it had an effect.
    pub fn fault_counts(&self) -> Vec<(FaultKind, FaultCount)> {
        let mut by_kind: BTreeMap<FaultKind, FaultCount> = BTreeMap::new();
        for (slot, count) in self.slots.iter().zip(self.faults.counts()) {
            let Some(fault) = slot.fault() else { continue };
            let sum = by_kind.entry(fault.kind).or_default();
            sum.asked += count.asked;
            sum.fired += count.fired;
        }
        by_kind.into_iter().collect()
    }

    /// Nodes on which a fault has destroyed durable data (see [`FaultKind::damages`]), whether or
    /// not the system has noticed.
    pub fn damaged(&self) -> &BTreeSet<NodeId> {
        self.faults.damaged()
    }

    /// Whether a process is up, or still within the handler that halts it.
    pub fn is_running(&self, process: ProcessId) -> bool {
        self.processes.get(process.0 as usize).is_some_and(|it| it.is_up() || it.busy_until >= self.now)
    }

    /// When the latest incarnation of a process has started.
    pub fn started(&self, process: ProcessId) -> Time {
        Time(self.processes[process].started)
    }

    /// An actor's state as text; `None` while it is down.
    pub fn inspect(&self, process: ProcessId) -> Option<String> {
        self.cell(process).map(Cell::inspect)
    }

    /// What a report needs to know about an actor; `None` while it is down, and for other kinds of process.
    pub fn glimpse(&self, process: ProcessId) -> Option<contract::cell::Glimpse> {
        self.cell(process)?.glimpse()
    }

    /// Whether a node's disk has no unsynced changes, so that a power loss now has only one possible result.
    pub fn is_settled(&self, node: NodeId) -> bool {
        self.nodes.get(node.0 as usize).is_none_or(|_| self.disk_of(node).is_settled(self.now))
    }

    /// Every visible file of a node: path, length in bytes, and whether it is fully synced.
    pub fn files(&self, node: NodeId) -> Vec<(String, u64, bool)> {
        self.nodes.get(node.0 as usize).map_or_default(|_| self.disk_of(node).survey())
    }

    /// The files on a node's disk now, as a `system.files` fact for oracles; `None` for a node without processes.
    pub fn listing(&self, node: NodeId) -> Option<Observed> {
        let process = *self.nodes.get(node.0 as usize).and_then(|_| self.topology.on(node).first())?;
        let incarnation = self.processes[process].incarnation;
        let paths = self.files(node).into_iter().map(|(path, ..)| path);
        let names = paths.filter(|path| !path.ends_with('/')).map(|path| path.trim_start_matches('/').to_owned());
        let fact = mark!("system.files", node = node.0, names = names.collect::<Vec<String>>());
        Some(Observed { at: self.now(), process, incarnation, event: 0, mark: fact })
    }

    /// The visible contents of a file; `None` if there is no such file.
    pub fn read_file(&self, node: NodeId, path: &str) -> Option<Vec<u8>> {
        self.read_file_start(node, path, usize::MAX)
    }

    /// Like [`World::read_file`], up to `most` bytes. A sparse file may be larger than any memory.
    pub fn read_file_start(&self, node: NodeId, path: &str, most: usize) -> Option<Vec<u8>> {
        let disk = self.nodes.get(node.0 as usize).map(|_| self.disk_of(node))?;
        let ino = disk.resolve(path).ok()?;
        let mut bytes = vec![0; disk.len(ino).ok()?.min(most)];
        disk.read(ino, 0, &mut bytes).ok()?;
        Some(bytes)
    }

    /// The processes that are down, busy or paused, and the nodes that are cut off, for a liveness report.
    pub fn waiting(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for ((process, plan), lifecycle) in self.processes.iter().zip(&self.plan.processes).zip(self.lifecycles.iter())
        {
            let name = &plan.name;
            if !process.is_up() {
                let why = lifecycle.halt.as_ref().map_or_default(|why| format!(", which halted: {why}"));
                lines.push(format!("{name} is down after incarnation {}{why}", process.incarnation));
            } else if process.busy_until > self.now {
                let until = Time(process.busy_until);
                let count = process.mailbox.len();
                let wait = if count == 1 { "event waits" } else { "events wait" };
                lines.push(format!("{name} is busy or paused until {until}, {count} {wait}"));
            } else if let Some(why) = &lifecycle.halt
                && plan.blueprint.initial_files().is_some()
            {
                // A program that fails at each start may just be between two failures.
                lines.push(format!("{name} runs again after incarnation {} halted: {why}", process.incarnation - 1));
            }
        }
        for cut in self.net.cuts() {
            let target = &self.plan.nodes[cut.target.0 as usize].name;
            lines.push(format!("{target} is cut off ({})", self.slots[cut.slot].name()));
        }
        lines
    }

    /// Every decision by which a fault changed the run so far.
    pub fn decisions(&self) -> &[Decision] {
        self.faults.decisions()
    }

    /// How long the occurrence of a decision lasts; zero for a message.
    pub fn lasting(&self, decision: &Decision) -> Duration {
        if decision.message {
            return Duration::ZERO;
        }
        let drawn = || self.draw_occurrence(decision.slot as usize, decision.key as u32).lasts;
        Duration::from_nanos(
            self.work.outages.shortened.get(&(decision.slot, decision.key)).map_or_else(drawn, |it| *it),
        )
    }

    /// For each fault slot, how often it occurred and how often it had an effect.
    pub fn slot_counts(&self) -> &[FaultCount] {
        self.faults.counts()
    }

    /// A decision in words.
    pub fn describe(&self, decision: &Decision) -> String {
        let kind = self.slots[decision.slot as usize].name();
        let node = &self.plan.nodes[decision.node.0 as usize].name;
        let at = Time(decision.at);
        if decision.message {
            format!("{at} {kind} affects message {:016x} from {node}", decision.key)
        } else {
            format!("{at} {kind} #{} begins on {node}", decision.key)
        }
    }

    /// The last events, oldest first.
    pub fn trace(&self) -> Vec<TraceLine> {
        self.trace.records().map(|record| self.line(record, true)).collect()
    }

    /// The last `count` events, oldest first.
    pub fn last_events(&self, count: usize) -> Vec<TraceLine> {
        let skip = self.trace.records().count().saturating_sub(count);
        self.trace.records().skip(skip).map(|record| self.line(record, true)).collect()
    }

    /// The last events, oldest first, with separate fields.
    pub fn happenings(&self) -> impl Iterator<Item = Happening<'_>> {
        self.trace.records().map(|record| self.happening(record))
    }

    fn happening(&self, record: &Record) -> Happening<'_> {
        let is_fault = matches!(record.what, What::Strike | What::Relief);
        let is_message = matches!(record.what, What::Deliver | What::Drop);
        let known = |process: u32| ((process as usize) < self.processes.len()).then_some(ProcessId(process));
        let process = if is_fault { None } else { known(record.subject) };
        let node = match process {
            Some(process) => Some(self.topology.node_of(process)),
            None => is_fault.then_some(NodeId(record.subject)),
        };
        Happening {
            event: record.event,
            at: Time(record.at),
            what: record.what,
            cause: record.cause,
            process,
            node,
            from: if is_message { known(record.other) } else { None },
            fault: is_fault.then_some((record.other, record.tag)),
            tag: record.tag,
            digest: record.digest,
            fingerprint: record.fingerprint,
            notes: self.trace.notes(record.event),
        }
    }

    /// The latest note in words; empty if the run is not narrated.
    pub(crate) fn describe_last_note(&self) -> String {
        self.trace.last_note().and_then(|note| self.words(note)).unwrap_or_default()
    }

    /// A note in words; `None` if a trace does not show it.
    fn words(&self, note: &Note) -> Option<String> {
        let process = |id: ProcessId| self.plan.processes.get(id.0 as usize).map_or("nobody", |process| &process.name);
        Some(match note {
            Note::Message { payload, .. } => format!("{} {payload:?}", payload.name()),
            Note::Sent { to, protocol, .. } => format!("send {protocol} to {}", process(*to)),
            Note::Disk(call) => format!("{call} at {}", call.at),
            Note::Fact { fact, .. } => fact.to_string(),
            Note::Struck(nodes) => {
                let names: Vec<&str> = nodes.iter().map(|node| &*self.plan.nodes[node.0 as usize].name).collect();
                format!("on {}", names.join(" "))
            }
            _ => return note.sentence(),
        })
    }

    fn line(&self, record: &Record, has_digest: bool) -> TraceLine {
        let process_name = |id: u32| self.plan.processes.get(id as usize).map_or("nobody", |p| &p.name);
        let (process, detail) = match record.what {
            What::Strike | What::Relief => {
                let kind = self.slots[record.other as usize].name();
                (self.plan.nodes[record.subject as usize].name.clone(), kind.to_owned())
            }
            What::Deliver | What::Drop | What::Refuse => {
                let from = process_name(record.other);
                let numbers = has_digest.then(|| format!(" protocol {:08x} digest {:016x}", record.tag, record.digest));
                let detail = format!("from {from}{}", numbers.unwrap_or_default());
                (process_name(record.subject).to_owned(), detail)
            }
            _ => (process_name(record.subject).to_owned(), format!("#{}", record.tag)),
        };
        let texts: Vec<String> = self.trace.notes(record.event).iter().filter_map(|note| self.words(note)).collect();
        TraceLine {
            event: record.event,
            at: Time(record.at),
            process,
            what: record.what.word(),
            detail: if texts.is_empty() { detail } else { format!("{detail}: {}", texts.join("; ")) },
            cause: record.cause,
            fingerprint: record.fingerprint,
        }
    }

    /// The running incarnation of a process, or `None` while it is down.
    pub fn cell(&self, process: ProcessId) -> Option<&dyn Cell> {
        self.processes.get(process.0 as usize)?.cell.as_deref()
    }

    /// Like [`World::last_events`], but without the protocol number and digest of a message whose text is shown.
    pub fn last_events_in_brief(&self, count: usize) -> Vec<TraceLine> {
        let last = self.trace.records().skip(self.trace.records().count().saturating_sub(count));
        last.map(|record| self.line(record, self.trace.notes(record.event).is_empty())).collect()
    }

    /// The weaknesses that the power losses so far have used; `None` if it takes an experiment to label them.
    pub fn used_weaknesses(&self) -> Option<UsedWeaknesses> {
        let mut all = UsedWeaknesses::new();
        for node in self.nodes.iter() {
            for (weakness, uses) in node.disk.used_weaknesses()? {
                let sum = all.entry(*weakness).or_insert_with(|| uses.clone());
                sum.first_at = sum.first_at.min(uses.first_at);
                sum.last_at = sum.last_at.max(uses.last_at);
                sum.paths.extend(uses.paths.iter().cloned());
            }
        }
        Some(all)
    }
}
