//! Which `disk.profile` a scenario states, and which one it has otherwise.

use crate::file::{NodeGroup, Scenario};
use contract::machine::LinuxFs;
use kernel::Profile;

impl Scenario {
    /// The profile of the runs that draw none.
    pub fn profile(&self) -> Profile {
        if self.defaults_to_linux() { Profile::Linux(LinuxFs::Ext4) } else { self.hardware.disk.profile }
    }

    /// Sets `disk.profile` in a scenario that draws no hardware.
    pub fn set_profile(&mut self, profile: Profile) {
        self.hardware.disk.profile = profile;
        // For executables `posix-min` is not the default, so their files must state it.
        if self.kind.has_executables() {
            self.hardware.said.insert("profile");
        }
    }

    /// Whether the profile is left open and a server is an executable. Its user can rarely change what it syncs, so
    /// a failure must be possible on a file system that people have.
    pub(crate) fn defaults_to_linux(&self) -> bool {
        self.groups.iter().any(NodeGroup::is_executable_server)
            && !self.hardware.said.contains("profile")
            && self.hardware.disk.profile == Profile::default()
    }
}
