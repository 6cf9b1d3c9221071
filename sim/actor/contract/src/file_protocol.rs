//! Describes how a component stores data in files, so that every possible crash can be tested.
//!
//! A component lists what its clients can ask for ([`FileProtocol::operations`]), runs its
//! real code ([`FileProtocol::apply`], [`FileProtocol::recover`]) and checks the results
//! against a model ([`FileProtocol::judge`]). The model sees three kinds of events:
//! acknowledged operations, operations interrupted by a crash, and what a recovery read back.
//! `stormproof exhaust` tries all short sequences of operations with all crashes.

use crate::disk::Disk;
use std::fmt::Debug;

/// A way to store data in files.
///
/// Everything must depend only on the disk and the operations: no clock, no randomness.
pub trait FileProtocol: Send + Sync {
    /// A client operation.
    type Op: Clone + Debug + 'static;
    /// What the client is told at the end of an operation. If an operation makes a promise and
    /// then keeps writing, split it in two.
    type Ack: Debug + 'static;
    /// The process's memory, such as open files and indexes. Lost in a crash.
    type State: Clone + 'static;
    /// What a recovery reads back.
    type Found: Clone + Ord + Debug + 'static;
    /// Determines what a recovery may find, given everything that was acknowledged, interrupted and found so far.
    type Model: Clone + Ord + Default + 'static;

    /// The name on the command line, such as `"edge-ledger"`.
    fn name(&self) -> &'static str;

    /// What it stores, in a few words.
    fn about(&self) -> &'static str;

    /// The operations that may follow `step` others. `step` lets each one write distinct data.
    fn operations(&self, step: usize) -> Vec<Self::Op>;

    /// Starts on an empty disk, or restarts after a crash: repairs the files and reads them back.
    ///
    /// # Errors
    /// When it refuses to start. Crashes alone must never cause that, so it counts as a failure.
    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Self::State, Self::Found), String>;

    /// Whether the protocol distinguishes a reboot of the machine from a restart of the process.
    /// If so, [`FileProtocol::restart`] is told about power losses, and a crash and a power loss
    /// that leave the same files are tried separately.
    fn tells_boots_apart(&self) -> bool {
        false
    }

    /// Like [`FileProtocol::recover`], but also gets the number of power losses of the machine so far.
    ///
    /// # Errors
    /// As [`FileProtocol::recover`].
    fn restart(&self, _boot: u64, disk: &mut Disk<'_>) -> Result<(Self::State, Self::Found), String> {
        self.recover(disk)
    }

    /// Performs one operation.
    ///
    /// # Errors
    /// When the process cannot continue. It is restarted, and the operation counts as not acknowledged.
    fn apply(&self, state: &mut Self::State, op: &Self::Op, disk: &mut Disk<'_>) -> Result<Self::Ack, String>;

    /// Updates the model with the next event.
    ///
    /// # Errors
    /// When a promise was broken: what is wrong, as a sentence.
    fn judge(&self, model: &mut Self::Model, event: Event<'_, Self>) -> Result<(), String>;
}

/// An event for the model of a protocol. Events arrive in the order in which they happened.
#[derive(Debug)]
pub enum Event<'e, P: FileProtocol + ?Sized> {
    /// The operation finished, and its client was told.
    Acknowledged(&'e P::Op, &'e P::Ack),
    /// The operation started, but a crash came before its client was told anything.
    Cut(&'e P::Op),
    /// A recovery finished and read this back.
    Found(&'e P::Found),
}
