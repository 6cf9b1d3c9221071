//! The health of a gateway's service. A node shows it in `/readyz`, in its log and in metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The least time between two log lines about a check that keeps failing.
const REPEAT_AFTER: Duration = Duration::from_secs(30);

/// The latest result of each check of a service, such as `connection` or `writes`. Clones share it.
///
/// A failure stands until its check passes, so a gateway repeats a failed check even if no request comes.
#[derive(Clone, Debug, Default)]
pub struct Health(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    checks: BTreeMap<&'static str, Check>,
    advice: BTreeSet<String>,
    failures: u64,
}

#[derive(Debug)]
enum Check {
    Pending,
    Passed,
    Failed { why: String, at: Instant, logged: Instant },
}

/// The health of a service at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Condition {
    /// Why the service cannot be used, if it cannot.
    pub trouble: Option<String>,
    /// How often a check has failed.
    pub failures: u64,
    /// How many of the service's settings the operator should change.
    pub warnings: usize,
}

impl Health {
    /// The service counts as unusable until this check has passed.
    pub fn require(&self, check: &'static str) {
        self.lock().checks.entry(check).or_insert(Check::Pending);
    }

    /// The check passed.
    pub fn passed(&self, check: &'static str) {
        if let Some(Check::Failed { .. }) = self.lock().checks.insert(check, Check::Passed) {
            tracing::info!(check, "the engine works again");
        }
    }

    /// The check failed. `why` gives the cause and the remedy, and no secret.
    pub fn failed(&self, check: &'static str, why: impl Display) {
        let why = why.to_string();
        let now = Instant::now();
        let mut state = self.lock();
        let logged = match state.checks.get(check) {
            Some(&Check::Failed { logged, .. }) if now.duration_since(logged) < REPEAT_AFTER => logged,
            _ => {
                tracing::warn!(check, "the engine cannot be used: {why}");
                now
            }
        };
        state.failures += 1;
        state.checks.insert(check, Check::Failed { why, at: now, logged });
    }

    /// The check counts as passed unless it has failed within `quiet`. For requests, which their senders repeat while they fail.
    pub fn expire(&self, check: &'static str, quiet: Duration) {
        let is_old = matches!(self.lock().checks.get(check), Some(Check::Failed { at, .. }) if at.elapsed() >= quiet);
        if is_old {
            self.passed(check);
        }
    }

    /// [`passed`](Health::passed) or [`failed`](Health::failed), as the result says.
    pub fn report<T, E: Display>(&self, check: &'static str, result: &Result<T, E>) {
        match result {
            Ok(_) => self.passed(check),
            Err(why) => self.failed(check, why),
        }
    }

    /// The service works, but has a setting or a version that the operator should change. Each text is logged once.
    pub fn advise(&self, advice: impl Display) {
        if self.lock().advice.insert(advice.to_string()) {
            tracing::warn!("{advice}");
        }
    }

    /// `None` if the gateway checks nothing.
    pub fn condition(&self) -> Option<Condition> {
        let state = self.lock();
        let failure = state.checks.values().find_map(|check| match check {
            Check::Failed { why, .. } => Some(why.clone()),
            Check::Pending | Check::Passed => None,
        });
        let pending = state.checks.iter().find(|(_, check)| matches!(check, Check::Pending));
        let trouble = failure.or_else(|| pending.map(|(name, _)| format!("the check `{name}` has no result yet")));
        let condition = Condition { trouble, failures: state.failures, warnings: state.advice.len() };
        (!state.checks.is_empty()).then_some(condition)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Each change is one insertion, which a panic cannot leave half done.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_is_usable_only_while_every_check_passes() {
        let health = Health::default();
        assert_eq!(health.condition(), None);
        let trouble = || health.condition().unwrap().trouble;
        health.require("connection");
        assert!(trouble().unwrap().contains("no result yet"));
        health.failed("writes", "the disk is full");
        health.passed("connection");
        assert_eq!(trouble().unwrap(), "the disk is full");
        health.expire("writes", Duration::MAX);
        assert!(trouble().is_some());
        health.expire("writes", Duration::ZERO);
        health.advise("upgrade");
        health.advise("upgrade");
        assert_eq!(health.condition(), Some(Condition { trouble: None, failures: 1, warnings: 1 }));
    }
}
