//! The manager's decisions, without I/O: each host's duty, and the next record to write.
//!
//! A migration goes through the states of [`consensus::rcs::schema::migration`], whose `TRANSITIONS` say when.
//!
//! Before the route changes, a migration fails if one of the territories is down. After that it only goes on.

use super::planted;
use crate::message::{Duty, Move, Report, Stage};
use crate::naming::name;
pub use crate::naming::number;
use crate::planted::{Defect, Planted};
use component::date;
use consensus::rcs::message::{self, Row, Transaction};
use consensus::rcs::schema;
use consensus::rcs::schema::migration::{self, State, Step};
use consensus::rcs::schema::{Found, Invalid, Migration, Policy, Post, Route, keys, policy, post, route};
use contract::{Duration, Time, Wall};
use dss::records::Listing;
use std::collections::BTreeMap;

/// A record, and the transaction that writes it.
pub type Write = (Record, Transaction);

/// A record as the manager wants it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// A territory's host.
    Post(u32, Post),
    /// A subgraph's route.
    Route(u32, Route),
    /// A subgraph's migration.
    Migration(u32, Migration),
    /// The change of a route by a migration.
    Flip(u32, Migration, Route),
    /// A policy.
    Policy(Policy),
}

/// The manager's knowledge of one host.
#[derive(Clone, Debug, Default)]
pub struct Known {
    /// Its last report.
    pub report: Report,
    /// When the report came: the monotonic time, and the date in milliseconds. `None` before the first report.
    pub heard: Option<(Time, i64)>,
    /// Since when the host has replied without a timeout or a restart.
    pub steady: Time,
    /// When it was last up, or began to serve another territory.
    pub well: Time,
    /// When the host had last been heard as it lost a territory.
    pub failed: Time,
}

impl Known {
    pub(super) fn was_heard_within(&self, limit: Duration, now: Time) -> bool {
        self.heard.is_some_and(|(heard, _)| now.since(heard) < limit)
    }

    /// Whether the host reports this territory as its own, up or not.
    fn has(&self, territory: u32) -> bool {
        self.report.serves.is_some_and(|(serves, _)| serves == territory)
    }
}

/// The manager's copy of the records in the routing service, with the hosts' reports and the operators' open requests.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// Hosts by index.
    pub hosts: Vec<Known>,
    /// Posts by territory.
    pub posts: BTreeMap<u32, Found<Post>>,
    /// Routes by subgraph.
    pub routes: BTreeMap<u32, Found<Route>>,
    /// Migrations by subgraph.
    pub migrations: BTreeMap<u32, Found<Migration>>,
    /// Policies by their numbers.
    pub policies: BTreeMap<u64, Found<Policy>>,
    /// Policies that operators want to be in force, by their ids.
    pub ordained: BTreeMap<u64, String>,
    /// The territory that an operator has requested, by subgraph.
    pub wanted: BTreeMap<u32, u32>,
}

/// The moment, and the manager's settings.
#[derive(Clone, Debug)]
pub struct Now {
    /// The time.
    pub time: Time,
    /// The date.
    pub wall: Wall,
    /// The numbers of territories and of subgraphs.
    pub size: (u32, u32),
    /// A host that is silent for longer is lost.
    pub lost_after: Duration,
    /// A host that serves a territory and is not up after this is as good as lost: it may not reach the stores.
    pub rise_within: Duration,
    /// A host gets a territory only when it has answered for so long.
    pub steady_after: Duration,
    /// The planted defects.
    pub planted: Planted,
}

/// A date in milliseconds since 1970.
pub fn millis(wall: Wall) -> i64 {
    wall.0 / 1_000_000
}

/// All records that a manager has written, for [`View::learn`].
pub fn listing() -> Listing {
    Listing::new(keys::posts()).and(keys::routes()).and(keys::migrations()).and(keys::policies())
}

impl View {
    /// Adds records of the routing service to the view, and skips unreadable ones.
    pub fn learn(&mut self, rows: &[Row]) {
        for row in rows {
            let name = String::from_utf8_lossy(&row.key);
            let Some(number) = name.rsplit('/').next().and_then(number) else { continue };
            match name.split_once('/') {
                Some(("policies", _)) => {
                    if let Ok(found) = Found::<Policy>::read(row) {
                        self.policies.insert(found.record.epoch, found);
                    }
                }
                Some(("posts", _)) => insert_readable(&mut self.posts, number, row),
                Some(("routes", _)) => insert_readable(&mut self.routes, number, row),
                Some(("migrations", _)) => insert_readable(&mut self.migrations, number, row),
                _ => {}
            }
        }
    }

    /// The number of subgraphs. The last one gets its route first, so the number is known as soon as any route exists. It
    /// never changes, because it decides which subgraph has a vertex.
    pub fn subgraphs(&self) -> Option<u32> {
        self.routes.last_key_value().map(|(last, _)| last + 1)
    }

    /// How many territories it takes to include all that have a subgraph or take part in a migration.
    pub(crate) fn territories_in_use(&self) -> u32 {
        let routed = self.routes.values().filter_map(|route| number(&route.record.primary_territory_id));
        let open = self.migrations.values().filter(|found| found.record.state != State::Committed);
        let moving = open.filter_map(|found| ends(&found.record)).map(|(from, to)| from.max(to));
        routed.chain(moving).max().map_or(0, |last| last.saturating_add(1))
    }

    /// The host of a subgraph, by its index.
    pub fn host_of(&self, subgraph: u32) -> Option<u32> {
        let route = self.routes.get(&subgraph)?;
        Some(self.posts.get(&number(&route.record.primary_territory_id)?)?.record.host)
    }

    /// A territory's host, unless it has restarted or fallen silent.
    fn host(&self, territory: u32, now: &Now) -> Option<&Known> {
        let post = &self.posts.get(&territory)?.record;
        let known = self.hosts.get(post.host as usize)?;
        let is_alive = known.report.incarnation == post.incarnation && known.was_heard_within(now.lost_after, now.time);
        is_alive.then_some(known)
    }

    /// Whether a territory's host is lost, or has not been up for too long.
    fn needs_host(&self, territory: u32, now: &Now) -> bool {
        let Some(known) = self.host(territory, now) else { return true };
        known.has(territory) && now.time.since(known.well) > now.rise_within
    }

    /// Whether a host can take a territory: it has none, and has replied steadily of late.
    fn is_free(&self, host: usize, now: &Now) -> bool {
        let known = &self.hosts[host];
        let is_own = |post: &Post| post.host as usize == host && post.incarnation == known.report.incarnation;
        known.report.serves.is_none()
            && !self.posts.values().any(|post| is_own(&post.record))
            && known.was_heard_within(now.lost_after / 2, now.time)
            && now.time.since(known.steady) >= now.steady_after
    }

    /// Whether a territory's host serves it in the current epoch.
    fn is_up(&self, territory: u32, now: &Now) -> bool {
        let Some(known) = self.host(territory, now) else { return false };
        known.report.is_up && known.report.serves == Some((territory, self.posts[&territory].record.epoch))
    }

    /// The stage of a migration, as a territory's host reports it.
    fn stage(&self, territory: u32, subgraph: u32, epoch: u64, now: &Now) -> Option<Stage> {
        let known = self.host(territory, now).filter(|known| known.has(territory))?;
        let progress = known.report.moves.iter().find(|it| it.subgraph == subgraph && it.epoch == epoch)?;
        Some(progress.stage)
    }

    /// The duty of a host; `None` if it has no territory.
    pub fn duty(&self, host: u32, now: &Now) -> Option<Duty> {
        let mut own = self.posts.iter().filter(|(_, post)| post.record.host == host);
        let (&territory, Found { record: post, .. }) =
            own.find(|(territory, _)| self.host(**territory, now).is_some())?;
        let outage = crate::event::Outage { epoch: post.epoch, lost_ms: post.lost_ms, back_ms: millis(now.wall) };
        let founds = self.routes.iter().filter(|(_, route)| {
            route.record.version == 1 && number(&route.record.primary_territory_id) == Some(territory)
        });
        Some(Duty {
            subgraphs: self.subgraphs().unwrap_or(0),
            territory,
            epoch: post.epoch,
            incarnation: post.incarnation,
            // An outage's length is known only once the new host is up. The first host ends none.
            outage: (self.is_up(territory, now) && post.epoch > 1).then_some(outage),
            founds: founds.map(|(subgraph, _)| *subgraph).collect(),
            moves: self.moves(now).into_iter().filter(|it| it.from == territory || it.to == territory).collect(),
            policies: self.newest_policies(),
        })
    }

    /// The newest policy that some territory has, and all later ones that are not quarantined. Hosts get them all, so that
    /// an unreadable one delays no other.
    fn newest_policies(&self) -> Vec<(u64, String)> {
        let known = self.hosts.iter().map(|known| known.report.policy).max().unwrap_or(0);
        let good = self.policies.range(known..).filter(|(_, found)| !found.record.quarantined);
        good.map(|(epoch, found)| (*epoch, found.record.rules.clone())).collect()
    }

    /// The id and epoch of each policy that is settled: all territories have it or a newer one, or it is quarantined.
    pub fn followed(&self, now: &Now) -> Vec<(u64, u64)> {
        let follows = |territory: &u32| self.host(*territory, now).map_or(0, |known| known.report.policy);
        let least = self.posts.keys().map(follows).min().unwrap_or(0);
        let is_over = |found: &&Found<Policy>| found.record.quarantined || found.record.epoch <= least;
        self.policies.values().filter(is_over).map(|found| (found.record.id, found.record.epoch)).collect()
    }

    /// Quarantines a policy that a host cannot read, or else stores a new one.
    fn ordain(&self, now: &Now) -> Result<Option<Write>, Invalid> {
        let refused = self.hosts.iter().flat_map(|known| &known.report.refused);
        let mut refused = refused.filter_map(|epoch| self.policies.get(epoch));
        let transaction = if let Some(found) = refused.find(|found| !found.record.quarantined) {
            policy::quarantine(found, &date::iso(now.wall))?
        } else if let Some((id, rules)) = self.ordained.first_key_value() {
            let last = self.policies.last_key_value().map_or(0, |(epoch, _)| *epoch);
            policy::ordain(last + 1, (*id, rules), &date::iso(now.wall))?
        } else {
            return Ok(None);
        };
        Ok(Some((Record::Policy(written(&transaction, 0)?), transaction)))
    }

    /// The migrations that are under way.
    fn moves(&self, now: &Now) -> Vec<Move> {
        let moves = self.migrations.iter().filter_map(|(&subgraph, found)| {
            let Migration { migration_epoch, state, snapshot_lsn, last_acknowledged_lsn_by_dest, .. } = &found.record;
            let (from, to) = ends(&found.record)?;
            let flipped = match state {
                State::Pending | State::SnapshotStreaming => false,
                State::RouteFlipped | State::CatchupStreaming | State::SyncComplete => true,
                State::Failed | State::Committed => return None,
            };
            let acknowledged = last_acknowledged_lsn_by_dest.or(*snapshot_lsn).unwrap_or(0);
            let host = self.host(from, now).map(|_| self.posts[&from].record.host);
            Some(Move { subgraph, epoch: *migration_epoch, from, host, to, flipped, acknowledged })
        });
        moves.collect()
    }

    /// The next record to write, if any.
    ///
    /// # Errors
    /// If a name cannot be part of a key, which would be a mistake here.
    pub fn next(&self, now: &Now) -> Result<Option<Write>, Invalid> {
        let (territories, subgraphs) = now.size;
        // Hosts come first, because everything else waits for them.
        for territory in 0..territories {
            if let Some(write) = self.appoint(territory, now)? {
                return Ok(Some(write));
            }
        }
        // The last one comes first: see [`View::subgraphs`].
        let mut subgraphs = (0..self.subgraphs().unwrap_or(subgraphs)).rev();
        if let Some(subgraph) = subgraphs.find(|subgraph| !self.routes.contains_key(subgraph)) {
            let first = name(subgraph % territories);
            let date = date::iso(now.wall);
            let record = Route { primary_territory_id: first.clone(), version: 1, last_updated_ts: date.clone() };
            let mut transaction = route::register(&subgraph.to_string(), &first, &date)?;
            if self.routes.is_empty() {
                transaction.then.push(crate::directory::founding());
            }
            return Ok(Some((Record::Route(subgraph, record), transaction)));
        }
        if let Some(write) = self.ordain(now)? {
            return Ok(Some(write));
        }
        for (&subgraph, found) in &self.migrations {
            if let Some(write) = self.migrate(subgraph, found, now)? {
                return Ok(Some(write));
            }
        }
        for (&subgraph, &to) in &self.wanted {
            let Some(route) = self.routes.get(&subgraph) else { continue };
            let from = &route.record.primary_territory_id;
            let to = name(to);
            let date = date::iso(now.wall);
            let key = subgraph.to_string();
            let transaction = match self.migrations.get(&subgraph) {
                _ if *from == to => continue,
                None => migration::begin(&key, from, &to, &date)?,
                Some(found) if found.record.state == State::Committed => migration::again(found, from, &to, &date)?,
                Some(_) => continue,
            };
            return Ok(Some((Record::Migration(subgraph, written(&transaction, 0)?), transaction)));
        }
        Ok(None)
    }

    /// Gives a territory that needs a host to a free one. The former host need not agree, because the new one fences the
    /// log.
    fn appoint(&self, territory: u32, now: &Now) -> Result<Option<Write>, Invalid> {
        if !self.needs_host(territory, now) {
            return Ok(None);
        }
        let free = self.hosts.iter().enumerate().filter(|(host, _)| self.is_free(*host, now));
        // A host that has just lost a territory may fail again, so it comes last.
        let Some((host, known)) = free.min_by_key(|(_, known)| known.failed) else { return Ok(None) };
        let before = self.posts.get(&territory);
        let last = before.and_then(|post| self.hosts.get(post.record.host as usize)?.heard);
        let record = Post {
            territory_id: name(territory),
            host: host as u32,
            incarnation: known.report.incarnation,
            epoch: before.map_or(1, |post| post.record.epoch + 1),
            // Outages are measured by the monotonic clock, so this date only fills the record.
            lost_ms: last.map_or(millis(now.wall), |(_, date)| date),
            last_updated_ts: date::iso(now.wall),
        };
        let transaction = post::appoint(before, &record)?;
        Ok(Some((Record::Post(territory, record), transaction)))
    }

    /// The next step of a migration.
    fn migrate(&self, subgraph: u32, found: &Found<Migration>, now: &Now) -> Result<Option<Write>, Invalid> {
        let Some((from, to)) = ends(&found.record) else { return Ok(None) };
        let date = || date::iso(now.wall);
        let epoch = found.record.migration_epoch;
        let [source, destination] = [from, to].map(|territory| self.stage(territory, subgraph, epoch, now));
        let are_up = self.is_up(from, now) && self.is_up(to, now);
        let step = match (found.record.state, source, destination) {
            (State::Failed, ..) if are_up => Step::Retry,
            // The source still owns the subgraph, so starting over loses nothing.
            (State::Pending | State::SnapshotStreaming, ..) if !are_up => Step::Fail,
            (State::Pending | State::SnapshotStreaming, _, Some(Stage::Lost)) => Step::Fail,
            // The source may have dropped its copy by now, and the destination has all of it.
            (State::Pending, Some(Stage::Copied(snapshot_lsn)), _)
            | (State::Pending, _, Some(Stage::Follows(snapshot_lsn))) => Step::Stream { snapshot_lsn },
            // The destination's log has the whole copy, and the rest is in the source's log. No crash of a host can stop
            // the migration now, so the route may flip.
            (State::SnapshotStreaming, _, Some(Stage::Follows(_))) => {
                let Some(route) = self.routes.get(&subgraph) else { return Ok(None) };
                if now.planted.has(Defect::RestartsFromOldCopy)
                    && number(&route.record.primary_territory_id) == Some(to)
                {
                    return planted::force(subgraph, found, State::RouteFlipped).map(Some);
                }
                let transaction = migration::flip(found, route, &date())?;
                let record = Record::Flip(subgraph, written(&transaction, 0)?, written(&transaction, 1)?);
                return Ok(Some((record, transaction)));
            }
            (State::RouteFlipped | State::CatchupStreaming, ..)
                if now.planted.has(Defect::RestartsFromOldCopy) && !are_up =>
            {
                return planted::force(subgraph, found, State::Failed).map(Some);
            }
            (State::RouteFlipped, Some(Stage::Left), _) => Step::CatchUp,
            (State::CatchupStreaming, _, Some(Stage::Joined)) => Step::Synced,
            (State::SyncComplete, ..) => Step::Commit,
            // Recording the destination's progress lets the source trim its log.
            (State::RouteFlipped | State::CatchupStreaming, _, Some(Stage::Follows(lsn)))
                if found.record.last_acknowledged_lsn_by_dest.is_none_or(|before| before < lsn) =>
            {
                let transaction = migration::acknowledge(found, lsn, &date())?;
                return Ok(Some((Record::Migration(subgraph, written(&transaction, 0)?), transaction)));
            }
            _ => return Ok(None),
        };
        let transaction = migration::advance(found, step, &date())?;
        Ok(Some((Record::Migration(subgraph, written(&transaction, 0)?), transaction)))
    }

    /// Notes that a record was written in that revision.
    pub fn wrote(&mut self, record: Record, modified: u64) {
        match record {
            Record::Post(territory, record) => {
                if let Some(former) = self.posts.insert(territory, Found { record, modified })
                    && let Some(known) = self.hosts.get_mut(former.record.host as usize)
                    && let Some((heard, _)) = known.heard
                {
                    known.failed = heard;
                }
            }
            Record::Policy(record) => {
                self.ordained.remove(&record.id);
                self.policies.insert(record.epoch, Found { record, modified });
            }
            Record::Route(subgraph, record) => _ = self.routes.insert(subgraph, Found { record, modified }),
            Record::Migration(subgraph, record) => _ = self.migrations.insert(subgraph, Found { record, modified }),
            Record::Flip(subgraph, migration, route) => {
                self.migrations.insert(subgraph, Found { record: migration, modified });
                self.routes.insert(subgraph, Found { record: route, modified });
            }
        }
    }

    /// Removes and returns the requested subgraphs whose migration is finished.
    pub fn settle(&mut self) -> Vec<u32> {
        let mut settled = Vec::new();
        for (subgraph, to) in &self.wanted {
            let is_routed =
                self.routes.get(subgraph).is_some_and(|route| route.record.primary_territory_id == name(*to));
            let is_moving = self.migrations.get(subgraph).is_some_and(|found| found.record.state != State::Committed);
            if is_routed && !is_moving {
                settled.push(*subgraph);
            }
        }
        self.wanted.retain(|subgraph, _| !settled.contains(subgraph));
        settled
    }
}

fn insert_readable<T: schema::Record>(records: &mut BTreeMap<u32, Found<T>>, number: u32, row: &Row) {
    if let Ok(found) = Found::read(row) {
        records.insert(number, found);
    }
}

/// The source and destination of a migration.
fn ends(migration: &Migration) -> Option<(u32, u32)> {
    Some((number(&migration.source_territory_id)?, number(&migration.destination_territory_id)?))
}

/// The record that a transaction writes in this step.
fn written<T: schema::Record>(transaction: &Transaction, step: usize) -> Result<T, Invalid> {
    let Some(message::Step::Put { key, value, .. }) = transaction.then.get(step).cloned() else {
        return Err(Invalid("the transaction writes no record".to_owned()));
    };
    let row = Row { key, value, created: 0, modified: 0, version: 0, lease: 0 };
    Ok(Found::read(&row)?.record)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_destination_of_a_migration_is_in_use_until_that_is_committed() {
        for (state, in_use) in [(State::Pending, 4), (State::Committed, 0)] {
            let record = Migration {
                subgraph_id: name(0),
                migration_epoch: 1,
                source_territory_id: name(1),
                destination_territory_id: name(3),
                state,
                snapshot_lsn: None,
                last_acknowledged_lsn_by_dest: None,
                last_updated_ts: String::new(),
            };
            let view = View { migrations: [(0, Found { record, modified: 1 })].into(), ..View::default() };
            assert_eq!(view.territories_in_use(), in_use);
        }
    }
}
