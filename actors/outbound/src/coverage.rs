//! Which budgets cover a request, in a form that lets the purse apply them to earlier spending too.
//!
//! Names are hashed, so that long lists of them fit into a message.

use super::cost::Amount;
use super::short;
use contract::Wall;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What the purse needs to know of a request besides its accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// The time of the request.
    pub(crate) at: Wall,
    pub(crate) origin: Origin,
    /// The rule of each of its accounts, in their order.
    pub(crate) rules: Vec<Rule>,
    /// What the service's own tools may add to the reservation. Other calls do not get that room while this one is open.
    pub(crate) headroom: Amount,
}

/// The destination, sender and purpose of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub destination: u64,
    /// `None` if the purse had no room for further names.
    pub sender: Option<u64>,
    pub purpose: Option<u64>,
}

impl Origin {
    pub fn new(destination: &str, sender: &str, purpose: &str) -> Origin {
        Origin {
            destination: name_hash(destination),
            sender: Some(name_hash(sender)),
            purpose: Some(name_hash(purpose)),
        }
    }
}

/// Which spending a budget counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rule {
    /// `None` if the budget is never renewed.
    pub period: Option<Period>,
    pub scope: Scope,
}

/// The destinations, senders and purposes that a budget covers; all of a kind if it has no list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scope(pub [Option<BTreeSet<u64>>; 3]);

impl Scope {
    pub fn covers(&self, Origin { destination, sender, purpose }: Origin) -> bool {
        let mut lists = self.0.iter().zip([Some(destination), sender, purpose]);
        lists.all(|(list, name)| list.as_ref().is_none_or(|list| name.is_some_and(|name| list.contains(&name))))
    }

    /// Whether it would cover the origin, if the names that this lacks were the right ones.
    pub fn may_cover(&self, Origin { destination, sender, purpose }: Origin) -> bool {
        let mut lists = self.0.iter().zip([Some(destination), sender, purpose]);
        lists.all(|(list, name)| list.as_ref().zip(name).is_none_or(|(list, name)| list.contains(&name)))
    }
}

/// A day or a month of UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Period {
    Day,
    Month,
}

/// The name of a budget's account at some time, such as `team 2026-12`.
pub(crate) fn account_name(budget: &str, period: Option<Period>, at: Wall) -> String {
    match period {
        Some(Period::Day) => format!("{budget} {:.10}", component::date::iso(at)),
        Some(Period::Month) => format!("{budget} {:.7}", component::date::iso(at)),
        None => budget.to_owned(),
    }
}

/// The purse stores these hashes, so this must never change.
pub(crate) fn name_hash(name: &str) -> u64 {
    short(blake3::hash(name.as_bytes()).as_bytes())
}
