//! The fault `outside_error`. A service gets few requests, so an occurrence waits for the next one.

use super::Occurrence;
use crate::impacts::Impact;
use crate::outages::ServiceFailure;
use crate::world::World;
use contract::NodeId;
use contract::machine::OutsideError;

impl World {
    pub(super) fn break_service(&mut self, occurrence: &mut Occurrence) {
        use OutsideError as E;
        // Only a long wait for a reply shows anything new.
        let more: &[_] =
            if self.slots[occurrence.slot].is_long() { &[E::HoldsReply; 2] } else { &[E::FailsAfterEffect] };
        let error = occurrence.pick(&[&E::ALL, more].concat()).expect("there are errors");
        let failure = ServiceFailure { node: occurrence.target, error, lasts: occurrence.lasts, until: None };
        let known = self.work.outages.outside_errors.entry(occurrence.slot).or_insert(failure);
        // One that began late must have all of its time.
        if known.until.is_none_or(|until| until <= self.now) {
            *known = failure;
        }
    }

    /// What happens to a request that has just reached a node, and until when.
    pub(crate) fn fail_request(&mut self, node: NodeId) -> Option<(OutsideError, u64)> {
        let now = self.now;
        let mut failures = self.work.outages.outside_errors.iter_mut();
        let (&slot, failure) = failures.find(|(_, it)| it.node == node && it.until.is_none_or(|until| now < until))?;
        let (is_first, ServiceFailure { error, lasts, .. }) = (failure.until.is_none(), *failure);
        let until = *failure.until.get_or_insert(now + lasts);
        if is_first {
            self.note_effect(slot, lasts);
        }
        self.faults.fired(slot);
        self.faults.impacts.record(slot, node, Impact::FailedRequest, until);
        Some((error, until))
    }
}
