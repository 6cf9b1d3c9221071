//! Policies: numbered rules for all territories.

use super::{Found, Invalid, Record, create, keys, replace};
use crate::rcs::message::Transaction;
use serde::{Deserialize, Serialize};

/// A policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Its number. A later policy has a higher one.
    pub epoch: u64,
    /// By which whoever ordains it recognises it: however often it is asked for, it is one policy.
    pub id: u64,
    /// Its text, which territories read.
    pub rules: String,
    /// Whether a territory could not read it. It is told to nobody any more.
    pub quarantined: bool,
    /// When the record was last changed, in RFC 3339 format.
    pub last_updated_ts: String,
}

impl Record for Policy {
    const NAME: &'static str = "policy";
}

/// Adds a policy; has no effect if there is one with that number.
pub fn ordain(epoch: u64, (id, rules): (u64, &str), now: &str) -> Result<Transaction, Invalid> {
    let rules = rules.to_owned();
    let last_updated_ts = now.to_owned();
    let record = Policy { epoch, id, rules, quarantined: false, last_updated_ts };
    Ok(create(keys::policy(epoch)?, &record))
}

/// Puts a policy aside; has no effect if the record has changed since `found`.
pub fn quarantine(found: &Found<Policy>, now: &str) -> Result<Transaction, Invalid> {
    let record = Policy { quarantined: true, last_updated_ts: now.to_owned(), ..found.record.clone() };
    Ok(replace(keys::policy(record.epoch)?, found, &record))
}
