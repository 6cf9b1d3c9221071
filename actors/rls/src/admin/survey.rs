//! Finds the records that have too few copies.
//!
//! A survey asks the routing service and the bookies themselves. So it opens no log, and does not depend on whether a
//! log's process has noticed a loss yet.

use crate::chain::{Chain, Member, Stretch};
use crate::message::{BookieReply, BookieRequest, LSN_MAX};
use crate::pages::{Pages, Unreadable};
use consensus::rcs::message::{Keys, Range, Read};
use contract::calls::Retry;
use contract::{Blob, Duration};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The lists of ledgers of all logs that were ever opened, read page by page.
#[derive(Clone, Debug, Default)]
pub struct Lists {
    chains: BTreeMap<u32, Chain>,
    /// The values of `logs/N` that this pass has read, and that the pass before could not use.
    heads: BTreeMap<u32, Blob>,
    incomplete: BTreeMap<u32, Blob>,
    pages: Pages,
}

impl Lists {
    /// The request for the first page.
    pub fn first_page() -> Read {
        page_from(b"logs/")
    }

    /// Adds a page, and returns the request for the next one, if there is one.
    ///
    /// # Errors
    /// If a log's key holds something else.
    pub fn add(&mut self, page: &Range) -> Result<Option<Read>, String> {
        for row in &page.rows {
            let key = String::from_utf8_lossy(&row.key);
            let mut parts = key.split('/').skip(1);
            let Some(log) = parts.next().and_then(|log| log.parse().ok()) else { continue };
            if parts.next().is_some() {
                self.pages.add(log, row);
            } else {
                self.heads.insert(log, row.value.clone());
            }
        }
        if let Some(last) = page.rows.last().filter(|_| page.more) {
            return Ok(Some(page_from(&[&last.key[..], &[0]].concat())));
        }
        let tried = std::mem::take(&mut self.incomplete);
        for (log, head) in std::mem::take(&mut self.heads) {
            match self.pages.join(&head) {
                Ok(chain) => _ = self.chains.insert(log, chain),
                Err(Unreadable::Missing { .. }) if self.chains.contains_key(&log) => {}
                // The list has changed while it was being read.
                Err(Unreadable::Missing { .. }) if tried.get(&log) != Some(&head) => {
                    self.incomplete.insert(log, head);
                }
                Err(_) => return Err(format!("the routing service's key logs/{log} holds no list of ledgers")),
            }
        }
        Ok((!self.incomplete.is_empty()).then(Lists::first_page))
    }

    /// The bookies of each fragment.
    pub(crate) fn ensembles(&self) -> impl Iterator<Item = &[Member]> {
        self.chains.values().flat_map(Chain::stretches).map(|(_, ensemble)| ensemble)
    }
}

fn page_from(key: &[u8]) -> Read {
    // '0' follows '/'.
    let keys = Keys::Between(key.into(), b"logs0".to_vec().into());
    Read { keys, revision: 0, limit: 0, linearizable: true, traced: 0 }
}

/// Consecutive records with too few copies.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shortfall {
    /// Their log.
    pub log: u32,
    /// The first LSN.
    pub first: u64,
    /// The last LSN; `None` for the end of the log.
    pub last: Option<u64>,
    /// The names of the bookies that have all of them.
    pub holders: Vec<String>,
    /// The number of copies that they should have.
    pub wanted: usize,
}

impl std::fmt::Display for Shortfall {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Shortfall { log, first, last, holders, wanted } = self;
        let last = last.map_or("the end".to_owned(), |last| last.to_string());
        let names = if holders.is_empty() { String::new() } else { format!(", on {}", holders.join(" ")) };
        write!(f, "log {log}, LSN {first} to {last}: {} of {wanted} copies{names}", holders.len())
    }
}

/// The next action for the caller of [`Survey::step`].
#[derive(Clone, Debug)]
pub enum Step {
    /// Ask a bookie with [`Survey::RETRY`], and pass the result to [`Survey::hear`].
    Ask {
        /// The bookie's index.
        slot: u32,
        /// The request.
        request: BookieRequest,
    },
    /// Wait for [`Survey::PAUSE`].
    Pause,
    /// The survey is complete.
    Done(Vec<Shortfall>),
}

/// One pass over all fragments.
#[derive(Clone, Debug)]
pub struct Survey {
    wanted: usize,
    fragments: VecDeque<Probe>,
    /// These bookies are not asked again, so that each costs only one timeout.
    silent: BTreeSet<u32>,
    shortfalls: Vec<Shortfall>,
}

/// The survey of one fragment.
#[derive(Clone, Debug)]
struct Probe {
    part: Stretch,
    ensemble: Vec<Member>,
    /// How many members were asked.
    asked: usize,
    /// The first LSN that each member lacks, if it has replied and still has its disk.
    ends: BTreeMap<u32, u64>,
    /// Where the fragment ends. The last one is as long as its longest copy, once all members were asked.
    until: Option<u64>,
}

impl Survey {
    /// The wait for appends that are in flight, and between two surveys.
    pub const PAUSE: Duration = Duration::from_millis(250);
    /// How bookies are asked.
    pub const RETRY: Retry = Retry { first: Self::PAUSE, longest: Self::PAUSE, deadline: Some(Duration::from_secs(1)) };

    /// The copies that each record should have. `write_quorum` is that setting, unless it has its default.
    pub fn wanted(write_quorum: Option<usize>, bookies: usize) -> usize {
        write_quorum.unwrap_or(crate::log::WRITE_QUORUM as usize).min(bookies)
    }

    /// Whether any one bookie may lose its disk.
    pub fn may_replace_bookie(shortfalls: &[Shortfall], wanted: usize) -> bool {
        shortfalls.is_empty() && wanted > 1
    }

    /// Starts to look for records with fewer than `wanted` copies.
    pub fn new(lists: &Lists, wanted: usize) -> Survey {
        let fragments = lists.chains.values().flat_map(Chain::stretches).map(|(part, ensemble)| {
            let until = (part.until < u64::MAX).then_some(part.until);
            Probe { part, ensemble: ensemble.to_vec(), asked: 0, ends: BTreeMap::new(), until }
        });
        Survey { wanted, fragments: fragments.collect(), silent: BTreeSet::new(), shortfalls: Vec::new() }
    }

    /// Returns the next step.
    pub fn step(&mut self) -> Step {
        while let Some(probe) = self.fragments.front_mut() {
            let Stretch { ledger, from, until } = probe.part;
            match probe.ensemble.get(probe.asked) {
                Some(member) if self.silent.contains(&member.slot) => probe.asked += 1,
                Some(&Member { slot, disk }) => {
                    let request = BookieRequest::Check { ledger, disk, from, until: until.min(LSN_MAX) };
                    return Step::Ask { slot, request };
                }
                None if probe.until.is_none() => {
                    let longest = probe.ends.values().copied().max().unwrap_or(from);
                    probe.until = Some(longest);
                    if probe.ends.values().any(|end| *end < longest) {
                        probe.asked = 0;
                        probe.ends = BTreeMap::new();
                        return Step::Pause;
                    }
                }
                None => self.finish_fragment(),
            }
        }
        Step::Done(self.shortfalls.clone())
    }

    /// Takes the reply to the last [`Step::Ask`]; `None` after a timeout.
    pub fn hear(&mut self, reply: Option<&BookieReply>) {
        let Some(probe) = self.fragments.front_mut() else { return };
        let Some(&Member { slot, .. }) = probe.ensemble.get(probe.asked) else { return };
        probe.asked += 1;
        match reply {
            Some(BookieReply::Lacks(lsn)) => _ = probe.ends.insert(slot, lsn.unwrap_or(probe.part.until)),
            Some(_) => {}
            None => _ = self.silent.insert(slot),
        }
    }

    fn finish_fragment(&mut self) {
        let Some(Probe { part, ensemble, ends, until, .. }) = self.fragments.pop_front() else { return };
        let complete = ends.into_iter().filter(|(_, end)| Some(*end) >= until);
        let holders: Vec<String> = complete.map(|(slot, _)| format!("bookie-{slot}")).collect();
        let log = part.ledger.log;
        let first = part.from;
        let last = (part.until < u64::MAX).then(|| part.until - 1);
        // Sealing the last fragment takes nearly all of its members, even if `write_quorum` was lowered since.
        let wanted = if last.is_none() { self.wanted.max(ensemble.len()) } else { self.wanted };
        if holders.len() >= wanted {
            return;
        }
        let is_alike =
            |before: &&mut Shortfall| (before.log, before.wanted, &before.holders) == (log, wanted, &holders);
        match self.shortfalls.last_mut().filter(is_alike) {
            Some(before) if before.last == first.checked_sub(1) => before.last = last,
            _ => self.shortfalls.push(Shortfall { log, first, last, holders, wanted }),
        }
    }
}
