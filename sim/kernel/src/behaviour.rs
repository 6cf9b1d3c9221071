//! The key `behaviour`: which corrections of the simulator a run has.
//!
//! A correction that changes runs would make stored failures vanish. So it gets a version here, and the simulator asks
//! `behaviour >= Behaviour::NAME`.

use contract::machine::Conditions;

/// A version of the simulator's behaviour. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Behaviour(u32);

impl Behaviour {
    /// Hosted programs run as they first did.
    pub const FIRST: Behaviour = Behaviour(1);
    /// A node has the files that name its time zone.
    pub const TIME_ZONE: Behaviour = Behaviour(2);
    /// `statfs` shows a full disk, `O_DSYNC` covers only its own write, and a server that awaits SIGTERM is no deadlock.
    pub const EXACT_CALLS: Behaviour = Behaviour(3);
    /// Requested faults happen and compose, executables get the disks of real file systems, and a run waits for its clients.
    pub const FAITHFUL_RUNS: Behaviour = Behaviour(4);
    /// Executables get the fuller Linux that packaged servers need, and an error for whatever it lacks.
    pub const SERVERS: Behaviour = Behaviour(5);
    /// Executables report the assertions of the Antithesis SDKs, and keep no bytecode in mounts. Their errors enter signatures.
    pub const APPLICATIONS: Behaviour = Behaviour(6);
    /// The processes of an executable are paused at accesses to shared memory, and seeds vary the pace and the mix of its steps.
    pub const RACES: Behaviour = Behaviour(7);
    /// A timer follows its node's clock when a drift begins or ends, so it never fires early or out of order.
    pub const EXACT_TIMERS: Behaviour = Behaviour(8);
    /// The highest version that this build knows.
    pub const LATEST: Behaviour = Behaviour::EXACT_TIMERS;

    /// The value of the key.
    pub const fn number(self) -> u32 {
        self.0
    }

    /// The version with this number, if this build knows it.
    pub fn numbered(number: u32) -> Option<Behaviour> {
        Some(Behaviour(number)).filter(|it| (Behaviour::FIRST..=Behaviour::LATEST).contains(it))
    }

    /// The version of a run. If its conditions have none, the switches of `[swarm]` select it, as they did before the key existed.
    pub fn of(conditions: Conditions) -> Behaviour {
        if let Some(stated) = conditions.behaviour {
            Behaviour(stated)
        } else if conditions.has_quirks {
            Behaviour::EXACT_CALLS
        } else if conditions.overlaps_disk_calls || conditions.preemptions != 0 {
            Behaviour::TIME_ZONE
        } else {
            Behaviour::FIRST
        }
    }
}
