//! Residue: what dead processes and failed operations of this one have left in `tmp` and `locks` (A4).

use super::takeover::is_guard;
use super::ticket::Found;
use super::token::Token;
use super::{Holder, Locker, obtain, planted, release};
use crate::planted::Defect;
use crate::{Error, Step, Turn};
use component::shared::{Over, Tried};

/// Removes files that no running operation can own: those of dead processes, and those of this locker, which has no
/// other operation under way. Returns how many are left because the disk refused. The oracles do not rely on that
/// number: the host tells them which files exist.
///
/// # Errors
/// When a directory cannot be read.
pub fn sweep(turn: &mut Turn<'_>, locker: &Locker) -> Step<u64> {
    let mut left = 0;
    for name in turn.list(&locker.paths.temporaries)?.iter() {
        let path = locker.paths.temporary(name);
        if path != locker.ticket.path && is_residue(turn, locker, name)? {
            left += u64::from(turn.unlink(&path).tried()?.is_err());
        }
    }
    for name in turn.list(&locker.paths.locks)?.iter().filter(|name| is_guard(name)) {
        left += u64::from(!clear(turn, locker, name)?);
    }
    Ok(left)
}

/// Whether the file is residue. One without a token in its name is unknown to this version and left alone.
fn is_residue(turn: &mut Turn<'_>, locker: &Locker, name: &str) -> Result<bool, Over> {
    let owner =
        if turn.planted.has(Defect::SweepMissesDrafts) { planted::owner_by_stem(name) } else { Token::of_file(name) };
    match owner {
        // Earlier attempts of this process to make a ticket used other tokens, so only the owner is compared.
        Some(token) if locker.alone && token.owner == turn.identity()? => Ok(true),
        Some(token) if token == locker.ticket.token => Ok(true),
        Some(token) => match Holder::of_ticket(turn, &locker.paths, token).tried()? {
            // Only the draft of a ticket exists without one. If its owner runs in another container, it starts over.
            Ok(Holder { found: Found::Gone, .. }) => {
                Ok(token.owner.host != turn.identity()?.host || token.is_dead(turn)?)
            }
            Ok(holder) => holder.is_dead(turn),
            Err(_) => Ok(false),
        },
        None => Ok(false),
    }
}

/// Removes a guard, which is a lock: only its holder may remove it. Returns whether no residue is left.
fn clear(turn: &mut Turn<'_>, locker: &Locker, guard: &str) -> Result<bool, Over> {
    let path = format!("{}/{guard}", locker.paths.locks);
    let now = turn.now()?;
    match obtain(turn, locker, &path, now, guard.matches('.').count().saturating_sub(1)).tried()? {
        Ok(held) => Ok(release(turn, locker, &held).tried()?.is_ok()),
        // A running process is using it.
        Err(error) => Ok(matches!(error, Error::Contention(..))),
    }
}
