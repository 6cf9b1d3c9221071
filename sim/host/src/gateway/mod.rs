//! Gateways to outside services: the actor in front of one, and clients whose calls block, so that they need no runtime.

mod actor;
#[cfg(feature = "etcd")]
pub mod etcd;
#[cfg(feature = "queue")]
pub mod nats;

pub use actor::{Requests, Worker};
