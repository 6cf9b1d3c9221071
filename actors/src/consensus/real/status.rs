//! The status of each member: who leads, in which term, and how far it has come.

use super::{Client, ROLE};
use client::{AskError, Node};
use consensus::member::{SpaceLacking, admin};
use consensus::raft::MemberId;
use consensus::rcs::message::{Answer, Ask, Keys, Read};
use contract::Duration;
use contract::calls::Retry;

/// How long one member is asked.
const DEADLINE: Duration = Duration::from_secs(1);
const RESEND: Duration = Duration::from_millis(500);
const RETRY: Retry = Retry { first: RESEND, longest: RESEND, deadline: Some(DEADLINE) };

/// One node of the service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name and address in the cluster file.
    pub node: Node,
    /// The member's state, or why it reported none.
    pub state: Result<State, String>,
}

/// A member's view of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// Its term.
    pub term: u64,
    /// The node that leads in this term, if there is one.
    pub leader: Option<String>,
    /// The last revision of the store that it has applied.
    pub revision: u64,
    /// The last entry of the log that it knows to be committed.
    pub commit: u64,
    /// The members that vote.
    pub voters: Vec<String>,
    /// The members that only copy the log.
    pub learners: Vec<String>,
}

/// Why a member reported no state. The text follows the member's name.
#[derive(Debug, thiserror::Error)]
enum NoState {
    #[error("{}", .0.of_one_node())]
    Silent(#[from] AskError),
    #[error("it has just started and does not know its cluster yet")]
    Starting,
    #[error("it has not caught up with a leader")]
    Behind,
    #[error("its disk is full: add at least {} MiB of free space first", .lacking_bytes.div_ceil(1 << 20))]
    Full { lacking_bytes: u64 },
    #[error("it cannot read its store: {0:?}")]
    Unreadable(Answer),
}

impl Client {
    /// Asks every node for its view, all at once; takes about a second if one is down.
    pub async fn status(&self) -> Vec<Member> {
        let members = self.asks.each(state).await;
        members.into_iter().map(|(node, state)| Member { node, state: state.map_err(|why| why.to_string()) }).collect()
    }

    /// Checks that the service keeps its data and a majority if `node`, which may be down, loses its disk now.
    ///
    /// # Errors
    /// With the reason, unless the other members are a majority, and all of them vote, have caught up and have disk space.
    pub async fn may_lose(&self, node: &str) -> Result<(), String> {
        let members = self.asks.each(confirmed_status).await;
        let mut count = members.len();
        let mut others = Vec::new();
        for (other, status) in members.into_iter().filter(|(other, _)| other.name != node) {
            others.push(status.map_err(|why| format!("{}: {why}", other.name))?);
        }
        // The cluster file may list fewer nodes than there are members.
        for status in &others {
            count = count.max(status.configuration.voters.len());
        }
        if others.len() <= count / 2 {
            return Err(format!(
                "without {node}, {} of {count} members are left, which is not a majority",
                others.len()
            ));
        }
        let votes = |member: MemberId| others.iter().all(|status| status.configuration.voters.contains(&member));
        match others.iter().find(|status| !votes(status.me)) {
            Some(status) => Err(format!("{ROLE}-{} does not vote yet", status.me.slot)),
            None => Ok(()),
        }
    }
}

async fn status(member: &client::Client) -> Result<admin::Status, NoState> {
    match member.ask(admin::Ask::Status, RETRY).await? {
        admin::Answer::Status(status) => Ok(status),
        _ => Err(NoState::Starting),
    }
}

async fn revision(member: &client::Client, linearizable: bool) -> Result<u64, NoState> {
    // Any key will do: the reply says which revision was read.
    let keys = Keys::One(b"status".as_slice().into());
    let read = Read { keys, revision: 0, limit: 1, linearizable, traced: 0 };
    match member.ask(Ask::Read(read), RETRY).await? {
        Answer::Range(range) => Ok(range.revision),
        Answer::Retry { .. } => Err(NoState::Behind),
        other => Err(NoState::Unreadable(other)),
    }
}

/// The status of a member that has disk space, and has applied all that is committed, as a linearizable read proves.
async fn confirmed_status(member: client::Client) -> Result<admin::Status, NoState> {
    revision(&member, true).await?;
    // A member that does not reply has stopped or restarted, and fails the request for its status.
    if let Ok(lacking_bytes @ 1..) = member.ask(SpaceLacking::default(), RETRY).await {
        return Err(NoState::Full { lacking_bytes });
    }
    status(&member).await
}

async fn state(member: client::Client) -> Result<State, NoState> {
    let admin::Status { me, term, leader, mut configuration, commit } = status(&member).await?;
    let revision = revision(&member, false).await?;
    // The node's lost disk has the same name.
    configuration.voters.retain(|voter| voter.slot != me.slot || *voter == me);
    let name = |slot: u32| format!("{ROLE}-{slot}");
    Ok(State {
        term,
        leader: leader.map(|leader| name(leader.slot)),
        revision,
        commit,
        voters: configuration.voters.iter().map(|voter| name(voter.slot)).collect(),
        learners: configuration.learners.iter().map(|learner| name(learner.slot)).collect(),
    })
}
