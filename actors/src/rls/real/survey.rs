//! Runs a [`Survey`] on a real cluster.

use super::{Cluster, Error};
use client::Client;
use consensus::rcs::message::{Answer, Ask, Range, Read};
use contract::Duration;
use contract::calls::Retry;
use rls::admin::{Lists, Shortfall, Step, Survey};
use std::collections::BTreeMap;

/// Finds the records of all logs that have fewer than `wanted` copies (see [`Survey::wanted`]). Changes nothing.
///
/// # Errors
/// If the cluster has no bookies, or its routing service does not return the lists of ledgers within `deadline`.
pub async fn copies(cluster: &Cluster, wanted: usize, deadline: Duration) -> Result<Vec<Shortfall>, Error> {
    let role = |name| cluster.role(name).map_err(|error| Error::Invalid(error.to_string()));
    let service = Client::new(&role("rcs")?);
    let bookies = role("bookie")?;
    let mut lists = Lists::default();
    let mut next = Some(Lists::first_page());
    while let Some(read) = next {
        next = lists.add(&read_page(&service, read, deadline).await?).map_err(Error::Invalid)?;
    }
    let clients: BTreeMap<_, _> =
        bookies.nodes().iter().map(|node| (&node.name, Client::new(&bookies.alone(node)))).collect();
    let mut survey = Survey::new(&lists, wanted);
    loop {
        match survey.step() {
            Step::Ask { slot, request } => match clients.get(&format!("bookie-{slot}")) {
                Some(bookie) => survey.hear(bookie.ask(request, Survey::RETRY).await.ok().as_ref()),
                None => survey.hear(None),
            },
            Step::Pause => tokio::time::sleep(Survey::PAUSE).await,
            Step::Done(shortfalls) => return Ok(shortfalls),
        }
    }
}

async fn read_page(service: &Client, read: Read, deadline: Duration) -> Result<Range, Error> {
    let mut asking = service.open(Ask::Read(read), Retry { deadline: Some(deadline), ..Survey::RETRY }).await?;
    loop {
        match asking.next().await? {
            Answer::Retry { leader } => asking.elsewhere(leader.map(|slot| format!("rcs-{slot}")).as_deref()),
            Answer::Range(range) => return Ok(range),
            other => return Err(Error::Unavailable(format!("the routing service replied {other:?}"))),
        }
    }
}
