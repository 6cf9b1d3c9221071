//! The member as the role `rcs` runs it, with settings that the released [`Config`] cannot gain.

use super::{Config, Input, MemberV2, Timer};
use crate::planted::storage::Planted;
use component::config::Place;
use component::{Ctx, Service, Settings};
use contract::Halt;
use contract::knobs::Knob;
use contract::plan::PlanError;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(super) struct Extras {
    /// The names of the cluster's roles.
    pub(super) roles: Arc<[String]>,
    /// The setting `etcd_guard`.
    pub(super) is_guarded: bool,
    pub(super) planted: Planted,
}

pub(crate) struct Deployment {
    config: Arc<Config>,
    extras: Extras,
}

impl Settings for Deployment {
    fn knobs() -> Vec<Knob> {
        // The node's etcd server reads it too.
        let guard =
            Knob::flag("etcd_guard", "whether etcd clients and `rcs::Client` protect the keys of components", true);
        [Config::knobs(), vec![guard]].concat()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let roles: BTreeSet<&str> = place.site.directory.entries().iter().map(|entry| entry.role).collect();
        let roles = roles.into_iter().map(str::to_owned).collect();
        let is_guarded = place.site.knobs.flag("etcd_guard");
        let extras = Extras { roles, is_guarded, planted: Planted::among(place.site.defects)? };
        Ok(Deployment { config: Settings::read(place)?, extras })
    }
}

/// A member that knows the roles of its cluster, and checks the versions of its peers.
#[derive(Clone, Debug)]
pub(crate) struct Deployed(MemberV2);

impl Service for Deployed {
    type Config = Deployment;
    type Heard = Input;
    type Timer = Timer;

    fn boot(deployment: &Arc<Deployment>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let member = MemberV2::boot(&deployment.config, &mut ctx.lend())?;
        Ok(Deployed(MemberV2 { extras: Some(deployment.extras.clone()), ..member }))
    }

    fn hear(&mut self, heard: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.hear(heard, &mut ctx.lend())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake(timer, &mut ctx.lend())
    }
}
