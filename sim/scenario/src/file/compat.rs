//! Stores newer keys in the released structs, which cannot gain fields, and reads them back. See decision 0067.
//!
//! | value | stored as |
//! |---|---|
//! | [`ActionSpec`] | a [`FaultAsk`] of the kind `ProcessCrash`, with its checks in `peers` and the rest as text in `after` |
//! | [`FaultVariant`], `operations` | text in `after`, as in the kernel's [`FaultSpec`] |
//! | [`HostSettings`] | entries of the first group's `set`, under [`reserved`] names |
//! | [`Switches`], `budget.after_bootstrap`, the least of `limits.requests` | the same |
//! | `on_demand`, `ends_bootstrap`, the least number of nodes | such an entry of its own group |
//! | `date` | an entry of the first group |
//! | `[program.ROLE]` | an entry of its group, with its index in [`PROGRAMS`] |
//! | `steps` | numbers after the groups' entries in `budget.damage`; see `steps.rs` |
//!
//! The text is `operator:NAME`, a word `GROUP,KNOB,LEAST,MOST` for each setting, and the options as JSON unless they are
//! the defaults. It is never written to a file.

use super::executable::Executable;
use super::procedure::Procedure;
use super::slot::{ActionOptions, ActionSpec, Setting, Slot};
use super::{FaultAsk, Group, HostSettings, Scenario};
use crate::units::Bounds;
use contract::machine::{Conditions, DiskGuarantees};
use contract::program::ProgramSpec;
use contract::{NodeId, Wall};
use kernel::{FaultKind, FaultSpec, FaultVariant};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

/// Each distinct `[program.ROLE]` that this process has read. Entries never change, and no run depends on their order.
static PROGRAMS: Mutex<Vec<Program>> = Mutex::new(Vec::new());

#[derive(PartialEq)]
struct Program {
    spec: Arc<ProgramSpec>,
    /// It has paths of this machine, which the contract knows nothing about.
    executable: Option<Arc<Executable>>,
    /// The `from` of each file whose `fallback` is used.
    missing: Vec<String>,
}

/// The executable of the very table that a role was built with.
pub fn executable_of(spec: &ProgramSpec) -> Option<Arc<Executable>> {
    let programs = PROGRAMS.lock().unwrap_or_else(PoisonError::into_inner);
    programs.iter().find(|known| std::ptr::eq(Arc::as_ptr(&known.spec), spec))?.executable.clone()
}

/// Entries of [`Group::set`] that are not knobs.
pub mod reserved {
    pub(super) const COMMAND: &str = ":command";
    pub(super) const NODES_LEAST: &str = ":nodes_least";
    pub(super) const REQUESTS_LEAST: &str = ":requests_least";
    pub(super) const TEMPO: &str = ":tempo";
    pub(super) const LIMITS: &str = ":limits";
    pub(super) const STEPS: &str = ":steps";
    pub(super) const THREADS: &str = ":threads";
    pub(super) const PREEMPT: &str = ":preempt";
    pub(super) const QUIRKS: &str = ":quirks";
    pub(super) const OVERLAP: &str = ":overlap";
    pub(super) const SYNC_NEW_NAMES: &str = ":sync_new_names";
    pub(super) const ATOMIC_SECTORS: &str = ":atomic_sectors";
    pub(super) const PROGRAM: &str = ":program";
    pub(super) const OTHER_FILES: &str = ":other_files";
    pub(super) const DATE: &str = ":date";
    pub(super) const AFTER_BOOTSTRAP: &str = ":after_bootstrap";
    pub(super) const ENDS_BOOTSTRAP: &str = ":ends_bootstrap";
    pub const MESSAGE_BYTES: &str = ":message_bytes";
    pub const MAILBOX: &str = ":mailbox";
    pub const HOST: [&str; 2] = [MESSAGE_BYTES, MAILBOX];

    /// Whether an entry is a knob of the role.
    pub fn is_knob(name: &str) -> bool {
        !name.starts_with(':')
    }
}

impl FaultAsk {
    /// Whether this is a fault or an action. Prefer it to `kind`, `after` and `peers`, which hold only for a fault.
    #[doc(hidden)]
    pub fn slot(&self) -> Slot<'_> {
        match self.decode() {
            Some(action) => Slot::Action(action),
            None => Slot::Fault { kind: self.kind, after: self.awaited(), peers: &self.peers },
        }
    }

    pub(crate) fn of_action(action: ActionSpec, targets: Vec<NodeId>) -> FaultAsk {
        let after = Some(encode(action.procedure, &action.settings, &action.options));
        // The kind only supplies the usual `every` and `lasts`.
        FaultAsk { after, peers: action.checks, ..FaultAsk::new(FaultKind::ProcessCrash, targets) }
    }

    /// The same fault or action for the kernel, with its usual schedule and strength.
    pub(crate) fn usual_spec(&self) -> FaultSpec {
        let after = self.after.as_deref().map(Arc::from);
        FaultSpec { after, peers: self.peers.clone(), ..self.kind.usual(self.targets.clone()) }
    }

    fn decode(&self) -> Option<ActionSpec> {
        let procedure = self.procedure()?;
        let text = self.after.as_deref()?;
        let (words, json) = text.split_at(text.find(" {").unwrap_or(text.len()));
        let settings = words.split(' ').filter_map(decode_setting).collect();
        let options = serde_json::from_str(json).unwrap_or_default();
        Some(ActionSpec { procedure, checks: self.peers.clone(), settings, options })
    }

    /// The procedure, if this is an action. Cheaper than [`FaultAsk::slot`].
    #[doc(hidden)]
    pub fn procedure(&self) -> Option<Procedure> {
        Procedure::named(self.after.as_deref()?.strip_prefix(FaultSpec::ACTION)?.split(' ').next()?)
    }

    /// The name of its action or of its kind.
    #[doc(hidden)]
    pub fn name(&self) -> &'static str {
        self.procedure().map_or(self.kind.name(), Procedure::name)
    }

    /// The kind of mark that it waits for.
    #[doc(hidden)]
    pub fn awaited(&self) -> Option<&str> {
        FaultSpec::mark_in(self.after.as_deref()).filter(|_| self.procedure().is_none())
    }

    /// Lets a fault wait for this kind of mark, or for none. An action never waits for a mark.
    pub(crate) fn set_awaited(&mut self, mark: Option<&str>) {
        if self.procedure().is_none() {
            let operations = self.operations();
            self.after = FaultSpec::encode_after(self.variant(), mark);
            self.set_operations(operations);
        }
    }

    /// After how many operations of the clients an occurrence comes early, if it does.
    #[doc(hidden)]
    pub fn operations(&self) -> Option<Bounds> {
        self.usual_spec().operations().map(|range| Bounds { least: *range.start(), most: *range.end() })
    }

    #[doc(hidden)]
    pub fn set_operations(&mut self, operations: Option<Bounds>) {
        self.after = FaultSpec::with_operations(self.after.as_deref(), operations.map(|it| it.least..=it.most));
    }

    /// The variant of its kind, if it is one.
    #[doc(hidden)]
    pub fn variant(&self) -> Option<FaultVariant> {
        self.usual_spec().variant()
    }

    /// The same fault or action, not waiting for any mark.
    #[doc(hidden)]
    pub fn without_awaited(&self) -> FaultAsk {
        let mut fault = self.clone();
        fault.set_awaited(None);
        fault
    }

    /// The knobs that its action may change.
    #[doc(hidden)]
    pub fn settings(&self) -> Vec<Setting> {
        self.decode().map(|action| action.settings).unwrap_or_default()
    }

    /// The options of its action.
    #[doc(hidden)]
    pub fn options(&self) -> ActionOptions {
        self.decode().map(|action| action.options).unwrap_or_default()
    }

    /// Its [procedure](Self::procedure), if that is an [`Action`].
    #[doc(hidden)]
    pub fn action(&self) -> Option<Action> {
        Action::named(self.procedure()?.name())
    }

    #[doc(hidden)]
    pub fn set_action(&mut self, action: Action, settings: &[Setting]) {
        self.after = Some(encode(action.into(), settings, &self.options()));
    }
}

fn encode(procedure: Procedure, settings: &[Setting], options: &ActionOptions) -> String {
    let mut text = format!("{}{}", FaultSpec::ACTION, procedure.name());
    for Setting { group, knob, values } in settings {
        text += &format!(" {group},{knob},{},{}", values.least, values.most);
    }
    if *options != ActionOptions::default() {
        text += &format!(" {}", serde_json::json!(options));
    }
    text
}

fn decode_setting(word: &str) -> Option<Setting> {
    let numbers: Vec<u64> = word.split(',').flat_map(str::parse).collect();
    let &[group, knob, least, most] = &numbers[..] else { return None };
    Some(Setting { group: group as usize, knob: knob as usize, values: Bounds { least, most } })
}

impl Group {
    /// Its `[program.ROLE]`.
    pub(crate) fn program(&self) -> Option<Arc<ProgramSpec>> {
        let index = self.set.get(reserved::PROGRAM)?.least as usize;
        PROGRAMS.lock().unwrap_or_else(PoisonError::into_inner).get(index).map(|program| Arc::clone(&program.spec))
    }

    pub(super) fn set_program(&mut self, spec: ProgramSpec, executable: Option<Executable>, missing: Vec<String>) {
        let program = Program { spec: Arc::new(spec), executable: executable.map(Arc::new), missing };
        let mut programs = PROGRAMS.lock().unwrap_or_else(PoisonError::into_inner);
        let index = programs.iter().position(|known| *known == program).unwrap_or(programs.len());
        if index == programs.len() {
            programs.push(program);
        }
        self.set_entry(reserved::PROGRAM, Some(index as u64));
    }

    /// Whether its nodes start only when the operator runs them.
    #[doc(hidden)]
    pub fn is_command(&self) -> bool {
        self.set.contains_key(reserved::COMMAND)
    }

    pub(crate) fn make_command(&mut self) {
        self.set.insert(reserved::COMMAND, Bounds::exactly(1));
    }

    /// Whether the bootstrap waits for a success of this workload.
    pub(crate) fn ends_bootstrap(&self) -> bool {
        self.set.contains_key(reserved::ENDS_BOOTSTRAP)
    }

    pub(super) fn let_end_bootstrap(&mut self) {
        self.set_entry(reserved::ENDS_BOOTSTRAP, Some(1));
    }

    /// The numbers of nodes that a seed may draw.
    #[doc(hidden)]
    pub fn counts(&self) -> Bounds {
        let most = self.count as u64;
        Bounds { least: self.set.get(reserved::NODES_LEAST).map_or(most, |it| it.least.min(most)), most }
    }

    pub(crate) fn set_counts(&mut self, counts: Bounds) {
        self.count = counts.most as usize;
        self.set_entry(reserved::NODES_LEAST, (counts.least < counts.most).then_some(counts.least));
    }

    fn set_entry(&mut self, name: &'static str, value: Option<u64>) {
        match value {
            Some(value) => self.set.insert(name, Bounds::exactly(value)),
            None => self.set.remove(name),
        };
    }
}

/// The switches of `[swarm]` that [`Swarm`](super::Swarm) lacks; `None` where the file leaves one out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Switches {
    pub tempo: Option<bool>,
    pub limits: Option<bool>,
    pub steps: Option<bool>,
    pub threads: Option<bool>,
    /// One bit for each number of the list.
    pub preempt: Option<u32>,
    pub quirks: Option<bool>,
    pub overlap: Option<bool>,
}

impl Scenario {
    /// The date at which its runs begin, if it sets one.
    pub fn date(&self) -> Option<Wall> {
        self.date_seconds().map(|seconds| Wall(seconds as i64 * 1_000_000_000))
    }

    pub(super) fn date_seconds(&self) -> Option<u64> {
        self.entry(reserved::DATE)
    }

    pub(super) fn set_date_seconds(&mut self, seconds: Option<u64>) {
        self.set_entry(reserved::DATE, seconds);
    }

    /// Its hash together with the executables that it names. All parts of one sweep must agree on it.
    #[doc(hidden)]
    pub fn sweep_hash(&self) -> u64 {
        self.executables().fold(self.hash, |hash, executable| executable.add_to(hash))
    }

    /// The files that [`Scenario::sweep_hash`] reads.
    #[doc(hidden)]
    pub fn executable_files(&self) -> Vec<PathBuf> {
        self.executables().flat_map(|it| [it.path.clone()].into_iter().chain(it.other_path.clone())).collect()
    }

    #[doc(hidden)]
    pub fn has_executables(&self) -> bool {
        self.executables().next().is_some()
    }

    fn executables(&self) -> impl Iterator<Item = Arc<Executable>> {
        self.groups.iter().filter_map(|group| executable_of(&*group.program()?))
    }

    /// A warning for each file that was not found, so that its `fallback` is used.
    #[doc(hidden)]
    pub fn fallback_warnings(&self) -> Vec<String> {
        let programs = PROGRAMS.lock().unwrap_or_else(PoisonError::into_inner);
        let own = self.groups.iter().filter_map(|group| programs.get(group.set.get(reserved::PROGRAM)?.least as usize));
        let path = &self.path;
        let warn = |file| {
            format!("{path}: `{file}` is missing, so its `fallback` copy is used; if it has moved, correct `from`")
        };
        own.flat_map(|program| &program.missing).map(warn).collect()
    }

    /// Whether its text names other files, so that it cannot be read in another folder.
    #[doc(hidden)]
    pub fn needs_other_files(&self) -> bool {
        self.like.is_some() || self.entry(reserved::OTHER_FILES).is_some()
    }

    pub(super) fn note_other_file(&mut self) {
        self.set_entry(reserved::OTHER_FILES, Some(1));
    }

    /// The numbers of requests that a seed may draw.
    #[doc(hidden)]
    pub fn requests(&self) -> Bounds {
        let most = self.limits.requests;
        Bounds { least: self.entry(reserved::REQUESTS_LEAST).map_or(most, |least| least.min(most)), most }
    }

    #[doc(hidden)]
    pub fn set_requests(&mut self, requests: Bounds) {
        self.limits.requests = requests.most;
        self.set_entry(reserved::REQUESTS_LEAST, (requests.least < requests.most).then_some(requests.least));
    }

    #[doc(hidden)]
    pub fn switches(&self) -> Switches {
        let switch = |name| self.entry(name).map(|value| value != 0);
        Switches {
            tempo: switch(reserved::TEMPO),
            limits: switch(reserved::LIMITS),
            steps: switch(reserved::STEPS),
            threads: switch(reserved::THREADS),
            preempt: self.entry(reserved::PREEMPT).map(|bits| bits as u32),
            quirks: switch(reserved::QUIRKS),
            overlap: switch(reserved::OVERLAP),
        }
    }

    #[doc(hidden)]
    pub fn set_switches(&mut self, switches: Switches) {
        self.set_entry(reserved::TEMPO, switches.tempo.map(u64::from));
        self.set_entry(reserved::LIMITS, switches.limits.map(u64::from));
        self.set_entry(reserved::STEPS, switches.steps.map(u64::from));
        self.set_entry(reserved::THREADS, switches.threads.map(u64::from));
        self.set_entry(reserved::PREEMPT, switches.preempt.map(u64::from));
        self.set_entry(reserved::QUIRKS, switches.quirks.map(u64::from));
        self.set_entry(reserved::OVERLAP, switches.overlap.map(u64::from));
    }

    /// `swarm.tempo`. It follows `swarm.faults` by default, so that a shrunk file of any release keeps its run.
    #[doc(hidden)]
    pub fn draws_tempo(&self) -> bool {
        self.switches().tempo.unwrap_or(self.swarm.faults)
    }

    /// `swarm.limits`. It follows `swarm.knobs` by default, for the same reason.
    #[doc(hidden)]
    pub fn draws_limits(&self) -> bool {
        self.switches().limits.unwrap_or(self.swarm.knobs)
    }

    /// `swarm.steps`. It follows `swarm.faults` by default, for the same reason.
    #[doc(hidden)]
    pub fn reseeds_steps(&self) -> bool {
        self.switches().steps.unwrap_or(self.swarm.faults)
    }

    /// `swarm.preempt`, `swarm.quirks`, `swarm.overlap` and the guarantees of `[disk]`, without a seed.
    #[doc(hidden)]
    pub fn conditions(&self) -> Conditions {
        let Switches { threads, preempt, quirks, overlap, .. } = self.switches();
        let mut conditions = self.usual_conditions();
        conditions.preemptions = if threads == Some(false) { 0 } else { preempt.unwrap_or(conditions.preemptions) };
        conditions.has_quirks = quirks.unwrap_or(conditions.has_quirks);
        conditions.overlaps_disk_calls = overlap.unwrap_or(conditions.overlaps_disk_calls);
        conditions.disk.syncs_new_names = self.entry(reserved::SYNC_NEW_NAMES).is_some();
        conditions.disk.has_atomic_sectors = self.entry(reserved::ATOMIC_SECTORS).is_some();
        conditions
    }

    pub(super) fn set_disk_guarantees(&mut self, disk: DiskGuarantees) {
        self.set_entry(reserved::SYNC_NEW_NAMES, disk.syncs_new_names.then_some(1));
        self.set_entry(reserved::ATOMIC_SECTORS, disk.has_atomic_sectors.then_some(1));
    }

    /// Sets those of the three keys of `[swarm]` that differ from their defaults, and removes the others.
    #[doc(hidden)]
    pub fn set_conditions(&mut self, conditions: Conditions) {
        let usual = self.usual_conditions();
        self.set_switches(Switches {
            preempt: Some(conditions.preemptions).filter(|it| *it != usual.preemptions),
            quirks: Some(conditions.has_quirks).filter(|it| *it != usual.has_quirks),
            overlap: Some(conditions.overlaps_disk_calls).filter(|it| *it != usual.overlaps_disk_calls),
            ..self.switches()
        });
    }

    /// Replaces a list of preemptions, which suits only the seed that it was shrunk for.
    #[doc(hidden)]
    pub fn widen_preemptions(&mut self, preemptions: u32) {
        if self.switches().preempt.is_some_and(|listed| listed != 0) {
            self.set_entry(reserved::PREEMPT, Some(preemptions.into()));
        }
    }

    /// All are off in a shrunk file of any release.
    fn usual_conditions(&self) -> Conditions {
        let mut conditions = Conditions::default();
        if self.swarm.faults || self.swarm.knobs {
            conditions.preemptions = u32::MAX;
            conditions.has_quirks = true;
            conditions.overlaps_disk_calls = true;
        }
        conditions
    }

    /// `budget.after_bootstrap`
    pub(crate) fn protects_bootstrap(&self) -> bool {
        self.entry(reserved::AFTER_BOOTSTRAP).is_some() || self.groups.iter().any(Group::ends_bootstrap)
    }

    /// The nodes of the workloads that have `ends_bootstrap`.
    pub(crate) fn bootstrap_clients(&self) -> Vec<NodeId> {
        self.nodes_where(|group, _| group.ends_bootstrap())
    }

    pub(super) fn protect_bootstrap(&mut self) {
        self.set_entry(reserved::AFTER_BOOTSTRAP, Some(1));
    }

    fn entry(&self, name: &str) -> Option<u64> {
        self.host_limit(name).map(|bounds| bounds.least)
    }

    fn set_entry(&mut self, name: &'static str, value: Option<u64>) {
        if let Some(group) = self.groups.first_mut() {
            group.set_entry(name, value);
        }
    }

    /// The keys of `[host]`.
    #[doc(hidden)]
    pub fn host(&self) -> HostSettings {
        HostSettings {
            message_bytes: self.host_limit(reserved::MESSAGE_BYTES),
            mailbox: self.host_limit(reserved::MAILBOX),
        }
    }

    /// Overwrites the keys of `[host]` that `host` has.
    #[doc(hidden)]
    pub fn update_host(&mut self, host: HostSettings) {
        let HostSettings { message_bytes, mailbox } = host;
        for (name, limit) in [(reserved::MESSAGE_BYTES, message_bytes), (reserved::MAILBOX, mailbox)] {
            if let Some(limit) = limit {
                self.set_host_limit(name, limit);
            }
        }
    }

    /// One of [`reserved::HOST`], if the file lowers it.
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

/// The first seven [`Procedure`]s. This type is released and cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    Stop,
    RollingRestart,
    ReplaceDisk,
    Reconfigure,
    Backup,
    Restore,
    Run,
}

impl Action {
    /// Every action, with its name in scenario files.
    pub const ALL: [(&'static str, Action); 7] = [
        ("stop", Action::Stop),
        ("rolling_restart", Action::RollingRestart),
        ("replace_disk", Action::ReplaceDisk),
        ("reconfigure", Action::Reconfigure),
        ("backup", Action::Backup),
        ("restore", Action::Restore),
        ("run", Action::Run),
    ];

    pub fn name(self) -> &'static str {
        Action::ALL[self as usize].0
    }

    pub fn named(name: &str) -> Option<Action> {
        Action::ALL.into_iter().find(|(known, _)| *known == name).map(|(_, action)| action)
    }

    pub fn about(self) -> &'static str {
        Procedure::from(self).about()
    }

    /// Whether a file may choose how many targets an occurrence has. Otherwise it has all.
    pub fn takes_scope(self) -> bool {
        Procedure::from(self).takes("scope")
    }

    /// The mark of an occurrence that is due.
    pub fn asked(self) -> String {
        Procedure::from(self).asked()
    }

    /// The mark of an occurrence that was carried out.
    pub fn done(self) -> String {
        Procedure::from(self).done()
    }
}

impl From<Action> for Procedure {
    fn from(action: Action) -> Procedure {
        Procedure::ALL[action as usize].1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_keeps_its_released_text_and_reads_back_with_options() {
        let values = Bounds { least: 2, most: u64::MAX };
        let settings = vec![Setting { group: 0, knob: 1, values }];
        let options = ActionOptions::default();
        let mut action = ActionSpec { procedure: Procedure::Reconfigure, checks: vec![NodeId(3)], settings, options };
        let stored = FaultAsk::of_action(action.clone(), Vec::new());
        assert_eq!(stored.after, Some(format!("operator:reconfigure 0,1,2,{}", u64::MAX)));
        assert_eq!(stored.slot(), Slot::Action(action.clone()));

        action.options = ActionOptions { free: values, skips_admission: true, ..action.options };
        let stored = FaultAsk::of_action(action.clone(), Vec::new());
        assert_eq!(stored.slot(), Slot::Action(action));
        assert_eq!(stored.usual_spec().name(), "reconfigure");
    }
}
