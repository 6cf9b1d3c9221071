//! The configuration of a process of entities: their own, and where those live that they call.

use super::{Entities, Entity, Kind, Planted};
use crate::config::{Place, Settings};
use contract::knobs::Knob;
use contract::plan::{Directory, PlanError};
use contract::{Duration, ProcessId, message};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

const REPLIES: Knob = Knob {
    steady: true,
    ..Knob::count("replies", "a process remembers its replies to at least so many requests", 100_000, 0, 1 << 32)
};
const REPLIES_FOR: Knob =
    Knob { steady: true, ..Knob::millis("replies_for", "and to all of this time", 600_000, 1_000, 365 * 86_400_000) };

/// A node with an empty disk may be one too many. So it waits until the first node has confirmed their number.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Census {
    Ask { nodes: u32 },
    Confirmed { nodes: u32 },
}
message!(Census = "entity.census/1");

pub struct Hosting<C> {
    pub(super) own: C,
    /// Which node of its role this is.
    pub(super) node: u32,
    /// The processes of each type that it runs or calls, by node.
    homes: BTreeMap<&'static str, Vec<ProcessId>>,
    /// Whether the program around it performs the effects.
    pub(super) is_real: bool,
    pub(super) replies: usize,
    pub(super) replies_for: Duration,
    pub(super) planted: Planted,
}

impl<C> Hosting<C> {
    pub(super) fn home(&self, entity: &str) -> &[ProcessId] {
        &self.homes[entity]
    }
}

/// The configuration of [`Entities`].
pub struct Config<E: Entity>(Hosting<E::Config>);

impl<E: Entity> Deref for Config<E> {
    type Target = Hosting<E::Config>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<E: Entity> Settings for Config<E> {
    fn knobs() -> Vec<Knob> {
        [E::Config::knobs(), vec![REPLIES, REPLIES_FOR]].concat()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let (site, name) = (place.site, E::NAME);
        // As in `Alone`, which runs a process outside any plan.
        let is_alone = site.directory.entries().is_empty();
        let home_of = |entity| if is_alone { Ok(vec![site.me]) } else { home_of(entity, name, site.directory) };
        if site.process != name && !is_alone {
            let stated = site.process;
            return Err(PlanError(format!(
                "entities find each other by name: call the process {name:?}, not {stated:?}"
            )));
        }
        let protocols = Vec::from_iter(Entities::<E>::inlets().map(|inlet| inlet.protocol));
        if BTreeSet::from_iter(&protocols).len() < protocols.len() {
            return Err(PlanError(format!("two requests or effects of `{name}` have the same tag: rename one")));
        }
        let mut homes = BTreeMap::from([(name, home_of(name)?)]);
        for part in E::PARTS {
            match part.kind {
                Kind::Call(callee, _) => _ = homes.insert(callee, home_of(callee)?),
                Kind::Effect { .. } if site.directory.performed().is_some_and(|all| !all.contains(part.name)) => {
                    return Err(PlanError(format!(
                        "this program cannot perform the effect {:?} of `{name}`: add `node::perform(..)` for it to the \
                         `effects` of its `Catalog`",
                        part.name
                    )));
                }
                _ => {}
            }
        }
        Ok(Config(Hosting {
            own: E::Config::read(place)?,
            node: site.index as u32,
            homes,
            is_real: site.directory.performed().is_some(),
            replies: site.knobs.size(REPLIES.name),
            replies_for: site.knobs.time(REPLIES_FOR.name),
            planted: Planted::among(site.defects)?,
        }))
    }
}

fn home_of(entity: &str, caller: &str, directory: &Directory) -> Result<Vec<ProcessId>, PlanError> {
    let roles = BTreeSet::from_iter(directory.entries().iter().filter(|it| it.process == entity).map(|it| it.role));
    match Vec::from_iter(roles)[..] {
        [role] => {
            (0..directory.count(role)).map(|node| Ok(directory.addr::<Census>(role, node, entity)?.process())).collect()
        }
        [] => Err(PlanError(format!("`{caller}` calls `{entity}`, which runs nowhere: add its role under `nodes`"))),
        [one, other, ..] => {
            Err(PlanError(format!("the roles {one:?} and {other:?} both run `{entity}`: give it to one")))
        }
    }
}
