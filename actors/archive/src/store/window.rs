//! The messages that are not part of a segment yet.

use crate::rules::{self, Head};
use crate::segment::mask::mask;
use crate::segment::{Message, Subject};
use atproto::wire::Frame;
use std::borrow::Cow;
use std::collections::BTreeMap;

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
    pub fn add(&mut self, message: Message) {
        let subject = Subject::of(&message.bytes);
        let (did, records) = subject.map_or((String::new(), 1), |it| (it.did.to_owned(), it.paths.len()));
        self.accounts.entry(did).or_default().push(self.messages.len());
        self.bytes += message.bytes.len();
        self.messages.push((message, vec![false; records]));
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

    /// Hides earlier versions of a record.
    pub fn hide(&mut self, did: &str, path: &str, before: u64) {
        self.hide_all(did, before, |paths| paths.iter().map(|it| *it == path).collect());
    }

    /// Hides everything from an account.
    pub fn hide_account(&mut self, did: &str, before: u64) {
        self.hide_all(did, before, |paths| vec![true; paths.len()]);
    }

    fn hide_all(&mut self, did: &str, before: u64, which: impl Fn(&[&str]) -> Vec<bool>) {
        for index in self.accounts.get(did).into_iter().flatten() {
            let (message, hidden) = &mut self.messages[*index];
            if message.seq < before
                && let Ok(subject) = Subject::of(&message.bytes)
            {
                hidden.iter_mut().zip(which(&subject.paths)).for_each(|(hidden, more)| *hidden |= more);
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

/// What readers see of a message.
pub fn visible<'m>(bytes: &'m [u8], hidden: &[bool], is_off: bool) -> Option<Cow<'m, [u8]>> {
    if is_off && !Frame::decode(bytes).is_ok_and(|frame| rules::is_about_the_account(&frame)) {
        return None;
    }
    mask(bytes, hidden)
}
