//! Faults in the links and the machine of a running process. Its parent orders them: one JSON line each on the standard input, after the
//! [`Assignment`](crate::Assignment).

use crate::machine::{MACHINE, MachineFault};
use contract::{Fact, ProcessId, Time, mark};
use net::{LinkFault, Router};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, BufRead, Read};
use std::sync::Arc;
use tokio::sync::mpsc;

/// No order is longer, in bytes.
const ORDER_MAX: u64 = 1 << 20;
/// Orders that may wait until the process takes them.
const WAITING_MAX: usize = 64;

/// A parent's order to a running process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Order {
    /// Begins a fault.
    Begin(Begun),
    /// Ends the fault `id`; `at` is the parent's time, the same for all processes.
    End { id: u64, at: Time },
}

/// A fault of one process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Begun {
    /// Distinguishes it from other faults.
    pub(crate) id: u64,
    /// Its kind, as in a scenario file.
    pub(crate) kind: String,
    /// Its start and its planned end.
    pub(crate) during: (Time, Time),
    pub(crate) fault: Fault,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Fault {
    /// In the links to these processes.
    Links(Vec<ProcessId>, LinkFault),
    Machine(MachineFault),
}

/// The state of the machine on which a process starts, so that faults meet its recovery too.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Inherited {
    /// The time that the clocks have gained by drift, in nanoseconds.
    pub(crate) gained: i64,
    pub(crate) faults: Vec<Begun>,
}

impl Inherited {
    /// Begins the faults of the machine. Those of links begin when there are links.
    pub(crate) fn apply(&self) {
        for begun in &self.faults {
            if let Fault::Machine(fault) = begun.fault {
                MACHINE.begin(begun.id, fault, begun.during);
            }
        }
        MACHINE.inherit(self.gained);
    }
}

/// The faults that a process has at the moment.
pub(crate) struct Injector {
    router: Arc<Router>,
    kinds: BTreeMap<u64, String>,
}

impl Injector {
    pub(crate) fn new(router: &Arc<Router>, inherited: Inherited) -> Self {
        let mut injector = Injector { router: Arc::clone(router), kinds: BTreeMap::new() };
        for begun in inherited.faults {
            injector.execute(Order::Begin(begun));
        }
        injector
    }

    /// Carries out an order. At the end of a fault, returns what it did.
    pub(crate) fn execute(&mut self, order: Order) -> Option<Fact> {
        match order {
            Order::Begin(Begun { id, kind, during, fault }) => {
                match fault {
                    Fault::Links(peers, fault) => self.router.begin_fault(id, &peers, fault),
                    Fault::Machine(fault) => MACHINE.begin(id, fault, during),
                }
                self.kinds.insert(id, kind);
                None
            }
            Order::End { id, at } => {
                let effects = self.router.end_fault(id) + MACHINE.end(id, at);
                let kind = self.kinds.remove(&id)?;
                (effects > 0).then(|| mark!("system.injected", kind = kind, effects = effects))
            }
        }
    }

    /// Ends all faults and returns what they did.
    pub(crate) fn end(&mut self) -> Vec<Fact> {
        let (ids, at): (Vec<u64>, _) = (self.kinds.keys().copied().collect(), crate::clock::monotonic());
        ids.into_iter().filter_map(|id| self.execute(Order::End { id, at })).collect()
    }
}

/// Receives the orders on the standard input. The channel closes when the input ends, that is, when the parent is gone.
///
/// A thread reads them, because a blocked read cannot be cancelled. It ends with the OS process.
pub(crate) fn receive() -> io::Result<mpsc::Receiver<Order>> {
    let (sender, orders) = mpsc::channel(WAITING_MAX);
    std::thread::Builder::new().name("stdin".to_owned()).spawn(move || {
        let mut line = String::new();
        // Whatever ends the input, a failure included, means that the parent is gone.
        while io::stdin().lock().take(ORDER_MAX).read_line(&mut line).is_ok_and(|len| len > 0) {
            match serde_json::from_str(&line) {
                // If nobody takes it, the process is ending.
                Ok(order) => drop(sender.blocking_send(order)),
                Err(error) => eprintln!("standard input: not an order ({error}): {}", line.trim_end()),
            }
            line.clear();
        }
    })?;
    Ok(orders)
}
