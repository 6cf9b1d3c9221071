//! The tests of the kernel. They are one program, which builds faster than several.
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod conformance;
mod details;
mod disk;
mod disk_faults;
mod heal;
mod layouts;
mod points;
mod probe;
mod profiles;
mod real_disks;
mod requested;
mod scripted;
mod send_queue;
mod states;
mod strength;
mod world;
