//! When the nodes of a role start.

/// The kind of the fact with which a node says that others may start.
pub const HEALTHY: &str = "system.healthy";
/// The kind of the fact that says that a node starts as a new container.
pub const RECREATED: &str = "system.recreated";

/// The keys `depends_on`, `starts_after`, `health`, `once`, `before_start` and `restart`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Start {
    /// The roles that must be healthy, or have ended, before this one starts.
    pub depends_on: Vec<String>,
    /// The roles that must only have been started before this one.
    pub starts_after: Vec<String>,
    /// A shell command that passes once the node serves.
    pub health: Option<String>,
    /// Whether its program runs only in the set-up, and to its end.
    pub is_once: bool,
    /// A shell command that runs before each start of its program.
    pub before_start: Option<String>,
    /// Whether a server is also restarted after exit code 0.
    pub always_restarts: bool,
    /// How often a server is restarted after a failure of its own, if that has a limit.
    pub restarts_max: Option<u32>,
    /// Whether this is the set-up, whose disks all seeds begin with.
    pub is_set_up: bool,
}
