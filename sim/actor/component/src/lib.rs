//! Building blocks for components: actors that declare their configuration, messages, facts and defects in one place.
//!
//! | to | use |
//! |---|---|
//! | send a request, and handle its reply or a timeout | [`request!`], [`hears!`], [`Ctx::request`] |
//! | wait longer after a timeout, so that slow work can finish | [`Backoff`] |
//! | react to requests, replies, messages and timers | [`Service`] |
//! | keep one durable actor for each key | [`entity`] |
//! | start, supervise and watch other services | [`family`], [`Ctx::spawn`] |
//! | declare configuration: limits, intervals, sizes and addresses | [`config!`] |
//! | generate load, as much and as fast as a scenario says | [`Client`] |
//! | say which processes run on a node | [`roles!`] |
//! | emit facts for oracles | [`facts!`] |
//! | check these facts | [`Oracle`], and [`history`] for the operations of clients |
//! | show operators numbers about a running node | [`metrics`] |
//! | notice a restore from a backup | [`operator`] |
//! | work on files that other processes share | `shared`, with the feature of that name |
//! | test an oracle | [`trial`] |
//! | plant defects | [`defects!`] |
//! | test every crash of a service that stores files | [`alone`] |
//!
//! The crate depends on the contract, but on no host: [`Serving`] turns a [`Service`] into a [`contract::Actor`].

pub mod admission;
pub mod alone;
mod backoff;
pub mod client;
pub mod config;
#[cfg(feature = "date")]
pub mod date;
pub mod defects;
pub mod delivery;
pub mod entity;
pub mod facts;
#[doc(alias = "supervision")]
pub mod family;
pub mod history;
pub mod meaning;
pub mod memo;
pub mod metrics;
pub mod operator;
pub mod oracle;
pub mod requests;
pub mod roles;
pub mod service;
#[cfg(feature = "shared")]
pub mod shared;
pub mod trial;

pub use backoff::Backoff;
pub use client::{Client, Driver, FinalRead, WithFinalRead};
pub use config::Settings;
pub use facts::{Facts, Unreadable};
pub use family::{Beyond, Ended, Handle, Restart, SpawnError, Stopping, Supervision, Why};
pub use oracle::{Oracle, oracle};
pub use requests::{Call, Question, Reply, ReplyMessage, Request, RequestMessage, To, once};
pub use service::{Ctx, Service, Serving};

/// Used by the macros, so that a component needs to depend only on this crate.
pub use contract;
