//! Tells the oracle `alarms` which faults have begun in a simulated world. They do not become facts, so that histories
//! and counts of facts show only what processes did.

use crate::file::Scenario;
use contract::Time;
use kernel::{Family, FaultKind, Settings, World};
use oracles::alarms::{Alarms, Harm};

/// How far the oracle has been told, and what the scenario's disks add to its faults.
#[derive(Clone)]
pub(crate) struct Causes {
    /// How many of the world's decisions were passed on.
    told: usize,
    /// A small disk fills up without a fault, and then takes only part of a write.
    can_fill: bool,
    /// Without it, a power loss can drop a file whose contents were synced.
    can_sync_directories: bool,
}

impl Causes {
    pub(crate) fn new(scenario: &Scenario) -> Causes {
        let hardware = &scenario.hardware;
        let roomy = Settings::default().disk;
        let can_fill = hardware.capacity.least < roomy.capacity || hardware.inodes.least < roomy.inodes;
        Causes { told: 0, can_fill, can_sync_directories: hardware.disk.dir_sync }
    }

    /// Passes on the faults that have begun since the last call.
    pub(crate) fn tell(&mut self, world: &World, alarms: &mut Alarms) {
        alarms.know_faults();
        if self.can_fill {
            alarms.note_cause(Harm::Tears, Time::ZERO);
        }
        for decision in world.decisions().iter().skip(self.told) {
            if let Some(kind) = world.fault_of(decision) {
                alarms.note_cause(self.harm_of(kind), Time(decision.at));
            }
        }
        self.told = world.decisions().len();
    }

    /// A small disk may stay full.
    pub(crate) fn tell_healing(&self, alarms: &mut Alarms) {
        if !self.can_fill {
            alarms.note_healing();
        }
    }

    fn harm_of(&self, kind: FaultKind) -> Harm {
        match kind {
            _ if kind.damages() => Harm::Damages,
            // A reader cannot tell these from damage: it gets an error, other bytes, or another build's format.
            FaultKind::DiskError | FaultKind::MisdirectedRead | FaultKind::FsyncLie | FaultKind::VersionSkew => {
                Harm::Damages
            }
            FaultKind::PowerLoss if !self.can_sync_directories => Harm::Damages,
            FaultKind::SlowDisk | FaultKind::HungDisk => Harm::Disturbs,
            _ if kind.family() == Family::Storage => Harm::Tears,
            // Crashes count once they happen, by the fact of the process that ends.
            _ => Harm::Disturbs,
        }
    }
}
