//! Finds out who holds a lock or owns a ticket, and whether that process runs.
//!
//! Process ids and machine ids differ between containers, so the kernel's lock on the ticket decides. The process table
//! is asked only about programs that take no such lock.

use super::ticket::{self, BLANK, Found};
use super::token::Token;
use crate::paths::Paths;
use crate::planted::Defect;
use crate::{Step, Turn};
use component::shared::Over;

/// The owner of a lock file or a ticket, as far as the file shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder {
    /// Who it is.
    pub found: Found,
    /// Whether the kernel's lock is held; `None` if the owner takes none.
    pub(super) is_locked: Option<bool>,
}

impl Holder {
    pub(super) fn unprobed(found: Found) -> Holder {
        Holder { found, is_locked: None }
    }

    /// Examines the lock file `path`, which had that inode just now.
    ///
    /// # Errors
    /// A disk error.
    pub fn of_lock(turn: &mut Turn<'_>, paths: &Paths, path: &str, inode: u64) -> Step<Holder> {
        let holder = examine(turn, path, inode)?;
        if !matches!(holder, Holder { found: Found::Empty(_), is_locked: Some(_) }) {
            return Ok(holder);
        }
        for name in turn.list(&paths.temporaries)?.iter() {
            if let Some(token) = name.strip_suffix(".ticket").and_then(Token::read)
                && turn.stat(&paths.ticket(token))?.is_some_and(|stat| stat.inode == inode)
            {
                return Holder::of_ticket(turn, paths, token);
            }
        }
        // The blank ticket was swept, so the lock is treated like an empty one.
        Ok(holder)
    }

    /// Examines the ticket of `token`.
    pub(super) fn of_ticket(turn: &mut Turn<'_>, paths: &Paths, token: Token) -> Step<Holder> {
        let holder = examine(turn, &paths.ticket(token), 0)?;
        Ok(if holder.found == Found::Gone { holder } else { Holder { found: Found::Taken(token), ..holder } })
    }

    /// Whether it has certainly ended.
    ///
    /// # Errors
    /// [`Over`].
    pub fn is_dead(&self, turn: &mut Turn<'_>) -> Result<bool, Over> {
        match (self.found, self.is_locked) {
            (Found::Taken(token), _) if turn.planted.has(Defect::JudgesByProcessId) => token.is_dead(turn),
            (_, Some(is_locked)) => Ok(!is_locked),
            (Found::Taken(token), None) => token.is_dead(turn),
            (_, None) => Ok(false),
        }
    }
}

/// Reads and probes through one handle, since the name may pass to another holder at any time.
fn examine(turn: &mut Turn<'_>, path: &str, inode: u64) -> Step<Holder> {
    turn.part(path, |turn| {
        let Some(file) = turn.find(path)? else { return Ok(Holder::unprobed(Found::Gone)) };
        turn.with(&file, |turn| {
            let bytes = turn.read_all(&file, u64::MAX)?;
            let found = if *bytes == BLANK { Found::Empty(inode) } else { ticket::read(&bytes, inode) };
            let is_locked = if ticket::has_kernel_lock(&bytes) { Some(turn.is_locked(&file)?) } else { None };
            Ok(Holder { found, is_locked })
        })
    })
}
