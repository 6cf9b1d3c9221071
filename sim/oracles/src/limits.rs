//! Limits: no process sends a message that a real host would drop for its size. Every retry would fail in the same way.

use component::Judge;
use component::oracle::Violation;
use contract::Observed;

component::facts! {
    /// What hosts report.
    pub enum Fact {
        /// A message was too large to send. `why` begins with its protocol.
        Unsendable { to: u32, why: String } = "system.unsendable",
    }
}

/// The oracle; see the module documentation. It judges every run, whether the scenario names it or not.
#[derive(Clone, Debug, Default)]
pub struct Limits;

impl Judge for Limits {
    type Fact = Fact;
    const NAME: &'static str = "limits";
    const ABOUT: &'static str = "no message is too large for a real host; always on";
    const INVARIANTS: &'static [&'static str] = &["SIZE", Violation::MARKS];

    fn see(&mut self, Fact::Unsendable { to, why }: Fact, seen: &Observed) -> Result<(), Violation> {
        let protocol = why.split(':').next().unwrap_or_default();
        let facts = format!("a message from process {} to process {to} was dropped: {why}", seen.process.0);
        Err(Self::broken("SIZE", &format!("a message of {protocol} is too large"), facts))
    }
}

/// The oracle, for a runner that adds it to those of a scenario.
pub fn kind() -> crate::OracleKind {
    component::judge::<Limits>()
}
