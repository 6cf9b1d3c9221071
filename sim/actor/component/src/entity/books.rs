//! The entries of a journal, and what they add up to beside the entities themselves.
//!
//! A user's value is stored as bytes, and an [`Entry::Type`] has its layout. So handlers can be added and moved freely.

use contract::codec;
use contract::{Blob, Duration, Protocol, Time, Wall};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use xxhash_rust::xxh3::xxh3_64;

/// The format `journal1`. Its variants and their fields never change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Entry {
    /// A snapshot begins, which replaces all before it.
    Begin {
        journal: u64,
        node: u32,
        nodes: u32,
        effects: u64,
    },
    /// The layout of the values with this name that follow.
    Type {
        name: String,
        layout: Blob,
    },
    /// The entity that the following entries belong to.
    Key(Blob),
    State(Blob),
    Event(Blob),
    Clear,
    /// `None` is a reply that this build cannot read.
    Replied(RequestId, Option<Packed>),
    Remind(Wall, Packed),
    Cancel(Protocol),
    /// In a snapshot, the number of a link's first call.
    Link(Link, u64),
    Call(Link, Packed),
    /// The link's first call has had its reply.
    Answered(Link),
    /// The journal `caller` has had the replies to its calls before `floor`.
    Floor {
        caller: u64,
        floor: u64,
    },
    /// Its next call has run.
    Took {
        caller: u64,
        reply: Option<Packed>,
    },
    /// Only a snapshot has to state its number.
    Effect {
        key: u128,
        number: Option<u64>,
        effect: Packed,
    },
    Performed(u128),
}

/// A request, a reply, an effect or a reminder.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Packed {
    /// The hash of its [`Entry::Type`]'s name.
    pub kind: Protocol,
    bytes: Blob,
    /// Why this build would misread it. Only a recovery sets this.
    #[serde(skip)]
    pub misfit: Option<std::sync::Arc<String>>,
}

pub(super) fn packed(value: &impl Serialize) -> Blob {
    let unencodable = |error| panic!("an entity stores a value that cannot be encoded: {error}");
    codec::encode_large(value).unwrap_or_else(unencodable).into()
}

/// Only for bytes that this build has written, or whose layout a recovery has checked.
pub(super) fn unpacked<T: DeserializeOwned>(bytes: &[u8]) -> T {
    codec::decode_large(bytes).unwrap_or_else(|error| panic!("an entity's stored value does not decode: {error}"))
}

impl Packed {
    pub fn of(name: &str, value: &impl Serialize) -> Packed {
        Packed { kind: Protocol::of(name), bytes: packed(value), misfit: None }
    }

    pub fn is(&self, name: &str) -> bool {
        self.kind == Protocol::of(name)
    }

    pub fn value<T: DeserializeOwned>(&self) -> T {
        unpacked(&self.bytes)
    }

    /// A later build may have written a variant that this one lacks.
    pub fn try_value<T: DeserializeOwned>(&self) -> Result<T, codec::CodecError> {
        codec::decode_large(&self.bytes)
    }
}

/// A caller's id counts only for one handler of one entity, which `scope` is the hash of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RequestId {
    pub id: u64,
    pub scope: u64,
}

/// The way to one process of entities.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Link {
    /// The hash of their name.
    pub entity: Protocol,
    pub node: u32,
    pub nodes: u32,
}

impl Link {
    /// Stored entities stay where this has put them, so it never changes.
    pub fn to(entity: &str, key: &[u8], nodes: usize) -> Link {
        Link { entity: Protocol::of(entity), node: (xxh3_64(key) % nodes as u64) as u32, nodes: nodes as u32 }
    }
}

/// Items with consecutive numbers.
#[derive(Clone, Debug)]
pub(super) struct Numbered<T> {
    pub first: u64,
    pub items: VecDeque<T>,
}

impl<T> Default for Numbered<T> {
    fn default() -> Self {
        Numbered { first: 0, items: VecDeque::new() }
    }
}

impl<T> Numbered<T> {
    pub fn end(&self) -> u64 {
        self.first.saturating_add(self.items.len() as u64)
    }

    pub fn get(&self, number: u64) -> Option<&T> {
        self.items.get(usize::try_from(number.checked_sub(self.first)?).ok()?)
    }

    fn drop_before(&mut self, number: u64) {
        self.items.drain(..(number.min(self.end()).saturating_sub(self.first)) as usize);
        self.first = self.first.max(number);
    }
}

/// Something that an entity waits for, with its key.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub key: Blob,
    pub packed: Packed,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Books {
    pub replies: BTreeMap<RequestId, Option<Packed>>,
    /// The same, oldest first, with the time since which this incarnation has had each.
    replied: VecDeque<(RequestId, Time)>,
    pub reminders: BTreeMap<(Blob, Protocol), (Wall, Packed)>,
    /// The same by their times.
    pub due: BTreeSet<(Wall, Blob, Protocol)>,
    /// The calls that have had no reply.
    pub outboxes: BTreeMap<Link, Numbered<Pending>>,
    /// By the caller's journal, the replies that it may still ask for.
    pub inboxes: BTreeMap<u64, Numbered<Option<Packed>>>,
    /// By their keys, each with its number.
    pub effects: BTreeMap<u128, (u64, Pending)>,
    /// How many there have been.
    pub effect_count: u64,
}

impl Books {
    /// `key` is that of the latest [`Entry::Key`].
    pub fn apply(&mut self, key: &Blob, entry: &Entry, now: Time) {
        let pending = |packed: &Packed| Pending { key: key.clone(), packed: packed.clone() };
        match entry {
            Entry::Begin { effects, .. } => *self = Books { effect_count: *effects, ..Books::default() },
            Entry::Replied(request, reply) => {
                if self.replies.insert(*request, reply.clone()).is_none() {
                    self.replied.push_back((*request, now));
                }
            }
            Entry::Remind(due, reminder) => {
                self.cancel(key, reminder.kind);
                self.reminders.insert((key.clone(), reminder.kind), (*due, reminder.clone()));
                self.due.insert((*due, key.clone(), reminder.kind));
            }
            Entry::Cancel(kind) => self.cancel(key, *kind),
            Entry::Link(link, first) => self.outboxes.entry(*link).or_default().drop_before(*first),
            Entry::Call(link, request) => self.outboxes.entry(*link).or_default().items.push_back(pending(request)),
            Entry::Answered(link) => {
                let outbox = self.outboxes.entry(*link).or_default();
                outbox.drop_before(outbox.first.saturating_add(1));
            }
            Entry::Floor { caller, floor } => self.inboxes.entry(*caller).or_default().drop_before(*floor),
            Entry::Took { caller, reply } => self.inboxes.entry(*caller).or_default().items.push_back(reply.clone()),
            Entry::Effect { key, number, effect } => {
                self.effects.insert(*key, (number.unwrap_or(self.effect_count), pending(effect)));
                self.effect_count = self.effect_count.saturating_add(number.is_none().into());
            }
            Entry::Performed(key) => _ = self.effects.remove(key),
            Entry::Type { .. } | Entry::Key(_) | Entry::State(_) | Entry::Event(_) | Entry::Clear => {}
        }
    }

    fn cancel(&mut self, key: &Blob, kind: Protocol) {
        if let Some((due, _)) = self.reminders.remove(&(key.clone(), kind)) {
            self.due.remove(&(due, key.clone(), kind));
        }
    }

    /// Forgets the replies that are neither among the latest `count` nor younger than `age`.
    pub fn forget_replies(&mut self, count: usize, age: Duration, now: Time) {
        while self.replied.len() > count
            && let Some((request, _)) = self.replied.pop_front_if(|(_, at)| now.since(*at) >= age)
        {
            self.replies.remove(&request);
        }
    }

    /// All that entities wait for.
    pub fn pending(&self) -> impl Iterator<Item = &Packed> {
        let calls = self.outboxes.values().flat_map(|outbox| &outbox.items);
        let sent = calls.chain(self.effects.values().map(|(_, it)| it)).map(|it| &it.packed);
        sent.chain(self.reminders.values().map(|(_, reminder)| reminder))
    }

    /// Adds the entries that rebuild it after an [`Entry::Begin`].
    pub fn snapshot(&self, entries: &mut Vec<Entry>) {
        entries.extend(self.replied.iter().map(|(id, _)| Entry::Replied(*id, self.replies[id].clone())));
        for ((key, _), (due, reminder)) in &self.reminders {
            entries.extend([Entry::Key(key.clone()), Entry::Remind(*due, reminder.clone())]);
        }
        for (link, outbox) in &self.outboxes {
            entries.push(Entry::Link(*link, outbox.first));
            for Pending { key, packed } in &outbox.items {
                entries.extend([Entry::Key(key.clone()), Entry::Call(*link, packed.clone())]);
            }
        }
        for (&caller, inbox) in &self.inboxes {
            entries.push(Entry::Floor { caller, floor: inbox.first });
            entries.extend(inbox.items.iter().map(|reply| Entry::Took { caller, reply: reply.clone() }));
        }
        for (&key, (number, Pending { key: owner, packed })) in &self.effects {
            let effect = Entry::Effect { key, number: Some(*number), effect: packed.clone() };
            entries.extend([Entry::Key(owner.clone()), effect]);
        }
    }
}
