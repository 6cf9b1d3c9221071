//! The keys with which a scenario tests an ordinary project, without a client program.

use crate::time::Duration;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;

/// The project and the shell commands of one role. The commands still have their placeholders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Application {
    /// The absolute path of the project on this machine.
    pub project: Option<OsString>,
    /// What the node runs.
    pub main: Main,
    /// The shell command of each step.
    pub step: Option<String>,
    /// What it runs once the faults are healed.
    pub finally: Option<FinalCheck>,
    /// The time after which an attempt at a step or a final check is killed.
    pub timeout: Duration,
    /// Whether a successful step is a promise that an oracle of the scenario can test.
    pub acknowledges: bool,
}

/// What a node runs from its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Main {
    /// The executable of the key `path`.
    #[default]
    Path,
    /// A shell command, once for each start.
    Command(String),
    /// Nothing but its steps and its final check.
    Idle,
}

/// The key `finally`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalCheck {
    /// A shell command.
    pub command: String,
    /// Whether the command prints the ids of the steps that have taken effect.
    pub lists_received: bool,
}

impl Application {
    /// Every shell command of the role.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        let main = if let Main::Command(text) = &self.main { Some(text) } else { None };
        let finally = self.finally.iter().map(|check| &check.command);
        main.into_iter().chain(&self.step).chain(finally).map(String::as_str)
    }

    /// Whether the simulator takes steps on its nodes, which makes even a server a client.
    pub fn takes_steps(&self) -> bool {
        self.step.is_some()
    }
}
