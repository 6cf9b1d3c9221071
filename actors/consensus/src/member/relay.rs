//! What a member remembers of the requests that it has forwarded.

use crate::rcs::bulk::Step;
use crate::rcs::message::Ask;
use component::Call;
use contract::Time;
use std::collections::BTreeMap;

/// The clients that wait for the leader's replies, by the id of the forwarded request.
#[derive(Clone, Debug, Default)]
pub(super) struct Relay {
    pub(super) requests: BTreeMap<u64, Call<Ask>>,
    pub(super) steps: BTreeMap<u64, WaitingStep>,
}

#[derive(Clone, Debug)]
pub(super) struct WaitingStep {
    pub(super) call: Call<Step>,
    pub(super) until: Time,
}

impl Relay {
    pub(super) fn forget_unanswered(&mut self, now: Time) {
        self.steps.retain(|_, step| now < step.until);
    }
}
