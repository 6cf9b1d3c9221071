//! Which `disk.profile` a scenario states, and which one it has otherwise.

use crate::file::{Model, NodeGroup};
use contract::internal::LinuxFs;
use kernel::Profile;
use kernel::internal::DiskProfile;

impl Model {
    /// The profile of the runs that draw none.
    pub fn profile(&self) -> DiskProfile {
        let base = self.hardware.disk.profile;
        let linux = if self.defaults_to_linux() { Some(LinuxFs::Ext4) } else { self.stated_linux(base) };
        linux.map_or(DiskProfile::Abstract(base), DiskProfile::Linux)
    }

    /// Sets `disk.profile` in a scenario that draws no hardware.
    pub fn set_profile(&mut self, profile: DiskProfile) {
        self.hardware.disk.profile = profile.base();
        self.linux = profile.linux();
        // For executables `posix-min` is not the default, so their files must state it.
        if self.has_executables() {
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

    /// A caller of the released interface may have set another base, which then replaces the file system.
    pub(crate) fn stated_linux(&self, base: Profile) -> Option<LinuxFs> {
        self.linux.filter(|linux| DiskProfile::Linux(*linux).base() == base)
    }
}
