//! Decides when a server counts as healthy, so that the nodes that depend on it may start.
//!
//! An image's first start may pass through a temporary server that its health check accepts, as PostgreSQL's does.
//! Docker's checks come seconds apart, and so miss that. The set-up therefore looks rarely, and must see two passes in a
//! row. A run finds its disks prepared, and goes by the first pass.

use super::Os;
use super::jobs::wait_after;
use contract::plan::RoleKind;
use contract::program::HEALTHY;
use contract::{Duration, Fact};

const SET_UP_WAIT: Duration = Duration::from_secs(5);

/// The checks of this incarnation so far.
#[derive(Clone, Copy, Default)]
pub(super) struct Checks {
    count: usize,
    has_passed: bool,
}

impl Os {
    /// Whether the node has yet to report that it is healthy.
    pub(super) fn is_awaited(&mut self) -> bool {
        self.setup.kind == RoleKind::System
            && self.setup.capabilities.has_loader
            && self.outside.ask_machine(|machine| machine.is_awaited().into()) != 0
    }

    pub(super) fn wait_for_check(&self, checks: Checks) -> Duration {
        if self.setup.is_set_up() { SET_UP_WAIT } else { wait_after(checks.count) }
    }

    /// Counts a check. Returns `None` if it was the last.
    pub(super) fn count_check(&mut self, checks: Checks, has_passed: bool) -> Option<Checks> {
        if has_passed && (checks.has_passed || !self.setup.is_set_up()) || !self.is_awaited() {
            self.report_health();
            return None;
        }
        Some(Checks { count: checks.count + 1, has_passed })
    }

    pub(super) fn report_health(&mut self) {
        if self.is_awaited() {
            self.outside.mark(Fact::new(HEALTHY));
        }
    }
}
