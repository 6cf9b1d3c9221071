//! Planted defects, one switch each, to prove that the simulator finds them.

use component::config::{Given, Place, Source};
use contract::plan::PlanError;
use std::collections::BTreeSet;

pub use commits::Defect;

mod commits {
    component::defects! {
        P50 HiddenByDate = "the audit takes an event for hidden five seconds after its date, whatever the relay says",
        P51 ComparesEncodings = "the audit compares identifiers in the form in which they arrive",
        P52 TrustsFilter = "the mesh takes a commit for known because the filter says that it may be",
        P53 KnownByRecords = "the mesh knows commits by their records, which may be equal",
        P60 KeepsFirstKey = "the mesh keeps the first key of an account for good",
    }
}

/// Defects of a relay or an audit that joins an old network.
pub mod joining {
    component::defects! {
        P207 FirstContactIsGap = "the relay takes the events from before its first contact with a server for lost",
        P208 LateBase = "the audit takes a server's base only when one of its events is already missing",
        P209 ForgetsAtRestart = "the audit forgets its cursors and findings when it restarts",
    }
}

/// Defects that trust a server or the directory too far. They have a list of their own, because programs may match all of [`Defect`].
pub mod trust {
    component::defects! {
        P200 StatusByCache = "a change of status counts if the cached identity names its server",
        P201 PageMeansNoAccount = "an error page from the directory counts as proof that there is no such account",
        P202 ResumesUnchecked = "a stream is resumed without a look at the event at the cursor",
        P203 KeepsCarriedRecords = "the relay keeps records that a commit carries but does not write",
        P204 IgnoresGaps = "the relay does not ask a server what was lost in a gap of its stream",
    }
}

/// The defects that are switched on in one process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Planted {
    pub(crate) joining: joining::Planted,
    commits: commits::Planted,
    pub(crate) trust: trust::Planted,
}

impl Planted {
    /// This component's defects among `wanted`. Ignores the ids of other components.
    ///
    /// # Errors
    /// If one is wanted and this build has none.
    pub fn among(wanted: &BTreeSet<String>) -> Result<Self, PlanError> {
        Ok(Planted {
            joining: joining::Planted::among(wanted)?,
            commits: commits::Planted::among(wanted)?,
            trust: trust::Planted::among(wanted)?,
        })
    }

    /// Whether `defect` is switched on.
    pub const fn has(self, defect: Defect) -> bool {
        self.commits.has(defect)
    }

    /// Exactly these, for tests.
    pub fn just(defects: &[Defect]) -> Self {
        Planted { commits: commits::Planted::just(defects), ..Planted::default() }
    }
}

impl Given for Planted {
    fn given(_: &'static str, _: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        Planted::among(place.site.defects)
    }
}
