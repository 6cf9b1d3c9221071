//! Keeps the outcomes of mutants, so that a measurement can be resumed, and adds them up.

use super::Judgement;
use super::trial::Outcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use textio::input;

/// A file with one line of JSON for each outcome.
pub struct Journal {
    /// Where it is.
    pub file: PathBuf,
    /// A hash of all that the outcomes depend on. Lines with another one are ignored.
    pub basis: String,
}

#[derive(Serialize, Deserialize)]
struct Line {
    basis: String,
    #[serde(flatten)]
    judgement: Judgement,
}

impl Journal {
    /// The outcomes so far, by the mutant's id. A line that a kill has cut short is left out.
    ///
    /// # Errors
    /// If the file exists and cannot be read.
    pub fn read(&self) -> Result<BTreeMap<String, Outcome>, String> {
        Ok(self.judgements()?.into_iter().map(|(id, judgement)| (id, judgement.outcome)).collect())
    }

    /// Like [`Journal::read`], with reports and tests. A mutant's last line counts.
    ///
    /// # Errors
    /// If the file exists and cannot be read.
    pub fn judgements(&self) -> Result<BTreeMap<String, Judgement>, String> {
        let bytes = match input::bytes(&self.file, 1 << 30) {
            Err(error) if error.is_missing() => Vec::new(),
            bytes => bytes.map_err(|why| format!("cannot read {why}"))?,
        };
        let lines = bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice::<Line>(line).ok());
        Ok(lines
            .filter(|line| line.basis == self.basis)
            .map(|it| (it.judgement.outcome.id.clone(), it.judgement))
            .collect())
    }

    /// Adds an outcome.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&self, outcome: &Outcome) -> Result<(), String> {
        self.add_judgement(&Judgement { outcome: outcome.clone(), reported: None, tests: None, reading: None })
    }

    /// Adds a judgement, which replaces any earlier one of its mutant.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add_judgement(&self, judgement: &Judgement) -> Result<(), String> {
        let line = serde_json::json!(Line { basis: self.basis.clone(), judgement: judgement.clone() });
        let is_cut = std::fs::read(&self.file).is_ok_and(|bytes| bytes.last().is_some_and(|last| *last != b'\n'));
        let file = std::fs::OpenOptions::new().create(true).append(true).open(&self.file);
        let written =
            file.and_then(|mut file| file.write_all(format!("{}{line}\n", if is_cut { "\n" } else { "" }).as_bytes()));
        written.map_err(|why| format!("cannot write {}: {why}", self.file.display()))
    }
}

/// The sums over some mutants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Score {
    /// How many there are.
    pub mutants: usize,
    /// Those that a run executed.
    pub reached: usize,
    /// Those that made a run fail.
    pub found: usize,
    /// Those with a right place.
    pub named: usize,
    /// The places that were shown.
    pub places: usize,
    /// The wrong ones among them.
    pub wrong_places: usize,
}

impl Score {
    /// Adds up outcomes.
    pub fn of<'o>(outcomes: impl IntoIterator<Item = &'o Outcome>) -> Score {
        let mut score = Score::default();
        for outcome in outcomes {
            score.mutants += 1;
            score.reached += usize::from(outcome.reached);
            score.found += usize::from(outcome.found.is_some());
            score.named += usize::from(outcome.places.iter().any(|place| place.right));
            score.places += outcome.places.len();
            score.wrong_places += outcome.places.iter().filter(|place| !place.right).count();
        }
        score
    }
}
