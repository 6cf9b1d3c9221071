//! The messages that are not part of a segment yet.

use super::accounts::add_rows;
use super::table::Rows;
use crate::budget::Budget;
use crate::rules::{self, Head};
use crate::segment::mask::mask;
use crate::segment::{Message, Subject, Unsealed};
use atproto::wire::Frame;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// New messages, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Window {
    /// The messages, with a mark for each hidden record.
    messages: Vec<(Message, Vec<bool>)>,
    accounts: BTreeMap<String, Account>,
    bytes: usize,
    /// The length of the messages that repairs have made.
    pub repair_bytes: usize,
    /// The rows that the table of accounts gets when the window is sealed.
    pub rows: Rows,
    /// The number of records in the messages.
    pub records: usize,
}

#[derive(Clone, Debug, Default)]
struct Account {
    /// The places of its messages in the window.
    messages: Vec<usize>,
    /// The visible records of each path: the place of the message, and that of the record in it.
    visible: BTreeMap<String, Vec<(usize, usize)>>,
    /// The last head, and the number of its message.
    head: Option<(u64, Head)>,
}

impl Window {
    /// Adds the next message.
    pub fn add(&mut self, message: Message, frame: &Frame<'_>) {
        let subject = Subject::in_frame(frame);
        let head = rules::head(frame);
        let place = self.messages.len();
        add_rows(&mut self.rows, message.seq - place as u64, message.seq, &subject, head.as_ref());
        let account = self.accounts.entry(subject.did.to_owned()).or_default();
        account.messages.push(place);
        account.head = head.map(|head| (message.seq, head)).or(account.head.take());
        for (nth, path) in subject.paths.iter().enumerate() {
            account.visible.entry((*path).to_owned()).or_default().push((place, nth));
        }
        self.records += subject.paths.len();
        self.bytes += message.bytes.len();
        if rules::is_repair(frame) {
            self.repair_bytes += message.bytes.len();
        }
        self.messages.push((message, vec![false; subject.paths.len()]));
    }

    /// Frees a part of a window that has been sealed.
    pub fn release(&mut self, budget: &mut Budget) {
        while !budget.is_spent()
            && let Some((message, _)) = self.messages.pop()
        {
            budget.spend_on_copy(message.bytes.len());
        }
        if budget.drain(|| self.accounts.pop_first()) {
            *self = Window::default();
        }
    }

    /// How many messages there are.
    pub fn len(&self) -> usize {
        self.messages.len()
    }

    /// Their total length.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Hides all versions of a record, and returns whether any was visible. `None` stands for everything from the account.
    pub fn hide(&mut self, did: &str, path: Option<&str>) -> bool {
        let Some(Account { visible, .. }) = self.accounts.get_mut(did) else { return false };
        let records = match path {
            Some(path) => visible.remove(path).unwrap_or_default(),
            None => std::mem::take(visible).into_values().flatten().collect(),
        };
        for &(place, nth) in &records {
            self.messages[place].1[nth] = true;
        }
        !records.is_empty()
    }

    /// The messages of an account, latest first.
    pub fn of<'w>(&'w self, did: &str) -> impl Iterator<Item = (&'w Message, &'w [bool])> + use<'w> {
        let places = self.accounts.get(did).into_iter().flat_map(|account| &account.messages).rev();
        places.map(|index| (&self.messages[*index].0, &self.messages[*index].1[..]))
    }

    /// The accounts that have messages.
    pub fn accounts(&self) -> impl Iterator<Item = &String> {
        self.accounts.keys()
    }

    /// All messages, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (&Message, &[bool])> {
        self.messages.iter().map(|(message, hidden)| (message, &hidden[..]))
    }

    /// How the account stood before a message.
    pub fn head(&self, did: &str, before: u64) -> Option<Head> {
        let (seq, head) = self.accounts.get(did)?.head.as_ref()?;
        if *seq < before {
            return Some(head.clone());
        }
        let earlier = self.of(did).filter(|(message, _)| message.seq < before);
        earlier.into_iter().find_map(|(message, _)| rules::head(&Frame::decode(&message.bytes).ok()?))
    }
}

impl Unsealed for Window {
    fn get(&self, seq: u64) -> Option<&Message> {
        let place = seq.checked_sub(self.messages.first()?.0.seq)?;
        self.messages.get(place as usize).map(|(message, _)| message)
    }

    fn since(&self, did: &str, seq: u64) -> impl Iterator<Item = &Message> {
        let places = self.accounts.get(did).map_or(&[][..], |account| &account.messages);
        let start = places.partition_point(|place| self.messages[*place].0.seq < seq);
        places[start..].iter().map(|place| &self.messages[*place].0)
    }
}

/// The visible part of a message.
pub fn visible<'m>(bytes: &'m [u8], hidden: &[bool], is_inactive: bool) -> Option<Cow<'m, [u8]>> {
    if is_inactive && !Frame::decode(bytes).is_ok_and(|frame| rules::is_about_the_account(&frame)) {
        return None;
    }
    mask(bytes, hidden)
}
