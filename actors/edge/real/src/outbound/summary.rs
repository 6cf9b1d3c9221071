//! Joins the ledger's evidence into transmissions, and sums them up.

use super::Ledger;
use client::cli::Failure;
use edge::message::Scan;
use edge::outbound::chunks::Sent;
use edge::outbound::cost::{Amount, MONEY_UNIT};
use edge::outbound::evidence::{Declaration, Evidence};
use edge::outbound::message::Outcome;
use edge::outbound::reduction::Removed;
use std::collections::BTreeMap;
use std::io::IsTerminal;

/// What the ledger has of a transmission.
#[derive(Default)]
pub(super) struct Transmission {
    pub(super) id: u64,
    pub(super) declaration: Box<Declaration>,
    /// Whether the declaration has arrived. Custody keeps no order, so the outcome may come first.
    pub(super) is_declared: bool,
    pub(super) outcome: Option<Outcome>,
    /// The log sequence numbers of its records.
    pub(super) entries: Vec<u64>,
    /// Bytes that the destination had not been sent before.
    pub(super) new: u64,
}

impl Transmission {
    pub(super) fn add(&mut self, entry: u64, (id, evidence): (u64, Evidence)) {
        self.id = id;
        self.entries.push(entry);
        match evidence {
            Evidence::Leaves(declaration) => (self.declaration, self.is_declared) = (declaration, true),
            Evidence::Ended(outcome, _) => self.outcome = Some(outcome),
            Evidence::Refused(declaration, why) => {
                (self.declaration, self.is_declared) = (declaration, true);
                self.outcome = Some(Outcome::Refused(why));
            }
        }
    }

    pub(super) fn cost(&self) -> Amount {
        self.declaration.cost(self.outcome.as_ref().unwrap_or(&Outcome::Unknown))
    }

    /// Whether its tokens are those that were reserved, because the destination has reported none.
    pub(super) fn is_estimated(&self) -> bool {
        self.cost().tokens > 0 && !matches!(self.outcome, Some(Outcome::Answered { usage: Some(_), .. }))
    }

    pub(super) fn word(&self) -> &'static str {
        self.outcome.as_ref().map_or("open", Outcome::word)
    }
}

/// All transmissions in the ledger, oldest first.
pub(super) async fn read(ledger: &Ledger) -> Result<Vec<Transmission>, Failure> {
    let (mut all, mut next) = (BTreeMap::<u64, Transmission>::new(), Some(1));
    while let Some(from) = next {
        let page = ledger.ask(Scan { from, limit: u64::MAX }).await?;
        for (entry, evidence) in page.rows.iter().filter_map(|(entry, record)| Some((*entry, Evidence::read(record)?)))
        {
            all.entry(evidence.0).or_default().add(entry, evidence);
        }
        next = page.next;
        if std::io::stderr().is_terminal() {
            eprint!("\r\x1b[K{}", next.map(|next| format!("reading the ledger: {next} records")).unwrap_or_default());
        }
    }
    let mut all: Vec<Transmission> = all.into_values().filter(|it| it.is_declared).collect();
    all.sort_by_key(|it| it.declaration.at);
    let mut sent = BTreeMap::<String, Sent>::new();
    for it in all.iter_mut().filter(|it| !matches!(it.outcome, Some(Outcome::Refused(_)))) {
        let Declaration { destination, chunks, most, .. } = &*it.declaration;
        it.new = sent.entry(destination.clone()).or_default().add(chunks, most.bytes);
    }
    Ok(all)
}

/// Some transmissions together. Those that were refused are only counted.
#[derive(Clone, Copy, Default)]
pub(super) struct Sum {
    pub(super) answered: u64,
    /// Includes those that are still open.
    pub(super) unknown: u64,
    pub(super) refused: u64,
    pub(super) wanted: u64,
    pub(super) new: u64,
    pub(super) back: u64,
    pub(super) removed: Removed,
    pub(super) cost: Amount,
    /// The part of the cost that is an upper bound.
    pub(super) estimated: Amount,
}

impl Sum {
    pub(super) fn of(all: &[Transmission]) -> Sum {
        Sum::by(all, |_| ()).remove(&()).unwrap_or_default()
    }

    pub(super) fn by<K: Ord>(all: &[Transmission], key: impl Fn(&Transmission) -> K) -> BTreeMap<K, Sum> {
        let mut sums = BTreeMap::<K, Sum>::new();
        all.iter().for_each(|it| sums.entry(key(it)).or_default().add(it));
        sums
    }

    fn add(&mut self, it: &Transmission) {
        match it.outcome {
            Some(Outcome::Refused(_)) => return self.refused += 1,
            Some(Outcome::Answered { back, .. }) => (self.answered, self.back) = (self.answered + 1, self.back + back),
            Some(Outcome::Unknown) | None => self.unknown += 1,
        }
        self.wanted += it.declaration.wanted;
        self.new += it.new;
        self.removed.secrets += it.declaration.removed.secrets;
        self.removed.fields += it.declaration.removed.fields;
        self.removed.people += it.declaration.removed.people;
        self.cost = self.cost + it.cost();
        if it.is_estimated() {
            self.estimated = self.estimated + it.cost();
        }
    }

    /// The share of the bytes that was new.
    pub(super) fn novelty(&self) -> String {
        match self.cost.bytes {
            0 => "-".to_owned(),
            bytes => format!("{:.0} %", 100.0 * self.new as f64 / bytes as f64),
        }
    }

    /// What is written before tokens and money.
    pub(super) fn bound(&self) -> &'static str {
        if self.estimated.tokens > 0 { "≤ " } else { "" }
    }
}

pub(super) fn size(bytes: u64) -> String {
    match bytes.max(1).ilog(1_000).min(4) {
        0 => format!("{bytes} B"),
        power => {
            format!("{:.1} {}B", bytes as f64 / 1e3_f64.powi(power as i32), ["k", "M", "G", "T"][power as usize - 1])
        }
    }
}

/// Money in the policy's currency.
pub(super) fn currency(money: u64) -> f64 {
    money as f64 / MONEY_UNIT as f64
}

pub(super) fn money(money: u64) -> String {
    format!("{:.*}", if (1..MONEY_UNIT / 10).contains(&money) { 4 } else { 2 }, currency(money))
}

pub(super) fn removed(Removed { secrets, fields, people }: Removed) -> String {
    format!("secrets {secrets}, fields {fields}, addresses {people}")
}
