//! Explains why a run failed: as a [`Story`], by its causes, and by comparison with the nearest run that passes.
//!
//! [`record`] repeats the run with notes and builds its [`model`]. [`causes`] finds the causal slice and [`sites`] the
//! code behind the evidence. [`nearest`] searches for the nearest passing run, and [`difference`] compares the two. The
//! resulting [`Report`] becomes a self-contained page ([`page`]), a Perfetto trace ([`perfetto`]) or text ([`story`]).
//! On request, [`locate`] guesses the lines that hold the bug, by experiments on a traced process.
//!
//! [`debug`] steps through a run, and [`recording`] keeps one for another build.

pub mod causes;
pub mod changes;
mod course;
pub mod debug;
mod debug_text;
pub mod deciding;
pub mod determinism;
pub mod difference;
pub mod faults;
mod idle;
pub mod locate;
pub mod model;
pub mod nearest;
mod operations;
pub mod page;
pub mod perfetto;
pub mod record;
pub mod recording;
pub mod report;
mod significance;
pub mod sites;
pub mod story;
pub mod summary;
mod touched;
pub mod tracer;

pub use causes::{Near, Slice};
pub use course::Narration;
pub use debug_text::{Bracket, Compound, PRETTY_DEPTH_MAX, entry, fuzz_debug_text};
pub use locate::Spot;
pub use locate::tracee::Tracee;
pub use model::Run;
pub use report::{Passing, Report};
pub use sites::Site;
pub use story::Story;
