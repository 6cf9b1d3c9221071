//! Planted defects, each with its own switch, to prove that the simulator finds them.

use crate::access::{Access, User};
use component::Ctx;
use consensus::rcs::message::{Operation, Transaction};

component::defects! {
    P16 KeepsAbandonedUploads = "the controller never looks at snapshots that are being uploaded or verified",
    P17 CollectsUnderReaders = "retired snapshots are collected at once, whoever reads them",
    P18 SplitCommit = "a commit and the end of the snapshot before it are two transactions",
    P19 CommitsUnverified = "a snapshot is committed without being read back",
    P20 BlindRecordWrite = "an upload writes its record without checking that it is still there",
}

/// Sends the end of the previous snapshot as a transaction of its own, without conditions.
pub(crate) fn split_commit<U: User>(commit: &mut Transaction, access: &mut Access, ctx: &mut Ctx<'_, U>) {
    let rest = Transaction { then: commit.then.split_off(2), ..Transaction::default() };
    commit.compare.truncate(2);
    access.write_aside(Operation::Transact(rest), ctx);
}

/// Makes a transaction write `key` whatever has become of it.
pub(crate) fn drop_conditions(transaction: &mut Transaction, key: &[u8]) {
    transaction.compare.retain(|compare| *compare.key != *key);
}
