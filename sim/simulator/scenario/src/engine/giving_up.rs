//! Ends a run that has not converged, and decides whether it could have.
//!
//! The range of a knob says what is safe. It does not promise that a quota of one, or a week's delay, fits into
//! `limits.liveness`. But most extreme values slow nothing down, so a knob excuses a stall only if there is evidence
//! against it. Without evidence the run is inconclusive, because a correct system may need more of that knob to recover.

use super::{End, Engine, Phase};
use crate::draw::FarKnob;
use crate::finding::{Finding, FindingKind};

impl Engine {
    /// `kind` is that of the stall. `cause` explains it if no oracle is waiting.
    pub(crate) fn give_up(&mut self, kind: FindingKind, cause: Option<String>) {
        let end = if let Some(why) = self.scenario.hopeless(self.world.damaged(), &self.core()) {
            self.findings.push(Finding::new(FindingKind::Excuse, format!("hopeless: {}: {why}", self.not_converged())));
            End::Hopeless
        } else if let Some(knob) = &self.far_knob {
            self.findings.push(self.stall_with(knob));
            End::Hopeless
        } else {
            self.findings.extend(self.judge.stall(kind, cause));
            End::NotConverged
        };
        self.phase = Phase::Over(end);
    }

    /// Whether the run has stalled with a knob at a far end of its range, and nothing shows that this is why.
    pub(crate) fn has_unexplained_stall(&self) -> bool {
        self.findings.iter().any(|finding| finding.kind == FindingKind::UnexplainedStall)
    }

    /// Learns that the knob also stalls a run without faults.
    pub(crate) fn blame_far_knob(&mut self) {
        self.route.stalls_without_faults = true;
        self.findings.retain(|finding| finding.kind != FindingKind::UnexplainedStall);
        self.findings.extend(self.far_knob.as_ref().map(|knob| self.stall_with(knob)));
    }

    fn stall_with(&self, knob: &FarKnob) -> Finding {
        let stall = format!("{}: the seed drew {}", self.not_converged(), knob.setting);
        let remedy = "set that knob in the file to demand convergence with it";
        if knob.is_long_delay || self.route.stalls_without_faults {
            return Finding::new(FindingKind::Excuse, format!("hopeless: {stall}; {remedy}"));
        }
        let doubt = "but a run without faults does not stall with that, so this may be a bug";
        Finding::new(FindingKind::UnexplainedStall, format!("{stall}, {doubt}; {remedy}"))
    }

    fn not_converged(&self) -> String {
        format!("not converged{}", self.setting().map_or_default(|setting| format!(", {setting}")))
    }
}
