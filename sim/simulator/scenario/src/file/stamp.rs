//! The key `behaviour`: which version of the simulator stored a run.
//!
//! There is one simulator, and no run depends on this number. It only tells which defaults a stored run had, and whether
//! a correction of the simulator can explain that it ends differently now.

use crate::file::{FaultEntry, NodeGroup, Scenario};
use crate::units::Bounds;
use kernel::{FaultKind, Profile};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A version of the simulator, as files, tokens and recordings state it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp(pub(crate) u32);

impl Stamp {
    /// Raise this when a change of the simulator changes runs. If the change is a new default, migrate it below.
    pub const CURRENT: Stamp = Stamp(13);
    /// Stands for every version that stored runs without a stamp.
    pub const UNSTATED: Stamp = Stamp(3);
    /// From here on, `disk.profile` is `ext4` by default if a server is an executable.
    const EXT4: Stamp = Stamp(4);
    /// From here on, `limits.backoff` is on by default.
    const BACKOFF: Stamp = Stamp(5);
    /// From here on, `swarm.rests` and `swarm.omit` are on by default.
    const VARIED_STEPS: Stamp = Stamp(7);
    /// From here on, `swarm.knobs` draws the `mix` of a store.
    const DRAWN_MIX: Stamp = Stamp(10);
    /// From here on, most seeds of an application give its crashes `points`.
    const POINTS: Stamp = Stamp(12);
    /// From here on, seeds draw long faults, aimed delays, killed children, errors of outside services, extra steps and
    /// shared starts.
    const LONG_FAULTS: Stamp = Stamp(13);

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

/// The defaults of an earlier simulator that a scenario has been given, although its file does not state them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Migration {
    /// Each as a file would state it.
    pub settings: Vec<&'static str>,
    /// The stamp of the token that they come from. The file does not imply them, so new tokens must keep that stamp.
    pub by_token: Option<Stamp>,
}

impl Scenario {
    /// The version of the simulator that stored this scenario's run; the current one if it stores none.
    pub fn stamp(&self) -> Stamp {
        // Only `shrink` writes signatures, and a file that is `like` another cannot have a stamp of its own.
        let lacks_stamp = self.seed.is_some() && self.expect.signature.is_some() && self.like.is_none();
        self.options.top.behaviour.unwrap_or(if lacks_stamp { Stamp::UNSTATED } else { Stamp::CURRENT })
    }

    /// Whether the file stores one run: it is a shrunk file, or a regression test that says what its seed reaches.
    pub(crate) fn stores_a_run(&self) -> bool {
        self.seed.is_some() && (self.expect.signature.is_some() || !self.expect.reached.is_empty())
    }

    /// Marks the scenario as stored by this simulator. Its text states whatever it was given on loading.
    pub fn set_current_stamp(&mut self) {
        self.options.top.behaviour = Some(Stamp::CURRENT);
        self.migration = Migration::default();
    }

    /// Gives a parsed file the settings that it had when it was stored.
    pub(crate) fn migrate(&mut self) {
        self.state_defaults_of(self.stamp());
    }

    /// Gives the scenario the settings that it had when a token or a recording was made, unless the file has a stamp.
    pub fn migrate_from(&mut self, stamp: Stamp) {
        if self.options.top.behaviour.is_some() {
            return;
        }
        let by_file = self.migration.settings.len();
        self.state_defaults_of(stamp);
        if self.migration.settings.len() > by_file {
            self.migration.by_token = Some(stamp);
        }
    }

    /// States the defaults that have changed since that version, wherever the scenario leaves them open.
    fn state_defaults_of(&mut self, stamp: Stamp) {
        if stamp < Stamp::EXT4 && self.defaults_to_linux() {
            self.set_profile(Profile::PosixMin);
            self.migration.settings.push("disk.profile = \"posix-min\"");
        }
        for group in self.groups.iter_mut().filter(|_| stamp < Stamp::DRAWN_MIX && self.swarm.knobs) {
            if let Some(knob) = group.open_mix() {
                group.set.insert(knob.name, Bounds::exactly(0));
                self.migration.settings.push("knobs.store.mix = 0");
            }
        }
        let is_earlier = stamp < Stamp::LONG_FAULTS;
        if is_earlier {
            self.state_fault_defaults_of(stamp);
        }
        let lacked_extra_steps = is_earlier && !self.extra_step_takers().is_empty();
        let spared_children = is_earlier && self.kills_children() && self.faults.iter().any(FaultEntry::may_kill_child);
        let lacked_backoff = stamp < Stamp::BACKOFF && self.groups.iter().any(NodeGroup::is_executable_server);
        let had_own_starts = is_earlier && self.draws_shared_starts();
        let (conditions, had_fixed_steps) = (self.conditions(), stamp < Stamp::VARIED_STEPS);
        for (was_off, key, setting) in [
            (lacked_backoff, &mut self.options.limits.backoff, "limits.backoff = false"),
            (lacked_extra_steps, &mut self.options.limits.extra_steps, "limits.extra_steps = false"),
            (spared_children, &mut self.options.swarm.children, "swarm.children = false"),
            (had_own_starts, &mut self.options.swarm.starts, "swarm.starts = false"),
            (had_fixed_steps && conditions.has_rests, &mut self.options.swarm.rests, "swarm.rests = false"),
            (had_fixed_steps && conditions.omits_values, &mut self.options.swarm.omit, "swarm.omit = false"),
        ] {
            if was_off && key.is_none() {
                *key = Some(false);
                self.migration.settings.push(setting);
            }
        }
    }

    fn state_fault_defaults_of(&mut self, stamp: Stamp) {
        let knobs = Vec::from_iter(self.groups.iter().map(|group| group.knobs(|_, set| set.least)));
        let has_programs = || self.kind.has_executables() || self.build(&knobs).is_ok_and(|plan| plan.has_programs());
        let (mut faults, mut settings) = (self.faults.clone(), Vec::new());
        for fault in &mut faults {
            if fault.is_implied && !fault.is_disabled() {
                fault.limit = Some(0);
                settings.push("no fault `outside_error`");
            }
            if self.draws_points(fault) && (stamp < Stamp::POINTS || !fault.is(FaultKind::is_crash)) && has_programs() {
                fault.options.points = Some(false);
                settings.push("fault.points = false");
            }
            if self.draws_long(fault) {
                fault.options.long = Some(false);
                settings.push("fault.long = false");
            }
        }
        settings.sort_unstable();
        settings.dedup();
        self.faults = faults;
        self.migration.settings.extend(settings);
    }

    /// The text of this scenario with the current stamp. It keeps the form of the `source` if it can.
    pub fn stamped_text(&self, source: &str) -> String {
        let is_migrated = !self.migration.settings.is_empty();
        if is_migrated || self.like.is_some() || self.options.top.behaviour.is_some_and(|it| it < Stamp::CURRENT) {
            return self.restamped_text();
        }
        if self.options.top.behaviour.is_some() {
            return source.to_owned();
        }
        format!("behaviour = {}\n{}", Stamp::CURRENT, source.trim_start_matches('\u{feff}'))
    }

    /// Whether both have the same settings, whichever simulator stored them.
    pub fn has_settings_of(&self, other: &Scenario) -> bool {
        self.restamped_text() == other.restamped_text()
    }

    fn restamped_text(&self) -> String {
        let mut restamped = self.clone();
        restamped.set_current_stamp();
        restamped.text()
    }
}

#[cfg(test)]
mod tests {
    use super::Stamp;
    use crate::file::Scenario;
    use crate::file::tests::registry;
    use crate::verdict::token::Token;

    const HEAD: &str = "title = 't'\nnodes = { server = 1 }\nprogram.server.path = './Cargo.toml'\n";
    const SHRUNK: &str = "seed = 1\nexpect.signature = 'lost'\n";

    fn parse(text: &str) -> Scenario {
        Scenario::parse("t.toml", text, &registry()).unwrap_or_else(|error| panic!("{error}"))
    }

    fn with(keys: &str) -> Scenario {
        parse(&format!("{HEAD}{keys}"))
    }

    /// `disk.profile`, `limits.backoff`, `swarm.rests` and `swarm.omit`.
    fn settings(scenario: &Scenario) -> (&'static str, bool, bool, bool) {
        let conditions = scenario.conditions();
        let backs_off = scenario.options.limits.backoff != Some(false);
        (scenario.profile().name(), backs_off, conditions.has_rests, conditions.omits_values)
    }

    #[test]
    fn a_stored_file_keeps_the_defaults_of_its_time_also_when_it_is_stored_again() {
        for (keys, expected) in [
            ("", ("ext4", true, true, true)),
            ("seed = 1", ("ext4", true, true, true)),
            ("seed = 1\nexpect.reached = ['a.b']", ("ext4", true, true, true)),
            (SHRUNK, ("posix-min", false, false, false)),
            ("behaviour = 3", ("posix-min", false, false, false)),
            ("behaviour = 4", ("ext4", false, false, false)),
            ("behaviour = 5", ("ext4", true, false, false)),
            ("behaviour = 6", ("ext4", true, false, false)),
            ("behaviour = 7", ("ext4", true, true, true)),
            ("behaviour = 7\nswarm = { faults = false, knobs = false }", ("ext4", true, false, false)),
            (
                "behaviour = 1\ndisk.profile = 'btrfs'\nlimits.backoff = true\nswarm.omit = true",
                ("btrfs", true, false, true),
            ),
        ] {
            let scenario = with(keys);
            assert_eq!(settings(&scenario), expected, "{keys}");
            let stored = parse(&scenario.stamped_text(&format!("{HEAD}{keys}")));
            assert_eq!((settings(&stored), stored.stamp()), (expected, Stamp::CURRENT), "{keys}");
            assert!(stored.has_settings_of(&scenario), "{keys}");
        }
    }

    #[test]
    fn a_new_token_keeps_an_old_stamp_only_if_its_settings_depend_on_that() {
        for (keys, stamp, profile, next) in [
            ("", 3, "posix-min", 3),
            ("", 4, "ext4", 4),
            ("", 8, "ext4", 13),
            (SHRUNK, 3, "posix-min", 13),
            (SHRUNK, 9, "posix-min", 13),
            ("behaviour = 7", 3, "ext4", 13),
        ] {
            let mut scenario = with(keys);
            scenario.migrate_from(Stamp(stamp));
            let found = (scenario.profile().name(), Token::unfinished(&scenario, 1, "").stamp);
            assert_eq!(found, (profile, Stamp(next)), "{keys}, {stamp}");
        }
    }
}
