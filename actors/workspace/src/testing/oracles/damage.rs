//! Reports of damage (G4): a writer that refuses to append to a damaged ledger has said where the damage is.

use crate::error::LEDGER_DAMAGED;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;

component::facts! {
    /// Facts about damage.
    pub enum Fact {
        /// Durable bytes have changed or cannot be read.
        Damaged {} = "ledger.damaged",
        /// A program could not do what it was asked to.
        Refused { why: String } = "program.refused",
    }
}

/// Checks G4; see the module.
#[derive(Clone, Debug, Default)]
pub struct Damage {
    is_reported: bool,
    /// The number of requests that were refused because of damage. Each is checked at once.
    refused: usize,
}

impl Oracle for Damage {
    type Fact = Fact;
    const NAME: &'static str = "damage_reports";
    const ABOUT: &'static str = "a writer that meets damage in a ledger reports it (G4)";
    const INVARIANTS: &'static [&'static str] = &["G4", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Damaged {} => self.is_reported = true,
            Fact::Refused { why } if why.starts_with(LEDGER_DAMAGED) && !self.is_reported => {
                return Err(Self::broken("G4", "damage goes unreported", why));
            }
            Fact::Refused { why } => self.refused += usize::from(why.starts_with(LEDGER_DAMAGED)),
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        Some(
            Promises::new(self.refused, "refused for damage", self.refused, "checked for a report")
                .with_advice("add faults that damage a ledger"),
        )
    }
}
