//! Parses the script's requests.

use super::script::{Bindings, items, malformed, words};
use crate::rcs::message::{
    Ask, Compare, Keys, Operation, OperationId, Read, Relation, Step, Target, Transaction, Watch,
};

impl Bindings {
    /// Parses one request of the script.
    pub(super) fn question(&mut self, question: &'static str) -> Ask {
        let words = words(question);
        let said = |what| words.iter().skip_while(|word| **word != what).nth(1).map_or(0, |word| self.number(word));
        let (id, operation) = match words[..] {
            ["get", keys, ..] => {
                let keys = self.keys(keys);
                let revision = said("at");
                let limit = said("limit");
                return Ask::Read(Read { keys, revision, limit, linearizable: true, traced: 0 });
            }
            ["watch", keys, ..] => {
                let watch = Watch { keys: self.keys(keys), from: said("from"), limit: said("limit") };
                self.watches_from = watch.from;
                return Ask::Watch(watch);
            }
            ["open", random] => ((self.number(random), 0), Operation::OpenSession),
            ["by", session, number, ..] => {
                let transaction = question.splitn(4, ' ').last().unwrap_or_default();
                ((self.number(session), self.number(number)), self.operation(transaction))
            }
            _ => {
                let operation = self.operation(question);
                let number = self.number("last+1");
                self.numbers.insert("last", number);
                ((self.number("mine"), number), operation)
            }
        };
        Ask::Do { id: OperationId { session: id.0, number: id.1, traced: 0 }, operation }
    }

    fn operation(&self, operation: &'static str) -> Operation {
        match words(operation)[..] {
            ["grant", ttl_ms] => Operation::Grant { ttl_ms: self.number(ttl_ms) },
            ["renew", lease] => Operation::Renew { lease: self.number(lease) },
            ["revoke", lease] => Operation::Revoke { lease: self.number(lease) },
            ["compact", revision] => Operation::Compact { revision: self.number(revision) },
            _ => Operation::Transact(self.transaction(operation)),
        }
    }

    fn transaction(&self, transaction: &'static str) -> Transaction {
        let (compare, changes) = match transaction.strip_prefix("if ") {
            Some(conditional) => conditional.split_once(':').unwrap_or((conditional, "")),
            None => ("", transaction),
        };
        let (then, otherwise) = changes.split_once(';').unwrap_or((changes, ""));
        let otherwise = otherwise.trim_prefix(" else");
        let steps = |list| items(list).map(|step| self.step(step)).collect();
        let compare = items(compare).map(|comparison| self.comparison(comparison)).collect();
        Transaction { compare, then: steps(then), otherwise: steps(otherwise) }
    }

    fn step(&self, step: &'static str) -> Step {
        let put = |key, value: &str, lease| Step::Put {
            key: self.key(key),
            value: value.trim_matches('\'').as_bytes().into(),
            lease: self.number(lease),
        };
        match words(step)[..] {
            ["put", key, value] => put(key, value, "0"),
            ["put", key, value, "under", lease] => put(key, value, lease),
            ["delete", keys] => Step::Delete(self.keys(keys)),
            ["get", keys] => Step::Range { keys: self.keys(keys), limit: 0 },
            _ => malformed(step),
        }
    }

    fn comparison(&self, comparison: &'static str) -> Compare {
        let [key, property, relation, value] = words(comparison)[..] else { malformed(comparison) };
        let target = match property {
            "created" => Target::Created(self.number(value)),
            "modified" => Target::Modified(self.number(value)),
            "version" => Target::Version(self.number(value)),
            "lease" => Target::Lease(self.number(value)),
            "value" => Target::Value(value.as_bytes().into()),
            _ => malformed(comparison),
        };
        let relation = match relation {
            "=" => Relation::Equal,
            "!=" => Relation::NotEqual,
            "<" => Relation::Less,
            ">" => Relation::Greater,
            _ => malformed(comparison),
        };
        Compare { key: self.key(key), target, relation }
    }

    fn keys(&self, keys: &str) -> Keys {
        match (keys.split_once(".."), keys.strip_suffix('*')) {
            (Some((from, to)), _) => {
                let from =
                    from.strip_prefix('>').map_or_else(|| self.key(from), |last| self.key(&[last, "\0"].concat()));
                Keys::Between(from, self.key(to))
            }
            (None, Some(prefix)) => Keys::Prefix(self.key(prefix)),
            (None, None) => Keys::One(self.key(keys)),
        }
    }
}
