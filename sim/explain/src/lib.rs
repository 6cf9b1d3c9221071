//! Explains why a run failed, by its causes and by comparison with the nearest run that passes.
//!
//! [`record`] repeats the run with notes and builds its [`model`]. [`causes`] finds the causal slice and [`sites`] the
//! code behind the evidence. [`nearest`] searches for the nearest passing run, and [`difference`] compares the two. The
//! resulting [`Report`] becomes a self-contained page ([`page`]), a Perfetto trace ([`perfetto`]) or text ([`story`]).
//! [`debug`] steps through a run, and [`recording`] keeps one for another build.
//!
//! Hidden items serve the crates `search` and `runner`, and may change in any release.

pub mod causes;
pub mod changes;
mod cohort;
mod course;
pub mod debug;
pub mod deciding;
#[doc(hidden)]
pub mod determinism;
pub mod difference;
pub mod faults;
pub mod model;
pub mod nearest;
pub mod page;
pub mod perfetto;
mod recent;
pub mod record;
pub mod recording;
pub mod report;
mod significance;
pub mod sites;
mod source;
pub mod spectrum;
pub mod spots;
pub mod story;
#[doc(hidden)]
pub mod summary;
pub mod suspects;
mod touched;
pub mod twin;

pub use causes::{Near, Slice};
pub use model::Run;
pub use report::{Passing, Report};
pub use sites::Site;
pub use spots::Spot;
pub use twin::Twin;
