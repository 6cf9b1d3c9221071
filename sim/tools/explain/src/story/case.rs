//! A failing run with all that is known about its events, and which of them the verdict is about.

use super::episode::Episodes;
use super::subject::Subject;
use super::watched::{About, PacketText, Stored, Watched};
use crate::causes::Slice;
use crate::model::{Deed, Effect, Run, field_values, matters};
use contract::fact::Name;
use contract::{DiskError, Value};
use kernel::DiskCall;
use std::collections::BTreeSet;

/// What is known about the events of a run.
pub(super) struct Case<'a> {
    pub run: &'a Run,
    pub slice: &'a Slice,
    pub watched: &'a [Watched],
    pub episodes: &'a Episodes,
    pub subject: &'a Subject,
    /// Whether the scenario describes its nodes by shell commands.
    pub is_application: bool,
}

/// An effect, with its call if it is one of the disk.
#[derive(Clone, Copy)]
pub(super) struct WatchedEffect<'a> {
    pub effect: &'a Effect,
    pub call: Option<&'a DiskCall>,
    pub said: Option<&'a PacketText>,
    pub stored: Option<&'a Stored>,
    pub writes_subject: bool,
}

impl WatchedEffect<'_> {
    /// Whether the effect is one of the host's own facts, or only tests whether a file exists.
    pub fn is_routine(self) -> bool {
        if let Deed::Fact { kind, .. } = &self.effect.deed {
            return matches!(&**kind, "system.boot" | "system.exit" | "system.preempted")
                || [scenario::host_files::KIND, contract::program::WORKING].contains(&&**kind);
        }
        let call = self.call.filter(|call| call.operation.new_name().is_none());
        call.is_some_and(|call| matches!(call.outcome, Err(DiskError::NotFound | DiskError::Exists)))
    }

    /// Whether the framework states it about children or entities. The step's heading says the same.
    pub fn is_bookkeeping(self) -> bool {
        let Deed::Fact { kind, fields, .. } = &self.effect.deed else { return false };
        let is_entities =
            |(_, value): &(Name, Value)| matches!(value, Value::Text(it) if it == oracles::delivery::ENTITIES);
        matches!(&**kind, "actor.heard" | "actor.started" | "actor.batched") || fields.iter().any(is_entities)
    }

    pub fn is_notable(self) -> bool {
        matters(self.effect) && !self.is_routine() && self.said.is_none_or(|said| !said.text.is_empty())
    }
}

impl<'a> Case<'a> {
    /// The effects of an event, in order.
    pub fn effects(&self, event: usize) -> impl Iterator<Item = WatchedEffect<'a>> + use<'a> {
        let watched = &self.watched[event];
        self.run.events[event].effects.iter().enumerate().map(|(nth, effect)| WatchedEffect {
            effect,
            call: effect.call(),
            said: watched.said.get(&nth),
            stored: watched.stored.get(&nth),
            writes_subject: watched.subject_writes.contains_key(&nth),
        })
    }

    /// Whose id the episode that begins with `first` has.
    pub fn about(&self, first: usize) -> About {
        self.episodes.events(first).iter().map(|event| self.watched[*event].about).max().unwrap_or_default()
    }

    pub fn is_client(&self, event: usize) -> bool {
        self.run.events[event].process.is_some_and(|process| self.run.processes[process].client)
    }

    /// Whether the episode that begins with `first` ends an attempt at `finally`.
    pub fn is_final_check(&self, first: usize) -> bool {
        let mut effects = self.episodes.events(first).iter().flat_map(|event| &self.run.events[*event].effects);
        effects.any(|effect| matches!(&effect.deed, Deed::Fact { kind, .. } if kind == scenario::CHECKED))
    }

    /// Whether the verdict points at an event of the episode that begins with `first`.
    pub fn is_evidence(&self, first: usize) -> bool {
        self.run.has_evidence() && self.slice.evidence.iter().any(|event| self.episodes.first(*event) == first)
    }

    /// Whether an event belongs to the episode in which the failure was seen.
    pub fn is_last_evidence(&self, event: usize) -> bool {
        let last = self.slice.evidence.iter().max().filter(|_| self.run.has_evidence());
        last.is_some_and(|last| self.episodes.first(*last) == self.episodes.first(event))
    }

    /// Whether a fact of this event is likely to be one behind the verdict: it shares a value with it.
    pub fn is_cited(&self, event: usize, fields: &[(Name, Value)]) -> bool {
        let is_evidence = self.run.has_evidence() && self.slice.evidence.contains(&event);
        let own = || BTreeSet::from_iter(field_values(fields).flat_map(|value| tokens(&value)));
        is_evidence && !own().is_disjoint(&tokens(&self.run.verdict.lines().join(" ")))
    }
}

/// The words of a text that identify something: those with a digit.
pub(super) fn tokens(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !matches!(c, '-' | '_' | '.'));
    let words = words.map(|word| word.trim_matches('.')).filter(|word| word.contains(|c: char| c.is_ascii_digit()));
    words.map(str::to_owned).collect()
}
