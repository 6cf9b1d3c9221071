//! What entities report to the oracle `delivery`.
//!
//! A call and its reply are two messages, and an effect is one. Each is acknowledged when it is stored, so a run goes on
//! until every saga has ended. Production reports only requests, because a start would have to list all calls ever made.

use super::Entity;
use super::books::{Entry, Link, RequestId};
use super::entities::Entities;
use crate::Facts;
use crate::delivery::{ENTITIES, Fact as Delivery};
use contract::{Fact, Value};
use std::collections::BTreeSet;

impl<E: Entity> Entities<E> {
    /// Those of an entry that is about to be applied.
    pub(super) fn delivery_facts(&self, entry: &Entry, in_production: bool) -> Vec<Fact> {
        let (books, journal) = (&self.stored.books, self.journal_id());
        match entry {
            Entry::Replied(id, _) => vec![received(request(*id)), acked(request(*id))],
            _ if in_production => Vec::new(),
            Entry::Call(link, _) => {
                let number = books.outboxes.get(link).map_or(0, |outbox| outbox.end());
                ["call", "reply"].map(|what| acked(call(what, journal, *link, number))).into()
            }
            Entry::Answered(link) => vec![received(call("reply", journal, *link, books.outboxes[link].first))],
            Entry::Took { caller, .. } => {
                let number = books.inboxes.get(caller).map_or(0, |inbox| inbox.end());
                vec![received(call("call", *caller, self.own_link(), number))]
            }
            Entry::Effect { .. } => vec![acked(effect(journal, books.effect_count))],
            Entry::Performed(key) => vec![received(effect(journal, books.effects[key].0))],
            _ => Vec::new(),
        }
    }

    /// A crash can fall between a commit and its facts, so a start reports all again.
    pub(super) fn recovered_facts(&self, in_production: bool) -> Vec<Fact> {
        let (books, journal) = (&self.stored.books, self.journal_id());
        let mut messages = Vec::from_iter(books.replies.keys().copied().map(request));
        let mut due = Vec::new();
        if !in_production {
            for (link, outbox) in &books.outboxes {
                messages.extend((0..outbox.first).map(|number| call("reply", journal, *link, number)));
                due.extend((outbox.first..outbox.end()).map(|number| call("reply", journal, *link, number)));
            }
            for (caller, inbox) in &books.inboxes {
                messages.extend((0..inbox.end()).map(|number| call("call", *caller, self.own_link(), number)));
            }
            let open = BTreeSet::from_iter(books.effects.values().map(|(number, _)| *number));
            messages.extend((0..books.effect_count).filter(|it| !open.contains(it)).map(|it| effect(journal, it)));
            due.extend(open.into_iter().map(|number| effect(journal, number)));
        }
        let recovered = Delivery::Recovered { consumer: ENTITIES.into(), messages }.into_fact();
        [recovered].into_iter().chain(due.into_iter().map(acked)).collect()
    }
}

fn received(message: Value) -> Fact {
    Delivery::Received { consumer: ENTITIES.into(), message }.into_fact()
}

fn acked(message: Value) -> Fact {
    Delivery::Acked { message }.into_fact().with("consumer", ENTITIES)
}

fn request(RequestId { id, scope }: RequestId) -> Value {
    vec![id, scope].into()
}

fn call(what: &str, caller: u64, Link { entity, node, .. }: Link, number: u64) -> Value {
    format!("{what} {number} of journal {caller:x} to node {node} of {:x}", entity.0).into()
}

fn effect(journal: u64, number: u64) -> Value {
    format!("effect {number} of journal {journal:x}").into()
}
