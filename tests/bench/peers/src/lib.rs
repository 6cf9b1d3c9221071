//! Code shared by the contestants of the kernel benchmark.
//!
//! Every peer simulates the same nodes doing the same work. All decisions (which node to ask, what to append, when an
//! append is committed, which follower crashes) are made here, by plain state machines without I/O. A peer adds only
//! what is measured: its own nodes, network, disk and clock. Differences between contestants are therefore never caused
//! by the protocol.

pub mod cli;
pub mod duel;
pub mod outcome;
pub mod pingpong;
pub mod quorum;
pub mod random;
