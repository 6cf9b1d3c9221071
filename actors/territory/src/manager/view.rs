//! What the manager knows, and what it does next: plain data, so that every step can be tested.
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

/// A record that is written next, and how.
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

/// A host, as the manager hears it.
#[derive(Clone, Debug, Default)]
pub struct Known {
    /// Its last report.
    pub report: Report,
    /// When that came, by both clocks. `None` before the first.
    pub heard: Option<(Time, i64)>,
    /// Since when it has answered without a longer pause.
    pub steady: Time,
    /// When it was last up, or began to serve another territory.
    pub well: Time,
    /// When it last lost a territory because it did not get up.
    pub failed: Time,
}

/// What the manager knows.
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
    /// Where operators want subgraphs to be.
    pub wanted: BTreeMap<u32, u32>,
}

/// The moment, and the manager's settings.
#[derive(Clone, Debug)]
pub struct Now {
    /// The time.
    pub time: Time,
    /// The date.
    pub wall: Wall,
    /// Territories and subgraphs.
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
    /// Takes in records. Leaves out what cannot be read.
    pub fn learn(&mut self, rows: &[Row]) {
        for row in rows {
            let name = String::from_utf8_lossy(&row.key);
            let Some(number) = name.rsplit('/').next().and_then(number) else { continue };
            if name.starts_with("policies/") {
                let found: Result<Found<Policy>, Invalid> = Found::read(row);
                found.into_iter().for_each(|found| _ = self.policies.insert(found.record.epoch, found));
            } else if name.starts_with("posts/") {
                Found::read(row).into_iter().for_each(|found| _ = self.posts.insert(number, found));
            } else if name.starts_with("routes/") {
                Found::read(row).into_iter().for_each(|found| _ = self.routes.insert(number, found));
            } else if name.starts_with("migrations/") {
                Found::read(row).into_iter().for_each(|found| _ = self.migrations.insert(number, found));
            }
        }
    }

    /// How many subgraphs there are. The last one gets its route first, so everybody who sees one knows. The number never
    /// changes, because it says where the edges are.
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

    /// The host that serves a territory, if it is there.
    fn host(&self, territory: u32, now: &Now) -> Option<(u32, &Known)> {
        let post = &self.posts.get(&territory)?.record;
        let known = self.hosts.get(post.host as usize)?;
        let (heard, _) = known.heard?;
        let is_here = known.report.incarnation == post.incarnation && now.time.since(heard) < now.lost_after;
        is_here.then_some((post.host, known))
    }

    /// Whether a territory's host is there and does not get up. It keeps the territory until another host is free.
    fn is_stuck(&self, territory: u32, now: &Now) -> bool {
        let has_begun = |known: &Known| known.report.serves.is_some_and(|(serves, _)| serves == territory);
        let is_late = |known: &Known| now.time.since(known.well) > now.rise_within;
        self.host(territory, now).is_some_and(|(_, known)| has_begun(known) && is_late(known))
    }

    /// Whether a territory's host serves it.
    fn is_up(&self, territory: u32, now: &Now) -> bool {
        let epoch = self.posts.get(&territory).map(|post| post.record.epoch);
        let serves = |known: &Known| known.report.serves == epoch.map(|epoch| (territory, epoch)) && known.report.is_up;
        self.host(territory, now).is_some_and(|(_, known)| serves(known))
    }

    /// What a territory's host says of a migration.
    fn stage(&self, territory: u32, subgraph: u32, epoch: u64, now: &Now) -> Option<Stage> {
        let (_, known) = self.host(territory, now)?;
        let it = known.report.moves.iter().find(|it| (it.subgraph, it.epoch) == (subgraph, epoch));
        it.map(|it| it.stage).filter(|_| known.report.serves.is_some_and(|(serves, _)| serves == territory))
    }

    /// What a host is told.
    pub fn duty(&self, host: u32, now: &Now) -> Option<Duty> {
        let serves = |(territory, post): (&u32, &Found<Post>)| {
            (post.record.host == host && self.host(*territory, now).is_some()).then_some(*territory)
        };
        let territory = self.posts.iter().find_map(serves)?;
        let (post, known) = (&self.posts[&territory].record, &self.hosts[host as usize]);
        let is_up = known.report.is_up && known.report.serves == Some((territory, post.epoch));
        let outage = crate::event::Outage { epoch: post.epoch, lost_ms: post.lost_ms, back_ms: millis(now.wall) };
        let founds = self.routes.iter().filter(|(_, route)| {
            route.record.version == 1 && number(&route.record.primary_territory_id) == Some(territory)
        });
        Some(Duty {
            subgraphs: self.subgraphs().unwrap_or(0),
            territory,
            epoch: post.epoch,
            incarnation: post.incarnation,
            outage: (is_up && post.epoch > 1).then_some(outage),
            founds: founds.map(|(subgraph, _)| *subgraph).collect(),
            moves: self.moves(now).into_iter().filter(|it| it.from == territory || it.to == territory).collect(),
            policies: self.newest_policies(),
        })
    }

    /// The newest policy that some territory has, and all later ones that were not put aside. One that nobody can read is told
    /// beside the others, so it delays none of them.
    fn newest_policies(&self) -> Vec<(u64, String)> {
        let known = self.hosts.iter().map(|known| known.report.policy).max().unwrap_or(0);
        let good = self.policies.range(known..).filter(|(_, found)| !found.record.quarantined);
        good.map(|(epoch, found)| (*epoch, found.record.rules.clone())).collect()
    }

    /// The ids and numbers of the policies that all territories follow, or a newer one, and of those that nobody can read.
    pub fn followed(&self, now: &Now) -> Vec<(u64, u64)> {
        let follows = |territory: &u32| self.host(*territory, now).map_or(0, |(_, known)| known.report.policy);
        let least = self.posts.keys().map(follows).min().unwrap_or(0);
        let is_over = |found: &&Found<Policy>| found.record.quarantined || found.record.epoch <= least;
        self.policies.values().filter(is_over).map(|found| (found.record.id, found.record.epoch)).collect()
    }

    /// Adds a policy, or puts one aside that a host cannot read.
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
        Ok(Some((Record::Policy(written(&transaction)?), transaction)))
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
            let host = self.host(from, now).map(|(host, _)| host);
            Some(Move { subgraph, epoch: *migration_epoch, from, host, to, flipped, acknowledged })
        });
        moves.collect()
    }

    /// What to write next, if anything.
    ///
    /// # Errors
    /// If a name cannot be part of a key, which would be a mistake here.
    pub fn next(&self, now: &Now) -> Result<Option<Write>, Invalid> {
        for territory in 0..now.size.0 {
            if let Some(write) = self.appoint(territory, now)? {
                return Ok(Some(write));
            }
        }
        // The last one comes first: see [`View::subgraphs`].
        let mut subgraphs = (0..self.subgraphs().unwrap_or(now.size.1)).rev();
        if let Some(subgraph) = subgraphs.find(|subgraph| !self.routes.contains_key(subgraph)) {
            let (first, date) = (name(subgraph % now.size.0), date::iso(now.wall));
            let record = Route { primary_territory_id: first.clone(), version: 1, last_updated_ts: date.clone() };
            let mut transaction = route::register(&subgraph.to_string(), &first, &date)?;
            transaction.then.extend(self.routes.is_empty().then(crate::directory::founding));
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
            let (from, to, date) = (&route.record.primary_territory_id, name(to), date::iso(now.wall));
            let key = subgraph.to_string();
            let transaction = match self.migrations.get(&subgraph) {
                _ if *from == to => continue,
                None => migration::begin(&key, from, &to, &date)?,
                Some(found) if found.record.state == State::Committed => migration::again(found, from, &to, &date)?,
                Some(_) => continue,
            };
            return Ok(Some((Record::Migration(subgraph, written(&transaction)?), transaction)));
        }
        Ok(None)
    }

    /// Gives a territory whose host is lost to another one.
    fn appoint(&self, territory: u32, now: &Now) -> Result<Option<Write>, Invalid> {
        if self.host(territory, now).is_some() && !self.is_stuck(territory, now) {
            return Ok(None);
        }
        let is_free = |host: usize, known: &Known| {
            let has = |post: &Found<Post>| {
                post.record.host as usize == host && post.record.incarnation == known.report.incarnation
            };
            let heard = known.heard.is_some_and(|(heard, _)| now.time.since(heard) < now.lost_after / 2);
            let is_idle = known.report.serves.is_none() && !self.posts.values().any(has);
            heard && is_idle && now.time.since(known.steady) >= now.steady_after
        };
        let free = self.hosts.iter().enumerate().filter(|(host, known)| is_free(*host, known));
        let Some((host, known)) = free.min_by_key(|(_, known)| known.failed) else { return Ok(None) };
        let before = self.posts.get(&territory);
        let last = before.and_then(|post| self.hosts.get(post.record.host as usize)?.heard);
        let record = Post {
            territory_id: name(territory),
            host: host as u32,
            incarnation: known.report.incarnation,
            epoch: before.map_or(1, |post| post.record.epoch + 1),
            // Only managers up to 6e590f6 measure an outage from this date.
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
            (State::Pending | State::SnapshotStreaming, ..) if !are_up => Step::Fail,
            (State::Pending | State::SnapshotStreaming, _, Some(Stage::Lost)) => Step::Fail,
            // The source may have dropped its copy by now, and the destination has all of it.
            (State::Pending, Some(Stage::Copied(snapshot_lsn)), _)
            | (State::Pending, _, Some(Stage::Follows(snapshot_lsn))) => Step::Stream { snapshot_lsn },
            (State::SnapshotStreaming, _, Some(Stage::Follows(_))) => {
                let Some(route) = self.routes.get(&subgraph) else { return Ok(None) };
                if now.planted.has(Defect::RestartsFromOldCopy)
                    && number(&route.record.primary_territory_id) == Some(to)
                {
                    return planted::force(subgraph, found, State::RouteFlipped).map(Some);
                }
                let transaction = migration::flip(found, route, &date())?;
                let [migration, route] = [0, 1].map(|step| transaction.then.get(step).cloned());
                let record = Record::Flip(subgraph, read(migration)?, read(route)?);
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
            (State::RouteFlipped | State::CatchupStreaming, _, Some(Stage::Follows(lsn)))
                if found.record.last_acknowledged_lsn_by_dest.is_none_or(|before| before < lsn) =>
            {
                let transaction = migration::acknowledge(found, lsn, &date())?;
                return Ok(Some((Record::Migration(subgraph, written(&transaction)?), transaction)));
            }
            _ => return Ok(None),
        };
        let transaction = migration::advance(found, step, &date())?;
        Ok(Some((Record::Migration(subgraph, written(&transaction)?), transaction)))
    }

    /// Notes that a record was written in that revision.
    pub fn wrote(&mut self, record: Record, modified: u64) {
        match record {
            Record::Post(territory, record) => {
                let before = self.posts.insert(territory, Found { record, modified });
                let before = before.and_then(|post| self.hosts.get_mut(post.record.host as usize));
                before
                    .into_iter()
                    .for_each(|known| known.failed = known.heard.map_or(known.failed, |(heard, _)| heard));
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

    /// Takes out the subgraphs that are where operators want them, and returns them.
    pub fn settle(&mut self) -> Vec<u32> {
        let is_settled = |(subgraph, to): (&u32, &u32)| {
            let route = self.routes.get(subgraph).map(|route| &route.record.primary_territory_id);
            let is_still = self.migrations.get(subgraph).is_none_or(|found| found.record.state == State::Committed);
            (is_still && route == Some(&name(*to))).then_some(*subgraph)
        };
        let settled: Vec<u32> = self.wanted.iter().filter_map(is_settled).collect();
        self.wanted.retain(|subgraph, _| !settled.contains(subgraph));
        settled
    }
}

/// The territories of a migration.
fn ends(migration: &Migration) -> Option<(u32, u32)> {
    Some((number(&migration.source_territory_id)?, number(&migration.destination_territory_id)?))
}

/// The record that a transaction writes first.
fn written<T: schema::Record>(transaction: &Transaction) -> Result<T, Invalid> {
    read(transaction.then.first().cloned())
}

fn read<T: schema::Record>(step: Option<message::Step>) -> Result<T, Invalid> {
    match step {
        Some(message::Step::Put { key, value, .. }) => {
            let row = Row { key, value, created: 0, modified: 0, version: 0, lease: 0 };
            Ok(Found::read(&row)?.record)
        }
        _ => Err(Invalid("the transaction writes no record".to_owned())),
    }
}
