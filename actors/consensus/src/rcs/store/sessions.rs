//! Sessions: the last answer to each client, so that a repeated operation is not done again (Ongaro's thesis, section
//! 6.3).
//!
//! If there are too many, the session whose last entry is oldest is dropped. Only the log decides which one that is.

use crate::rcs::limits::ITEM_BYTES;
use crate::rcs::message::{Answer, OperationId, Refusal};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The number of its last operation; 0 if there was none.
    pub number: u64,
    /// The reply to that operation.
    pub answer: Option<Answer>,
    /// The id of its last entry.
    pub used: u64,
}

/// The sessions, by number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sessions {
    sessions: BTreeMap<u64, Session>,
    /// Session numbers by [`Session::used`].
    by_use: BTreeMap<u64, u64>,
    bytes: usize,
}

impl Session {
    fn bytes(&self) -> usize {
        ITEM_BYTES + self.answer.as_ref().map_or(0, Answer::bytes)
    }
}

/// A session's decision on an operation.
pub enum Entry {
    /// It is new: do it, then call [`Sessions::answered`].
    New,
    /// It was done before, with this reply.
    Repeated(Answer),
    /// It is refused.
    Refused(Refusal),
}

impl Sessions {
    /// Opens a session; if there are more than `most`, drops the least recently used one.
    pub fn open(&mut self, number: u64, most: usize) {
        self.restore(number, Session { number: 0, answer: None, used: number });
        self.evict(most);
    }

    /// Drops the least recently used sessions until at most `most` are left.
    pub fn evict(&mut self, most: usize) {
        while self.sessions.len() > most {
            let Some((_, oldest)) = self.by_use.pop_first() else { unreachable!("every session has its place") };
            self.bytes -= self.sessions.remove(&oldest).map_or(0, |session| session.bytes());
        }
    }

    /// Decides what to do about an operation in log entry `index`.
    pub fn enter(&mut self, id: OperationId, index: u64) -> Entry {
        if id.number == 0 {
            return Entry::Refused(Refusal::Invalid("a session's operations are counted from 1".to_owned()));
        }
        let Some(session) = self.sessions.get_mut(&id.session) else {
            return Entry::Refused(Refusal::NoSession);
        };
        self.by_use.remove(&session.used);
        session.used = index;
        self.by_use.insert(index, id.session);
        match &session.answer {
            Some(_) if id.number < session.number => Entry::Refused(Refusal::Overtaken),
            Some(answer) if id.number == session.number => Entry::Repeated(answer.clone()),
            _ => Entry::New,
        }
    }

    /// Stores the reply to a new operation.
    pub fn answered(&mut self, id: OperationId, answer: Answer) {
        let Some(session) = self.sessions.get_mut(&id.session) else { unreachable!("it was just entered") };
        assert!(id.number > session.number, "an operation is done once");
        session.number = id.number;
        self.bytes -= session.bytes();
        session.answer = Some(answer);
        self.bytes += session.bytes();
    }

    /// Adds a session, new or from a snapshot.
    pub fn restore(&mut self, number: u64, session: Session) {
        self.bytes += session.bytes();
        self.by_use.insert(session.used, number);
        self.sessions.insert(number, session);
        assert!(self.sessions.len() == self.by_use.len(), "each session was used last by an entry of its own");
    }

    /// Whether a session has this number, or was last used at `index`.
    pub fn has(&self, number: u64, index: u64) -> bool {
        self.sessions.contains_key(&number) || self.by_use.contains_key(&index)
    }

    /// All sessions, in the order of their numbers.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &Session)> {
        self.sessions.iter().map(|(number, session)| (*number, session))
    }

    /// Their approximate size in a snapshot.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The number of sessions.
    pub fn len(&self) -> usize {
        self.sessions.len()
    }
}
