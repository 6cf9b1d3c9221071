//! The Routing Coordination Service: etcd's data model on a replicated log.

pub mod bulk;
pub mod cache;
pub mod client;
pub mod command;
mod invalid;
pub mod lease;
pub mod limits;
pub mod members;
pub mod message;
pub mod schema;
pub mod span;
pub mod store;

pub use command::Command;
pub use invalid::InvalidKind;
pub use limits::Limits;
pub use store::Store;
