//! A cache of routes, so that most lookups need no request.
//!
//! A cached route is a hint: its holder checks the version in each request and reports a stale one. The cache itself
//! promises that what it returns for a subgraph never goes back in time:
//!
//! - Everything it learns is as of a revision. It ignores what is older than what it knows (the race of defect P44).
//! - A route that a holder calls stale is dropped, and a late reply does not bring it back.
//! - Evicting an entry raises the lowest revision that is accepted for new entries.
//!
//! Entries are read again after a certain age, with jitter so that many caches do not ask at once. While a watch
//! reports no changes, they stay fresh.

use super::message::{Answer, Change, Row};
use super::schema::{Found, Invalid, Route, keys};
use contract::{Duration, Time};
use std::collections::BTreeMap;

/// Limits of a cache; each is a knob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Subgraphs that are kept; the least recently used one is evicted first.
    pub capacity: usize,
    /// The age at which an entry is read again; jitter shortens it by up to half.
    pub age: Duration,
}

/// The result of looking up a subgraph's route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// Its route.
    Fresh(Route),
    /// Its route as of a while ago: use it, and read it again.
    Aged(Route),
    /// It has no route.
    Absent,
    /// Nothing is known: read it.
    Unknown,
}

/// The cache; see the module.
#[derive(Clone, Debug)]
pub struct RouteCache {
    config: Config,
    entries: BTreeMap<String, Entry>,
    /// The lowest revision that is accepted for a subgraph without an entry.
    floor: u64,
    watch: Option<Watched>,
    lookups: u64,
}

#[derive(Clone, Debug)]
struct Entry {
    /// The revision as of which this is known.
    as_of: u64,
    route: Known,
    /// When to read it again.
    due: Time,
    used: u64,
}

#[derive(Clone, Debug)]
enum Known {
    /// The route, and the revision that created its key.
    Here { route: Route, created: u64 },
    /// There is none.
    Absent,
    /// A holder knows a newer route than this version of the key that was created in this revision.
    Stale { version: u64, created: u64 },
}

/// All changes of routes from `from` to `until` are known.
#[derive(Clone, Copy, Debug)]
struct Watched {
    from: u64,
    until: u64,
    heard: Time,
}

impl RouteCache {
    /// An empty cache.
    pub fn new(config: Config) -> Self {
        assert!(config.capacity > 0, "a cache has room for something");
        RouteCache { config, entries: BTreeMap::new(), floor: 0, watch: None, lookups: 0 }
    }

    /// Looks up a subgraph's route.
    pub fn get(&mut self, subgraph: &str, now: Time) -> Lookup {
        self.lookups += 1;
        let watch = self.watch;
        let age = self.config.age;
        let lookups = self.lookups;
        let Some(entry) = self.entries.get_mut(subgraph) else { return Lookup::Unknown };
        entry.used = lookups;
        let watched = watch.is_some_and(|watch| watch.covers(entry) && now.since(watch.heard) < age);
        let fresh = watched || now < entry.due;
        match &entry.route {
            Known::Here { route, .. } if fresh => Lookup::Fresh(route.clone()),
            Known::Here { route, .. } => Lookup::Aged(route.clone()),
            Known::Absent if fresh => Lookup::Absent,
            Known::Absent | Known::Stale { .. } => Lookup::Unknown,
        }
    }

    /// Records a read as of revision `as_of`: the row at the route's key, or none. Returns `false` if something newer
    /// is known; the caller must not use what it read then.
    ///
    /// # Errors
    /// If the row's value is not a route; nothing is changed then.
    pub fn learn(
        &mut self,
        subgraph: &str,
        as_of: u64,
        row: Option<&Row>,
        now: Time,
        random: u64,
    ) -> Result<bool, Invalid> {
        let known = match row {
            Some(row) => Known::Here { route: Found::<Route>::read(row)?.record, created: row.created },
            None => Known::Absent,
        };
        let due = now + self.jittered(random);
        let floor = self.floor.max(self.watch.map_or(0, |watch| watch.until));
        self.lookups += 1;
        let used = self.lookups;
        match self.entries.get_mut(subgraph) {
            Some(entry) if as_of < entry.known_until(self.watch) || !known.may_follow(&entry.route) => {
                return Ok(false);
            }
            Some(entry) => {
                entry.as_of = as_of;
                entry.route = known;
                entry.due = due;
            }
            None if as_of < floor => return Ok(false),
            None => {
                self.entries.insert(subgraph.to_owned(), Entry { as_of, route: known, due, used });
                self.make_room();
            }
        }
        Ok(true)
    }

    /// A holder reports that a route of this version is stale, so the cache stops returning it.
    pub fn stale(&mut self, subgraph: &str, version: u64) {
        let Some(entry) = self.entries.get_mut(subgraph) else { return };
        if let Known::Here { route, created } = &entry.route
            && route.version <= version
        {
            entry.route = Known::Stale { version, created: *created };
        }
    }

    /// Starts a watch that reports all changes from revision `from` on.
    pub fn watch_begins(&mut self, from: u64, now: Time) {
        self.watch = Some(Watched { from, until: from.saturating_sub(1), heard: now });
    }

    /// The revision from which to continue the watch; `None` if none has started or it has ended.
    pub fn watch_from(&self) -> Option<u64> {
        self.watch.map(|watch| watch.until + 1)
    }

    /// Takes the reply to a watch of all routes from [`RouteCache::watch_from`] on. Anything but changes ends the
    /// watch; entries then age again until another one starts.
    ///
    /// # Errors
    /// If a changed value is not a route; that also ends the watch.
    pub fn watched(&mut self, answer: &Answer, now: Time, random: u64) -> Result<(), Invalid> {
        let Some(watch) = self.watch else { return Ok(()) };
        let Answer::Changes { from, until, changes } = answer else {
            self.break_watch();
            return Ok(());
        };
        if *from != watch.until + 1 {
            // A repeated answer to an earlier request.
            return Ok(());
        }
        for change in changes {
            let row = if let Change::Put(row) = change { Some(row) } else { None };
            let Some(subgraph) = keys::subgraph(change.key()).filter(|subgraph| self.entries.contains_key(*subgraph))
            else {
                continue;
            };
            if let Err(why) = self.learn(subgraph, change.revision(), row, now, random) {
                self.break_watch();
                return Err(why);
            }
        }
        self.watch = Some(Watched { from: watch.from, until: watch.until.max(*until), heard: now });
        Ok(())
    }

    /// Ends the watch. What it has reported stays known.
    fn break_watch(&mut self) {
        let Some(watch) = self.watch.take() else { return };
        self.floor = self.floor.max(watch.until);
        for entry in self.entries.values_mut() {
            entry.as_of = entry.known_until(Some(watch));
        }
    }

    fn make_room(&mut self) {
        while self.entries.len() > self.config.capacity {
            let oldest = self.entries.iter().min_by_key(|(_, entry)| entry.used).map(|(name, _)| name.clone());
            let Some(gone) = oldest.and_then(|name| self.entries.remove(&name)) else { return };
            self.floor = self.floor.max(gone.known_until(self.watch));
        }
    }

    fn jittered(&self, random: u64) -> Duration {
        let half = self.config.age / 2;
        half + Duration::from_nanos(random % contract::time::nanos(half).saturating_add(1).max(1))
    }
}

impl Entry {
    /// The revision up to which this is known to be current.
    fn known_until(&self, watch: Option<Watched>) -> u64 {
        match watch {
            Some(watch) if watch.covers(self) => self.as_of.max(watch.until),
            _ => self.as_of,
        }
    }
}

impl Watched {
    /// Whether the watch cannot have missed a change of the entry.
    fn covers(&self, entry: &Entry) -> bool {
        entry.as_of + 1 >= self.from
    }
}

impl Known {
    /// Whether it is newer than what a holder has called stale.
    fn may_follow(&self, before: &Known) -> bool {
        match (self, before) {
            (Known::Here { route, created }, Known::Stale { version, created: stale }) => {
                created > stale || (created == stale && route.version > *version)
            }
            _ => true,
        }
    }
}
