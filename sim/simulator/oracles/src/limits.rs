//! Limits: no message is dropped for its size, and no process halts for that of a log entry. Every retry would fail in
//! the same way.

use component::Oracle;
use component::oracle::Violation;
use contract::Observed;
use log::Failure;

component::facts! {
    /// The facts that hosts report.
    pub enum Fact {
        /// A message was too large to send. `why` begins with its protocol.
        Unsendable { to: u32, why: String } = "system.unsendable",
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
        let process = seen.process.0;
        match fact {
            Fact::Unsendable { to, why } => {
                let protocol = why.split(':').next().unwrap_or_default();
                let facts = format!("a message from process {process} to process {to} was dropped: {why}");
                Err(Self::broken("SIZE", &format!("a message of {protocol} is too large"), facts))
            }
            Fact::Exit {} => match seen.mark.text("why").filter(|why| why.contains(Failure::TOO_LONG)) {
                Some(why) => Err(Self::broken("SIZE", Failure::TOO_LONG, format!("process {process} halted: {why}"))),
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
