//! Limits: no message is dropped for its size, and no process halts for that of a log entry. Every retry would fail in
//! the same way.

use component::Oracle;
use component::oracle::{Violation, name_of};
use contract::{HaltCause, Observed, ProcessId};
use log::Failure;

component::facts! {
    /// The facts that hosts report.
    pub enum Fact {
        /// A message was too large to send. A recording of 0.2.0 or earlier lacks its protocol.
        Unsendable { to: u32, why: String, protocol: Option<String> } = "system.unsendable",
        /// A process has ended; if it halted, the fact says `why`.
        Exit {} = "system.exit",
    }
}

/// The oracle; see the module documentation. It judges every run, whether the scenario names it or not.
#[derive(Clone, Debug, Default)]
pub struct Limits;

impl Oracle for Limits {
    type Fact = Fact;
    const NAME: &'static str = "limits";
    const ABOUT: &'static str = "no message or log entry is too large for a real host; always on";
    const INVARIANTS: &'static [&'static str] = &["SIZE", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let process = || name_of(seen.process);
        match fact {
            Fact::Unsendable { to, why, protocol } => {
                let protocol = protocol.as_deref().unwrap_or("some protocol");
                let (from, to) = (process(), name_of(ProcessId(to)));
                let facts = format!("a message from {from} to {to} was dropped: {why}");
                Err(Self::broken("SIZE", &format!("a message of {protocol} is too large"), facts))
            }
            Fact::Exit {} => match seen.mark.text("why").filter(|_| HaltCause::EntryTooLong.is_cause_of(&seen.mark)) {
                Some(why) => Err(Self::broken("SIZE", Failure::TOO_LONG, format!("{} halted: {why}", process()))),
                None => Ok(()),
            },
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Unsendable { .. })
    }
}

/// The oracle, for a runner that adds it to those of a scenario.
pub fn kind() -> crate::OracleKind {
    component::oracle::<Limits>()
}
