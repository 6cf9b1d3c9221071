//! What a process can learn about the processes of its node.

use contract::host::{Identity, Liveness};
use contract::plan::Plan;
use contract::{Pid, ProcessId};
use std::cell::Cell;

/// The running processes of a node during one event. A process keeps its id over restarts, so only the start time tells
/// its incarnations apart.
pub(crate) struct ProcessTable {
    me: Identity,
    running: Vec<Identity>,
    was_read: Cell<bool>,
}

/// The state of one process.
pub(crate) struct Entry {
    pub is_up: bool,
    pub started: u64,
}

impl ProcessTable {
    pub(crate) fn new(plan: &Plan, me: ProcessId, entry: impl Fn(ProcessId) -> Entry) -> ProcessTable {
        let node = plan.processes[me.0 as usize].node;
        let identity =
            |id: ProcessId| Identity { pid: Pid(id.0 + 1), started: entry(id).started, boot: 0, host: node.0.into() };
        let running = plan.on_node(node).filter(|id| *id == me || entry(*id).is_up).map(identity).collect();
        ProcessTable { me: identity(me), running, was_read: Cell::new(false) }
    }

    pub(crate) fn identity(&self) -> Identity {
        self.was_read.set(true);
        self.me
    }

    pub(crate) fn liveness(&self, pid: Pid) -> Liveness {
        self.was_read.set(true);
        let found = self.running.iter().find(|it| it.pid == pid);
        found.map_or(Liveness::Dead, |it| Liveness::Alive { started: it.started })
    }

    /// The running processes, if the handler may have learned anything about them.
    pub(crate) fn observed(&self) -> Option<&[Identity]> {
        self.was_read.get().then_some(&self.running)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explorer::Bounds;
    use crate::{Explorer, FakeHost, Stepper};
    use contract::cell::blueprint;
    use contract::message::Refused;
    use contract::plan::{NodePlan, ProcessPlan, RoleKind};
    use contract::{Actor, Context, Duration, Halt, Host, Inbox, NodeId, Payload, Protocol, mark};
    use std::collections::BTreeSet;
    use std::sync::{Arc, Mutex};

    /// The start times of the three processes, as one of them has seen them.
    type Views = Arc<Mutex<BTreeSet<[Option<u64>; 3]>>>;

    #[derive(Debug)]
    enum Nothing {}

    impl Inbox for Nothing {
        fn from_payload(payload: Box<dyn Payload>) -> Result<Self, Refused> {
            Err(Refused::UnknownProtocol(payload.protocol()))
        }
        fn from_bytes(protocol: Protocol, _: &[u8]) -> Result<Self, Refused> {
            Err(Refused::UnknownProtocol(protocol))
        }
        fn accepts(_: Protocol) -> bool {
            false
        }
        fn describe(_: Protocol) -> Option<contract::message::Description> {
            None
        }
    }

    #[derive(Clone, Debug)]
    struct Observer;

    impl Actor for Observer {
        type Config = Views;
        type Inbox = Nothing;
        type Timer = ();

        fn boot(views: &Views, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
            let me = ctx.identity();
            ctx.random_below(2);
            assert_eq!((ctx.identity(), ctx.liveness(me.pid)), (me, Liveness::Alive { started: me.started }));
            views.lock().unwrap().insert([1, 2, 3].map(|pid| match ctx.liveness(Pid(pid)) {
                Liveness::Alive { started } => Some(started),
                _ => None,
            }));
            ctx.mark(mark!("test.up"));
            Ok(Observer)
        }

        fn on_message(&mut self, _: ProcessId, _: Nothing, _: &mut Context<'_, Self>) -> Result<(), Halt> {
            Ok(())
        }

        fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
            Ok(())
        }
    }

    /// The first process is alone on its node. Only the last one writes to `views`.
    fn plan(views: &Views) -> Plan {
        let node = || NodePlan { name: String::new(), role: "observer", kind: RoleKind::Workload };
        let process = |node, views| ProcessPlan {
            name: String::new(),
            node: NodeId(node),
            blueprint: blueprint::<Observer>(views),
        };
        let processes = vec![process(0, Views::default()), process(1, Views::default()), process(1, views.clone())];
        Plan { nodes: vec![node(), node()], processes, ..Plan::default() }
    }

    #[test]
    fn the_stepper_shows_the_incarnations_on_a_node() {
        let views = Views::default();
        let mut stepper = Stepper::new(plan(&views), &[]);
        stepper.run_for(Duration::ZERO).unwrap();
        stepper.crash(ProcessId(1)).unwrap();
        stepper.run_for(Duration::ZERO).unwrap();
        assert_eq!(*views.lock().unwrap(), [[None, Some(1), Some(1)], [None, Some(2), Some(2)]].into());
    }

    #[test]
    fn the_explorer_shows_a_neighbour_up_down_and_restarted() {
        let views = Views::default();
        let bounds = Bounds { late: 1, crashes: 1, waits: 0 };
        let explorer =
            Explorer { plan: plan(&views), judges: Vec::new(), from: "test.up", crashing: &["observer"], bounds };
        explorer.explore().unwrap();
        let neighbour: BTreeSet<_> = views.lock().unwrap().iter().map(|view| view[1]).collect();
        assert_eq!(neighbour, [None, Some(0), Some(1)].into());
    }

    #[test]
    fn a_single_process_is_alive() {
        let host = FakeHost::default();
        let me = host.identity();
        assert_eq!(
            [me.pid, Pid(2)].map(|pid| host.liveness(pid)),
            [Liveness::Alive { started: me.started }, Liveness::Dead]
        );
    }
}
