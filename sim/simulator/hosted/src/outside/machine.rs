//! What only a simulated host has: its machine, the faults behind errors, and the monitor of the run.

use super::{Answer, Entry, Outside};
use contract::machine::{Claim, ContainerStatus, FaultId, Machine, Symptom};
use contract::{DiskError, Duration, Host, NodeId, ProcessId};
use scenario::{Monitor, Report};

/// Stands on the tape for the absence of a fault.
const NO_FAULT: u64 = u64::MAX;

/// The monitor of the run, if it has one.
#[inline]
fn monitor_of<'h>(host: &'h mut (dyn Host + '_)) -> Option<&'h mut Monitor> {
    host.machine()?.monitor()?.downcast_mut()
}

/// Tells the run something about the process of this host.
pub fn report_to(host: &mut dyn Host, report: Report<'_>) {
    let process = host.me();
    if let Some(monitor) = monitor_of(host) {
        monitor.take(process, report);
    }
}

impl Outside {
    /// Asks the simulated machine. A real host answers 0.
    pub fn ask_machine(&mut self, ask: impl FnOnce(&mut dyn Machine) -> u64) -> u64 {
        if !self.is_simulated {
            return 0;
        }
        self.number("machine", |host| Ok(host.machine().map_or(0, ask))).unwrap_or_default()
    }

    /// Asks the simulated machine for a list. A real host has an empty one.
    pub fn ask_machine_for_list(&mut self, ask: impl Fn(&dyn Machine) -> Vec<u64>) -> Vec<u64> {
        let len = self.ask_machine(|machine| ask(machine).len() as u64) as usize;
        (0..len).map(|nth| self.ask_machine(|machine| ask(machine)[nth])).collect()
    }

    /// Tells the simulated machine something, unless this is a replay.
    pub fn tell_machine(&mut self, tell: impl FnOnce(&mut dyn Machine)) {
        if let Some(machine) = self.host.get().and_then(|host| host.machine()) {
            tell(machine);
        }
    }

    /// Makes a disk call that only a simulated machine has; `None` on a real host.
    pub fn with_machine(
        &mut self,
        act: impl FnOnce(&mut dyn Machine) -> Result<(), DiskError>,
    ) -> Option<Result<(), DiskError>> {
        match self.number("machine", |host| host.machine().map_or(Ok(0), |machine| act(machine).and(Ok(1)))) {
            Ok(0) => None,
            result => Some(result.map(drop)),
        }
    }

    /// The nodes that have made a claim, in the order in which they did.
    pub fn claimants(&mut self, claim: Claim) -> Vec<ProcessId> {
        let ids = self.ask_machine_for_list(|it| it.claimants(claim).iter().map(|id| id.0.into()).collect());
        ids.into_iter().map(|id| ProcessId(id as u32)).collect()
    }

    /// See [`Machine::container`].
    pub fn container(&mut self, process: ProcessId) -> Option<ContainerStatus> {
        let pack = |it: ContainerStatus| {
            u64::from(it.generation) << 3 | u64::from(it.is_started) << 2 | u64::from(it.is_finished) << 1 | 1
        };
        let bits = self.ask_machine(|machine| machine.container(process).map_or(0, pack));
        let (generation, is_started, is_finished) = ((bits >> 3) as u32, bits & 4 != 0, bits & 2 != 0);
        (bits != 0).then_some(ContainerStatus { generation, is_started, is_finished, is_recreated: false })
    }

    /// See [`Machine::fault_behind`].
    pub fn fault_behind(&mut self, symptom: Symptom, within: Duration) -> Option<FaultId> {
        let number = self.recorded(|host| {
            let fault = host.machine().and_then(|machine| machine.fault_behind(symptom, within));
            fault.map_or(NO_FAULT, |fault| u64::from(fault.slot) << 32 | u64::from(fault.victim.0))
        });
        (number != NO_FAULT).then_some(FaultId { slot: (number >> 32) as u32, victim: NodeId(number as u32) })
    }

    /// `None` in a replay, so the name is only for reports.
    pub fn name_fault(&mut self, fault: FaultId) -> Option<String> {
        Some(self.host.get()?.machine()?.name_fault(fault))
    }

    /// Tells the run something, unless this is a replay.
    pub fn report(&mut self, report: Report<'_>) {
        if let Some(host) = self.host.get() {
            report_to(host, report);
        }
    }

    /// Whether the run gives a role the key `strict`.
    pub fn is_strict(&mut self, role: &str) -> bool {
        self.recorded(|host| monitor_of(host).is_some_and(|monitor| monitor.is_strict(role)).into()) != 0
    }

    /// Whether the run prints the system calls of a node.
    #[inline]
    pub fn is_traced(&mut self, node: &str) -> bool {
        self.monitor().is_some_and(|monitor| monitor.is_traced(node))
    }

    /// Ends the run if it has taken too much real time.
    pub fn check_alarm(&mut self) {
        if let Some(monitor) = self.monitor() {
            monitor.check_alarm();
        }
    }

    /// For the settings of the run, which also hold during a rewind.
    #[inline]
    fn monitor(&mut self) -> Option<&mut Monitor> {
        monitor_of(self.rewind.as_mut().map_or(&mut self.host, |rewind| &mut rewind.host).get()?)
    }

    /// Asks the host for a number, or replays that. Unlike [`Outside::ask`], this does not read the clock.
    pub(super) fn recorded(&mut self, ask: impl FnOnce(&mut dyn Host) -> u64) -> u64 {
        let Some(host) = self.host.get() else { return self.number_from_tape() };
        let number = ask(host);
        self.tape.push(Entry::Answer { now: self.now, owed: self.owed, answer: Ok(Answer::Number(number)) });
        number
    }
}
