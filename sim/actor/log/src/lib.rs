//! An append-only log. Entries are durable once [`Log::append`] returns, whatever the disk does.
//!
//! ```
//! # use contract::{Actor, Context, Halt};
//! # fn boot<A: Actor>(ctx: &mut Context<'_, A>) -> Result<(), Halt> {
//! use log::Log;
//!
//! let mut balance = 0;
//! let mut log = Log::open("bank.log", ctx, |amount: i64| balance += amount)?;
//! log.append(&42, ctx)?;
//! # Ok(()) }
//! ```
//!
//! # Terms
//!
//! | term | meaning |
//! |---|---|
//! | entry | a value of the caller; entries are numbered from 1 |
//! | record, [`Group`] | the entries of one append with their checksum, on disk and decoded |
//! | seal | a record without entries; it shows that the record before it was complete |
//! | [`Segment`] | one file of records; a [`Log`] is a chain of them, which their [`name`]s describe |
//! | [`Draft`] | a segment that is still being written, under a temporary name |
//! | torn append | the part of a record that a crash or a failed write has left |
//!
//! Read the source in this order: `segment.rs`, `name.rs`, `log.rs`, `log/recovery.rs`, `reading.rs`. Stores that need
//! more than a log build on [`Segment`] and [`Names`]. [`crash_points`] is test equipment.
//!
//! # Recovery
//!
//! | found at boot | meaning | action |
//! |---|---|---|
//! | no file | the log is new | starts at entry 1 |
//! | a draft | a crash interrupted the creation of a file | ignored; the next draft replaces it |
//! | a file that newer ones replace | its removal was not durable | removed |
//! | complete records up to the end of the newest file | everything was written | all entries are kept |
//! | bytes after the last complete record | a torn append, never acknowledged | cut off |
//! | a record after a gap in the numbers | bit rot or a misdirected write | [`Failure::Damaged`] |
//! | an unreadable sector at the end | bit rot: a torn append can be read | [`Failure::Damaged`] |
//! | a layout that the entries' type would misread | another version wrote it | [`Failure::OtherVersion`] |
//! | a complete record whose entries do not decode | another version wrote it | [`Failure::OtherVersion`] |
//! | an older file that ends before the next one begins | bit rot or a lost file | [`Failure::Damaged`] |
//! | reads that differ | the device returned bytes of another place | reads again; a record valid in any read counts |
//! | nothing can be read, or the reads never agree | the disk fails | [`Failure::Refused`] |
//!
//! Recovery then rewrites the newest file under a new name. The last fsync of the file or of its directory may have
//! failed. In that case the page cache shows data that is not on disk, and another fsync would report success. Older
//! files are durable, because the log starts a new file only after all earlier entries are durable. Recovery changes
//! nothing until it has read everything, and never removes a damaged file.
//!
//! # Known limit
//!
//! Bit rot in the last record looks like a torn append if no record follows. Recovery therefore ends
//! the new file with a seal. [`Log::guard`] and [`Segment::append_apart`] write one at any
//! time. A store with replicas can treat such a tail as unknown: see [`Log::reopen_replica`].
//!
//! # Full disks
//!
//! A [`Reserve`] refuses writes while there is still room to free space. [`Log::reopen`] recovers a
//! log whose newest file does not fit twice.
//!
//! # Layout
//!
//! Records have the format of [`contract::codec::write_record_at`]. Each holds the entries of one append
//! and the number of the first. The checksums cover the file's identity and the record's offset. Bytes written for
//! another place or for a deleted file are therefore never taken for a record, and a client's payload cannot imitate
//! one.
//!
//! Each file of [`Log::open`] begins with a record of another kind, which has the [layout](contract::layout) of its
//! entries. It is written together with the first group. Its checksums have a seed of their own, so releases that do
//! not know it skip it like the gap of [`Segment::append_apart`].

pub mod crash_points;
mod entry_text;
mod failure;
mod log;
pub mod name;
mod patch;
mod reading;
mod reserve;
mod segment;
mod version;

pub use failure::Failure;
pub use log::Log;
pub use name::{Name, Names};
pub use patch::patch;
pub use reading::{Contents, Group};
pub use reserve::Reserve;
pub use segment::{Draft, Segment};
