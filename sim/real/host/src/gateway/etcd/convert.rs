//! Between the client library's types and ours.

use super::types::{Compare, Event, Keys, Range, Read, Relation, Row, Step, StepDone, Target, Transacted, Transaction};
use etcd_client as client;

/// etcd counts in `i64`; what it cannot reach it cannot hold either.
pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// No revision, version or lease of etcd is negative.
pub(super) fn unsigned(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}

pub(super) fn revision(header: Option<&client::ResponseHeader>) -> u64 {
    header.map_or(0, |header| unsigned(header.revision()))
}

pub(super) fn transaction(wanted: &Transaction) -> client::Txn {
    let steps = |steps: &[Step]| steps.iter().map(step).collect::<Vec<_>>();
    let compares: Vec<client::Compare> = wanted.compare.iter().map(compare).collect();
    client::Txn::new().when(compares).and_then(steps(&wanted.then)).or_else(steps(&wanted.otherwise))
}

fn compare(wanted: &Compare) -> client::Compare {
    let relation = match wanted.relation {
        Relation::Equal => client::CompareOp::Equal,
        Relation::NotEqual => client::CompareOp::NotEqual,
        Relation::Less => client::CompareOp::Less,
        Relation::Greater => client::CompareOp::Greater,
    };
    let key = wanted.key.clone();
    match &wanted.target {
        Target::Created(revision) => client::Compare::create_revision(key, relation, signed(*revision)),
        Target::Modified(revision) => client::Compare::mod_revision(key, relation, signed(*revision)),
        Target::Version(version) => client::Compare::version(key, relation, signed(*version)),
        Target::Value(value) => client::Compare::value(key, relation, value.clone()),
        Target::Lease(lease) => client::Compare::lease(key, relation, signed(*lease)),
    }
}

fn step(wanted: &Step) -> client::TxnOp {
    match wanted {
        Step::Put { key, value, lease } => {
            let options = client::PutOptions::new().with_lease(signed(*lease));
            client::TxnOp::put(key.clone(), value.clone(), Some(options))
        }
        Step::Delete(Keys { first, end }) => {
            let options = end.clone().map(|end| client::DeleteOptions::new().with_range(end));
            client::TxnOp::delete(first.clone(), options)
        }
        Step::Range { keys, limit } => client::TxnOp::get(keys.first.clone(), Some(range_options(keys, *limit))),
        Step::Nested(inner) => client::TxnOp::txn(transaction(inner)),
    }
}

fn range_options(keys: &Keys, limit: u64) -> client::GetOptions {
    let options = client::GetOptions::new().with_limit(signed(limit));
    match &keys.end {
        Some(end) => options.with_range(end.clone()),
        None => options,
    }
}

pub(super) fn read_options(read: &Read) -> client::GetOptions {
    let options = range_options(&read.keys, read.limit).with_revision(signed(read.revision));
    if read.linearizable { options } else { options.with_serializable() }
}

pub(super) fn transacted(done: &client::TxnResponse) -> Transacted {
    let step = |response| match response {
        client::TxnOpResponse::Put(_) => StepDone::Put,
        client::TxnOpResponse::Delete(deleted) => StepDone::Deleted(unsigned(deleted.deleted())),
        client::TxnOpResponse::Get(mut found) => StepDone::Range(range(&mut found)),
        client::TxnOpResponse::Txn(inner) => StepDone::Nested(transacted(&inner)),
    };
    Transacted {
        revision: revision(done.header()),
        held: done.succeeded(),
        steps: done.op_responses().into_iter().map(step).collect(),
    }
}

pub(super) fn range(found: &mut client::GetResponse) -> Range {
    let (revision, more) = (revision(found.header()), found.more());
    Range { revision, rows: found.take_kvs().into_iter().map(row).collect(), more }
}

fn row(found: client::KeyValue) -> Row {
    let (created, modified) = (unsigned(found.create_revision()), unsigned(found.mod_revision()));
    let (version, lease) = (unsigned(found.version()), unsigned(found.lease()));
    let (key, value) = found.into_key_value();
    Row { key, value, created, modified, version, lease }
}

/// `None` for an event without a key, which etcd does not send.
pub(super) fn event(seen: &client::Event) -> Option<Event> {
    let found = row(seen.kv()?.clone());
    Some(match seen.event_type() {
        client::EventType::Put => Event::Put(found),
        client::EventType::Delete => Event::Deleted { key: found.key, revision: found.modified },
    })
}
