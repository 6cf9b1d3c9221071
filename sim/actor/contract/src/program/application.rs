//! The keys with which a scenario tests an ordinary project, without a client program.

use super::test_template::TestTemplate;
use crate::time::Duration;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;

/// The id of a step of the key `step` is above this. Seven digits keep it apart from the ports, process ids and sizes in
/// a log.
pub const FIRST_STEP_ID: u64 = 7_000_000;
/// The kind of the fact with which a node says that a long operation goes on. Faults keep pace with it as with a new one.
pub const WORKING: &str = "system.working";

/// The kind of the fact with which a program asks for a time without faults. Its field `seconds` says for how long.
pub const QUIET: &str = "faults.quiet";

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
    /// The scripts that take the place of `step` and `finally`.
    pub test_template: Option<TestTemplate>,
    /// The service that the node offers without a program.
    pub outside: Option<OutsideService>,
    /// What it runs once the faults are healed.
    pub finally: Option<FinalCheck>,
    /// The time after which an attempt at a step or a final check is killed.
    pub timeout: Duration,
    /// Whether a successful step is a promise that an oracle of the scenario can test.
    pub acknowledges: bool,
    /// The statuses with which a server refuses a step that it has accepted before; `None` unless the scenario says.
    pub already_accepted: Option<Vec<String>>,
    /// Whether any role of the scenario has a `step`, whose ids its messages may carry.
    pub is_beside_steps: bool,
    /// Whether any role of the scenario has a test template, so that its programs may expect to run in Antithesis.
    pub is_beside_test_template: bool,
    /// Whether `localhost` leads only to the node itself, and no other node's leads there.
    pub has_own_loopback: bool,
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
    /// The schedule of a periodic job, if the command prints the ticks for which that has run.
    pub ticks: Option<Ticks>,
}

/// The times at which a periodic job is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticks {
    /// The time from one to the next.
    pub every: Duration,
    /// The first one since the Unix epoch.
    pub offset: Duration,
}

/// The key `outside`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutsideService {
    /// The beginnings of the requests that take effect, such as `POST /charges`, if the scenario names them.
    pub effects: Option<Vec<String>>,
    /// Whether it must get the id of each step.
    pub lists_received: bool,
}

impl Application {
    /// Every shell command of the role.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        let main = if let Main::Command(text) = &self.main { Some(text) } else { None };
        let finally = self.finally.iter().map(|check| &check.command);
        let interpreters = self.test_template.iter().flat_map(|template| &template.interpreters);
        main.into_iter().chain(&self.step).chain(finally).chain(interpreters).map(String::as_str)
    }

    /// Whether the simulator takes steps on its nodes, which makes even a server a client.
    pub fn takes_steps(&self) -> bool {
        self.step.is_some() || self.test_template.is_some()
    }

    /// Whether its nodes report a result when they are asked for their final check.
    pub fn has_final_check(&self) -> bool {
        self.finally.is_some() || self.test_template.is_some() || self.lists_received()
    }

    /// Whether that result has the ids of the steps that have taken effect.
    pub fn lists_received(&self) -> bool {
        self.finally.as_ref().is_some_and(|check| check.lists_received)
            || self.outside.as_ref().is_some_and(|service| service.lists_received)
    }
}
