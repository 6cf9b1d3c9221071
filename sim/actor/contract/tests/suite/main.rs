//! Tests of what the contract promises to actors, hosts and peers.

mod admission;
mod calls;
mod cell;
mod codec;
mod disk;
mod encoder;
mod facts;
mod fake;
mod golden;
mod inbox;
mod knobs;
mod layout;
mod plan;
mod records;
mod timers;
