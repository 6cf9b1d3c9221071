//! What the planted defects of locks do. Nothing here is correct.

use super::takeover::tell_of;
use super::ticket::{self, Found};
use super::token::Token;
use super::{Locker, persist, publish};
use crate::{Error, Step, Turn};
use component::shared::Tried;
use contract::DiskError;

/// For a moment the lock exists without naming its holder.
pub(super) fn create_then_write(turn: &mut Turn<'_>, locker: &Locker, path: &str) -> Step<Option<u64>> {
    match turn.create(path, &ticket::line(locker.ticket.token, 0), false).tried()? {
        Ok(()) => Ok(turn.stat(path)?.map(|stat| stat.inode)),
        Err(refused) if refused.error == DiskError::Exists => Ok(None),
        Err(refused) => Err(Error::Disk(refused).into()),
    }
}

/// Between the look and the unlink the lock may have passed to another holder.
pub(super) fn remove_and_publish(turn: &mut Turn<'_>, locker: &Locker, path: &str, judged: Found) -> Step<bool> {
    turn.unlink(path)?;
    let published = publish(turn, locker, path)?.is_some();
    if published {
        tell_of(turn, locker, path, judged)?;
    }
    Ok(published)
}

/// Repeats a failed unlink, whoever holds the lock by now.
pub(super) fn unlink_blindly(turn: &mut Turn<'_>, locker: &Locker, path: &str) -> Step<()> {
    let mut again = false;
    persist(turn, &locker.limits, |turn| {
        if std::mem::replace(&mut again, true) {
            // It makes the same calls as the correct code, and ignores the result.
            turn.stat(path)?;
        }
        if turn.unlink(path)? { Ok(()) } else { Err(Error::LockLost(path.to_owned()).into()) }
    })
}

/// Takes everything before the last dot for the token, which fails for drafts: their names have two dots.
pub(super) fn owner_by_stem(name: &str) -> Option<Token> {
    Token::read(name.rsplit_once('.').map_or(name, |(stem, _)| stem))
}
