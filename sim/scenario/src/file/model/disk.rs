//! Which `disk.profile` a scenario states, and which one a run gets.

use crate::draw::setup::RunSetup;
use crate::file::Model;
use contract::internal::LinuxFs;
use contract::machine::Conditions;
use contract::plan::RoleKind;
use kernel::Profile;
use kernel::internal::{Behaviour, DiskProfile};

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

    /// The profile of a run. Its released settings have room only for the base.
    pub fn drawn_profile(&self, drawn: &RunSetup) -> DiskProfile {
        let base = drawn.settings.disk.profile;
        let has_base = |linux: &LinuxFs| DiskProfile::Linux(*linux).base() == base;
        let linux =
            if self.defaults_to_linux() { LinuxFs::ALL.into_iter().find(has_base) } else { self.stated_linux(base) };
        linux.map_or(DiskProfile::Abstract(base), DiskProfile::Linux)
    }

    /// [`Model::conditions`], with the file system of a run.
    pub(crate) fn drawn_conditions(&self, drawn: &RunSetup) -> Conditions {
        let mut conditions = self.conditions();
        conditions.disk.linux = self.drawn_profile(drawn).linux();
        conditions
    }

    /// Whether the profile is left open and a server is an executable. Its user can rarely change what it syncs, so
    /// a failure must be possible on a file system that people have.
    pub(crate) fn defaults_to_linux(&self) -> bool {
        self.groups.iter().any(|group| group.role.kind == RoleKind::System && group.executable().is_some())
            && !self.hardware.said.contains("profile")
            && self.hardware.disk.profile == Profile::default()
            && self.behaviour() >= Behaviour::FAITHFUL_RUNS
    }

    /// A caller of the released interface may have set another base, which then replaces the file system.
    pub(crate) fn stated_linux(&self, base: Profile) -> Option<LinuxFs> {
        self.linux.filter(|linux| DiskProfile::Linux(*linux).base() == base)
    }
}
