//! The reasons for which a sweep cannot go on. A run that fails is not among them: it has a verdict.

use contract::plan::PlanError;
use std::io;
use std::path::PathBuf;
use textio::input;

const START_OVER: &str = "leave out --resume to start over, or name another folder with --out";

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{path}: {error}")]
    Plan { path: String, error: PlanError },
    #[error("{0}")]
    Broken(String),
    #[error("this machine cannot run {path}\n  {why}")]
    Impossible { path: String, why: String },
    #[error("{0}")]
    WriteStory(String),
    #[error("cannot read {0}")]
    Input(#[from] input::Error),
    #[error("{path}:{line}: expected `FILE FACT SEEN/RUNS`; delete the line")]
    MalformedReach { path: PathBuf, line: u64 },
    #[error("cannot write results: {0}")]
    WriteResults(io::Error),
    #[error("cannot read {path}: {error}")]
    ReadResults { path: PathBuf, error: io::Error },
    #[error("{path}:{line}: {why}; cut the file before that line, or leave out --resume to start over")]
    DamagedResults { path: PathBuf, line: u64, why: String },
    #[error("{path} is damaged: {error}; name another folder with --out")]
    DamagedHeader { path: PathBuf, error: serde_json::Error },
    #[error(
        "{path}: another version of this program began the sweep (it had {difference}): \
         resume with that version, {START_OVER}"
    )]
    OtherVersion { path: PathBuf, difference: String },
    #[error("{path}: the sweep in this folder had {difference}: use the same options, {START_OVER}")]
    OtherOptions { path: PathBuf, difference: String },
    #[error(
        "{path}: seed {seed} no longer runs as it did, probably because a file that it reads has changed: \
         {START_OVER}; `{replay}` names the changed files"
    )]
    OtherInputs { path: String, seed: u64, replay: String },
    #[error("{path}: {input} has changed since seed {seed} looked at it: {START_OVER}")]
    ChangedInput { path: String, seed: u64, input: String },
    #[error("{path}:{line}: expected {expected}; correct the line, or delete the file and run `cover --learn`")]
    MalformedRan { path: PathBuf, line: u64, expected: &'static str },
    /// The queue and its workers report only text.
    #[error("{0}")]
    Queue(String),
}

/// The command line only prints these errors.
impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}

/// Why a sweep has no result, by what the user must do next.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Stopped {
    /// The stored results belong to other inputs, so the sweep must start over.
    #[error("{0}")]
    Outdated(String),
    /// The scenario does not get its application to work.
    #[error("{0}")]
    Broken(String),
    /// A plan, a file, the machine or the queue has failed.
    #[error("{0}")]
    Failed(String),
}

impl From<Error> for Stopped {
    fn from(error: Error) -> Stopped {
        match error {
            Error::OtherInputs { .. } | Error::ChangedInput { .. } => Stopped::Outdated(error.into()),
            Error::Broken(why) => Stopped::Broken(why),
            _ => Stopped::Failed(error.into()),
        }
    }
}
