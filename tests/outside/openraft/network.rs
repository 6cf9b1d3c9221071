//! JSON lines over TCP.

use crate::store::Types;
use openraft::error::{Infallible, InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::error::{PayloadTooLarge, RemoteError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse};
use openraft::{BasicNode, RaftNetwork, RaftNetworkFactory};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::error::Error;
use std::io::{self, ErrorKind};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

pub const PORT: u16 = 2380;

type Sent<T, E = Infallible> = Result<T, RPCError<u64, BasicNode, RaftError<u64, E>>>;

#[derive(Serialize, Deserialize)]
pub enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Install(InstallSnapshotRequest<Types>),
    Client(Command),
}

/// The answer is a log index, or the leader's id if the member knows it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Command {
    Write(u64),
    Read,
    /// Takes a snapshot, and purges the log that it covers.
    Compact,
    Elect,
    /// Makes all others voters. This member stays a learner, or is removed until the leader adds it again.
    Demote {
        member: u64,
        stays: bool,
    },
}

pub struct Link {
    host: String,
    idle: Option<BufReader<TcpStream>>,
}

impl Link {
    pub fn to(host: &str) -> Link {
        Link { host: host.to_owned(), idle: None }
    }

    /// A call that fails or is cancelled takes its connection with it.
    pub async fn call<T: DeserializeOwned>(&mut self, request: Request) -> io::Result<T> {
        let mut stream = match self.idle.take() {
            Some(stream) => stream,
            None => BufReader::new(TcpStream::connect((self.host.as_str(), PORT)).await?),
        };
        stream.write_all((serde_json::to_string(&request)? + "\n").as_bytes()).await?;
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let answer = serde_json::from_str::<T>(&line)?;
        self.idle = Some(stream);
        Ok(answer)
    }
}

pub struct Peer {
    id: u64,
    link: Link,
    entries_max: u64,
}

impl Peer {
    #[expect(clippy::result_large_err, reason = "openraft's traits demand this error")]
    async fn rpc<T: DeserializeOwned, E: Error + DeserializeOwned>(&mut self, request: Request) -> Sent<T, E> {
        let error = match self.link.call::<Result<T, RaftError<u64, E>>>(request).await {
            Ok(answer) => return answer.map_err(|error| RPCError::RemoteError(RemoteError::new(self.id, error))),
            Err(error) => error,
        };
        // openraft backs off only from a peer that is unreachable.
        Err(match error.kind() {
            ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::UnexpectedEof => {
                RPCError::Network(NetworkError::new(&error))
            }
            _ => RPCError::Unreachable(Unreachable::new(&error)),
        })
    }
}

impl RaftNetwork<Types> for Peer {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Sent<AppendEntriesResponse<u64>> {
        if request.entries.len() as u64 > self.entries_max {
            return Err(RPCError::PayloadTooLarge(PayloadTooLarge::new_entries_hint(self.entries_max)));
        }
        self.rpc(Request::Append(request)).await
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Sent<VoteResponse<u64>> {
        self.rpc(Request::Vote(request)).await
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Sent<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        self.rpc(Request::Install(request)).await
    }
}

pub struct Links {
    /// The most entries that one message can carry.
    pub entries_max: u64,
}

impl RaftNetworkFactory<Types> for Links {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, node: &BasicNode) -> Peer {
        Peer { id, link: Link::to(&node.addr), entries_max: self.entries_max }
    }
}
