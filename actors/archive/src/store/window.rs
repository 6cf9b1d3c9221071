//! The messages that are not part of a segment yet.

use crate::rules::{self, Head};
use crate::segment::mask::mask;
use crate::segment::{Message, Subject};
use atproto::wire::Frame;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// New messages, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Window {
    /// The messages, with a mark for each hidden record.
    messages: Vec<(Message, Vec<bool>)>,
    /// Where the messages of each account are.
    accounts: BTreeMap<String, Vec<usize>>,
    bytes: usize,
}

impl Window {
    /// Adds the next message.
    pub fn add(&mut self, message: Message, subject: &Subject<'_>) {
        self.accounts.entry(subject.did.to_owned()).or_default().push(self.messages.len());
        self.bytes += message.bytes.len();
        self.messages.push((message, vec![false; subject.paths.len()]));
    }

    /// How many messages there are.
    pub fn len(&self) -> usize {
        self.messages.len()
    }

    /// Their total length.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The message with that number.
    pub fn get(&self, seq: u64) -> Option<&Message> {
        let index = self.messages.binary_search_by_key(&seq, |(message, _)| message.seq).ok()?;
        Some(&self.messages[index].0)
    }

    /// Hides earlier versions of these records. `None` stands for everything from the account.
    pub fn hide(&mut self, did: &str, paths: &[Option<String>], before: u64) {
        if paths.is_empty() {
            return;
        }
        let paths: Option<BTreeSet<&str>> = paths.iter().map(Option::as_deref).collect();
        let is_named = |path: &str| paths.as_ref().is_none_or(|paths| paths.contains(path));
        for index in self.accounts.get(did).into_iter().flatten() {
            let (message, hidden) = &mut self.messages[*index];
            if message.seq < before
                && let Ok(subject) = Subject::of(&message.bytes)
            {
                for (hidden, path) in hidden.iter_mut().zip(subject.paths) {
                    *hidden |= is_named(path);
                }
            }
        }
    }

    /// The messages of an account, latest first.
    pub fn of<'w>(&'w self, did: &str) -> impl Iterator<Item = (&'w Message, &'w [bool])> + use<'w> {
        let places = self.accounts.get(did).into_iter().flatten().rev();
        places.map(|index| (&self.messages[*index].0, &self.messages[*index].1[..]))
    }

    /// All messages, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (&Message, &[bool])> {
        self.messages.iter().map(|(message, hidden)| (message, &hidden[..]))
    }

    /// How the account stood before a message.
    pub fn head(&self, did: &str, before: u64) -> Option<Head> {
        let earlier = self.of(did).filter(|(message, _)| message.seq < before);
        earlier.into_iter().find_map(|(message, _)| rules::head(&Frame::decode(&message.bytes).ok()?))
    }
}

/// The visible part of a message.
pub fn visible<'m>(bytes: &'m [u8], hidden: &[bool], is_inactive: bool) -> Option<Cow<'m, [u8]>> {
    if is_inactive && !Frame::decode(bytes).is_ok_and(|frame| rules::is_about_the_account(&frame)) {
        return None;
    }
    mask(bytes, hidden)
}
