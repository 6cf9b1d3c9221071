//! Messages between two builds that define them differently.

use contract::cell::blueprint;
use contract::plan::{Directory, NodePlan, Plan, ProcessPlan, RoleKind};
use contract::{Actor, Context, Duration, Halt, NodeId, ProcessId, Time, inbox, mark, message};
use kernel::{FaultKind, Settings, World};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Declares a build whose two processes send each other the same payment again and again.
macro_rules! build {
    ($actor:ident, $inbox:ident, $payment:ident { $($field:ident),+ }) => {
        #[derive(Clone, Debug, Serialize, Deserialize)]
        struct $payment { $($field: u64),+ }
        message!($payment = "test.payment/1");
        inbox! { enum $inbox { Payment($payment) } }

        #[derive(Clone, Debug)]
        struct $actor;

        impl Actor for $actor {
            type Config = ();
            type Inbox = $inbox;
            type Timer = ();

            fn boot((): &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
                ctx.set_timer((), Duration::ZERO);
                Ok($actor)
            }

            fn on_message(&mut self, _: ProcessId, message: $inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
                let $inbox::Payment(payment) = message;
                ctx.mark(mark!("paid", amount = payment.amount, build = stringify!($actor)));
                Ok(())
            }

            fn on_timer(&mut self, (): (), ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
                let other = Directory::known(ProcessId(1 - ctx.me().0));
                ctx.send(other, $payment { account: 7, amount: 100 });
                ctx.set_timer((), Duration::from_millis(100));
                Ok(())
            }
        }
    };
}

build!(Old, OldInbox, OldPayment { account, amount });
build!(Same, SameInbox, SamePayment { account, amount });
build!(Swapped, SwappedInbox, SwappedPayment { amount, account });

/// How many payments the second build `A` takes from the first. None may have a wrong amount.
fn taken_by<A: Actor<Config = ()>>() -> usize {
    let node = |id| NodePlan { name: format!("node-{id}"), role: "node", kind: RoleKind::System };
    let process =
        |id| ProcessPlan { name: format!("node-{id}/main"), node: NodeId(id), blueprint: blueprint::<Old>(()) };
    let mut plan = Plan { nodes: vec![node(0), node(1)], processes: vec![process(0), process(1)], ..Plan::default() };
    plan.other_builds.insert(ProcessId(0), blueprint::<A>(()));
    let (plan, mut facts) = (Arc::new(plan), Vec::new());
    let settings = Settings { faults: vec![FaultKind::VersionSkew.usual(vec![NodeId(0)])], ..Settings::default() };
    for seed in 0..10 {
        let mut world = World::new(Arc::clone(&plan), &settings, seed);
        world.run_until(Time::ZERO + Duration::from_secs(120));
        world.take_facts(&mut facts);
    }
    facts.retain(|seen| &*seen.mark.kind == "paid");
    assert!(facts.iter().all(|seen| seen.mark.number("amount") == Some(100)), "a payment was misread");
    facts.iter().filter(|seen| seen.mark.text("build") != Some("Old")).count()
}

#[test]
fn another_build_takes_a_message_only_if_its_layout_matches() {
    assert!(taken_by::<Same>() > 0);
    assert_eq!(taken_by::<Swapped>(), 0);
}
