//! A process with three idle children.

use super::neighbour::Nothing;
use component::{Ctx, Restart, Service, Supervision, family};
use contract::Halt;
use contract::plan::Plan;
use std::sync::Arc;

#[derive(Clone, Debug)]
struct Parent;

impl Service for Parent {
    /// The number of children.
    type Config = u32;
    type Heard = Nothing;
    type Timer = ();

    fn supervision(_: &u32) -> Option<Supervision> {
        Some(Supervision { times: 1_000, ..Supervision::restart(Restart::One) })
    }

    fn boot(children: &Arc<u32>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        (0..**children).try_for_each(|child| ctx.spawn::<Parent>(&child.to_string(), Arc::new(0)).map(drop))?;
        Ok(Parent)
    }

    fn hear(&mut self, Nothing: Nothing, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

/// The machines of [`super::neighbour`], on which the first process has children.
pub fn plan() -> Arc<Plan> {
    let mut plan = Plan::clone(&super::neighbour::plan());
    plan.processes[0].blueprint = family::blueprint::<Parent>(Arc::new(3), Default::default());
    Arc::new(plan)
}
