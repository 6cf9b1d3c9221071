//! Tells when a correction of the simulator may explain that a stored run ends differently.

use crate::failure::blame::Blame;
use crate::failure::exit::Exit;
use crate::file::Scenario;
use crate::file::stamp::Stamp;
use crate::program;
use crate::verdict::Verdict;
use crate::verdict::token::{Token, quoted_for_shell};

/// How many seeds the suggested sweep has.
const NEARBY_SEEDS: u64 = 100;

/// What a file, a token or a recording says about its run.
#[derive(Clone, Debug)]
pub struct StoredRun {
    /// The version of the simulator that stored it.
    pub stamp: Stamp,
    /// Its seed.
    pub seed: u64,
    /// The digest of its signature; `None` for a run that passed.
    pub signature: Option<u32>,
    /// Its fingerprint, if that was stored.
    pub fingerprint: Option<u64>,
    /// The facts that it must reach if it passes.
    reached: Vec<String>,
    /// For a file, the lines with which it would state its settings for this simulator.
    renewal: Vec<String>,
}

impl StoredRun {
    /// The run of a token or a recording.
    pub fn new(stamp: Stamp, seed: u64, signature: Option<u32>, fingerprint: u64) -> StoredRun {
        StoredRun { stamp, seed, signature, fingerprint: Some(fingerprint), reached: Vec::new(), renewal: Vec::new() }
    }

    /// The run of a scenario's own seed.
    pub fn of_file(scenario: &Scenario) -> StoredRun {
        let settings = scenario.migration.settings.iter().map(|setting| format!("`{setting}`"));
        StoredRun {
            stamp: if scenario.stores_a_run() { scenario.stamp() } else { Stamp::CURRENT },
            seed: scenario.seed.unwrap_or(0),
            signature: scenario.expect.signature.as_deref().map(Token::digest),
            fingerprint: None,
            reached: scenario.expect.reached.clone(),
            renewal: std::iter::once(format!("`behaviour = {}`", Stamp::CURRENT)).chain(settings).collect(),
        }
    }

    /// Says that the simulator has been corrected, and what to do. Empty unless an earlier simulator stored this run,
    /// and `now` is that run with another end.
    pub fn notice(&self, now: &Verdict) -> Vec<String> {
        let was_stopped = now.is_late() || now.blame() == Some(Blame::Machine);
        let is_comparable = self.stamp < Stamp::CURRENT && now.seed == self.seed && !was_stopped;
        let Some(difference) = self.difference(now).filter(|_| is_comparable) else { return Vec::new() };
        let versions = format!("behaviour {} then, {} now", self.stamp, Stamp::CURRENT);
        let mut lines = vec![format!(
            "the simulator has been corrected since this run was stored ({versions}), which may be why {difference}"
        )];
        if self.signature.is_some() && self.signature == now.signature().map(Token::digest) {
            return lines;
        }
        let first = self.seed.min(u64::MAX - NEARBY_SEEDS);
        let sweep = format!("sweep {} --seeds {first}..{}", quoted_for_shell(&now.scenario), first + NEARBY_SEEDS);
        lines.push(format!("sweep nearby seeds, and shrink again what fails: {}", program::command(&sweep)));
        if !self.renewal.is_empty() {
            lines.push(format!("if the run is as it should be, state {} in the file", self.renewal.join(", ")));
        }
        lines
    }

    fn difference(&self, now: &Verdict) -> Option<String> {
        let missed = self.reached.iter().find(|fact| !now.coverage.contains_key(fact.as_str()));
        let difference = match (self.signature, now.signature().map(Token::digest), missed) {
            (Some(before), Some(now), _) if before != now => "it fails in another way",
            (None, Some(_), _) => "it fails",
            (_, None, Some(fact)) => return Some(format!("it does not reach {fact}")),
            (Some(_), None, None) => "it no longer fails",
            _ if self.fingerprint.is_some_and(|before| now.fingerprint != Some(before)) => "its events differ",
            _ if self.fingerprint.is_none() && now.exit() == Exit::Vacuous => "it is inconclusive",
            _ => return None,
        };
        Some(difference.to_owned())
    }
}
