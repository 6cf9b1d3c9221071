//! A world whose processes each run one function when they start.

use crate::probe::Inbox;
use contract::cell::blueprint;
use contract::plan::{NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Actor, Context, Halt, NodeId, ProcessId};
use kernel::{Settings, World};
use std::sync::Arc;

/// What a process does when it starts.
pub type Script = Arc<dyn Fn(&mut Context<'_, Scripted>) -> Result<(), Halt> + Send + Sync>;

/// Runs its script, and then ignores all events.
#[derive(Clone, Debug)]
pub struct Scripted;

impl Actor for Scripted {
    type Config = Script;
    type Inbox = Inbox;
    type Timer = ();

    fn boot(script: &Script, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        script(ctx).map(|()| Scripted)
    }

    fn on_message(&mut self, _: ProcessId, _: Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

/// One node for each script.
pub fn world(scripts: Vec<Script>, settings: &Settings) -> World {
    let mut plan = Plan::default();
    for (node, script) in (0..).zip(scripts) {
        let name = format!("scripted-{node}");
        plan.nodes.push(NodePlan { name: name.clone(), role: "scripted", kind: RoleKind::System });
        plan.processes.push(ProcessPlan { name, node: NodeId(node), blueprint: blueprint::<Scripted>(script) });
    }
    World::new(Arc::new(plan), settings, 0)
}
