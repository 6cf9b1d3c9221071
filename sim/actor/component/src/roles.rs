//! Roles: which services run on a node.

use crate::config::{Place, Settings, Source};
use crate::family::{self, Planted};
use crate::service::Service;
use contract::Actor;
use contract::cell::{Blueprint, blueprint};
use contract::knobs::{Knob, Knobs};
use contract::plan::{PlanError, Role, Site};
use std::sync::Arc;

/// One kind of process on a node of a role.
pub struct Part {
    /// Its name, followed by a number if there are several.
    process: &'static str,
    /// The knob that says how many there are; `None` for one.
    several: Option<Knob>,
    knobs: fn() -> Vec<Knob>,
    build: fn(&Place<'_>) -> Result<Arc<dyn Blueprint>, PlanError>,
}

impl Part {
    /// A process that runs `S`.
    pub fn one<S: Service>(process: &'static str) -> Part
    where
        S::Config: Settings,
    {
        let build = |place: &Place<'_>| {
            Ok(family::blueprint::<S>(Arc::new(S::Config::read(place)?), Planted::among(place.site.defects)?))
        };
        Part { process, several: None, knobs: S::Config::knobs, build }
    }

    /// A process that runs an actor which is not a [`Service`].
    pub fn actor<A, C>(process: &'static str) -> Part
    where
        A: Actor<Config = Arc<C>>,
        C: Settings,
    {
        let build = |place: &Place<'_>| Ok(blueprint::<A>(Arc::new(C::read(place)?)));
        Part { process, several: None, knobs: C::knobs, build }
    }

    /// Runs as many of these processes as a knob says.
    pub fn several(self, name: &'static str, source: Source) -> Part {
        Part { several: source.knob(name), ..self }
    }

    fn names(&self, knobs: &Knobs) -> Vec<String> {
        match &self.several {
            None => vec![self.process.to_owned()],
            Some(knob) => (0..knobs.size(knob.name)).map(|number| format!("{}-{number}", self.process)).collect(),
        }
    }

    /// The number of `process` among its kind; `None` if it is another kind.
    fn number(&self, process: &str) -> Option<usize> {
        match (process.strip_prefix(self.process)?, &self.several) {
            ("", None) => Some(0),
            (rest, Some(_)) => rest.strip_prefix('-')?.parse().ok(),
            _ => None,
        }
    }
}

/// The knobs of all parts. Knobs with the same name are shared, and must be declared identically.
pub fn knobs(parts: &[Part]) -> Vec<Knob> {
    let mut all: Vec<Knob> = Vec::new();
    for knob in parts.iter().flat_map(|part| part.several.into_iter().chain((part.knobs)())) {
        let legal = (knob.least..=knob.most).contains(&knob.default);
        assert!(legal, "the default of knob {} lies outside its range", knob.name);
        match all.iter().find(|other| other.name == knob.name) {
            None => all.push(knob),
            Some(other) => {
                let same = (other.unit, other.default, other.least, other.most)
                    == (knob.unit, knob.default, knob.least, knob.most);
                assert!(same, "two processes of a role declare knob {} differently", knob.name);
            }
        }
    }
    all
}

/// The names of a node's processes.
pub fn names(parts: &[Part], knobs: &Knobs) -> Vec<String> {
    parts.iter().flat_map(|part| part.names(knobs)).collect()
}

/// Builds one process.
pub fn build(parts: &[Part], site: &Site<'_>, role: &'static str) -> Result<Arc<dyn Blueprint>, PlanError> {
    let found = parts.iter().find_map(|part| Some((part, part.number(site.process)?)));
    let (part, number) = found.ok_or_else(|| PlanError(format!("role {role:?} has no process {:?}", site.process)))?;
    let each = part.several.map_or(1, |knob| site.knobs.size(knob.name));
    (part.build)(&Place { site, role, number, each })
}

/// Builds one process from the role of the same name among `others`.
///
/// # Errors
/// If there is no such role, or it cannot build the process.
pub fn build_other(others: &[Role], site: &Site<'_>, role: &str) -> Result<Arc<dyn Blueprint>, PlanError> {
    let lacks = || PlanError(format!("the other build has no role {role:?}: give the role one name in both builds"));
    let other = others.iter().find(|other| other.name == role).ok_or_else(lacks)?;
    // The scenario knows only the first build's knobs. A new one keeps its default, as it would in production.
    let mut knobs = Knobs::defaults(other.knobs);
    for (name, value) in site.knobs.iter() {
        if let Some(knob) = other.knobs.iter().find(|knob| knob.name == name) {
            knobs.set(knob, value.clamp(knob.least, knob.most));
        }
    }
    let built = (other.build)(&Site { knobs: &knobs, ..*site });
    built.map_err(|PlanError(why)| PlanError(format!("in the other build, {why}")))
}

/// Rejects a plan with more than `most` nodes of a role.
///
/// # Errors
/// Says what to write instead.
pub fn at_most(most: usize, site: &Site<'_>, role: &str) -> Result<(), PlanError> {
    if site.index < most {
        return Ok(());
    }
    Err(PlanError(format!("role {role:?} has at most {most} node: take the others out of `nodes`")))
}

/// Declares the roles of a component:
///
/// ```ignore
/// roles! {
///     system "edge": "an edge node: takes custody of records and delivers them" {
///         "buffer" => Buffer,
///         "worker"[workers = count(2, 1..=4, "recovery workers")] => Worker,
///     }
///     client "ingest": "clients that hand records in" { "client" => Client }
/// }
/// ```
///
/// A plain [`Actor`] is written with `=` instead of `=>`. These options may follow the description, in this order:
///
/// | option | effect |
/// |---|---|
/// | `core Core::Majority` | so many nodes are enough for progress |
/// | `only 1 node` | limits the role to that |
/// | `ready METRICS` | a simulated operator waits for the role's [needed](crate::metrics::Metric::needed) metrics |
/// | `fixed_membership true` | real nodes refuse another number of nodes than at their first start |
/// | `other_build next::roles()` | the fault `version_skew` runs the role of the same name in that list |
///
/// A value is a path or a call. Commas are optional around the options and between the roles.
#[macro_export]
macro_rules! roles {
    // The values are not matched as expressions, because only a comma could follow those.
    ($($kind:ident $role:literal: $about:literal $(,)?
        $(core $($core:ident)::+ $(($($core_argument:tt)*))? $(,)?)?
        $(only $most:literal node $(,)?)?
        $(ready $($metrics:ident)::+ $(($($metrics_argument:tt)*))? $(,)?)?
        $(fixed_membership $fixed:literal $(,)?)?
        $(other_build $($other:ident)::+ $(($($other_argument:tt)*))? $(,)?)?
    {
        $($process:literal $([$several:ident = $source:ident($($argument:expr),* $(,)?)])?
            $(=> $service:ty)? $(= $actor:ty)?),+ $(,)?
    } $(,)?)+) => {
        /// The roles of this component.
        pub fn roles() -> Vec<$crate::contract::plan::Role> {
            vec![$({
                fn parts() -> Vec<$crate::roles::Part> {
                    vec![$(
                        $($crate::roles::Part::one::<$service>($process))?
                        $($crate::roles::Part::actor::<$actor, _>($process))?
                            $(.several(stringify!($several), $crate::config::$source($($argument),*)))?
                    ),+]
                }
                // Not a `LazyLock`: what a static refers to is always compiled, so unit tests would compile every actor.
                static KNOBS: std::sync::OnceLock<Vec<$crate::contract::knobs::Knob>> = std::sync::OnceLock::new();
                #[allow(unused_mut, unused_assignments, reason = "most roles need all their nodes")]
                let core = {
                    let mut core = $crate::contract::plan::Core::All;
                    $(core = $($core)::+ $(($($core_argument)*))?;)?
                    core
                };
                $crate::contract::plan::Role {
                    name: $role,
                    about: $about,
                    kind: $crate::roles!(@$kind),
                    core,
                    knobs: KNOBS.get_or_init(|| $crate::roles::knobs(&parts())),
                    processes: |knobs| $crate::roles::names(&parts(), knobs),
                    build: |site| {
                        $($crate::roles::at_most($most, site, $role)?;)?
                        $crate::roles::build(&parts(), site, $role)
                            $(.map(|built| $crate::operator::with_fixed_membership(built, $fixed)))?
                            $(.map(|built| {
                                $crate::operator::with_readiness(built, $role, $($metrics)::+ $(($($metrics_argument)*))?)
                            }))?
                    },
                    other_build: $crate::roles!(@other $role $(, $($other)::+ $(($($other_argument)*))?)?),
                }
            }),+]
        }
    };
    (@other $role:literal) => { None };
    (@other $role:literal, $others:expr) => { Some(|site| $crate::roles::build_other(&$others, site, $role)) };
    (@system) => { $crate::contract::plan::RoleKind::System };
    (@client) => { $crate::contract::plan::RoleKind::Workload };
}
