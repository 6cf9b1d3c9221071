//! `stormproof atproto monitor`: a picture of the relay, the mesh and the audit.

use super::{RETRY, role, unreachable};
use atproto::message::{Findings, Found, Host, Hosts};
use client::cli::{Common, Failure, redraw};
use client::{AskError, Client, Cluster};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Instant;
use textio::output;

/// Servers in the table.
const ROWS: usize = 20;
/// Servers in one answer.
const PAGE: u32 = 1_000;

pub(super) async fn watch(common: &Common) -> Result<ExitCode, Failure> {
    let cluster = common.read_cluster()?;
    let mut before = None;
    redraw(common, async || {
        let state = State::ask(&cluster).await;
        state.require_reply()?;
        let drawn = (state.draw(before.as_ref()), state.json());
        before = Some(state);
        Ok(drawn)
    })
    .await
}

/// The cluster's replies to one poll.
struct State {
    at: Instant,
    relay: Option<Result<Vec<Host>, AskError>>,
    mesh: Option<Result<Vec<Host>, AskError>>,
    found: Option<Result<Found, AskError>>,
}

async fn hosts(client: Client) -> Result<Vec<Host>, AskError> {
    let mut hosts = Vec::<Host>::new();
    let mut from = String::new();
    loop {
        let page = client.ask(Hosts { from, count: PAGE }, RETRY).await?;
        let Some(last) = page.last() else { return Ok(hosts) };
        // The least address after this one.
        from = format!("{}\0", last.address);
        hosts.extend(page);
    }
}

impl State {
    async fn ask(cluster: &Cluster) -> State {
        let mut state = State { at: Instant::now(), relay: None, mesh: None, found: None };
        if let Some(relay) = role(cluster, "relay") {
            state.relay = Some(hosts(relay).await);
        }
        if let Some(mesh) = role(cluster, "mesh") {
            state.mesh = Some(hosts(mesh).await);
        }
        if let Some(audit) = role(cluster, "audit") {
            state.found = Some(audit.ask(Findings { after: u64::MAX }, RETRY).await);
        }
        state
    }

    /// An error if nobody has answered.
    fn require_reply(&self) -> Result<(), Failure> {
        match (&self.relay, &self.mesh, &self.found) {
            (Some(Ok(_)), ..) | (_, Some(Ok(_)), _) | (.., Some(Ok(_))) | (None, None, None) => Ok(()),
            (Some(Err(error)), ..) | (_, Some(Err(error)), _) | (.., Some(Err(error))) => {
                Err(unreachable(error.clone()))
            }
        }
    }

    fn json(&self) -> Value {
        let hosts = |hosts: &Option<Result<Vec<Host>, AskError>>| json!(hosts.as_ref().and_then(|it| it.as_ref().ok()));
        let found = self.found.as_ref().and_then(|it| it.as_ref().ok());
        let verdicts = found.map(|found| json!({ "open": found.open, "counts": found.counts }));
        json!({ "relay": hosts(&self.relay), "mesh": hosts(&self.mesh), "audit": verdicts })
    }

    fn draw(&self, before: Option<&State>) -> String {
        let mut text = String::new();
        for (name, now, earlier) in [
            ("relay", &self.relay, before.and_then(|it| it.relay.as_ref())),
            ("mesh", &self.mesh, before.and_then(|it| it.mesh.as_ref())),
        ] {
            let line = match now {
                None => "not in this cluster".to_owned(),
                Some(Err(error)) => error.to_string(),
                Some(Ok(hosts)) => {
                    let seconds = before.map_or(0.0, |before| (self.at - before.at).as_secs_f64());
                    summary(hosts, earlier.and_then(|it| it.as_ref().ok()), seconds)
                }
            };
            let _ = writeln!(text, "{name:<8}{line}");
        }
        let _ = match &self.found {
            None => writeln!(text, "audit   not in this cluster"),
            Some(Err(error)) => writeln!(text, "audit   {error}"),
            Some(Ok(found)) => writeln!(text, "audit   {}", verdicts(found)),
        };
        let hosts = [&self.relay, &self.mesh].into_iter().flatten().find_map(|it| it.as_ref().ok());
        text + &table(hosts.map_or(&[][..], |it| it), self.found.as_ref().and_then(|it| it.as_ref().ok()))
    }
}

fn summary(hosts: &[Host], earlier: Option<&Vec<Host>>, seconds: f64) -> String {
    let open = hosts.iter().filter(|host| host.is_connected).count();
    let refused: u64 = hosts.iter().map(|host| host.refused).sum();
    let accounts: u64 = hosts.iter().map(|host| host.accounts).sum();
    let rate = earlier.map(|earlier| {
        let earlier: BTreeMap<&str, u64> = earlier.iter().map(|host| (&*host.address, host.seq)).collect();
        // The first answer of a server says nothing about its rate.
        let new = |host: &Host| {
            earlier.get(&*host.address).filter(|seq| **seq > 0).map_or(0, |seq| host.seq.saturating_sub(*seq))
        };
        hosts.iter().map(new).sum::<u64>() as f64 / seconds
    });
    let rate = rate.map_or_default(|rate| format!("{rate:.0} events/s, "));
    format!("{rate}{open} of {} servers connected, {accounts} accounts, {refused} events refused", hosts.len())
}

fn verdicts(found: &Found) -> String {
    let mut all = BTreeMap::<&str, u64>::new();
    for (_, verdict, count) in &found.counts {
        *all.entry(verdict).or_default() += count;
    }
    let [sooner, later] = ["arrived sooner", "arrived later"].map(|verdict| all.remove(verdict).unwrap_or(0));
    let first = 100.0 * later as f64 / (sooner + later).max(1) as f64;
    let missing: Vec<String> = all.iter().map(|(verdict, count)| format!("{count} {verdict}")).collect();
    let missing = if missing.is_empty() { "nothing is missing".to_owned() } else { missing.join(", ") };
    format!(
        "{} commits compared, {} open; the mesh had {first:.0} % of them first; {missing}",
        sooner + later,
        found.open
    )
}

/// The servers of which most is missing, and then those with most events.
fn table(hosts: &[Host], found: Option<&Found>) -> String {
    let mut missing = BTreeMap::<&str, u64>::new();
    for (server, verdict, count) in found.map_or(&[][..], |found| &found.counts) {
        if !verdict.starts_with("arrived") {
            *missing.entry(server).or_default() += count;
        }
    }
    let missing = |host: &Host| missing.get(&*host.address).copied().unwrap_or(0);
    let mut rows: Vec<&Host> = hosts.iter().collect();
    rows.sort_by_key(|host| std::cmp::Reverse((missing(host), host.accounts, host.seq)));
    let mut text = "\nserver\tlast event\taccounts\trefused\tmissing\tstate\n".to_owned();
    for host in rows.iter().take(ROWS) {
        let state = match host {
            Host { is_slowed: true, .. } => "throttled",
            Host { is_connected: false, .. } => "offline",
            _ => "connected",
        };
        let Host { address, seq, accounts, refused, .. } = host;
        let _ = writeln!(text, "{address}\t{seq}\t{accounts}\t{refused}\t{}\t{state}", missing(host));
    }
    if rows.len() > ROWS {
        let _ = writeln!(text, "and {} more", rows.len() - ROWS);
    }
    output::table(&text)
}
