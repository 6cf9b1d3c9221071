//! Tests of the oracles on written histories.

mod exchanges;
mod outbound;
