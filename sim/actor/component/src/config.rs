//! Configuration: one line per field, with its type, and either default, range and help, or whose address it is.

use contract::calls::Retry;
use contract::knobs::{Knob, Knobs, Unit};
use contract::plan::{Directory, Entry, PlanError, RoleKind, Site};
use contract::{Addr, Duration, Message, ProcessId};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The configuration of a process. Declare it with [`config!`](crate::config!).
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not declared as a configuration",
    note = "declare it inside `config! {{ }}`, or write `type Config = ();`"
)]
pub trait Settings: Send + Sync + Sized + 'static {
    /// Its knobs: limits, intervals and sizes, which scenarios set and seeds vary.
    fn knobs() -> Vec<Knob>;
    /// Reads it for one process of a plan.
    fn read(place: &Place<'_>) -> Result<Self, PlanError>;
}

/// For a role without configuration.
impl Settings for () {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(_: &Place<'_>) -> Result<(), PlanError> {
        Ok(())
    }
}

/// Where a process runs.
pub struct Place<'s> {
    /// Its site in the plan.
    pub site: &'s Site<'s>,
    /// The role of its node.
    pub role: &'static str,
    /// Its number among the processes of its kind on that node.
    pub number: usize,
    /// How many of them each node of the role has.
    pub each: usize,
}

/// Where a field's value comes from.
#[derive(Clone, Copy, Debug)]
pub enum Source {
    /// A knob.
    Knob(Knob),
    /// The process of that name on the same node; for a list, all numbered ones.
    Here(&'static str),
    /// The process of that name on the first node of that role; for a list, on all of them. Without a name, the number of
    /// those nodes.
    At(&'static str, &'static str),
    /// The process of that name on the node of that role that belongs to this one; for a list, all numbered ones there.
    /// If the role has fewer nodes than this one, several nodes share one.
    Near(&'static str, &'static str),
    /// The name of the node of that role that belongs to this one.
    NearNode(&'static str),
    /// The name of the node.
    Node,
    /// Which node of its role this is, from 0.
    Index,
    /// The index of this process among all of its kind on nodes of the role, from 0.
    Nth,
    /// A number that no other client of the run has.
    Client,
    /// A nested configuration with its own knobs.
    Part,
    /// How many of the scenario's requests this client issues.
    Share,
    /// The planted defects that are switched on.
    Defects,
}

/// A count.
pub fn count(default: u64, range: RangeInclusive<u64>, about: &'static str) -> Source {
    Source::Knob(Knob::count("", about, default, *range.start(), *range.end()))
}
/// A size in bytes.
pub fn bytes(default: u64, range: RangeInclusive<u64>, about: &'static str) -> Source {
    Source::Knob(Knob::bytes("", about, default, *range.start(), *range.end()))
}
/// A duration; arguments in milliseconds.
pub fn millis(default: u64, range: RangeInclusive<u64>, about: &'static str) -> Source {
    Source::Knob(Knob::millis("", about, default, *range.start(), *range.end()))
}
/// A rate in whole units per second; a [`Duration`] field holds the time between two of them.
pub fn rate(default: u64, range: RangeInclusive<u64>, about: &'static str) -> Source {
    Source::Knob(Knob::rate("", about, default, *range.start(), *range.end()))
}
/// A switch.
pub fn flag(default: bool, about: &'static str) -> Source {
    Source::Knob(Knob::flag("", about, default))
}
/// Text, such as a URL. Seeds leave it alone.
pub fn text(default: &'static str, about: &'static str) -> Source {
    Source::Knob(Knob::text("", about, default))
}
/// A switch that makes runs shorter, and may hide a bug. Seeds leave it off; `shrink` turns it on if the failure remains.
pub fn shortcut(about: &'static str) -> Source {
    Source::Knob(Knob { steady: true, ..Knob::flag("", about, false) })
}
/// A process on the same node; for a list every `process-0`, `process-1` ...
pub fn here(process: &'static str) -> Source {
    Source::Here(process)
}
/// A process on the first node of a role; for a list on every one.
pub fn at(role: &'static str, process: &'static str) -> Source {
    Source::At(role, process)
}
/// The number of nodes of a role, for example to compute a quorum.
pub fn nodes_of(role: &'static str) -> Source {
    Source::At(role, "")
}
/// A process on the node of a role that belongs to this one; for a list every `process-0`, `process-1` ... there.
pub fn near(role: &'static str, process: &'static str) -> Source {
    Source::Near(role, process)
}
/// The name of the node of a role that belongs to this one.
pub fn near_node(role: &'static str) -> Source {
    Source::NearNode(role)
}
/// The node's name, as `edge-0`.
pub fn node() -> Source {
    Source::Node
}
/// Which node of its role this is, from 0.
pub fn index() -> Source {
    Source::Index
}
/// The index of this process among all of its kind on nodes of the role, from 0.
pub fn nth() -> Source {
    Source::Nth
}
/// A number that no other client of the run has, whatever its role: for the upper half of a request's id.
pub fn client() -> Source {
    Source::Client
}
/// A nested configuration, which is declared elsewhere.
pub fn part() -> Source {
    Source::Part
}
/// A client's share of the scenario's requests.
pub fn share() -> Source {
    Source::Share
}
/// The component's defects that are switched on; see [`defects!`](crate::defects!).
pub fn planted() -> Source {
    Source::Defects
}

impl Source {
    /// The knob under its field's name, if the source is one.
    pub fn knob(self, name: &'static str) -> Option<Knob> {
        match self {
            Source::Knob(knob) => Some(Knob { name, ..knob }),
            _ => None,
        }
    }
}

/// A type that a field of a configuration can have.
pub trait Given: Sized {
    /// Its value for that process; an error names the field.
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError>;
    /// The knobs that the field needs.
    fn knobs(field: &'static str, source: Source) -> Vec<Knob> {
        source.knob(field).into_iter().collect()
    }
}

impl<S: Settings> Given for S {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        match source {
            Source::Part => S::read(place),
            _ => misfit(field, source),
        }
    }
    fn knobs(_: &'static str, _: Source) -> Vec<Knob> {
        S::knobs()
    }
}

impl<S: Settings> Settings for Arc<S> {
    fn knobs() -> Vec<Knob> {
        S::knobs()
    }
    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        S::read(place).map(Arc::new)
    }
}

/// How a client retries its requests: the knobs `first`, `longest` and `deadline`.
impl Settings for Retry {
    fn knobs() -> Vec<Knob> {
        vec![
            Knob::millis("first", "wait before the first retry", 200, 20, 5_000),
            Knob::millis("longest", "longest wait between two retries", 1_000, 50, 10_000),
            Knob::millis("deadline", "timeout after which an operation's outcome is unknown", 5_000, 100, 60_000),
        ]
    }
    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let [first, longest, deadline] = ["first", "longest", "deadline"].map(|name| place.site.knobs.time(name));
        Ok(Retry { first, longest: longest.max(first), deadline: Some(deadline) })
    }
}

/// A configuration that has only knobs, each at its default.
///
/// # Errors
/// If it needs more than knobs, such as addresses.
pub fn defaults<S: Settings>() -> Result<S, PlanError> {
    let (knobs, directory, defects) = (Knobs::defaults(&S::knobs()), Directory::default(), BTreeSet::new());
    let me = ProcessId(0);
    let site = Site { me, process: "", index: 0, knobs: &knobs, directory: &directory, defects: &defects, requests: 0 };
    S::read(&Place { site: &site, role: "", number: 0, each: 1 })
}

impl Place<'_> {
    fn nth(&self) -> usize {
        self.site.index * self.each + self.number
    }

    /// The processes of workloads are counted first, so that the first client has the shortest ids.
    fn client(&self) -> usize {
        let (entries, me) = (self.site.directory.entries(), self.site.me);
        let order = |entry: &Entry| (entry.kind != RoleKind::Workload, entry.id);
        let own = entries.iter().find(|entry| entry.id == me).map(order);
        entries.iter().filter(|entry| Some(order(entry)) < own).count()
    }

    /// The index of the node of `role` that belongs to this one.
    fn nearest(&self, role: &str) -> usize {
        self.site.index % self.site.directory.count(role).max(1)
    }

    /// The numbered processes of that name on a node, at least one.
    fn numbered<M: Message>(&self, role: &str, node: usize, process: &str) -> Result<Vec<Addr<M>>, PlanError> {
        let nth = |number: usize| self.site.directory.addr(role, node, &format!("{process}-{number}"));
        let mut all = vec![nth(0)?];
        while let Ok(next) = nth(all.len()) {
            all.push(next);
        }
        Ok(all)
    }
}

fn misfit<T>(field: &str, source: Source) -> Result<T, PlanError> {
    Err(PlanError(format!("the type of `{field}` cannot hold what {source:?} gives")))
}

macro_rules! numbers {
    ($($type:ty),+) => {$(
        impl Given for $type {
            fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
                let number = match source {
                    Source::Knob(knob) if matches!(knob.unit, Unit::Count | Unit::Bytes) => place.site.knobs.get(field),
                    Source::At(role, "") => place.site.directory.count(role) as u64,
                    Source::Index => place.site.index as u64,
                    Source::Nth => place.nth() as u64,
                    Source::Client => place.client() as u64,
                    Source::Share => {
                        split(place.site.requests, place.site.directory.count(place.role) * place.each, place.nth())?
                    }
                    _ => return misfit(field, source),
                };
                <$type>::try_from(number).map_err(|_| PlanError(format!("`{field}` = {number} is too large")))
            }
        }
    )+};
}
numbers!(u32, u64, usize);

impl Given for bool {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        match source {
            Source::Knob(Knob { unit: Unit::Flag, .. }) => Ok(place.site.knobs.flag(field)),
            _ => misfit(field, source),
        }
    }
}

impl Given for Duration {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        match source {
            Source::Knob(Knob { unit: Unit::Time, .. }) => Ok(place.site.knobs.time(field)),
            Source::Knob(Knob { unit: Unit::Rate, .. }) => Ok(place.site.knobs.interval(field)),
            _ => misfit(field, source),
        }
    }
}

impl Given for String {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        match source {
            Source::Knob(Knob { unit: Unit::Text { .. }, .. }) => Ok(place.site.knobs.text(field).to_owned()),
            Source::Node => Ok(format!("{}-{}", place.role, place.site.index)),
            Source::NearNode(role) => Ok(format!("{role}-{}", place.nearest(role))),
            _ => misfit(field, source),
        }
    }
}

impl<M: Message> Given for Addr<M> {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        match source {
            Source::Here(process) => place.site.directory.addr(place.role, place.site.index, process),
            Source::At(role, process) => place.site.directory.addr(role, 0, process),
            Source::Near(role, process) => place.site.directory.addr(role, place.nearest(role), process),
            _ => misfit(field, source),
        }
    }
}

impl<M: Message> Given for Vec<Addr<M>> {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        let directory = place.site.directory;
        match source {
            Source::Here(process) => place.numbered(place.role, place.site.index, process),
            Source::Near(role, process) => place.numbered(role, place.nearest(role), process),
            Source::At(role, process) => {
                (0..directory.count(role).max(1)).map(|node| directory.addr(role, node, process)).collect()
            }
            _ => misfit(field, source),
        }
    }
}

/// The requests that client `index` of `clients` issues. The shares add up to exactly what the scenario says.
fn split(requests: u64, clients: usize, index: usize) -> Result<u64, PlanError> {
    let (clients, index) = (clients.max(1) as u64, index as u64);
    let mine = requests / clients + u64::from(index < requests % clients);
    // Clients have only 32 bits to number their operations.
    if mine < 1 << 31 {
        Ok(mine)
    } else {
        Err(PlanError(format!("limits.requests = {requests} is too many for {clients} clients: lower it")))
    }
}

/// Declares the configuration of a process:
///
/// ```
/// component::config! {
///     /// An account.
///     pub struct Account {
///         opening: u64 = count(10_000, 0..=1_000_000, "the opening balance"),
///         rest: std::time::Duration = millis(500, 50..=5_000, "time between two looks, on average"),
///         node: String = node(),
///     }
/// }
/// ```
///
/// With `in "log_"` after the name, the names of the knobs get that prefix, for a part of another configuration.
#[macro_export]
macro_rules! config {
    ($(#[$meta:meta])* $vis:vis struct $name:ident $(in $prefix:literal)? {
        $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $type:ty = $source:ident($($argument:expr),* $(,)?)),+ $(,)?
    }) => {
        $crate::config! {
            @named [$($prefix)?] $(#[$meta])* $vis struct $name {
                $($(#[$field_meta])* $field: $type = $source($($argument),*)),+
            }
        }
    };
    (@named $prefix:tt $(#[$meta:meta])* $vis:vis struct $name:ident {
        $($(#[$field_meta:meta])* $field:ident: $type:ty = $source:ident($($argument:expr),* $(,)?)),+ $(,)?
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug)]
        #[allow(missing_docs, reason = "a knob's help says what it is")]
        $vis struct $name {
            $($(#[$field_meta])* pub $field: $type),+
        }

        impl $crate::Settings for $name {
            fn knobs() -> Vec<$crate::contract::knobs::Knob> {
                let all = [$(<$type as $crate::config::Given>::knobs(
                    $crate::config!(@name $prefix $field),
                    $crate::config::$source($($argument),*),
                )),+];
                all.into_iter().flatten().collect()
            }
            fn read(
                place: &$crate::config::Place<'_>,
            ) -> ::core::result::Result<Self, $crate::contract::plan::PlanError> {
                Ok($name {
                    $($field: $crate::config::Given::given(
                        $crate::config!(@name $prefix $field),
                        $crate::config::$source($($argument),*),
                        place,
                    )?),+
                })
            }
        }
    };
    (@name [] $field:ident) => { stringify!($field) };
    (@name [$prefix:literal] $field:ident) => { concat!($prefix, stringify!($field)) };
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn the_clients_shares_add_up_to_the_requests() {
        for clients in 1..8_usize {
            for requests in [0, 1, 7, 500] {
                let sum: u64 = (0..clients).map(|index| split(requests, clients, index).unwrap()).sum();
                assert_eq!(sum, requests, "{clients} clients");
            }
        }
        assert!(split(1 << 40, 2, 0).is_err());
    }
}
