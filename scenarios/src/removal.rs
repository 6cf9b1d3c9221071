//! Whether a node of a shipped role can be taken away now: the rules behind `cluster check` and `cluster restart`.
//!
//! The services are asked over the network, so the answer is the same on every machine. If they do not reply, it is no.

use std::collections::BTreeSet;
use std::error::Error;
use std::time::Duration;
use stormproof::node::Cluster;
use stormproof::node::cli::{Intent, Lift, Removal, RemovalCheck};
use stormproof_systems::edge::real::{CordonControl, Cordoned};
use stormproof_systems::territory::real::Phase;
use stormproof_systems::{consensus, dss, edge, rls, territory};
use tokio::runtime::Runtime;

/// The timeout of one request.
const DEADLINE: Duration = Duration::from_secs(5);
/// Until the answer is yes, a cordon outlasts its check by this time, so that an interrupted check leaves none.
const CORDON_LEASE: Duration = Duration::from_secs(5);

/// The reason for a yes, or for a no.
type Answer = Result<String, String>;

pub(crate) fn check_for(intent: Intent) -> RemovalCheck {
    match intent {
        Intent::Waiting => |cluster, node, removal| check(cluster, node, removal, Intent::Waiting),
        Intent::Named => |cluster, node, removal| check(cluster, node, removal, Intent::Named),
        _ => |cluster, node, removal| check(cluster, node, removal, Intent::Look),
    }
}

fn check(cluster: &Cluster, node: usize, removal: Removal, intent: Intent) -> Answer {
    let (role, node) = (cluster.plan.nodes[node].role, &*cluster.nodes[node].name);
    let rule: fn(&Survey<'_>) -> Answer = match (role, removal) {
        _ if cluster.has_engine(role) || (role == "bookie" && cluster.has_engine("rls")) => {
            return Ok(format!("its engine has the data{}", outage(cluster, role)));
        }
        _ if cluster.is_stateless(node) => return Ok(format!("it has no data{}", outage(cluster, role))),
        ("rcs", Removal::Replace) => lost_member,
        (_, Removal::Replace) => return Ok("the operator gives up its data".to_owned()),
        ("territory", _) => host,
        ("rcs", Removal::Stop | Removal::Wipe) => member,
        ("bookie", Removal::Stop | Removal::Wipe) => bookie,
        (_, Removal::Restart | Removal::Stop) => return Ok(format!("it keeps its disk{}", outage(cluster, role))),
        ("dss_store", _) => store,
        ("edge", _) if intent == Intent::Look => edge,
        // The clients of a single edge have no other to turn to, so the cordon of a mere question is easy to end.
        ("edge", _) if intent == Intent::Named && count(cluster, "edge") == 1 => cordon_only_edge,
        ("edge", _) => cordon_edge,
        _ => return Err("its data has no other copy: stop it, and move its folder to the new disk".to_owned()),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(unknown)?;
    let _entered = runtime.enter();
    rule(&Survey {
        cluster,
        node,
        peers: consensus::real::Cluster::read(&cluster.path).map_err(unknown)?,
        runtime: &runtime,
    })
}

/// See [`stormproof::node::cli::Uncordon`].
pub(crate) fn uncordon(cluster: &Cluster, node: usize, lift: Lift) -> Result<Option<Duration>, Box<dyn Error>> {
    if cluster.plan.nodes[node].role != edge::real::ROLE {
        return Ok(None);
    }
    let control = if lift == Lift::Any { CordonControl::Lift } else { CordonControl::Limit(Duration::ZERO) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let _entered = runtime.enter();
    let client = edge::real::Client::new(&consensus::real::Cluster::read(&cluster.path)?)?;
    Ok(runtime.block_on(client.control_cordon(&cluster.nodes[node].name, control))?)
}

fn count(cluster: &Cluster, role: &str) -> usize {
    cluster.plan.nodes.iter().filter(|node| node.role == role).count()
}

fn outage(cluster: &Cluster, role: &str) -> &'static str {
    if count(cluster, role) == 1 { ", but no other node does its work" } else { "" }
}

fn unknown(error: impl std::fmt::Display) -> String {
    format!("cannot tell: {error}")
}

fn member(survey: &Survey<'_>) -> Answer {
    let client = consensus::real::Client::new(&survey.peers).map_err(unknown)?;
    survey.runtime.block_on(client.may_lose(survey.node))?;
    Ok("the other members are up to date and form a majority".to_owned())
}

/// The other services keep their metadata in the routing service, so it must not begin anew beside them.
fn lost_member(survey: &Survey<'_>) -> Answer {
    let client = consensus::real::Client::new(&survey.peers).map_err(unknown)?;
    match survey.runtime.block_on(client.with_deadline(DEADLINE).get("status")) {
        Ok(_) => Ok("the other members are a majority, and will refill it".to_owned()),
        Err(error) => Err(format!("no majority can refill it: start the other members, or restore a backup ({error})")),
    }
}

/// Every record must keep all its copies but one. So a bookie that is down or empty may go, but no other beside it.
fn bookie(survey: &Survey<'_>) -> Answer {
    let Some(quorum) = survey.cluster.setting("rls", "write_quorum") else {
        return Err(unknown("the cluster file has no `rls` node"));
    };
    let wanted = count(survey.cluster, "bookie").min(quorum as usize);
    if wanted == 1 {
        return Err("the only bookie has the only copy".to_owned());
    }
    let shortfalls = survey.runtime.block_on(rls::real::copies(&survey.peers, wanted, DEADLINE)).map_err(unknown)?;
    let others = |holders: &[String]| holders.iter().filter(|holder| *holder != survey.node).count();
    match shortfalls.iter().find(|shortfall| others(&shortfall.holders) + 1 < shortfall.wanted.max(2)) {
        Some(shortfall) => Err(format!("{shortfall}: start or replace the bookies that are down, and wait")),
        None => Ok("every record keeps all but one of its copies without it".to_owned()),
    }
}

fn cordon_edge(survey: &Survey<'_>) -> Answer {
    let client = edge::real::Client::new(&survey.peers).map_err(unknown)?;
    let reply = survey.runtime.block_on(client.cordon(survey.node));
    if let Ok(Cordoned::Holds(_)) = reply {
        // If this request fails, the check still lifts the cordon when it ends, or warns of it.
        let _ = survey.runtime.block_on(client.control_cordon(survey.node, CordonControl::Limit(CORDON_LEASE)));
    }
    explain_cordon(survey.node, reply)
}

fn cordon_only_edge(survey: &Survey<'_>) -> Answer {
    let client = edge::real::Client::new(&survey.peers).map_err(unknown)?;
    let reply = survey.runtime.block_on(client.cordon_provisionally(survey.node));
    explain_cordon(survey.node, reply).map(|why| format!("{why}, or until `cluster up`"))
}

fn explain_cordon(node: &str, reply: Result<Cordoned, edge::real::CordonError>) -> Answer {
    match reply {
        Ok(Cordoned::Empty(Duration::MAX)) => {
            Ok(format!("it has delivered all records, and stores no new ones until `cluster up {node}`"))
        }
        Ok(Cordoned::Empty(lasts)) => {
            Ok(format!("it has delivered all records, and accepts no new ones for {} s", lasts.as_secs()))
        }
        Ok(Cordoned::Holds(records)) => {
            Err(format!("it has the only copy of {records} records: wait until it has delivered them"))
        }
        Ok(_) => {
            Err("it is empty, but its disk fails, so a restart would let it store records again: stop it now"
                .to_owned())
        }
        Err(why) => Err(unknown(format_args!("{why}; if it runs 0.1.0, upgrade it first"))),
    }
}

/// The overview cordons no edge, so it lets none go.
fn edge(survey: &Survey<'_>) -> Answer {
    let status = survey.runtime.block_on(edge::real::Client::new(&survey.peers).map_err(unknown)?.status(&[]));
    let holder = status.nodes.into_iter().find(|holder| holder.node.name == survey.node);
    let held = holder.ok_or_else(|| unknown("the cluster file has changed"))?.held.map_err(unknown)?;
    match held.iter().map(|(_, records)| records).sum::<u64>() {
        0 => Err(format!(
            "it has delivered all records, but may store new ones: run `cluster check {} --wait`",
            survey.node
        )),
        records => Err(format!("it has the only copy of {records} records: wait until it has delivered them")),
    }
}

/// A host retains the state of a territory that it has lost, so it may have any that no other host has loaded.
fn host(survey: &Survey<'_>) -> Answer {
    let (territories, store) = (survey.territories()?, survey.snapshots()?);
    let own = territories.iter().find(|it| it.loaded_by.iter().any(|host| host == survey.node));
    for Territory { name, .. } in territories.iter().filter(|it| it.loaded_by.is_empty()).chain(own) {
        match survey.runtime.block_on(store.read(name, None, |_, _| Ok(()))) {
            // A log is trimmed only behind a committed snapshot.
            Ok(_) | Err(dss::real::Error::Absent { .. }) => {}
            Err(error) => {
                return Err(format!("its memory may be the only copy of {name}, until a new snapshot: {error}"));
            }
        }
    }
    Ok(format!("{} can recover without it", own.map_or("every territory", |it| &it.name)))
}

/// Hosts' spare snapshots do not count, since a host skips them when its disk fails.
fn store(survey: &Survey<'_>) -> Answer {
    let stored = survey.runtime.block_on(survey.snapshots()?.list(None)).map_err(unknown)?;
    let sole: BTreeSet<String> = stored.into_iter().map(|snapshot| snapshot.territory_id).collect();
    if sole.is_empty() && count(survey.cluster, territory::real::ROLE) > 0 {
        return Err("a host may store a snapshot at any time: stop it, and move its folder to the new disk".to_owned());
    }
    if sole.is_empty() {
        return Ok("it has no snapshots".to_owned());
    }
    let names = Vec::from_iter(sole).join(", ");
    Err(format!("it has the only copy of {names}: stop it, and move its folder to the new disk"))
}

/// The node in question, and the means to ask about it.
struct Survey<'a> {
    cluster: &'a Cluster,
    node: &'a str,
    peers: consensus::real::Cluster,
    runtime: &'a Runtime,
}

struct Territory {
    /// As the snapshot store knows it.
    name: String,
    /// The hosts that say that they have its whole state.
    loaded_by: Vec<String>,
}

impl Survey<'_> {
    fn snapshots(&self) -> Result<dss::real::Client, String> {
        Ok(dss::real::Client::new(&self.peers).map_err(unknown)?.with_deadline(DEADLINE))
    }

    fn territories(&self) -> Result<Vec<Territory>, String> {
        let graph = territory::real::Graph::new(&self.peers).map_err(unknown)?.with_deadline(DEADLINE);
        let (view, hosts) = self.runtime.block_on(graph.status()).map_err(unknown)?;
        let territory = |number: &u32| {
            let has_it = |status: &territory::real::Status| {
                status.phase == Phase::Up && status.report.serves.is_some_and(|(served, _)| served == *number)
            };
            let holders = hosts.iter().filter(|(_, status)| status.as_ref().is_ok_and(has_it));
            let loaded_by = holders.map(|(node, _)| node.name.clone()).collect();
            Territory { name: format!("territory-{number}"), loaded_by }
        };
        Ok(view.posts.keys().map(territory).collect())
    }
}
