//! Converts released types and signatures to the kernel's own.
//!
//! [`FaultSpec`] cannot gain a field, so it carries an operator's action as text in `after`. No other file of the kernel
//! reads that text. See decision 0067.

use crate::clock::{Clock, Error};
use crate::fault::FaultSpec;
use crate::slot::{Fault, Slot, SlotKind};
use crate::trace::{Record, Trace, What};
use rand_core::Rng;

impl FaultSpec {
    /// If `after` begins with this, the slot is no fault but an operator's action, and the next word names it.
    pub const ACTION: &'static str = "operator:";

    /// The name of the operator's action, if the slot is one.
    pub fn action(&self) -> Option<&str> {
        self.after.as_deref()?.strip_prefix(Self::ACTION)?.split(' ').next()
    }

    /// The name of its action or of its kind.
    pub fn name(&self) -> &str {
        self.action().unwrap_or(self.kind.name())
    }

    pub(crate) fn to_slot(&self, index: usize) -> Slot {
        Slot {
            kind: match self.action() {
                Some(name) => SlotKind::Action { name: name.into() },
                None => SlotKind::Fault(self.to_fault()),
            },
            key: self.key.unwrap_or(index as u32),
            targets: self.targets.clone(),
            scope: self.scope,
            every: self.every,
            lasts: self.lasts,
            limit: self.limit,
            occurrences: self.occurrences.clone(),
        }
    }

    fn to_fault(&self) -> Fault {
        let FaultSpec { kind, after, peers, chance_ppm, amount, messages, .. } = self.clone();
        Fault { kind, after, peers, chance_ppm, amount, messages }
    }
}

impl Clock {
    /// Draws the wall-clock error of a fault that begins now and lasts `lasts`.
    pub fn draw_error(&self, spec: &FaultSpec, now: u64, lasts: u64, rng: &mut impl Rng) -> Error {
        self.error_of(&spec.to_fault(), now, lasts, rng)
    }
}

impl Trace {
    /// Records one event and returns its number.
    #[allow(clippy::too_many_arguments, reason = "a released signature")]
    pub fn record(&mut self, what: What, at: u64, cause: u64, subject: u32, other: u32, tag: u32, digest: u64) -> u64 {
        self.push(at, Record { cause, digest, ..Record::new(what, subject, other, tag) })
    }
}
