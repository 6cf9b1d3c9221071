//! Gateways to outside services: the actor in front of one, and clients whose calls block, so that they need no runtime.

pub mod access;
mod actor;
#[cfg(feature = "etcd")]
pub mod etcd;
mod health;
#[cfg(feature = "queue")]
pub mod nats;

pub use actor::{Requests, Worker};
pub use health::{Condition, Health};
