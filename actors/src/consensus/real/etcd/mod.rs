//! etcd's gRPC protocol (API v3) in front of the routing service.
//!
//! A [`Server`] is a [`Client`] of the service and stores nothing, so the members run the code that the simulator tests.
//! A request that cannot be answered as etcd would answer it ends with an error. The book's chapter *Use etcd's clients*
//! lists the differences.

mod calls;
mod election;
mod feed;
mod leases;
mod members;
mod memory;
mod proto;
mod range;
mod server;
mod txn;
mod watches;

pub use server::{Config, Limits, Server};

use super::error::FUTURE;
use super::owners::Owners;
use super::{Client, ClusterError, Error, InvalidKind, Keys, Range, Transacted, Transaction, Written};
use consensus::rcs::bulk::{Reply, Request};
use consensus::rcs::message::{Answer, Ask, Operation, Read};
use contract::Duration;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use tokio::sync::{Semaphore, SemaphorePermit};
use tonic::Status;

/// How long a request to the service is tried, as in etcd.
const DEADLINE: Duration = Duration::from_secs(7);
/// Writes in flight. Each needs a session, and five servers together stay below the 1,024 that the store keeps.
const WRITES_MAX: usize = 192;
/// Reads in flight. Five servers together stay below the 256 that a member lets wait.
const READS_MAX: usize = 48;

type Result<T, E = Status> = std::result::Result<T, E>;

/// The state that all calls to one server share.
struct Gateway {
    config: Config,
    rcs: Client,
    /// A client for each member alone, by slot.
    members: Vec<client::Client>,
    /// The slot of the member on this node.
    slot: u32,
    /// That member's term when it was last asked.
    term: AtomicU64,
    /// How often in a row it named no leader.
    leaderless: AtomicU32,
    feed: feed::Feed,
    memory: memory::Memory,
    owners: Owners,
    /// Whether there are keys that clients must not change.
    is_guarded: bool,
    writes: Semaphore,
    reads: Semaphore,
}

impl Gateway {
    fn new(config: Config, is_guarded: bool) -> Result<Gateway, ClusterError> {
        let rcs = Client::unguarded(&config.cluster)?.with_deadline(DEADLINE);
        let cluster = rcs.asks.cluster();
        let slot = cluster.nodes().iter().position(|node| node.name == config.node);
        let Some(slot) = slot else {
            return Err(ClusterError(format!("{} is not a member of the routing service", config.node)));
        };
        let mut owners = Owners::of(&config.cluster);
        owners.is_complete = true;
        Ok(Gateway {
            slot: slot as u32,
            members: cluster.nodes().iter().map(|node| client::Client::new(&cluster.alone(node))).collect(),
            term: AtomicU64::new(0),
            leaderless: AtomicU32::new(0),
            feed: feed::Feed::new(rcs.clone()),
            writes: Semaphore::new(WRITES_MAX),
            reads: Semaphore::new(READS_MAX),
            memory: memory::Memory::new(config.limits.response_bytes),
            is_guarded: is_guarded && owners.may_exist(),
            owners,
            config,
            rcs,
        })
    }

    fn header(&self, revision: u64) -> Option<proto::Header> {
        let cluster_id = self.config.cluster.number();
        let raft_term = self.term.load(Ordering::Relaxed);
        Some(proto::Header { cluster_id, member_id: members::id(self.slot), revision, raft_term })
    }

    fn acknowledge(&self, revision: u64) -> proto::Acknowledged {
        proto::Acknowledged { header: self.header(revision) }
    }

    /// Reads one page of keys at `revision`; 0 for the newest.
    async fn page(&self, keys: Keys, revision: u64, linearizable: bool) -> Result<Range, Error> {
        self.read(Read { keys, revision, limit: 0, linearizable, traced: 0 }).await
    }

    async fn read(&self, read: Read) -> Result<Range, Error> {
        let _permit = admit(&self.reads).await?;
        match self.rcs.request(Ask::Read(read), Duration::ZERO, Some(DEADLINE)).await? {
            (Answer::Range(range), _) => Ok(range),
            (answer, _) => Err(Error::of(answer)),
        }
    }

    /// A read that only [our own members](Gateway::has_member) serve.
    async fn query(&self, request: Request) -> Result<Reply, Error> {
        let _permit = admit(&self.reads).await?;
        match Box::pin(self.rcs.bulk(&request, Duration::ZERO, Some(DEADLINE))).await?.0 {
            Reply::Plain(refused @ Answer::Refused(_)) => Err(Error::of(refused)),
            reply => Ok(reply),
        }
    }

    /// The store's current revision.
    async fn revision(&self) -> Result<u64> {
        Ok(self.page(no_keys(), 0, true).await?.revision)
    }

    async fn write(&self, operation: Operation) -> Result<Written, Error> {
        let _permit = admit(&self.writes).await?;
        self.rcs.write(operation, DEADLINE).await
    }

    /// Sends a wide transaction only if an ordinary one is refused, because members of 0.1.0 cannot apply it.
    async fn transact(&self, transaction: Transaction) -> Result<Transacted> {
        if self.is_guarded
            && let Some(objection) = Box::pin(self.owners.objection_to(&self.rcs, &transaction)).await?
        {
            return Err(denied(&objection));
        }
        let _permit = admit(&self.writes).await?;
        match self.rcs.transact(transaction.clone()).await {
            Err(Error::Invalid(why))
                if InvalidKind::of(&why) != InvalidKind::NoSpace && Box::pin(self.finds_member()).await =>
            {
                check_wide(transaction.clone())?;
            }
            done => return Ok(done?),
        }
        Ok(self.rcs.transact_wide(&transaction).await?)
    }
}

fn denied(objection: &str) -> Status {
    Status::permission_denied(format!("{objection}: use other keys, or set `etcd_guard = false` under [settings.rcs]"))
}

fn check_wide(transaction: Transaction) -> Result<(), Error> {
    let checked = consensus::rcs::Limits::default().wide().check(&Operation::Transact(transaction));
    checked.map_err(|refusal| Error::of(Answer::Refused(refusal)))
}

async fn admit(limit: &Semaphore) -> Result<SemaphorePermit<'_>, Error> {
    let permit = tokio::time::timeout(DEADLINE, limit.acquire()).await.ok().and_then(Result::ok);
    permit.ok_or_else(|| Error::Unavailable("too many requests are waiting".to_owned()))
}

/// Finishes `work` even if the caller stops waiting for it.
async fn detached<T: Send + 'static>(work: impl Future<Output = Result<T>> + Send + 'static) -> Result<T> {
    tokio::spawn(work).await.map_err(|error| Status::internal(error.to_string()))?
}

/// For reads that only ask about a revision: the empty key never exists.
fn no_keys() -> Keys {
    Keys::One(Vec::new().into())
}

fn mismatch() -> Status {
    Status::internal("a member's reply does not match the request")
}

/// Clients recognise etcd's errors by their exact texts.
impl From<Error> for Status {
    fn from(error: Error) -> Status {
        match error {
            Error::Unavailable(_) | Error::Unknown(_) => Status::unavailable("etcdserver: request timed out"),
            Error::Compacted(_) => Status::out_of_range("etcdserver: mvcc: required revision has been compacted"),
            Error::LeaseEnded => Status::not_found("etcdserver: requested lease not found"),
            Error::Invalid(why) if why == FUTURE => {
                Status::out_of_range("etcdserver: mvcc: required revision is a future revision")
            }
            Error::Invalid(why) => match InvalidKind::of(&why) {
                InvalidKind::NoSpace => Status::resource_exhausted("etcdserver: mvcc: database space exceeded"),
                InvalidKind::DuplicateKey => Status::invalid_argument("etcdserver: duplicate key given in txn request"),
                _ => Status::invalid_argument(why),
            },
        }
    }
}
