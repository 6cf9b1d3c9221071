//! Leases. Their ids are the store's numbers, and their times are whole seconds, rounded down.

use super::calls::Responses;
use super::proto::{
    Acknowledged, GrantRequest, Id, LeaseResponse, LeasesResponse, TimeToLiveRequest, TimeToLiveResponse,
};
use super::{Gateway, Result, denied, detached, mismatch};
use crate::consensus::real::{Error, Keys, Written};
use consensus::member::admin::{Answer, Ask};
use consensus::rcs::Limits;
use consensus::rcs::bulk::{Reply, Request};
use consensus::rcs::message::{Done, Operation};
use futures_util::TryStreamExt;
use std::sync::Arc;
use tonic::{Status, Streaming};

/// The shortest time to live in seconds, as in etcd with its default timeouts.
const TTL_MIN: i64 = 2;
/// Renewals of one stream in flight. A client may renew all its leases on one stream, and each renewal is a write.
const RENEWALS_MAX: usize = 32;

impl Gateway {
    pub(super) async fn grant(&self, request: GrantRequest) -> Result<LeaseResponse> {
        if request.id != 0 {
            return Err(Status::unimplemented("the routing service chooses the ids of leases: ask for id 0"));
        }
        let ttl_ms = (request.ttl.max(TTL_MIN) as u64).saturating_mul(1_000);
        if ttl_ms > Limits::default().ttl_most_ms {
            return Err(Status::out_of_range("etcdserver: too large lease TTL"));
        }
        let Written { revision, done } = match self.write(Operation::Grant { ttl_ms }).await {
            Err(Error::Invalid(full)) => return Err(Status::resource_exhausted(full)),
            written => written?,
        };
        let Done::Granted { lease, ttl_ms } = done else { return Err(mismatch()) };
        Ok(LeaseResponse { header: self.header(revision), id: lease, ttl: ttl_ms / 1_000 })
    }

    pub(super) async fn revoke(&self, request: Id) -> Result<Acknowledged> {
        if self.is_guarded && self.has_member() {
            let Reply::Leased(keys) = self.query(Request::Leased(request.id)).await? else { return Err(mismatch()) };
            for key in keys {
                if let Some(objection) = self.owners.objection(&self.rcs, &Keys::One(key)).await? {
                    return Err(denied(&objection));
                }
            }
        }
        Ok(self.acknowledge(self.write(Operation::Revoke { lease: request.id }).await?.revision))
    }

    pub(super) async fn keep_alive(
        self: Arc<Self>,
        requests: Streaming<Id>,
        responses: Responses<LeaseResponse>,
    ) -> Result<()> {
        let mut renewals = requests.map_ok(|lease| self.renew(lease.id)).try_buffered(RENEWALS_MAX);
        while let Some(response) = renewals.try_next().await? {
            responses.send(response).await?;
        }
        Ok(())
    }

    /// Runs as a task, so that a client that stops reading does not keep places among the writes.
    fn renew(self: &Arc<Self>, id: u64) -> impl Future<Output = Result<LeaseResponse>> + use<> {
        let gateway = Arc::clone(self);
        detached(async move {
            let (revision, ttl) = match gateway.write(Operation::Renew { lease: id }).await {
                Ok(Written { revision, done: Done::Renewed { ttl_ms } }) => (revision, ttl_ms / 1_000),
                Ok(_) => return Err(mismatch()),
                Err(Error::LeaseEnded) => (gateway.revision().await?, 0),
                Err(error) => return Err(error.into()),
            };
            Ok(LeaseResponse { header: gateway.header(revision), id, ttl })
        })
    }

    pub(super) async fn time_to_live(&self, request: TimeToLiveRequest) -> Result<TimeToLiveResponse> {
        let (revision, Answer::Lease(lease)) = self.ask_leader(Ask::Lease(request.id)).await? else {
            return Err(mismatch());
        };
        let header = self.header(revision);
        let id = request.id;
        let Some(lease) = lease else { return Ok(TimeToLiveResponse { header, id, ttl: -1, ..Default::default() }) };
        let keys = match lease.keys {
            _ if !request.keys => Vec::new(),
            Some(keys) => keys,
            None => match self.query(Request::Leased(id)).await? {
                Reply::Leased(keys) => keys,
                _ => return Err(mismatch()),
            },
        };
        Ok(TimeToLiveResponse {
            header,
            id,
            ttl: lease.left_ms as i64 / 1_000,
            granted_ttl: lease.ttl_ms / 1_000,
            keys: keys.iter().map(|key| key.to_vec()).collect(),
        })
    }

    pub(super) async fn leases(&self) -> Result<LeasesResponse> {
        let (revision, Answer::Leases(leases)) = self.ask_leader(Ask::Leases).await? else { return Err(mismatch()) };
        Ok(LeasesResponse { header: self.header(revision), leases: leases.into_iter().map(|id| Id { id }).collect() })
    }
}
