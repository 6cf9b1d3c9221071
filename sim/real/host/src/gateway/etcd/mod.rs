//! etcd: transactions that compare and change, reads at a revision, leases, watches.
//!
//! Calls block, each for so long at most as the connection says, and may come from many threads, but not from those
//! of a runtime: a process that runs on one gives calls to threads and gets answers through a [`ProcessHandle`](crate::ProcessHandle).
//! One server is spoken to until it fails, then the next: a call that failed is not repeated here, because only the
//! caller knows whether it may be.
//!
//! Needs a server of version 3.4 or later; [`Status::advice`] names those without known faults of consistency. Progress
//! notifications are not used: before 3.4.25 they could be ahead of events.

mod convert;
mod failure;
mod server;
mod status;
mod types;
mod watch;

pub use status::Status;
pub use types::{
    Compare, EtcdError, Event, Keys, Range, Read, Relation, Row, Step, StepDone, Target, Transacted, Transaction,
};
pub use watch::Watcher;

use super::access::Access;
use etcd_client::{Client, Error, LeaseGrantOptions};
use failure::Failure;
use server::{Connection, Server};
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;

/// The default timeout of a call. After it, the next call goes to another server.
pub const CALL_MAX: Duration = Duration::from_secs(2);

/// The largest reply, in bytes. The caller must page larger reads.
const ANSWER_MAX: usize = 256 << 20;

/// A cluster of etcd servers, with the runtime that its connections need.
pub struct Etcd {
    runtime: Runtime,
    servers: Vec<Server>,
    current: AtomicUsize,
    timeout: Duration,
    access: Access,
}

impl fmt::Debug for Etcd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<&str> = self.servers.iter().map(|server| &*server.address).collect();
        write!(f, "etcd at {}", addresses.join(", "))
    }
}

impl Etcd {
    /// Prepares connections to servers, each `HOST:PORT` or `http://HOST:PORT`; the first call dials. Begins with
    /// the server of number `first`, modulo their count. Fails only for malformed addresses.
    pub fn connect(addresses: &[String], first: usize) -> Result<Arc<Etcd>, String> {
        Etcd::connect_with(addresses, first, CALL_MAX)
    }

    /// The same with another timeout than [`CALL_MAX`].
    pub fn connect_with(addresses: &[String], first: usize, timeout: Duration) -> Result<Arc<Etcd>, String> {
        Etcd::prepare(addresses, first, timeout, Access::default())
    }

    /// Like [`Etcd::connect`], with TLS or a login. Their files are read for each new connection, and a token that
    /// has expired is replaced.
    pub fn connect_as(addresses: &[String], first: usize, access: &Access) -> Result<Arc<Etcd>, String> {
        if access.token.is_some() {
            return Err("etcd takes no `token`: write `user=NAME&password=file:PATH`".to_owned());
        }
        Etcd::prepare(addresses, first, CALL_MAX, access.clone())
    }

    fn prepare(addresses: &[String], first: usize, timeout: Duration, access: Access) -> Result<Arc<Etcd>, String> {
        if addresses.is_empty() {
            return Err("no address of an etcd server: write HOST:PORT".to_owned());
        }
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|error| format!("cannot start the etcd client's thread: {error}"))?;
        let prepare = |address: &String| {
            let wrong = |why: &str| format!("`{address}` is not an etcd address: {why}; write HOST:PORT");
            if address.starts_with("https://") {
                return Err(wrong("https:// is not accepted, use the option `tls=true`"));
            }
            // Without a user this only parses the address.
            runtime.block_on(Client::connect([address], None)).map_err(|error| wrong(&error.to_string()))?;
            Ok(Server::new(address.clone()))
        };
        // On a thread of its own: the caller's may belong to another runtime, where blocking is not allowed.
        let prepare_all = || addresses.iter().map(prepare).collect::<Result<Vec<_>, String>>();
        let servers = std::thread::scope(|scope| scope.spawn(prepare_all).join());
        let servers = servers.map_err(|_| "the preparation of connections to etcd panicked".to_owned())??;
        let current = AtomicUsize::new(first % servers.len());
        Ok(Arc::new(Etcd { runtime, servers, current, timeout, access }))
    }

    /// Compares and changes, all or nothing.
    pub fn transact(&self, wanted: &Transaction) -> Result<Transacted, EtcdError> {
        let done = self.call(|client| async move { kv(&client).txn(convert::transaction(wanted)).await })?;
        Ok(convert::transacted(&done))
    }

    /// Tries a transaction that may be done more than once on each server in turn, and stays with the first that does it.
    ///
    /// # Errors
    /// For an operator: what is wrong with each server, and the remedy.
    pub fn probe(&self, wanted: &Transaction) -> Result<Transacted, String> {
        let first = self.current.load(Ordering::Relaxed);
        let mut addresses_by_reason = BTreeMap::<String, Vec<&str>>::new();
        for number in (first..first + self.servers.len()).map(|number| number % self.servers.len()) {
            match self.attempt(number, |open| self.wait(kv(&open.client).txn(convert::transaction(wanted)))) {
                Ok(done) => {
                    self.current.store(number, Ordering::Relaxed);
                    return Ok(convert::transacted(&done));
                }
                Err(why) => addresses_by_reason.entry(why.reason()).or_default().push(&self.servers[number].address),
            }
        }
        let line = |(reason, addresses): (String, Vec<&str>)| format!("etcd at {}: {reason}", addresses.join(", "));
        Err(addresses_by_reason.into_iter().map(line).collect::<Vec<_>>().join("; "))
    }

    /// Reads.
    pub fn range(&self, read: &Read) -> Result<Range, EtcdError> {
        let mut found = self.call(|client| async move {
            kv(&client).get(read.keys.first.clone(), Some(convert::read_options(read))).await
        })?;
        Ok(convert::range(&mut found))
    }

    /// Begins a lease of that number, not 0, for at least so many seconds; returns how many it is.
    pub fn grant(&self, lease: u64, seconds: u64) -> Result<u64, EtcdError> {
        let (id, ttl) = (convert::signed(lease), convert::signed(seconds));
        let granted = self.call(|client| async move {
            client.lease_client().grant(ttl, Some(LeaseGrantOptions::new().with_id(id))).await
        })?;
        Ok(convert::unsigned(granted.ttl()))
    }

    /// Begins the lease's time anew; returns its seconds.
    pub fn renew(&self, lease: u64) -> Result<u64, EtcdError> {
        let id = convert::signed(lease);
        let answer = self.call(|client| async move {
            let mut leases = client.lease_client();
            let (mut keeper, mut answers) = leases.keep_alive(id).await?;
            // The first answer was taken for its proof that the lease is there; the second one says for how long.
            keeper.keep_alive().await?;
            answers.message().await
        })?;
        // A stream that ends says nothing about the lease.
        let answer = answer.ok_or_else(|| EtcdError::Unavailable("the server ended the renewal".to_owned()))?;
        Some(convert::unsigned(answer.ttl())).filter(|&seconds| seconds > 0).ok_or(EtcdError::NoLease)
    }

    /// Ends the lease and deletes its keys; returns the store's revision after it.
    pub fn revoke(&self, lease: u64) -> Result<u64, EtcdError> {
        let id = convert::signed(lease);
        let revoked = self.call(|client| async move { client.lease_client().revoke(id).await })?;
        Ok(convert::revision(revoked.header()))
    }

    /// Forgets what keys were before this revision. Newer servers allow only `root`: others get [`EtcdError::Invalid`].
    pub fn compact(&self, revision: u64) -> Result<(), EtcdError> {
        let revision = convert::signed(revision);
        let compacted = self.call(|client| async move { kv(&client).compact(revision, None).await });
        compacted.map(drop).map_err(|failure| failure.of_administration("compact"))
    }

    /// Which of the servers leads, as a number from 0, if one of them says so.
    pub fn leader(&self) -> Option<usize> {
        let leads = |&number: &usize| {
            let status = self.attempt(number, |open| self.wait(open.client.maintenance_client().status()));
            status.is_ok_and(|status| status.header().is_some_and(|header| header.member_id() == status.leader()))
        };
        (0..self.servers.len()).find(leads)
    }

    /// Makes one call to the current server.
    fn call<T, F>(&self, ask: impl Fn(Client) -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Error>>,
    {
        self.attempt(self.current.load(Ordering::Relaxed), |open| self.wait(ask(open.client.clone())))
    }

    /// Makes one call to a server, and a second after a new login if the token was rejected.
    fn attempt<T>(&self, number: usize, ask: impl Fn(&Arc<Connection>) -> Result<T, Failure>) -> Result<T, Failure> {
        let server = &self.servers[number];
        let once = || {
            let connection = server.connection(|| self.with_timeout(server.dial(&self.access, self.timeout))?);
            let connection = connection.inspect_err(|failure| self.react(number, None, failure))?;
            ask(&connection).inspect_err(|failure| self.react(number, Some(&connection), failure))
        };
        match once() {
            Err(Failure::Token) => once(),
            answer => answer,
        }
    }

    /// Closes the connection, leaves the server, or both, as the failure demands.
    fn react(&self, number: usize, connection: Option<&Arc<Connection>>, failure: &Failure) {
        if let (Some(connection), Failure::Token | Failure::Connection(_)) = (connection, failure) {
            connection.close();
        }
        if let Failure::Server(_) | Failure::Connection(_) = failure {
            self.leave(number);
        }
    }

    fn wait<T>(&self, answer: impl Future<Output = Result<T, Error>>) -> Result<T, Failure> {
        self.with_timeout(answer)?.map_err(|error| Failure::of(&error))
    }

    fn with_timeout<T>(&self, answer: impl Future<Output = T>) -> Result<T, Failure> {
        let answer = self.runtime.block_on(async { tokio::time::timeout(self.timeout, answer).await });
        let remedy = "check that it can be reached, and that it and a majority of the members are running";
        answer.map_err(|_| Failure::Connection(format!("no reply within {:?} ({remedy})", self.timeout)))
    }

    /// Goes on to the next server, unless another thread did so already.
    fn leave(&self, number: usize) {
        let next = (number + 1) % self.servers.len();
        // The exchange fails only if another thread has already switched.
        let _ = self.current.compare_exchange(number, next, Ordering::Relaxed, Ordering::Relaxed);
    }
}

fn kv(client: &Client) -> etcd_client::KvClient {
    client.kv_client().max_decoding_message_size(ANSWER_MAX)
}
