//! The decisions of a relay's front, without I/O. The real front and the simulated consumers both run them.
//!
//! | a consumer's cursor is | its events come from |
//! |---|---|
//! | before the relay's window | the archive; without one it gets `OutdatedCursor` |
//! | in the window | the relay, which leaves out deleted records |
//! | at least the relay's last event when it connected | the [`Feed`], which all consumers share |

mod feed;
mod session;
#[cfg(test)]
mod tests;

pub use feed::Feed;
pub use session::{End, Session, Step};

use crate::wire::car::write_car;
use crate::wire::frame::SyncEvent;
use crate::wire::{Blocks, Frame};
use contract::Blob;

/// The reason of an `OutdatedCursor` that covers the whole replay from the archive.
pub(crate) const INCOMPLETE: &str = "the archive lacks some of the following events";

/// What a consumer gets of an event. A commit that lacks records would not verify, so a `#sync` of it takes its place: the
/// next commit follows from that. An account's first commit is left out if none of its records remains.
fn verifiable(message: &Blob) -> Option<Blob> {
    let unchanged = Some(message.clone());
    let Ok(Frame::Commit(event)) = Frame::decode(message) else { return unchanged };
    // Only a lenient relay passes on commits without proof.
    let (Some(_), Ok(blocks)) = (event.prev_data, Blocks::read(event.blocks)) else { return unchanged };
    let mut has_records = event.ops.iter().filter_map(|op| op.cid).map(|cid| blocks.get(&cid).is_some());
    if has_records.clone().all(|has| has) {
        return unchanged;
    }
    if event.since.is_none() && !has_records.any(|has| has) {
        return None;
    }
    let blocks = write_car(&event.commit, blocks.get(&event.commit).map(|commit| (&event.commit, commit)));
    let sync = SyncEvent { seq: event.seq, did: event.repo, blocks: &blocks, rev: event.rev, time: event.time };
    Some(Frame::Sync(sync).encode().into())
}
