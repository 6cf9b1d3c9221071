//! The key `behaviour`: which version of the simulator stored a run.
//!
//! There is one simulator, and no run depends on this number. It only tells which defaults a stored run had, and whether
//! a correction of the simulator can explain that it ends differently now.

use crate::file::{Model, NodeGroup};
use kernel::Profile;
use kernel::internal::DiskProfile;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A version of the simulator, as files, tokens and recordings state it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp(pub(crate) u32);

impl Stamp {
    /// Raise this when a change of the simulator changes runs. If the change is a new default, migrate it below.
    pub const CURRENT: Stamp = Stamp(9);
    /// Stands for every version that stored runs without a stamp.
    pub const UNSTATED: Stamp = Stamp(3);
    /// From here on, `disk.profile` is `ext4` by default if a server is an executable.
    const EXT4: Stamp = Stamp(4);
    /// From here on, `limits.backoff` is on by default.
    const BACKOFF: Stamp = Stamp(5);
    /// From here on, `swarm.rests` and `swarm.omit` are on by default.
    const VARIED_STEPS: Stamp = Stamp(7);

    /// Parses the stamp of a token.
    pub(crate) fn parse(text: &str) -> Result<Stamp, String> {
        match text.parse().map(Stamp) {
            Ok(Stamp(0)) | Err(_) => Err(format!("the token's behaviour `{text}` is not a number from 1 on")),
            Ok(stamp) if stamp > Stamp::CURRENT => {
                Err(format!("this build lacks the token's behaviour {stamp}: upgrade Stormproof"))
            }
            Ok(stamp) => Ok(stamp),
        }
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Model {
    /// The version of the simulator that stored this scenario's run; the current one if it stores none.
    pub fn stamp(&self) -> Stamp {
        // A file that is `like` another cannot have a stamp of its own.
        let lacks_stamp = self.stores_a_run() && self.like.is_none();
        self.options.top.behaviour.unwrap_or(if lacks_stamp { Stamp::UNSTATED } else { Stamp::CURRENT })
    }

    /// Whether the file stores one run: it is a shrunk file, or a regression test that says what its seed reaches.
    pub(crate) fn stores_a_run(&self) -> bool {
        self.seed.is_some() && (self.expect.signature.is_some() || !self.expect.reached.is_empty())
    }

    /// Marks the scenario as stored by this simulator.
    pub fn set_current_stamp(&mut self) {
        self.options.top.behaviour = Some(Stamp::CURRENT);
    }

    /// Gives a parsed file the settings that it had when it was stored.
    pub(crate) fn migrate(&mut self) {
        self.state_defaults_of(self.stamp());
    }

    /// Gives the scenario the settings that it had when a token or a recording was made, unless the file has a stamp.
    pub fn migrate_from(&mut self, stamp: Stamp) {
        if self.options.top.behaviour.is_none() && self.state_defaults_of(stamp) {
            self.migrated_by_token = Some(stamp);
        }
    }

    /// States the defaults that have changed since that version, and returns whether the scenario has left any open.
    fn state_defaults_of(&mut self, stamp: Stamp) -> bool {
        let lacks_profile = stamp < Stamp::EXT4 && self.defaults_to_linux();
        if lacks_profile {
            self.set_profile(DiskProfile::Abstract(Profile::PosixMin));
        }
        let has_backoff = stamp < Stamp::BACKOFF && self.groups.iter().any(NodeGroup::is_executable_server);
        let (conditions, fixes_steps) = (self.conditions(), stamp < Stamp::VARIED_STEPS);
        let mut has_changed = lacks_profile;
        for (is_on, key) in [
            (has_backoff, &mut self.options.limits.backoff),
            (fixes_steps && conditions.has_rests, &mut self.options.swarm.rests),
            (fixes_steps && conditions.omits_values, &mut self.options.swarm.omit),
        ] {
            if is_on && key.is_none() {
                *key = Some(false);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Adds this scenario's stamp to its source, unless that states one or takes it from another file.
    pub fn with_stamp(&self, source: &str) -> String {
        let table = toml::de::DeTable::parse_recoverable(source).0;
        if ["behaviour", "like"].iter().any(|key| table.get_ref().contains_key(*key)) {
            return source.to_owned();
        }
        let stamp = self.migrated_by_token.unwrap_or(self.stamp());
        format!("behaviour = {stamp}\n{}", source.trim_start_matches('\u{feff}'))
    }
}
