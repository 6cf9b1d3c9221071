//! A member of an openraft cluster, and a client that looks for the leader.

use super::store::{Machine, Store, Types};
use openraft::error::{Infallible, InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse};
use openraft::{BasicNode, Config, Raft, RaftNetwork, RaftNetworkFactory, SnapshotPolicy};
use rand::seq::SliceRandom;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

const PORT: u16 = 2380;

type Sent<T, E = Infallible> = Result<T, RPCError<u64, BasicNode, RaftError<u64, E>>>;

#[derive(Serialize, Deserialize)]
enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Write(u64),
}

pub async fn member(host: String, hosts: Vec<String>) -> Result<(), Box<dyn Error>> {
    tracing::info!(fact = "raft.started", voters = hosts.len());
    let id = hosts.iter().position(|other| *other == host).ok_or("this host is no member")? as u64;
    let config = Config {
        heartbeat_interval: 200,
        election_timeout_min: 600,
        election_timeout_max: 1_200,
        snapshot_policy: SnapshotPolicy::Never,
        ..Config::default()
    };
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let raft = Raft::new(id, Arc::new(config), Links, Store::open()?, Machine).await?;
    // Every member does this, since the cluster must also form without any one of them.
    if !raft.is_initialized().await? {
        raft.initialize((0..).zip(hosts.iter().map(BasicNode::new)).collect::<BTreeMap<u64, _>>()).await?;
    }
    loop {
        tokio::spawn(answer(raft.clone(), listener.accept().await?.0));
    }
}

async fn answer(raft: Raft<Types>, stream: TcpStream) -> io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    while let Some(line) = lines.next_line().await? {
        let answer = match serde_json::from_str(&line)? {
            Request::Append(request) => serde_json::to_string(&raft.append_entries(request).await.ok()),
            Request::Vote(request) => serde_json::to_string(&raft.vote(request).await.ok()),
            Request::Write(value) => {
                serde_json::to_string(&raft.client_write(value).await.ok().map(|done| done.log_id.index))
            }
        };
        lines.get_mut().write_all((answer? + "\n").as_bytes()).await?;
    }
    Ok(())
}

pub async fn write(hosts: Vec<String>, values: Range<u64>) {
    // The highest id wins a tied election.
    let mut link = Link::to(hosts.last().expect("there are members"));
    for value in values {
        let index: u64 = loop {
            if let Ok(Ok(index)) = timeout(Duration::from_secs(1), link.call(Request::Write(value))).await {
                break index;
            }
            link = Link::to(hosts.choose(&mut rand::thread_rng()).expect("there are members"));
            sleep(Duration::from_millis(100)).await;
        };
        tracing::info!(fact = "raft.written", index, value);
    }
}

struct Link {
    host: String,
    idle: Option<BufReader<TcpStream>>,
}

impl Link {
    fn to(host: &str) -> Link {
        Link { host: host.to_owned(), idle: None }
    }

    /// A call that fails or is cancelled takes its connection with it.
    async fn call<T: DeserializeOwned>(&mut self, request: Request) -> io::Result<T> {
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

    async fn rpc<T: DeserializeOwned>(&mut self, request: Request) -> Sent<T> {
        let answer = self.call(request).await;
        if answer.is_err() {
            // openraft retries at once.
            sleep(Duration::from_millis(150)).await;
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
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Sent<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        unreachable!("there are no snapshots")
    }
}

struct Links;

impl RaftNetworkFactory<Types> for Links {
    type Network = Link;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Link {
        Link::to(&node.addr)
    }
}
