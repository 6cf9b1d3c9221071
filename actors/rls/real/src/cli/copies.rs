//! `stormproof log copies`: which records are under-replicated, and whether a bookie may be taken away.
//!
//! It asks the routing service and the bookies themselves. So it opens no log, and does not depend on whether a log's
//! process has noticed a loss yet.

use super::CopiesArgs;
use crate::{Cluster, Error};
use client::Client;
use client::cli::Failure;
use consensus::rcs::message::{Answer, Ask, Keys, Range, Read};
use contract::calls::Retry;
use contract::{Blob, Duration};
use rls::chain::{Chain, Member, Stretch};
use rls::message::{BookieReply, BookieRequest, LSN_MAX};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::ExitCode;
use tokio::time::{Instant, sleep};

/// The default of the setting `write_quorum`.
const WRITE_QUORUM: usize = 3;
/// The wait between two surveys, and for appends that are in flight.
const PAUSE: Duration = Duration::from_millis(250);
const RETRY: Retry = Retry { first: PAUSE, longest: PAUSE, deadline: Some(Duration::from_secs(1)) };

/// Consecutive records with too few copies.
struct Shortfall {
    log: u32,
    first: u64,
    /// `None` for the end of the log.
    last: Option<u64>,
    /// The bookies that have all of them.
    holders: Vec<String>,
}

pub(super) async fn run(args: &CopiesArgs) -> Result<ExitCode, Failure> {
    let (common, cluster) = (&args.common, args.common.read_cluster()?);
    let (service, bookies) = (Client::new(&cluster.role("rcs")?), cluster.role("bookie")?);
    let write_quorum = common.count_setting("rls", "write_quorum").map_or(WRITE_QUORUM, |count| count as usize);
    let wanted = write_quorum.min(bookies.nodes().len());
    let began = Instant::now();
    let shortfalls = loop {
        let lists = read_lists(&service, common.deadline()).await?;
        let shortfalls = Survey::new(&bookies).shortfalls(&lists, wanted).await;
        if shortfalls.is_empty() || !args.wait || began.elapsed() >= common.deadline() {
            break shortfalls;
        }
        sleep(PAUSE).await;
    };
    let may_remove = shortfalls.is_empty() && wanted > 1;
    let mut lines: Vec<String> = shortfalls.iter().map(|shortfall| shortfall.line(wanted)).collect();
    lines.push(if may_remove {
        format!("every record has {wanted} copies: one bookie may be replaced now")
    } else if shortfalls.is_empty() {
        "the only bookie has the only copy: do not replace it".to_owned()
    } else {
        "do not take a working bookie away: start or replace those that are down, then use --wait".to_owned()
    });
    let objects: Vec<Value> = shortfalls.iter().map(Shortfall::object).collect();
    let json = json!({ "wanted": wanted, "may_replace_bookie": may_remove, "under_replicated": objects });
    let _ = common.print(lines.join("\n").as_bytes(), &json);
    Ok(ExitCode::from(u8::from(!may_remove)))
}

impl Shortfall {
    fn line(&self, wanted: usize) -> String {
        let Shortfall { log, first, last, holders } = self;
        let last = last.map_or("the end".to_owned(), |last| last.to_string());
        let names = if holders.is_empty() { String::new() } else { format!(", on {}", holders.join(" ")) };
        format!("log {log}, LSN {first} to {last}: {} of {wanted} copies{names}", holders.len())
    }

    fn object(&self) -> Value {
        json!({ "log": self.log, "first": self.first, "last": self.last, "bookies": self.holders })
    }
}

/// The lists of ledgers of all logs that were ever opened.
async fn read_lists(service: &Client, deadline: Duration) -> Result<BTreeMap<u32, Chain>, Error> {
    let (mut lists, mut from) = (BTreeMap::new(), b"logs/".to_vec());
    loop {
        let page = read_page(service, from.into(), deadline).await?;
        for row in &page.rows {
            let key = String::from_utf8_lossy(&row.key);
            let Some(log) = key.strip_prefix("logs/").and_then(|log| log.parse().ok()) else { continue };
            let damaged = || Error::Invalid(format!("the routing service's key {key} holds no list of ledgers"));
            lists.insert(log, Chain::decode(&row.value).ok_or_else(damaged)?);
        }
        let Some(last) = page.rows.last().filter(|_| page.more) else { return Ok(lists) };
        from = [&last.key[..], &[0]].concat();
    }
}

async fn read_page(service: &Client, from: Blob, deadline: Duration) -> Result<Range, Error> {
    // '0' follows '/'.
    let keys = Keys::Between(from, b"logs0".to_vec().into());
    let read = Ask::Read(Read { keys, revision: 0, limit: 0, linearizable: true, traced: 0 });
    let mut asking = service.open(read, Retry { deadline: Some(deadline), ..RETRY }).await?;
    loop {
        match asking.next().await? {
            Answer::Retry { leader } => asking.elsewhere(leader.map(|slot| format!("rcs-{slot}")).as_deref()),
            Answer::Range(range) => return Ok(range),
            other => return Err(Error::Unavailable(format!("the routing service replied {other:?}"))),
        }
    }
}

/// One pass over all fragments.
struct Survey {
    /// By name. A silent bookie is removed, so that it costs only one timeout.
    bookies: BTreeMap<String, Client>,
}

impl Survey {
    fn new(bookies: &Cluster) -> Survey {
        let clients = bookies.nodes().iter().map(|node| (node.name.clone(), Client::new(&bookies.alone(node))));
        Survey { bookies: clients.collect() }
    }

    async fn shortfalls(&mut self, lists: &BTreeMap<u32, Chain>, wanted: usize) -> Vec<Shortfall> {
        let mut all: Vec<Shortfall> = Vec::new();
        for (part, ensemble) in lists.values().flat_map(Chain::stretches) {
            let holders = self.holders(part, ensemble).await;
            if holders.len() >= wanted {
                continue;
            }
            let (log, first) = (part.ledger.log, part.from);
            let last = (part.until < u64::MAX).then(|| part.until - 1);
            match all.last_mut().filter(|before| before.log == log && before.holders == holders) {
                Some(before) if before.last == first.checked_sub(1) => before.last = last,
                _ => all.push(Shortfall { log, first, last, holders }),
            }
        }
        all
    }

    /// The bookies that have the whole fragment. The last fragment is as long as its longest copy.
    async fn holders(&mut self, part: Stretch, ensemble: &[Member]) -> Vec<String> {
        let mut ends = self.ends(part, ensemble).await;
        let mut until = part.until;
        if until == u64::MAX {
            until = ends.values().copied().max().unwrap_or(part.from);
            if ends.values().any(|end| *end < until) {
                sleep(PAUSE).await;
                ends = self.ends(part, ensemble).await;
            }
        }
        ends.into_iter().filter(|(_, end)| *end >= until).map(|(name, _)| name).collect()
    }

    /// The first LSN that each member lacks, if it replies and still has its disk.
    async fn ends(&mut self, part: Stretch, ensemble: &[Member]) -> BTreeMap<String, u64> {
        let (mut ends, until) = (BTreeMap::new(), part.until.min(LSN_MAX));
        for &Member { slot, disk } in ensemble {
            let name = format!("bookie-{slot}");
            let Some(bookie) = self.bookies.get(&name) else { continue };
            match bookie.ask(BookieRequest::Check { ledger: part.ledger, disk, from: part.from, until }, RETRY).await {
                Ok(BookieReply::Lacks(lsn)) => _ = ends.insert(name, lsn.unwrap_or(until)),
                Ok(_) => {}
                Err(_) => _ = self.bookies.remove(&name),
            }
        }
        ends
    }
}
