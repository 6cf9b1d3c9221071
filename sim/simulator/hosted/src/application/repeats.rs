//! Tells a step that cannot be repeated from a system that no longer works.
//!
//! A correct server may refuse a step that it has accepted before, as with HTTP 409, and the simulator has caused that
//! repetition. Only a new step shows the difference. Only the user knows what the refusal means.

use super::Context;
use super::attempt::Attempt;
use contract::plan::RoleKind;
use contract::{Duration, Time};

/// A healed system may refuse a repeated step for this long, as while the lock of the earlier attempt lasts.
const PATIENCE: Duration = Duration::from_secs(20);

/// The failed attempts at one step.
#[derive(Clone, Copy, Default)]
pub(super) struct Attempts {
    pub failures: usize,
    /// Whether one of them was cut off, and so may have taken effect.
    pub is_repeated: bool,
    /// Since when each has failed in a healed system, without an outage.
    refused_since: Option<Time>,
}

impl Attempts {
    /// Those of a step that the end of its node has cut off.
    pub fn cut_off(self) -> Attempts {
        Attempts { is_repeated: true, ..self }
    }

    /// Counts a failed attempt. `is_cut_off` says whether an outage or its timeout has ended it.
    pub fn count(self, cx: &mut Context<'_>, attempt: &Attempt, is_cut_off: bool) -> Attempts {
        let is_healed = cx.linux.outside().ask_machine(|machine| machine.is_healed().into()) != 0;
        let has_asked =
            attempt.replies.peers().next().is_some() || attempt.exit.is_none() || cx.setup.kind == RoleKind::System;
        Attempts {
            failures: self.failures + 1,
            is_repeated: self.is_repeated || (is_cut_off && has_asked) || attempt.has_met_fault(cx),
            refused_since: (is_healed && !is_cut_off).then(|| self.refused_since.unwrap_or(cx.now())),
        }
    }

    /// If a new step should take this one's place: what the run must say once that has succeeded.
    pub fn doubt(self, cx: &Context<'_>, attempt: &Attempt) -> Option<String> {
        let is_due = self.refused_since.is_some_and(|since| cx.now() >= since + PATIENCE);
        if !is_due || !self.is_repeated || cx.application().already_accepted.is_some() {
            return None;
        }
        let role = cx.setup.role;
        let key = format!("program.{role}.already_accepted");
        let start =
            format!("a step of {role} was cut off, and always fails when it is repeated, although new steps succeed");
        let remedy = match attempt.refusal(cx).and_then(|refusal| refusal.status) {
            Some(status) => {
                let value = if status.len() == 3 && status.parse::<u16>().is_ok() {
                    status.clone()
                } else {
                    format!("{status:?}")
                };
                format!("if its status {status} means that it was accepted before, set `{key} = {value}`")
            }
            None => "let it exit with 0 if it was done before".to_owned(),
        };
        Some(format!("{start}: {remedy}; if this is a bug, set `{key} = []`"))
    }
}
