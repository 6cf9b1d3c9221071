//! A relay's record of the events that it has refused, by their numbers on their servers' streams.
//!
//! Once an account has a new key or server, the directory no longer shows whether the relay had to accept its earlier events.
//! The audit asks for this record instead. The directory never shows the *local* causes of a refusal, so those have a record
//! of their own.

use super::Intake;
use crate::stream::store::records::{Record, Refused, RefusedLocally};
use crate::stream::store::{Row, Store};
use contract::{Disk, Halt};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub(super) struct Refusals {
    by_server: BTreeMap<String, Refused>,
    local: BTreeMap<String, RefusedLocally>,
    /// These servers' rows join the next write. They need none of their own, because a restart would read the events again.
    changed: BTreeSet<String>,
}

impl Refusals {
    pub(super) fn read(store: &Store, disk: &mut Disk<'_>) -> Result<Refusals, Halt> {
        let mut refusals = Refusals::default();
        for (server, row) in store.with_prefix(&Refused::key(""), disk)? {
            refusals.by_server.insert(String::from_utf8_lossy(&server).into_owned(), Refused::decode(&row)?);
        }
        for (server, row) in store.with_prefix(&RefusedLocally::key(""), disk)? {
            refusals.local.insert(String::from_utf8_lossy(&server).into_owned(), RefusedLocally::decode(&row)?);
        }
        Ok(refusals)
    }

    /// The rows that have changed since the last call.
    pub(super) fn take_rows(&mut self) -> Vec<Row> {
        let mut rows = Vec::new();
        for server in std::mem::take(&mut self.changed) {
            rows.extend(self.by_server.get(&server).map(|refused| refused.row(&server)));
            rows.extend(self.local.get(&server).map(|refused| refused.row(&server)));
        }
        rows
    }

    /// Whether a commit was refused for a local cause, or the record no longer tells.
    pub(super) fn may_be_local(&self, server: &str, seq: u64) -> bool {
        self.local.get(server).is_some_and(|RefusedLocally(numbers)| numbers.contains(seq) != Some(false))
    }
}

impl Intake {
    /// Records whether an event was refused. An event that is read twice keeps the later decision.
    pub(crate) fn note_decision(&mut self, server: u32, seq: u64, is_refused: bool) {
        let Some(omissions) = &mut self.accounts.omissions else { return };
        let Refusals { by_server, local, changed } = &mut omissions.refusals;
        let source = &self.sources[server as usize];
        let Refused(numbers) = by_server.entry(source.address.clone()).or_insert_with(|| {
            // Earlier releases kept no record, so they may have refused any event up to here.
            let mut refused = Refused::default();
            refused.0.add(0..=source.seq);
            changed.insert(source.address.clone());
            refused
        });
        if is_refused {
            numbers.add(seq..=seq);
        }
        if is_refused || numbers.remove(seq..=seq) {
            changed.insert(source.address.clone());
        }
        if !is_refused && local.get_mut(&source.address).is_some_and(|it| it.0.remove(seq..=seq)) {
            changed.insert(source.address.clone());
        }
    }

    /// Records that a commit is refused for a local cause. That holds until its number is accepted.
    pub(super) fn note_local_refusal(&mut self, server: usize, seq: u64) {
        let Some(omissions) = &mut self.accounts.omissions else { return };
        let address = &self.sources[server].address;
        omissions.refusals.local.entry(address.clone()).or_default().0.add(seq..=seq);
        omissions.refusals.changed.insert(address.clone());
    }

    /// Whether an event was refused, or the record no longer tells.
    pub(crate) fn may_have_refused(&self, server: &str, seq: u64) -> bool {
        let record = || self.accounts.omissions.as_ref()?.refusals.by_server.get(self.address(self.find(server)?));
        record().is_none_or(|Refused(numbers)| numbers.contains(seq) != Some(false))
    }
}
