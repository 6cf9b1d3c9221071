//! Decides when a server counts as healthy, so that the nodes that depend on it may start.
//!
//! An image's first start may pass through a temporary server that its health check accepts, as PostgreSQL's does.
//! Docker's checks come seconds apart, and so miss that. The set-up therefore looks rarely, and must see two passes in a
//! row. A run finds its disks prepared, and goes by the first pass.

use super::Context;
use super::attempt::wait_after;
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

impl Checks {
    /// The time until the next one.
    pub fn wait(self, cx: &Context<'_>) -> Duration {
        if cx.setup.is_set_up() { SET_UP_WAIT } else { wait_after(self.count) }
    }

    /// Counts a check. Returns `None` if it was the last.
    pub fn count(self, cx: &mut Context<'_>, has_passed: bool) -> Option<Checks> {
        if has_passed && (self.has_passed || !cx.setup.is_set_up()) || !is_awaited(cx) {
            report(cx);
            return None;
        }
        Some(Checks { count: self.count + 1, has_passed })
    }
}

/// Whether the node has yet to report that it is healthy.
pub(super) fn is_awaited(cx: &mut Context<'_>) -> bool {
    cx.setup.kind == RoleKind::System
        && cx.setup.capabilities.has_loader
        && cx.linux.outside().ask_machine(|machine| machine.is_awaited().into()) != 0
}

pub(super) fn report(cx: &mut Context<'_>) {
    if is_awaited(cx) {
        cx.mark(Fact::new(HEALTHY));
    }
}
