//! Raft's properties, each as a test that could fail: directed schedules, protocol transcripts and random schedules
//! over plain-data cores.

#![allow(clippy::disallowed_methods, reason = "a test reads its stories and its environment")]

mod damage;
mod disk;
mod elections;
mod membership;
mod net;
mod oracle;
mod random;
mod reads;
mod render;
mod replication;
mod restore;
mod stories;
