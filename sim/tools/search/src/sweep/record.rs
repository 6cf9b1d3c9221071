//! `failure.json`: what later commands need to know about the folder of a failure.

use scenario::verdict::hex;
use scenario::{DiskNeeds, Verdict};
use serde::{Deserialize, Serialize};
use std::path::Path;
use textio::input;

pub(super) const RECORD: &str = "failure.json";
pub(super) const FORMAT: u32 = 1;

/// The file's contents. The folders of earlier releases have none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub format: u32,
    pub signature: String,
    /// The lines of `facts.txt` between the signature and the replay command.
    pub facts: Vec<String>,
    pub replay: String,
    /// Whether the sweep has done all that it meant to do for this failure.
    pub finished: bool,
    pub disk: Option<Diagnosis>,
}

/// The result of diagnosing the disk for one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    fingerprint: Option<String>,
    /// `None` if no weakness was found to be needed.
    pub needs: Option<DiskNeeds>,
}

impl Record {
    /// `None` if the folder has none that this build understands. Callers then do the work again.
    pub fn read(folder: &Path) -> Option<Record> {
        let path = Some(folder.join(RECORD)).filter(|path| path.is_file())?;
        Record::parse(&input::read(path).ok()?)
    }

    fn parse(text: &str) -> Option<Record> {
        serde_json::from_str::<Record>(text).ok().filter(|record| record.format == FORMAT)
    }
}

impl Diagnosis {
    pub(super) fn new(fingerprint: Option<u64>, needs: Option<DiskNeeds>) -> Diagnosis {
        Diagnosis { fingerprint: fingerprint.map(hex), needs }
    }

    /// The diagnosis that a sweep has kept for this very run. `path` is the folder of a failure, or a file in it.
    pub fn kept(path: &Path, run: &Verdict) -> Option<Diagnosis> {
        let folder = if path.is_dir() { path } else { path.parent()? };
        Record::read(folder)?.disk.filter(|diagnosis| diagnosis.is_of(run))
    }

    pub(super) fn is_of(&self, run: &Verdict) -> bool {
        self.fingerprint == run.fingerprint.map(hex)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn only_a_whole_record_of_this_format_is_read(facts: Vec<String>, format in 0..3_u32, cut: prop::sample::Index) {
            let disk = Some(Diagnosis::new(Some(7), None));
            let record = Record { format, signature: "s".into(), facts, replay: "r".into(), finished: true, disk };
            let text = serde_json::to_string(&record).unwrap();
            prop_assert_eq!(Record::parse(&text), (format == FORMAT).then_some(record));
            prop_assert_eq!(Record::parse(&String::from_utf8_lossy(&text.as_bytes()[..cut.index(text.len())])), None);
        }
    }
}
