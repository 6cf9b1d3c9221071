//! JSON lines over TCP.

use crate::store::Types;
use openraft::error::{Infallible, InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse};
use openraft::{BasicNode, RaftNetwork, RaftNetworkFactory};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::error::Error;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

pub const PORT: u16 = 2380;

type Sent<T, E = Infallible> = Result<T, RPCError<u64, BasicNode, RaftError<u64, E>>>;

#[derive(Serialize, Deserialize)]
pub enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Install(InstallSnapshotRequest<Types>),
    Write(u64),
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
        let answer = serde_json::from_str::<Option<T>>(&line)?;
        self.idle = Some(stream);
        answer.ok_or_else(|| io::Error::other("refused"))
    }

    async fn rpc<T: DeserializeOwned, E: Error>(&mut self, request: Request) -> Sent<T, E> {
        let answer = self.call(request).await;
        if answer.is_err() {
            // openraft retries at once.
            tokio::time::sleep(Duration::from_millis(150)).await;
        }
        answer.map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Sent<AppendEntriesResponse<u64>> {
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

pub struct Links;

impl RaftNetworkFactory<Types> for Links {
    type Network = Link;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Link {
        Link::to(&node.addr)
    }
}
