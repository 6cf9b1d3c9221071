//! The kind of a scenario, which is decided once, when it is loaded.

use super::application::{PACE, PACES, WATCH};
use super::model::NodeGroup;
use contract::Duration;
use contract::program::{Application, Executable};

/// How much of a test the simulator does for the nodes. Each kind may have all that the earlier ones have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScenarioKind {
    /// All nodes are code of this program: actors, or hosted Rust functions.
    #[default]
    Linked,
    /// Some role runs an executable, which reports its own facts.
    Executables,
    /// Some role is a shell command.
    Commands,
    /// The simulator checks the results, with `finally`.
    Checks,
    /// The simulator drives the work, with `step`.
    Steps,
    /// The simulator runs the scripts of a test template.
    TestTemplate,
}

impl ScenarioKind {
    /// The kind of a scenario with these nodes.
    pub(crate) fn of(groups: &[NodeGroup]) -> ScenarioKind {
        let of_role = |Executable { application, .. }: &Executable| match application {
            Application { test_template: Some(_), .. } => ScenarioKind::TestTemplate,
            Application { step: Some(_), .. } => ScenarioKind::Steps,
            Application { finally: Some(_), .. } => ScenarioKind::Checks,
            _ if application.commands().next().is_some() => ScenarioKind::Commands,
            _ => ScenarioKind::Executables,
        };
        groups.iter().filter_map(NodeGroup::executable).map(of_role).max().unwrap_or_default()
    }

    /// Whether any role runs an executable.
    pub fn has_executables(self) -> bool {
        self >= ScenarioKind::Executables
    }

    /// Whether it describes an application by its shell commands.
    pub fn is_application(self) -> bool {
        self >= ScenarioKind::Commands
    }

    /// Whether the simulator drives the work.
    pub fn has_steps(self) -> bool {
        self >= ScenarioKind::Steps
    }

    /// The default of `limits.watch`. The last script of a test template runs once, and may leave any state behind.
    pub(crate) fn usual_watch(self) -> Duration {
        if self == ScenarioKind::TestTemplate { Duration::ZERO } else { WATCH }
    }

    /// The time that the faults are spread over, if they may go on for `safety`. Most of an application's time is a
    /// reserve for slow workers.
    pub(crate) fn pace(self, safety: Duration) -> Duration {
        if self.has_steps() { safety.min(PACE).max(safety / PACES) } else { safety }
    }
}
