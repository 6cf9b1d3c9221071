//! Policies: what may grow. They are numbered, and each decision says by which one it was made.
//!
//! An operator hands a policy to the manager, which numbers it and tells all hosts. A host takes over the newest one that it can
//! read, and writes it to the log of its territory. One that it cannot read is put aside for all, and never stands in the way of
//! another one.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Policies that a territory remembers, because the other side of a growth may be a little behind.
const KEPT: usize = 16;

/// The limits of a policy. In its text, as JSON: `{"synapses": 20, "weight": 1000}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rules {
    /// The most synapses that may grow at a vertex.
    pub synapses: u32,
    /// The greatest weight with which an edge may grow.
    pub weight: u32,
}

/// Without a policy, everything may grow.
impl Default for Rules {
    fn default() -> Self {
        Rules { synapses: u32::MAX, weight: u32::MAX }
    }
}

impl Rules {
    /// Reads a policy.
    ///
    /// # Errors
    /// Says what is wrong with it.
    pub fn read(text: &str) -> Result<Rules, String> {
        let rules: Rules = serde_json::from_str(text).map_err(|why| why.to_string())?;
        match rules {
            Rules { synapses: 0, .. } | Rules { weight: 0, .. } => {
                Err("`synapses` and `weight` must be at least 1, or nothing grows".to_owned())
            }
            rules => Ok(rules),
        }
    }
}

/// The policies of a territory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policies(BTreeMap<u64, Rules>);

impl Policies {
    /// The number of the policy in force; 0 if there is none.
    pub fn epoch(&self) -> u64 {
        self.0.last_key_value().map_or(0, |(epoch, _)| *epoch)
    }

    /// The rules of that policy; `None` if it is not known, or not any more.
    pub fn rules(&self, epoch: u64) -> Option<Rules> {
        if epoch == 0 { Some(Rules::default()) } else { self.0.get(&epoch).copied() }
    }

    /// Takes a policy over, unless it is older than the one in force.
    pub fn adopt(&mut self, epoch: u64, rules: Rules) {
        if epoch > self.epoch() {
            self.0.insert(epoch, rules);
            while self.0.len() > KEPT {
                self.0.pop_first();
            }
        }
    }

    /// Puts a policy into force whatever its number. Only the planted defect `AdoptsOlderPolicy` does that.
    pub fn replace(&mut self, epoch: u64, rules: Rules) {
        self.0.retain(|other, _| *other < epoch);
        self.0.insert(epoch, rules);
    }
}

#[cfg(test)]
mod tests {
    use super::{Policies, Rules};

    #[test]
    fn only_whole_policies_can_be_read() {
        assert_eq!(Rules::read(r#"{"synapses": 20, "weight": 1000}"#), Ok(Rules { synapses: 20, weight: 1000 }));
        for (text, why) in [
            ("", "EOF"),
            (r#"{"synapses": 20}"#, "missing field `weight`"),
            (r#"{"synapses": 20, "weight": 1, "colour": 3}"#, "unknown field `colour`"),
            (r#"{"synapses": 0, "weight": 1}"#, "nothing grows"),
        ] {
            let error = Rules::read(text).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }

    #[test]
    fn an_older_policy_changes_nothing() {
        let (mut policies, rules) = (Policies::default(), Rules { synapses: 2, weight: 3 });
        assert_eq!(policies.rules(0), Some(Rules::default()));
        policies.adopt(5, rules);
        policies.adopt(4, Rules::default());
        assert_eq!((policies.epoch(), policies.rules(5), policies.rules(4)), (5, Some(rules), None));
        for epoch in 6..40 {
            policies.adopt(epoch, rules);
        }
        assert_eq!((policies.rules(5), policies.rules(30)), (None, Some(rules)));
    }
}
