//! How a message hides earlier ones.
//!
//! | message | from then on, readers no longer see |
//! |---|---|
//! | a commit that changes or deletes a record | the record's earlier versions |
//! | `#account`, deleted | anything that came before from the account |
//! | `#account`, switched off for another reason | anything from the account but `#account`, until it is switched on |
//! | `#sync` of another tree than the last commit's | anything that came before: nobody can say which records are left |

use atproto::wire::frame::{Action, CommitEvent, SEQ_LIMIT, SyncEvent};
use atproto::wire::{Blocks, Cid, Commit, Frame};

/// The `seq` of messages that a repair has made. The store takes no event of that number from a stream.
pub(crate) const REPAIR_SEQ: u64 = SEQ_LIMIT - 1;

/// Whether the archive has made this message to repair an account. It has no place in the relay's stream.
pub fn is_repair(frame: &Frame<'_>) -> bool {
    frame.seq() == Some(REPAIR_SEQ)
}

/// Whether a message is the notice that events are missing before the next one.
pub fn is_outdated_cursor(message: &[u8]) -> bool {
    matches!(Frame::decode(message), Ok(Frame::Info(notice)) if notice.name == "OutdatedCursor")
}

/// The effect of a message on earlier messages of its account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Earlier versions of these records are out of date.
    Replace(Vec<String>),
    /// Everything earlier is deleted.
    Delete,
    /// Everything is hidden, until the account is switched on again.
    SwitchOff,
    /// Everything that is not deleted can be seen again.
    SwitchOn,
    /// Everything earlier is out of date, unless the tree was this one already.
    Restart(Option<Cid>),
    /// Nothing.
    Nothing,
}

/// The effect of a message on earlier ones.
pub fn effect(frame: &Frame<'_>) -> Effect {
    match frame {
        Frame::Commit(event) => {
            // A repair knows which paths are new. Searching for each would take quadratic time.
            let replacing = event.ops.iter().filter(|op| op.action != Action::Create || !is_repair(frame));
            Effect::Replace(replacing.map(|op| op.path.to_owned()).collect())
        }
        Frame::Account(event) if event.active => Effect::SwitchOn,
        Frame::Account(event) if event.status == Some("deleted") => Effect::Delete,
        Frame::Account(_) => Effect::SwitchOff,
        Frame::Sync(_) => Effect::Restart(head(frame).map(|head| head.tree)),
        Frame::Identity(_) | Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => Effect::Nothing,
    }
}

/// How an account stands after a commit or a `#sync`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The revision. Later ones are greater.
    pub rev: String,
    /// The commit.
    pub commit: Cid,
    /// The root of the tree of records.
    pub tree: Cid,
}

/// How an account stands after a message, if the message says so.
pub fn head(frame: &Frame<'_>) -> Option<Head> {
    head_in(frame, &blocks(frame)?)
}

/// The revision that a commit or a `#sync` states.
pub fn revision<'f>(frame: &Frame<'f>) -> Option<&'f str> {
    match frame {
        Frame::Commit(CommitEvent { rev, .. }) | Frame::Sync(SyncEvent { rev, .. }) => Some(rev),
        _ => None,
    }
}

/// The blocks of a commit or a `#sync`. Reading hashes them all, so callers that need them twice keep them.
pub(crate) fn blocks<'f>(frame: &Frame<'f>) -> Option<Blocks<'f>> {
    match frame {
        Frame::Commit(CommitEvent { blocks, .. }) | Frame::Sync(SyncEvent { blocks, .. }) => Blocks::read(blocks).ok(),
        _ => None,
    }
}

pub(crate) fn head_in(frame: &Frame<'_>, blocks: &Blocks<'_>) -> Option<Head> {
    let (Frame::Commit(CommitEvent { rev, .. }) | Frame::Sync(SyncEvent { rev, .. })) = frame else { return None };
    let tree = Commit::read(blocks.get(&blocks.root())?).ok()?.data;
    Some(Head { rev: (*rev).to_owned(), commit: blocks.root(), tree })
}

/// Whether readers see a message although its account is inactive.
pub fn is_about_the_account(frame: &Frame<'_>) -> bool {
    matches!(frame, Frame::Account(_))
}

/// The records that a message changes, each with its new contents if it has any.
pub fn changes<'f>(frame: &Frame<'f>) -> Vec<(&'f str, Option<Cid>)> {
    let Frame::Commit(event) = frame else { return Vec::new() };
    event.ops.iter().map(|op| (op.path, op.cid)).collect()
}

/// The records that a message brings, by path. Those that were deleted since are missing.
pub fn records<'f>(frame: &Frame<'f>) -> Vec<(&'f str, Cid)> {
    blocks(frame).map_or_default(|blocks| records_in(frame, &blocks))
}

pub(crate) fn records_in<'f>(frame: &Frame<'f>, blocks: &Blocks<'_>) -> Vec<(&'f str, Cid)> {
    let Frame::Commit(event) = frame else { return Vec::new() };
    let written = event.ops.iter().filter(|op| op.action != Action::Delete);
    written.filter_map(|op| Some((op.path, op.cid?))).filter(|(_, cid)| blocks.get(cid).is_some()).collect()
}
