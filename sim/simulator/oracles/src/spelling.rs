//! Recognises a misspelt kind of fact, which would otherwise hide every promise from its oracle.
//!
//! Programs may report kinds of their own, also with an oracle's prefix. So a kind counts as misspelt only if no oracle
//! reads it, it resembles a kind that an oracle of the run reads, and the fact has that kind's fields.

use crate::import::assertion::PLAIN_KINDS;
use crate::{Assertion, Facts, Panel, Violation, assertions};
use contract::{Fact, Observed};

/// The kinds that programs report to the general oracles, each with the fields that identify it.
const KINDS: &[(&str, &[&str])] = &[
    ("assert.always", &["condition", "message"]),
    ("assert.sometimes", &["condition", "message"]),
    ("delivery.acked", &["message"]),
    ("delivery.drained", &["consumer"]),
    ("delivery.draining", &["consumer"]),
    ("delivery.received", &["consumer", "message"]),
    ("delivery.sent", &["message"]),
    ("fold.applied", &["machine", "lsn"]),
    ("fold.loaded", &["machine", "lsn"]),
    ("gauge", &["name", "value"]),
    ("gauge.limit", &["name"]),
    ("history.complete", &["id", "outcome"]),
    ("history.invoke", &["id", "action"]),
    ("leader.elected", &["group", "epoch"]),
    ("lock.acquired", &["lock", "holder"]),
    ("lock.released", &["lock", "holder"]),
    ("log.acked", &["log", "index", "digest"]),
    ("log.committed", &["log", "index", "digest"]),
    ("log.read", &["log", "digests"]),
    ("log.trimmed", &["log", "until"]),
    ("resource.write", &["resource", "token"]),
    ("session.read", &["session", "version"]),
    ("session.wrote", &["session", "version"]),
    ("stream.delivered", &["stream", "consumer"]),
    ("stream.published", &["stream", "lsn"]),
    ("stream.subscribed", &["stream", "consumer"]),
];

/// Other words for an event that are neither a typing error nor an abbreviation of it.
const VARIANTS: &[(&str, &str)] =
    &[("acknowledged", "acked"), ("acknowledge", "acked"), ("acks", "acked"), ("recv", "received")];
/// These words name events of their own: a refusal, or the attempt that a program reports before its success.
const OTHER_EVENTS: &[&str] =
    &["nacked", "acquire", "commit", "elect", "load", "publish", "release", "subscribe", "trim"];
/// With the fields of an assertion, a kind that begins with one of these words is meant as one.
const ASSERTING: &[&str] = &["always", "never", "reachable", "sometimes", "unreachable"];
/// A shorter beginning of a word is not taken for its abbreviation.
const STEM_MIN: usize = 3;

/// Reports a fact that was meant for an oracle of the panel, but whose kind is misspelt.
pub fn check_spelling(panel: &Panel, seen: &Observed) -> Result<(), Violation> {
    let written = &*seen.mark.kind;
    for (kind, fields) in KINDS {
        if fields.iter().all(|field| seen.mark.get(field).is_some())
            && KINDS.iter().all(|(known, _)| *known != written)
            && resembles(&written.to_ascii_lowercase(), kind)
            && panel.declared_readers(written).is_empty()
            && let Some(&reader) = panel.declared_readers(kind).first()
            && !panel.reacts_to(seen)
        {
            let why = format!("no oracle reads this kind; did you mean `{kind}`?");
            return Err(Violation::invalid_fact(panel.names()[reader], seen, &why));
        }
    }
    let is_unknown = is_meant_as_assertion(&seen.mark) && !Assertion::may_have_kind(written);
    if is_unknown && panel.declared_readers(written).is_empty() && !panel.reacts_to(seen) {
        let why = format!("no assertion has this kind; write a plain fact of one of {}", PLAIN_KINDS.join(", "));
        return Err(Violation::invalid_fact(assertions().name, seen, &why));
    }
    Ok(())
}

/// Whether a fact is an assertion, or has the kind or the fields of one.
pub fn is_meant_as_assertion(fact: &Fact) -> bool {
    let kind = fact.kind.to_ascii_lowercase();
    let family = kind.split(['.', '_', '-']).next().unwrap_or_default();
    let is_similar = family.starts_with("assert") || is_typo(family, "assert") || ASSERTING.contains(&family);
    let has_fields = fact.get("message").is_some() && (fact.get("condition").is_some() || kind == "unreachable");
    family == "assert" || is_similar && has_fields
}

fn resembles(written: &str, kind: &str) -> bool {
    if let Some(((prefix, word), (family, event))) = written.split_once(['.', '_', '-']).zip(kind.split_once('.'))
        && prefix == family
    {
        let is_abbreviation = word.len() >= STEM_MIN && event.starts_with(word);
        return !OTHER_EVENTS.contains(&word)
            && (is_abbreviation || VARIANTS.contains(&(word, event)) || is_typo(word, event));
    }
    is_typo(written, kind)
}

/// Whether the words differ by at most one inserted, deleted or replaced letter, or by two swapped neighbours.
fn is_typo(one: &str, other: &str) -> bool {
    let common = one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
    match (&one.as_bytes()[common..], &other.as_bytes()[common..]) {
        ([a, b, one @ ..], [c, d, other @ ..]) if (a, b, one) == (d, c, other) => true,
        (one @ [_, one_rest @ ..], other @ [_, other_rest @ ..]) => {
            one_rest == other_rest || one_rest == other || one == other_rest
        }
        (one, other) => one.len() + other.len() <= 1,
    }
}
