//! Supernodes: vertices with so many edges that one host cannot answer everybody who wants to see them.
//!
//! ```text
//!   host --entry--> log of the territory --> egress --record--> stream --> proxies <-- readers
//!                                              ^                             |  |
//!     host <----- where does the log end? -----+------- is this all? --------+  +--- a vertex that it lacks --> host
//! ```
//!
//! A change is acknowledged when it is in the log. Everything after that goes on beside the host: the [`egress`] reads the log
//! and publishes what each entry has changed, and [`proxies`](proxy) keep the vertices that they are asked for up to date. A
//! proxy promises that its reply is at most `stale_after` old, or does not answer. No clock is compared with another one: the
//! egress has the host write an entry, and whatever a client was told before that is in the log before it.

pub mod broker;
pub mod egress;
pub mod message;
pub mod proxy;
