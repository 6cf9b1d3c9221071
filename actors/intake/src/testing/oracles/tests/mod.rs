//! Tests of the oracles on written histories.

mod cursors;
mod intakes;
