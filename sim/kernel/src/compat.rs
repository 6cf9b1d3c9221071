//! Converts released types and signatures to the kernel's own.
//!
//! [`FaultSpec`] cannot gain a field, so it carries an operator's action, a variant or a pace as text in `after`. No
//! other file of the kernel reads that text. The engine passes slots, and never makes it. See decision 0067.

use crate::clock::{Clock, Error};
use crate::fault::{FaultKind, FaultSpec, FaultVariant};
use crate::slot::{Fault, Slot, SlotKind};
use crate::trace::{Record, Trace, What};
use rand_core::Rng;
use std::ops::RangeInclusive;

/// Begins the `after` of a variant. Its name follows, and then a space and the awaited mark, if there is one.
const VARIANT: &str = "variant:";
/// Begins the `after` of a fault that keeps pace with operations. `LEAST..MOST` follows, and then a space and the rest.
const OPERATIONS: &str = "operations:";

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

    /// The variant of its kind, if it is one.
    pub fn variant(&self) -> Option<FaultVariant> {
        self.kind.variant(without_operations(self.after.as_deref())?.strip_prefix(VARIANT)?.split(' ').next()?)
    }

    /// Makes the fault a variant of its kind. Set `after` first: an assignment to it removes the variant.
    pub fn set_variant(&mut self, variant: FaultVariant) {
        assert_eq!(variant.kind(), self.kind, "a variant belongs to one kind");
        let after = Self::encode_after(Some(variant), Self::mark_in(self.after.as_deref()));
        self.after = Self::with_operations(after.as_deref(), self.operations()).map(Into::into);
    }

    /// After how many operations of the clients an occurrence comes early, if it does.
    pub fn operations(&self) -> Option<RangeInclusive<u64>> {
        let word = self.after.as_deref()?.strip_prefix(OPERATIONS)?.split(' ').next()?;
        let (least, most) = word.split_once("..")?;
        Some(least.parse().ok()?..=most.parse().ok()?).filter(|range| !range.is_empty())
    }

    /// The same `after` with these [operations](Self::operations), or without any.
    #[doc(hidden)]
    pub fn with_operations(after: Option<&str>, operations: Option<RangeInclusive<u64>>) -> Option<String> {
        let rest = without_operations(after);
        let Some(range) = operations else { return rest.map(str::to_owned) };
        let word = format!("{OPERATIONS}{}..{}", range.start(), range.end());
        Some(rest.map_or(word.clone(), |rest| format!("{word} {rest}")))
    }

    /// The `after` of a fault with this variant, which waits for this kind of mark.
    #[doc(hidden)]
    pub fn encode_after(variant: Option<FaultVariant>, mark: Option<&str>) -> Option<String> {
        match (variant, mark) {
            (Some(variant), Some(mark)) => Some(format!("{VARIANT}{} {mark}", variant.name())),
            (Some(variant), None) => Some(format!("{VARIANT}{}", variant.name())),
            (None, mark) => mark.map(str::to_owned),
        }
    }

    /// The kind of mark in a fault's `after`.
    #[doc(hidden)]
    pub fn mark_in(after: Option<&str>) -> Option<&str> {
        let after = without_operations(after);
        match after?.strip_prefix(VARIANT) {
            Some(words) => words.split_once(' ').map(|(_, mark)| mark),
            None => after,
        }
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
        let after = Self::mark_in(after.as_deref()).map(Into::into);
        Fault {
            kind,
            variant: self.variant(),
            after,
            operations: self.operations(),
            before: None,
            peers,
            chance_ppm,
            amount,
            messages,
        }
    }
}

/// Decodes released specs.
pub fn slots_of(specs: &[FaultSpec]) -> Vec<Slot> {
    specs.iter().enumerate().map(|(index, spec)| spec.to_slot(index)).collect()
}

fn without_operations(after: Option<&str>) -> Option<&str> {
    match after?.strip_prefix(OPERATIONS) {
        Some(words) => words.split_once(' ').map(|(_, rest)| rest),
        None => after,
    }
}

impl Slot {
    /// Its kind in released structs, which show an action as a crash.
    pub fn released_kind(&self) -> FaultKind {
        self.fault().map_or(FaultKind::ProcessCrash, |fault| fault.kind)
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
