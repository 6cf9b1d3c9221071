//! `[host]` and `on_demand`. `Scenario` and `Group` are public and cannot grow, so these values are kept among a group's
//! knobs, under names that begin with a colon.

use super::{Group, Scenario};
use crate::units::Bounds;
use contract::NodeId;

const COMMAND: &str = ":command";
pub const MESSAGE_BYTES: &str = ":message_bytes";
pub const MAILBOX: &str = ":mailbox";
/// The keys of `[host]`, each behind its colon.
pub const HOST: [&str; 2] = [MESSAGE_BYTES, MAILBOX];

/// Whether an entry of [`Group::set`] is a knob of the role.
pub fn is_knob(name: &str) -> bool {
    !name.starts_with(':')
}

impl Group {
    /// Whether its nodes start only when the operator runs them.
    #[doc(hidden)]
    pub fn is_command(&self) -> bool {
        self.set.contains_key(COMMAND)
    }

    pub(crate) fn make_command(&mut self) {
        self.set.insert(COMMAND, Bounds::exactly(1));
    }
}

impl Scenario {
    /// The nodes that start only when the operator runs them.
    #[doc(hidden)]
    pub fn commands(&self) -> Vec<NodeId> {
        self.nodes_where(|group, _| group.is_command())
    }

    /// One of [`HOST`], if the file lowers it.
    #[doc(hidden)]
    pub fn host_limit(&self, name: &str) -> Option<Bounds> {
        self.groups.first()?.set.get(name).copied()
    }

    #[doc(hidden)]
    pub fn set_host_limit(&mut self, name: &'static str, limit: Bounds) {
        if let Some(group) = self.groups.first_mut() {
            group.set.insert(name, limit);
        }
    }
}
