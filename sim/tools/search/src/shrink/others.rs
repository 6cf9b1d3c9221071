//! Keeps the other failures that the search meets, as Hypothesis does. Each may be another bug.

use scenario::Scenario;
use scenario::file::write::Comments;
use std::collections::BTreeMap;

/// A broken system may fail in ever new words.
const KEPT_MAX: usize = 8;

/// A candidate that has failed with another signature.
#[derive(Clone)]
#[non_exhaustive]
pub struct OtherFailure {
    /// Its signature.
    pub signature: String,
    pub(super) scenario: Scenario,
    events: u64,
}

impl OtherFailure {
    pub(super) fn new(signature: String, candidate: &Scenario, events: u64) -> OtherFailure {
        let mut scenario = candidate.clone();
        scenario.expect.signature = Some(signature.clone());
        OtherFailure { signature, scenario, events }
    }

    /// The text of a file that reproduces it.
    pub fn text(&self) -> String {
        let head = vec![
            format!("Fails: {}", self.signature),
            "Met while another failure was shrunk. It is not minimal: `shrink` takes it further.".to_owned(),
        ];
        self.scenario.shrunk_text(&Comments { head, faults: Vec::new() }, &[])
    }
}

/// The shortest run of each signature.
#[derive(Default)]
pub(super) struct Others(BTreeMap<String, OtherFailure>);

impl Others {
    pub fn add(&mut self, other: OtherFailure) {
        if self.0.get(&other.signature).map_or(self.0.len() < KEPT_MAX, |kept| other.events < kept.events) {
            self.0.insert(other.signature.clone(), other);
        }
    }

    pub fn into_list(self) -> Vec<OtherFailure> {
        self.0.into_values().collect()
    }
}
