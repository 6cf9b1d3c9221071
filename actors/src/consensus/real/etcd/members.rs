//! Requests to particular members: the one on this node, and the leader.

use super::proto::{Acknowledged, AlarmRequest, Member, MembersRequest, MembersResponse, StatusResponse};
use super::{DEADLINE, Gateway, Result, mismatch, no_keys};
use crate::consensus::real::Error;
use consensus::member::admin;
use consensus::rcs::message::{Answer, Ask, Read};
use contract::Duration;
use contract::calls::Retry;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::time::{Instant, sleep};
use tonic::Status;

/// Clients choose features by it. Kubernetes relies on watch progress from this release on.
const VERSION: &str = "3.4.31";
const NO_LEADER: &str = "etcdserver: no leader";
/// How often the member on this node is asked for its term and its leader.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// After so many looks without a leader, this is more than an ordinary election.
const LEADERLESS_MAX: u32 = 15;
/// How one member is asked.
const BRIEFLY: Retry = Retry { first: LOOK_EVERY, longest: LOOK_EVERY, deadline: Some(Duration::from_secs(1)) };

/// The id of a member; 0 would mean none.
pub(super) fn id(slot: u32) -> u64 {
    u64::from(slot) + 1
}

impl Gateway {
    pub(super) async fn status(&self) -> Result<StatusResponse> {
        let status = self.own_status().await?;
        Ok(StatusResponse {
            header: self.header(self.revision_of(self.slot, false).await?),
            version: VERSION.to_owned(),
            leader: status.leader.map_or(0, |leader| id(leader.slot)),
            raft_index: status.commit,
            raft_term: status.term,
            raft_applied_index: status.commit,
            errors: status.leader.is_none().then(|| NO_LEADER.to_owned()).into_iter().collect(),
            is_learner: status.configuration.learners.contains(&status.me),
        })
    }

    pub(super) async fn member_list(&self, request: MembersRequest) -> Result<MembersResponse> {
        let revision = self.revision_of(self.slot, request.linearizable).await?;
        let configuration = self.own_status().await?.configuration;
        let scheme = if self.config.tls.is_some() { "https" } else { "http" };
        let members = configuration.all().filter_map(|member| {
            let node = self.rcs.asks.cluster().nodes().get(member.slot as usize)?;
            Some(Member {
                id: id(member.slot),
                name: node.name.clone(),
                peer_urls: vec![format!("tcp://{}", self.rcs.asks.cluster().address_of(node))],
                client_urls: self
                    .config
                    .addresses
                    .get(&node.name)
                    .iter()
                    .map(|at| format!("{scheme}://{at}"))
                    .collect(),
                is_learner: configuration.learners.contains(&member),
            })
        });
        Ok(MembersResponse { header: self.header(revision), members: members.collect() })
    }

    /// Health checks list the alarms. The list is always empty.
    pub(super) async fn alarms(&self, request: AlarmRequest) -> Result<Acknowledged> {
        if request.action != 0 {
            return Err(Status::unimplemented("the routing service has no alarms"));
        }
        Ok(self.acknowledge(self.revision().await?))
    }

    /// Keeps the term for headers up to date, and notices when there is no leader.
    pub(super) async fn follow_member(self: Arc<Self>) {
        loop {
            match self.own_status().await {
                Ok(admin::Status { leader: Some(_), .. }) => self.leaderless.store(0, Ordering::Relaxed),
                _ => _ = self.leaderless.fetch_add(1, Ordering::Relaxed),
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Whether this node is known to run a member. If it runs a gateway to an engine, only ordinary requests are served.
    pub(super) fn has_member(&self) -> bool {
        self.term.load(Ordering::Relaxed) > 0
    }

    /// Like [`Gateway::has_member`], also in the first moments after a start.
    pub(super) async fn finds_member(&self) -> bool {
        self.has_member() || self.own_status().await.is_ok()
    }

    pub(super) fn has_leader(&self) -> Result<()> {
        if self.leaderless.load(Ordering::Relaxed) < LEADERLESS_MAX {
            Ok(())
        } else {
            Err(Status::unavailable(NO_LEADER))
        }
    }

    /// Ends only with an error.
    pub(super) async fn while_there_is_a_leader(&self) -> Result<()> {
        loop {
            sleep(Duration::from_secs(1)).await;
            self.has_leader()?;
        }
    }

    /// Asks the leader once it has applied everything that is committed by now. Also returns its revision.
    pub(super) async fn ask_leader(&self, ask: admin::Ask) -> Result<(u64, admin::Answer)> {
        let began = Instant::now();
        while began.elapsed() < DEADLINE {
            if let Ok(admin::Status { leader: Some(leader), .. }) = self.own_status().await
                && let Ok(revision) = self.revision_of(leader.slot, true).await
                && let Ok(answer) = self.member(leader.slot)?.ask(ask, BRIEFLY).await
                && !matches!(answer, admin::Answer::NotLeader { .. })
            {
                return Ok((revision, answer));
            }
            sleep(LOOK_EVERY).await;
        }
        Err(Status::unavailable(NO_LEADER))
    }

    async fn own_status(&self) -> Result<admin::Status> {
        let answer = self.member(self.slot)?.ask(admin::Ask::Status, BRIEFLY).await.map_err(Error::from)?;
        let admin::Answer::Status(status) = answer else { return Err(Status::unavailable(NO_LEADER)) };
        self.term.fetch_max(status.term, Ordering::Relaxed);
        Ok(status)
    }

    async fn revision_of(&self, slot: u32, linearizable: bool) -> Result<u64> {
        let read = Read { keys: no_keys(), revision: 0, limit: 0, linearizable, traced: 0 };
        match self.member(slot)?.ask(Ask::Read(read), BRIEFLY).await.map_err(Error::from)? {
            Answer::Range(range) => Ok(range.revision),
            _ => Err(Status::unavailable(NO_LEADER)),
        }
    }

    fn member(&self, slot: u32) -> Result<&client::Client> {
        self.members.get(slot as usize).ok_or_else(mismatch)
    }
}
