//! A verdict as JSON.

use super::Verdict;
use crate::file::Scenario;
use kernel::{FaultCount, FaultKind};
use serde::de::Error;
use serde::{Deserialize, Serialize};
use serde::{Deserializer, Serializer};
use serde_json::{Value, json};
use std::collections::BTreeMap;

impl Verdict {
    /// Parses the [record](Verdict::record) of this seed of the scenario; an error says what is wrong with it.
    pub fn read(line: &[u8], scenario: &Scenario, seed: u64) -> Result<Verdict, String> {
        let mut verdict: Verdict = serde_json::from_slice(line).map_err(|error| error.to_string())?;
        verdict.recover_host_files();
        verdict.checked(scenario, seed)
    }

    /// Stored results may have the digests of host files as an entry of their coverage, and nowhere else.
    fn recover_host_files(&mut self) {
        const ENTRY: &str = "system.host_files=";
        if let Some(digests) = self.coverage.keys().find_map(|kind| kind.strip_prefix(ENTRY)) {
            self.host_files = Some(digests.to_owned());
        }
        self.coverage.retain(|kind, _| !kind.starts_with(ENTRY));
    }

    /// Returns the verdict if it belongs to this seed of the scenario.
    pub fn checked(mut self, scenario: &Scenario, seed: u64) -> Result<Verdict, String> {
        if self.scenario != scenario.path || self.seed != seed {
            let found = format!("seed {} of {}", self.seed, self.scenario);
            return Err(format!("it has {found} where seed {seed} of {} belongs", scenario.path));
        }
        self.hash = scenario.hash;
        Ok(self)
    }

    /// The complete verdict as one JSON object: a line of a sweep's results.
    pub fn record(&self) -> Value {
        let mut object = json!(self);
        if !self.tested.is_empty() {
            object["tested"] = self.tested.to_json();
        }
        object["exit"] = self.exit().code().into();
        object["replay"] = self.replay().into();
        object
    }

    /// The verdict as a JSON object, without details that only a sweep needs.
    pub fn object(&self) -> Value {
        let mut object = self.record();
        let details = [
            "facts",
            "evidence",
            "idle",
            "coverage",
            "explored",
            "promises",
            "host_files",
            "behaviour",
            "excuses",
            "unexplained_stall",
            "inputs",
            "unrepeatable",
        ];
        if let Some(object) = object.as_object_mut() {
            object.retain(|key, _| !details.contains(&&**key));
        }
        object
    }
}

/// A fingerprint as text: JSON numbers are not exact beyond 53 bits.
pub fn hex(fingerprint: u64) -> String {
    format!("{fingerprint:016x}")
}

pub(super) mod fingerprint {
    use super::{Deserialize, Deserializer, Error, Serialize, Serializer, hex};

    pub fn serialize<S: Serializer>(fingerprint: &Option<u64>, to: S) -> Result<S::Ok, S::Error> {
        fingerprint.map(hex).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
        let text = Option::<String>::deserialize(from)?;
        text.map(|text| u64::from_str_radix(&text, 16)).transpose().map_err(D::Error::custom)
    }
}

/// Nanoseconds as seconds.
pub mod seconds {
    use super::{Deserialize, Deserializer, Serializer};

    /// Writes them.
    pub fn serialize<S: Serializer>(nanos: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_f64(of(*nanos))
    }

    /// Reads them.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        f64::deserialize(from).map(|seconds| (seconds * 1e9).round() as u64)
    }

    /// The number of seconds.
    pub fn of(nanos: u64) -> f64 {
        nanos as f64 / 1e9
    }
}

/// Counts of faults, by the name of their kind.
pub(super) mod faults {
    use super::{BTreeMap, Deserialize, Deserializer, Error, FaultCount, FaultKind, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct Count {
        asked: u64,
        fired: u64,
    }

    pub fn serialize<S: Serializer>(faults: &[(FaultKind, FaultCount)], to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(faults.iter().map(|(kind, it)| (kind.name(), Count { asked: it.asked, fired: it.fired })))
    }

    /// Reads them, in the order of the kinds.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<(FaultKind, FaultCount)>, D::Error> {
        let kind = |name: &str| {
            FaultKind::from_name(name).ok_or_else(|| D::Error::custom(format!("there is no fault `{name}`")))
        };
        let read = BTreeMap::<String, Count>::deserialize(from)?.into_iter();
        let counts = read.map(|(name, Count { asked, fired })| Ok((kind(&name)?, FaultCount { asked, fired })));
        counts.collect::<Result<BTreeMap<_, _>, _>>().map(|counts| counts.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(record: &Value) -> Verdict {
        Verdict::read(record.to_string().as_bytes(), &Scenario::default(), 0).unwrap()
    }

    #[test]
    fn digests_of_host_files_reach_the_token_and_json() {
        let verdict = Verdict { host_files: Some("a-3".to_owned()), ..Verdict::default() };
        let record = verdict.record();
        assert_eq!((&record["host_files"], &record["coverage"]), (&json!("a-3"), &json!({})));
        assert_eq!(read(&record), verdict);
        assert!(verdict.replay().ends_with(":files=a-3"));
    }

    #[test]
    fn a_stored_result_may_have_those_digests_in_its_coverage() {
        let mut record = Verdict::default().record();
        record["coverage"] = json!({ "system.host_files=a-3": 1 });
        assert_eq!(read(&record), Verdict { host_files: Some("a-3".to_owned()), ..Verdict::default() });
    }
}
