//! The messages that are not part of a segment yet.

use super::Config;
use super::accounts::add_rows;
use super::table::Rows;
use crate::rules::{self, Head};
use crate::segment::builder::compress;
use crate::segment::mask::mask;
use crate::segment::{Dictionary, Message, Subject};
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
    /// The clusters that are compressed already, by their first and last message.
    pub compressed: BTreeMap<(u64, u64), Vec<u8>>,
}

#[derive(Clone, Debug, Default)]
struct Account {
    /// The places of its messages in the window.
    messages: Vec<usize>,
    /// How many of them are in compressed clusters.
    compressed: usize,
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
        self.bytes += message.bytes.len();
        if rules::is_repair(frame) {
            self.repair_bytes += message.bytes.len();
        }
        self.messages.push((message, vec![false; subject.paths.len()]));
    }

    /// Compresses an account's next cluster if it is full, which spreads the cost of sealing over the steps of a repair.
    pub fn compress_ahead(&mut self, did: &str, config: &Config) {
        let Some(account) = self.accounts.get_mut(did) else { return };
        let mut cluster = Vec::new();
        let mut bytes = 0;
        for (message, _) in account.messages[account.compressed..].iter().map(|place| &self.messages[*place]) {
            cluster.push(message);
            bytes += message.bytes.len();
            if bytes >= config.segments.cluster_bytes {
                let packed =
                    compress(&cluster, &config.segments, Dictionary::standard(config.dictionary_bytes).as_ref());
                self.compressed.insert((cluster[0].seq, message.seq), packed);
                account.compressed += cluster.len();
                return;
            }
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

    /// The message with that number.
    pub fn get(&self, seq: u64) -> Option<&Message> {
        let index = self.messages.binary_search_by_key(&seq, |(message, _)| message.seq).ok()?;
        Some(&self.messages[index].0)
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

/// The visible part of a message.
pub fn visible<'m>(bytes: &'m [u8], hidden: &[bool], is_inactive: bool) -> Option<Cow<'m, [u8]>> {
    if is_inactive && !Frame::decode(bytes).is_ok_and(|frame| rules::is_about_the_account(&frame)) {
        return None;
    }
    mask(bytes, hidden)
}
