//! Carries a driver's monitor to the programs of a world. The kernel never looks into it.

use crate::World;
use std::any::Any;

/// See [`Machine::monitor`](contract::machine::Machine::monitor).
#[derive(Default)]
pub(crate) struct LentMonitor(pub Option<Box<dyn Any + Send>>);

/// A loan is to one world, so a clone has no monitor.
impl Clone for LentMonitor {
    fn clone(&self) -> LentMonitor {
        LentMonitor(None)
    }
}

impl World {
    /// Lets programs report to `monitor` while `body` runs, which must not unwind.
    pub fn with_monitor<M: Any + Send, T>(&mut self, monitor: M, body: impl FnOnce(&mut World) -> T) -> (M, T) {
        self.monitor.0 = Some(Box::new(monitor));
        let result = body(self);
        let monitor = self.monitor.0.take().and_then(|it| it.downcast().ok());
        (*monitor.expect("the body has kept its world"), result)
    }
}
