//! Explains why a run failed, by its causes and by comparison with the nearest run that passes.
//!
//! [`record`] repeats the run with notes and builds its [`model`]. [`causes`] finds the causal slice and [`sites`] the
//! code behind the evidence. [`nearest`] searches for the nearest passing run, and [`difference`] compares the two. The
//! resulting [`Report`] becomes a self-contained page ([`page`]), a Perfetto trace ([`perfetto`]) or text ([`story`]).

pub mod causes;
pub mod changes;
mod cohort;
mod course;
pub mod deciding;
pub mod difference;
pub mod faults;
pub mod model;
pub mod nearest;
pub mod page;
pub mod perfetto;
pub mod places;
pub mod record;
pub mod report;
mod significance;
pub mod sites;
mod source;
pub mod spectrum;
pub mod spots;
pub mod story;
pub(crate) mod summary;
pub mod suspects;
mod touched;
pub mod twin;

pub use causes::{Near, Slice};
pub use model::Run;
pub use report::{Passing, Report};
pub use sites::Site;
pub use spots::Spot;
pub use twin::Twin;
