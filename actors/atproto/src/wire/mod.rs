//! The protocol's wire formats. Everything here is pure: bytes in, values or a typed error out.
//!
//! - [`cid`]: identifiers of blocks
//! - [`car`]: archives of blocks
//! - [`commit`]: the signed root of a repository
//! - [`frame`]: messages of the stream of events
//! - [`mst`]: the tree of a repository's records
//! - [`inversion`]: undoes a commit's changes to prove that it tells all of them
//! - [`verify`]: everything that makes a commit on the stream valid

pub mod car;
mod carried;
mod cbor;
pub mod cid;
pub mod commit;
pub mod frame;
pub mod inversion;
pub mod mst;
mod retry_after;
mod usual_commit;
pub mod verify;

pub use car::{Blocks, Store};
pub use carried::without_carried_records;
pub use cid::{Cid, CidError};
pub use commit::Commit;
pub use frame::Frame;
pub use retry_after::retry_after;
pub use verify::{verify_commit, verify_sync};
