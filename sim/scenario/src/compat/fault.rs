//! The released form of a fault or an action.
//!
//! A variant or a pace is text in `after`, as in the kernel's [`FaultSpec`]. An action has the kind `ProcessCrash` and its
//! checks in `peers`. Its `after` is `operator:NAME`, a word `GROUP,KNOB,LEAST,MOST` for each setting, and the options as
//! JSON unless they are the defaults. A fault's options other than its pace end its `after` in the same way.

use crate::file::procedure::Procedure;
use crate::file::settings::FaultOptions;
use crate::file::slot::{ActionOptions, ActionSpec, Setting, Slot};
use crate::file::value::Count;
use crate::file::{EntryKind, FaultEntry};
use crate::units::Bounds;
use contract::NodeId;
use kernel::internal::slots_of;
use kernel::{FaultKind, FaultSpec, FaultVariant, Scope, Span};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Precedes the options in the `after` of a fault. No kind of mark has a space.
const OPTIONS: &str = " options:";

/// A fault as the file specifies it. If a field is `None`, the kind's default applies or each seed draws a value.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultAsk {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The nodes that it may affect.
    pub targets: Vec<NodeId>,
    /// The other ends of its links; empty for all other nodes.
    pub peers: Vec<NodeId>,
    /// How many targets one occurrence affects.
    pub scope: Scope,
    /// The kind of mark that it waits for.
    pub after: Option<String>,
    /// Time from one occurrence to the next.
    pub every: Option<Span>,
    /// How long an occurrence lasts.
    pub lasts: Option<Span>,
    /// The probability of an effect, in parts per million.
    pub chance_ppm: Option<u32>,
    /// The size of the effect.
    pub amount: Option<Span>,
    /// Maximum number of occurrences.
    pub limit: Option<u32>,
    /// Whether it is written with `at`. The swarm never leaves out such a fault.
    pub scripted: bool,
    /// The key of its random draws, if that is not its slot.
    pub key: Option<u32>,
    /// If set, only these occurrences happen.
    pub occurrences: Option<BTreeSet<u32>>,
    /// If set, only messages with these identities are affected.
    pub messages: Option<BTreeSet<u64>>,
}

impl FaultAsk {
    /// Whether `limit = 0` switches it off.
    #[doc(hidden)]
    pub fn is_disabled(&self) -> bool {
        self.limit == Some(0)
    }

    /// The same fault with the values that a seed drew for it.
    pub fn drawn(&self, spec: &FaultSpec) -> FaultAsk {
        let drawn = FaultEntry::from(self).drawn(&slots_of(std::slice::from_ref(spec))[0]);
        let after = with_options(spec.after.as_deref().map(str::to_owned), drawn.options.clone());
        FaultAsk { after, peers: spec.peers.clone(), ..drawn.into() }
    }

    /// Whether this is a fault or an action. Prefer it to `kind`, `after` and `peers`, which hold only for a fault.
    #[doc(hidden)]
    pub fn slot(&self) -> Slot<'_> {
        match self.decode() {
            Some(action) => Slot::Action(action),
            None => Slot::Fault { kind: self.kind, after: self.awaited(), peers: &self.peers },
        }
    }

    /// The same fault or action for the kernel, with its usual schedule and strength.
    fn usual_spec(&self) -> FaultSpec {
        let after = self.kernel_after().map(Arc::from);
        FaultSpec { after, peers: self.peers.clone(), ..self.kind.usual(self.targets.clone()) }
    }

    /// The part of `after` that the kernel understands.
    fn kernel_after(&self) -> Option<&str> {
        let after = self.after.as_deref()?;
        after.split_once(OPTIONS).map_or(Some(after), |(rest, _)| (!rest.is_empty()).then_some(rest))
    }

    fn fault_options(&self) -> FaultOptions {
        let stored = self.after.as_deref().and_then(|after| serde_json::from_str(after.split_once(OPTIONS)?.1).ok());
        let mut options: FaultOptions = stored.unwrap_or_default();
        options.operations = self.operations().map(Count);
        options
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
        FaultSpec::mark_in(self.kernel_after()).filter(|_| self.procedure().is_none())
    }

    /// After how many operations of the clients an occurrence comes early, if it does.
    #[doc(hidden)]
    pub fn operations(&self) -> Option<Bounds> {
        self.usual_spec().operations().map(|range| Bounds { least: *range.start(), most: *range.end() })
    }

    #[doc(hidden)]
    pub fn set_operations(&mut self, operations: Option<Bounds>) {
        let after = FaultSpec::with_operations(self.kernel_after(), operations.map(|it| it.least..=it.most));
        self.after = with_options(after, self.fault_options());
    }

    /// The variant of its kind, if it is one.
    #[doc(hidden)]
    pub fn variant(&self) -> Option<FaultVariant> {
        self.usual_spec().variant()
    }

    /// The same fault or action, not waiting for any mark.
    #[doc(hidden)]
    pub fn without_awaited(&self) -> FaultAsk {
        let mut fault = FaultEntry::from(self);
        fault.set_awaited(None);
        fault.into()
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

impl From<&FaultAsk> for FaultEntry {
    fn from(ask: &FaultAsk) -> FaultEntry {
        let FaultAsk {
            targets,
            scope,
            every,
            lasts,
            chance_ppm,
            amount,
            limit,
            scripted,
            key,
            occurrences,
            messages,
            ..
        } = ask.clone();
        let kind = match ask.slot() {
            Slot::Action(action) => EntryKind::Action(action),
            Slot::Fault { kind, after, peers } => EntryKind::Fault {
                kind,
                variant: ask.variant(),
                after: after.map(str::to_owned),
                peers: peers.to_vec(),
            },
        };
        FaultEntry {
            kind,
            options: ask.fault_options(),
            targets,
            scope,
            every,
            lasts,
            chance_ppm,
            amount,
            limit,
            scripted,
            key,
            occurrences,
            messages,
        }
    }
}

impl From<FaultEntry> for FaultAsk {
    fn from(entry: FaultEntry) -> FaultAsk {
        let FaultEntry {
            targets,
            scope,
            every,
            lasts,
            chance_ppm,
            amount,
            limit,
            scripted,
            key,
            occurrences,
            messages,
            ..
        } = entry;
        let (kind, after, peers) = match entry.kind {
            EntryKind::Fault { kind, variant, after, peers } => {
                (kind, FaultSpec::encode_after(variant, after.as_deref()), peers)
            }
            EntryKind::Action(it) => {
                (FaultKind::ProcessCrash, Some(encode(it.procedure, &it.settings, &it.options)), it.checks)
            }
        };
        let pace = entry.options.operations.map(|Count(it)| it.least..=it.most);
        let after = with_options(FaultSpec::with_operations(after.as_deref(), pace), entry.options);
        FaultAsk {
            kind,
            after,
            peers,
            targets,
            scope,
            every,
            lasts,
            chance_ppm,
            amount,
            limit,
            scripted,
            key,
            occurrences,
            messages,
        }
    }
}

/// Appends the options of a fault, except its pace, which has a released encoding.
fn with_options(after: Option<String>, mut options: FaultOptions) -> Option<String> {
    options.operations = None;
    if options == FaultOptions::default() {
        return after;
    }
    Some(format!("{}{OPTIONS}{}", after.unwrap_or_default(), serde_json::json!(options)))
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

/// The first seven [`Procedure`]s. This type is released and cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "it is exported only from a hidden path")]
pub enum Action {
    Stop,
    RollingRestart,
    ReplaceDisk,
    Reconfigure,
    Backup,
    Restore,
    Run,
}

#[doc(hidden)]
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
        let stored = FaultAsk::from(FaultEntry::of(EntryKind::Action(action.clone()), Vec::new()));
        assert_eq!(stored.after, Some(format!("operator:reconfigure 0,1,2,{}", u64::MAX)));
        assert_eq!(stored.slot(), Slot::Action(action.clone()));

        action.options = ActionOptions { free: values, skips_admission: true, ..action.options };
        let stored = FaultAsk::from(FaultEntry::of(EntryKind::Action(action.clone()), Vec::new()));
        assert_eq!(stored.slot(), Slot::Action(action));
        assert_eq!(stored.usual_spec().name(), "reconfigure");
    }
}
