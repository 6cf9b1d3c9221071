//! How a numbered write goes into each service, and how it is found there again.

use archive::message::{Read, What};
use atproto::message::Change;
use client::{Client, Cluster};
use contract::calls::Retry;
use edge::message::Scan;
use edge::outbound::cost::{Account, Amount};
use edge::outbound::message::{Balances, Grant, Reserve};
use std::collections::BTreeSet;
use std::time::Duration;
use stormproof_systems::territory::real::{Edit, Graph, Weight};
use stormproof_systems::{consensus, edge, rls};

const RETRY: Retry =
    Retry { first: Duration::from_secs(1), longest: Duration::from_secs(1), deadline: Some(Duration::from_secs(10)) };
/// What each reservation costs.
const COST: Amount = Amount { bytes: 1, tokens: 2, money: 3 };
/// The log that no territory uses.
pub(super) const LOG: u32 = 2;
/// The most that the intake gives an edge.
const WEIGHT: u32 = 256;
/// Outages decay weights, but those of one procedure not below this.
const WEIGHT_MIN: u32 = WEIGHT / 8;
/// Edges begin at so many vertices, which covers all subgraphs.
pub(super) const SOURCES: u32 = 31;

pub(super) type Fallible<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    Keys,
    Log,
    Edge,
    Graph,
    Budget,
    /// Through a personal data server and the relay.
    Archive,
}

pub(super) const SERVICES: [Service; 6] =
    [Service::Keys, Service::Log, Service::Edge, Service::Graph, Service::Budget, Service::Archive];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Write {
    pub(super) service: Service,
    /// Unique, and the source of the content.
    pub(super) number: u32,
    /// The revision or LSN in the reply; 0 if there is none.
    pub(super) position: u64,
}

/// A record that the intake turns into an edge.
fn payload(number: u32) -> Vec<u8> {
    [&(number % SOURCES).to_le_bytes()[..], &number.to_le_bytes(), &[(WEIGHT - 1) as u8; 200]].concat()
}

fn identify(service: Service, bytes: &[u8], position: u64) -> Fallible<Write> {
    let number = u32::from_le_bytes(bytes.get(4..8).ok_or("a short record")?.try_into()?);
    let write = Write { service, number, position };
    if bytes == payload(number) { Ok(write) } else { Err(format!("{write:?} has changed").into()) }
}

pub(super) struct Writer {
    keys: consensus::real::Client,
    log: rls::real::Log,
    owner: Option<rls::real::Owner>,
    edge: edge::real::Client,
    graph: Graph,
    purse: Client,
    server: Client,
}

impl Writer {
    pub(super) fn new(cluster: &Cluster) -> Writer {
        Writer {
            keys: consensus::real::Client::new(cluster).unwrap(),
            log: rls::real::Log::new(cluster, LOG).unwrap(),
            owner: None,
            edge: edge::real::Client::new(cluster).unwrap(),
            graph: Graph::new(cluster).unwrap(),
            purse: Client::new(&cluster.role("purse").unwrap()),
            server: Client::new(&cluster.role("pds").unwrap()),
        }
    }

    pub(super) async fn write(&mut self, service: Service, number: u32) -> Fallible<Write> {
        let mut position = 0;
        match service {
            Service::Keys => position = self.keys.put(format!("runbook/{number}"), payload(number)).await?,
            Service::Log => {
                let owner = if let Some(owner) = self.owner.take() { owner } else { self.log.open().await? };
                position = owner.append(payload(number)).await?;
                self.owner = Some(owner);
            }
            Service::Edge => self.edge.put_as(number.into(), payload(number)).await?,
            Service::Budget => {
                let accounts = vec![Account { name: number.to_string(), limit: Amount::MAX }];
                let reserve = Reserve { transmission: number.into(), holder: 1, amount: COST, accounts };
                let Grant::Given(_) = self.purse.ask(reserve, RETRY).await? else { return Err("refused".into()) };
            }
            Service::Archive => {
                let post = (format!("app.bsky.feed.post/{number}"), Some(format!("<runbook {number}>")));
                let write = atproto::message::Write { account: number, change: Change::Records(vec![post]) };
                self.server.ask(write, RETRY).await?.then_some(()).ok_or("refused")?;
            }
            Service::Graph => {
                self.graph.change(&[Edit { from: number % SOURCES, to: number, weight: Weight::Add(WEIGHT) }]).await?;
            }
        }
        Ok(Write { service, number, position })
    }
}

pub(super) async fn read_all(cluster: &Cluster) -> Fallible<Vec<Write>> {
    let (Writer { keys, log, graph, purse, .. }, mut found) = (Writer::new(cluster), Vec::new());
    for row in keys.list(consensus::real::Keys::Prefix(b"runbook/".as_slice().into())).await?.rows {
        found.push(identify(Service::Keys, &row.value, row.modified)?);
    }
    let status = log.status().await?;
    let mut lsn = status.start;
    while lsn < status.next {
        let entries = log.read(lsn, 1_000).await?;
        lsn = entries.last().ok_or(format!("the log has no record {lsn}"))?.lsn + 1;
        for entry in entries {
            found.push(identify(Service::Log, &entry.payload, entry.lsn)?);
        }
    }
    let (primary, mut next) = (Client::new(&cluster.role("primary")?), Some(1));
    while let Some(from) = next {
        let page = primary.ask(Scan { from, limit: 1_000 }, RETRY).await?;
        for (_, record) in page.rows {
            found.push(identify(Service::Edge, &record.payload, 0)?);
        }
        next = page.next;
    }
    for edge in graph.all().await? {
        if edge.from != edge.to % SOURCES || !(WEIGHT_MIN..=WEIGHT).contains(&edge.weight) {
            return Err(format!("{edge:?} has changed").into());
        }
        found.push(Write { service: Service::Graph, number: edge.to, position: 0 });
    }
    for (account, _) in purse.ask(Balances, RETRY).await?.into_iter().filter(|(_, spent)| *spent == COST) {
        found.push(Write { service: Service::Budget, number: account.name.parse()?, position: 0 });
    }
    found.extend(read_archive(&Client::new(&cluster.role("archive")?)).await?);
    Ok(found)
}

async fn read_archive(archive: &Client) -> Fallible<BTreeSet<Write>> {
    // A set, because a server commits a repeated request again.
    let (mut found, mut after) = (BTreeSet::new(), 0);
    loop {
        let shown = archive.ask(Read::Stream { after, count: 50 }, RETRY).await?;
        let What::Messages(messages) = shown.what else { return Err("the archive sent no messages".into()) };
        for (_, message) in messages {
            for post in String::from_utf8_lossy(&message).split("<runbook ").skip(1) {
                let number = post.split('>').next().unwrap().parse()?;
                found.insert(Write { service: Service::Archive, number, position: 0 });
            }
        }
        after += 50;
        if after >= shown.as_of {
            return Ok(found);
        }
    }
}
