//! Bulk changes to the store of a stopped node.

use super::Store;
use super::keys::Keys;
use super::progress::Head;
use super::records::{Account, DAY_NANOS, Record, Server, Trust};
use contract::{Disk, Halt, Wall};
use std::collections::BTreeMap;

const BUFFERED_MAX: usize = 1_000_000;

/// Marks keys from the directory's export as trusted. The caller writes the keys themselves into the mapped table.
///
/// Nothing counts before [`Import::commit`]: a part of an export has keys that the rest replaces.
#[derive(Debug)]
pub struct Import {
    store: Store,
    now: Wall,
}

/// An account for [`Import::preload`].
#[derive(Clone, Debug)]
pub struct Preloaded<'a> {
    /// The account.
    pub did: String,
    /// Its last commit.
    pub head: Head,
    /// Key and server.
    pub identity: &'a (String, String),
}

impl Import {
    /// Opens or creates the store.
    ///
    /// # Errors
    /// When the disk fails or the store is damaged, as for all methods. Drop the import then.
    pub fn open(random: u64, now: Wall, disk: &mut Disk<'_>) -> Result<Import, Halt> {
        Ok(Import { store: Store::open(random, super::Limits::default(), disk)?, now })
    }

    /// Whether an export that ends at this time may be committed. An older one could undo a rotation that the node has seen.
    pub fn is_recent(&self, end: Wall) -> bool {
        self.now.0.saturating_sub(end.0) < DAY_NANOS
    }

    /// Trusts an account's key and server, or none, and returns until when. `None` if the node's own knowledge may be newer.
    pub fn trust(
        &mut self,
        did: &str,
        identity: Option<&(String, String)>,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Wall>, Halt> {
        if Trust::get(did, &self.store, disk)?.is_some_and(|own| !own.is_imported && own.expires > self.now.0) {
            return Ok(None);
        }
        let trust = Trust { is_imported: true, ..Trust::new(identity, self.now) };
        self.store.put(trust.row(did));
        if self.store.buffered() >= BUFFERED_MAX {
            self.store.spill(disk)?;
        }
        Ok(Some(Wall(trust.expires)))
    }

    /// For benchmarks: fills an empty store as if it had passed on a commit of each account. DIDs must ascend.
    pub fn preload<'a>(
        &mut self,
        accounts: impl Iterator<Item = Preloaded<'a>> + Clone,
        disk: &mut Disk<'_>,
    ) -> Result<(), Halt> {
        let mut servers = BTreeMap::<&str, Server>::new();
        let now = self.now;
        let states = accounts.clone().map(|Preloaded { did, head, identity: (_, server) }| {
            servers.entry(server).or_default().accounts += 1;
            Account { head: Some(head), server: Some(server.clone()), is_counted: true, inactive: Vec::new() }.row(&did)
        });
        let trusts = accounts.map(|account| Trust::new(Some(account.identity), now).row(&account.did));
        self.store.add_run(states.chain(trusts), disk)?;
        for (address, server) in servers {
            self.store.put(server.row(address));
        }
        Ok(())
    }

    /// Makes all changes count, atomically. Close the mapped table first.
    pub fn commit(mut self, disk: &mut Disk<'_>) -> Result<(), Halt> {
        Keys::open(disk).recount(disk)?;
        self.store.checkpoint(self.store.position(), disk)
    }
}
