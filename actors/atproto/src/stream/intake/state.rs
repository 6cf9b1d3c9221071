//! How events change what an intake knows of servers and accounts.
//!
//! [`Recalled`] is how the relay and the mesh of 0.1.0 stored all accounts in their own logs.

use super::{Head, Intake, Source, What};
use crate::message::{Host, Hosts, Repo};
use contract::Time;
use serde::{Deserialize, Serialize};
use std::ops::Bound;

/// Servers in one reply.
const PAGE: usize = 1_000;

/// A part of an intake's checkpoint in its owner's log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Recalled {
    /// Servers, each with the last event that was processed.
    Servers(Vec<(String, u64)>),
    /// Accounts.
    Accounts(Vec<Account>),
}

/// An account, as it stands in the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Account {
    pub(crate) did: String,
    head: Option<Head>,
    /// For each server whether events were passed on from there, and why the account is inactive there.
    places: Vec<(String, bool, Option<String>)>,
}

impl Intake {
    /// The number of a server, which lasts until the next restart.
    pub(super) fn number(&mut self, address: &str) -> u32 {
        if let Some(number) = self.names.get(address) {
            return *number;
        }
        let number = self.sources.len() as u32;
        let before = self.names.insert(address.to_owned(), number);
        assert!(before.is_none(), "a server has one number, and so one set of limits");
        self.sources.push(Source { address: address.to_owned(), owner: self.owner, ..Source::default() });
        number
    }

    /// Notes an event that was passed on before a restart.
    pub fn restore(&mut self, server: &str, seq: u64, did: &str, what: &What) {
        let server = self.number(server);
        let source = &mut self.sources[server as usize];
        source.seq = seq;
        source.cursor = seq;
        source.inherited = seq;
        if let What::Account(off) = what {
            self.set_status(server, did, off.as_deref());
        }
        self.note(server, did, what);
    }

    /// Notes an event that is passed on. Earlier revisions of the account are known from now on, and are refused. Those that the
    /// owner keeps back are not: they may come again, from a server for which it has room.
    pub fn note(&mut self, server: u32, did: &str, what: &What) {
        if let What::Commit(new) = what {
            self.accounts.change(did).head = Some(new.head);
            if let Some(guard) = &mut self.guard {
                guard.add(did, new.head.rev);
            }
        }
        // Any server may send an `#identity`, so it says nothing about where the account is.
        let announced = match what {
            What::Identity => return,
            What::Account(off) => {
                if let Some(unlogged) = self.accounts.unlogged.get_mut(&server) {
                    unlogged.remove(did);
                }
                off.clone()
            }
            What::Commit(_) | What::Restated => self.announced(did).map(str::to_owned),
        };
        self.place(server, did);
        self.accounts.change(did).set_announced(announced.as_deref());
    }

    /// Makes a server the account's own. A move or a deletion frees the place that it had.
    fn place(&mut self, server: u32, did: &str) {
        // A known account can be deactivated even on a full server, which must not earn it a place there.
        let is_newcomer = self.last_server(did).is_some() && !self.has_account(server, did);
        let account = self.accounts.change(did);
        let source = &mut self.sources[server as usize];
        let left = account.server.replace(source.address.clone()).filter(|_| account.is_counted);
        account.is_counted = account.status(&source.address).is_none_or(|status| status != "deleted" && !is_newcomer);
        source.limits.accounts += u64::from(account.is_counted);
        if let Some(left) = left.and_then(|left| self.find(&left)) {
            self.sources[left as usize].limits.accounts -= 1;
        }
    }

    pub(super) fn set_status(&mut self, server: u32, did: &str, off: Option<&str>) {
        let account = self.accounts.change(did);
        let announced = account.announced().map(str::to_owned);
        let address = &self.sources[server as usize].address;
        let has_changed = account.status(address) != off;
        account.set_status(address, off);
        account.set_announced(announced.as_deref());
        if has_changed {
            self.accounts.unlogged.entry(server).or_default().insert(did.to_owned());
        }
    }

    /// Why consumers take the account for inactive.
    pub(super) fn announced(&self, did: &str) -> Option<&str> {
        self.accounts.get(did)?.announced()
    }

    /// The server from which the account's last event was passed on.
    pub(crate) fn last_server(&self, did: &str) -> Option<&str> {
        self.accounts.get(did)?.server.as_deref()
    }

    pub(super) fn is_inactive(&self, server: u32, did: &str) -> bool {
        self.accounts.get(did).is_some_and(|account| account.status(self.address(server)).is_some())
    }

    /// How many accounts this server has, without those that have moved away or are deleted.
    pub fn accounts(&self, server: u32) -> u64 {
        self.sources[server as usize].limits.accounts
    }

    /// Whether an account is one of them.
    pub fn has_account(&self, server: u32, did: &str) -> bool {
        self.accounts.get(did).is_some_and(|it| it.is_counted && it.server.as_deref() == Some(self.address(server)))
    }

    /// Servers in the order of their addresses.
    pub fn hosts(&self, Hosts { from, count }: &Hosts, now: Time) -> Vec<Host> {
        let from = (Bound::Included(&**from), Bound::Unbounded);
        let servers = self.names.range::<str, _>(from).take((*count as usize).min(PAGE));
        let host = |(address, &server): (&String, &u32)| Host {
            address: address.clone(),
            seq: self.seq(server),
            accounts: self.accounts(server),
            refused: self.sources[server as usize].refused,
            is_connected: self.is_connected(server),
            is_slowed: self.is_slowed(server, now),
        };
        servers.map(host).collect()
    }

    /// Accounts in the order of their names, from this one on.
    pub fn repos(&self, from: &str) -> impl Iterator<Item = Repo> {
        self.accounts.in_memory(from).filter_map(|(did, account)| account.repo(did))
    }

    /// Applies an entry of the owner's log.
    pub fn recall(&mut self, recalled: Recalled) {
        match recalled {
            Recalled::Servers(servers) => {
                for (address, seq) in servers {
                    let server = self.number(&address) as usize;
                    self.sources[server].seq = seq;
                    self.sources[server].cursor = seq;
                    self.sources[server].inherited = seq;
                }
            }
            Recalled::Accounts(accounts) => {
                for Account { did, head, places } in accounts {
                    let account = self.accounts.change(&did);
                    account.head = head;
                    for (address, _, off) in &places {
                        account.set_status(address, off.as_deref());
                    }
                    // The entry does not name the account's own server, but one that it has left calls it inactive.
                    let counted = places.iter().filter(|(_, is_counted, _)| *is_counted);
                    let own = counted.max_by_key(|(_, _, off)| off.is_none());
                    if let Some((address, ..)) = own.filter(|_| account.server.is_none()) {
                        let server = self.number(address);
                        self.place(server, &did);
                    }
                }
            }
        }
    }
}
