//! Takeover: replaces the lock of a dead holder, and only if the lock has not changed hands since it was checked.
//!
//! To replace the lock of token `T`, a process first takes the *guard* of `T`, a separate lock whose name contains `T`,
//! and then looks at the lock again. Only the holder of the guard may replace or remove the lock of `T`, and `T` itself
//! is dead, so the lock cannot change in between. The replacement is a rename over the lock, so the lock is never free.
//! A slow waiter that found `T` dead long ago gets the guard after the takeover and finds another token.
//!
//! A guard's holder may die, too. Then its guard is taken over like any lock, under a guard with both names. Each level
//! takes one more death in the middle of a takeover.

use super::ticket::Found;
use super::{Holder, Locker, look, obtain, planted, release};
use crate::paths::Paths;
use crate::planted::Defect;
use crate::telemetry::tell;
use crate::{Error, Step, Turn};
use component::shared::{Over, Tried};
use contract::{Time, mark};
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64;

/// A guard's name with this many tokens fits into 255 bytes.
const TOKENS_MAX: usize = 8;
/// Bounds the recursion of one takeover. Sweeps shorten a longer chain from its end.
const DEPTH_MAX: usize = 32;

/// Replaces the lock at `path` if it is still the one that was `judged`; returns whether this locker now holds it.
pub fn replace(
    turn: &mut Turn<'_>,
    locker: &Locker,
    path: &str,
    judged: Found,
    deadline: Time,
    depth: usize,
) -> Step<bool> {
    if turn.planted.has(Defect::UnguardedTakeover) {
        return planted::remove_and_publish(turn, locker, path, judged);
    }
    let guard = guard(path, judged);
    if depth >= DEPTH_MAX {
        return Err(Error::LockTooDeep(guard).into());
    }
    let held = obtain(turn, locker, &guard, deadline, depth + 1)?;
    let replaced = swap(turn, locker, path, judged).tried()?;
    // A guard that stays is swept later. Until then, a process that needs it finds its holder alive and waits.
    let _ = release(turn, locker, &held).tried()?;
    Ok(replaced?)
}

/// The caller holds the guard. From the rename on, the lock's name refers to this locker's ticket.
fn swap(turn: &mut Turn<'_>, locker: &Locker, path: &str, judged: Found) -> Step<bool> {
    let Holder { found, is_locked } = look(turn, locker, path)?;
    // Unlike a token, an inode can come back with another owner.
    let is_reused = matches!(found, Found::Empty(_)) && is_locked == Some(true);
    if found != judged || is_reused {
        // An earlier rename that reported an error may have succeeded.
        return Ok(found == Found::Mine);
    }
    let second = locker.paths.temporary(&format!("{}.{:016x}", locker.ticket.name, turn.random()?));
    turn.link(&locker.ticket.path, &second)?;
    if let Err(refused) = turn.rename(&second, path).tried()? {
        let _ = turn.unlink(&second).tried()?;
        return Err(Error::Disk(refused).into());
    }
    tell_of(turn, locker, path, judged)?;
    Ok(true)
}

pub(super) fn tell_of(turn: &mut Turn<'_>, locker: &Locker, path: &str, judged: Found) -> Result<(), Over> {
    let of = whom(judged).1;
    let by = locker.ticket.name.as_str();
    turn.mark(mark!("lock.broken", lock = path, of = of.as_str(), by = by))?;
    tell(turn, &locker.paths, "STALE_LOCK_RECOVERY", json!({ "lock": path, "of": of, "by": by }))
}

/// If `T` holds `locks/events.lock`, its guard is `locks/events.T.break`; if `U` holds that, `locks/events.T.U.break`.
/// Once a name is full, its last token is hashed together with the next. Earlier releases take no guard that deep.
fn guard(path: &str, judged: Found) -> String {
    let stem = path.strip_suffix(Paths::LOCK).or_else(|| path.strip_suffix(Paths::GUARD)).unwrap_or(path);
    let holder = whom(judged).0;
    let tokens = stem.rsplit('/').next().unwrap_or(stem).matches('.').count();
    match stem.rsplit_once('.') {
        Some((front, last)) if tokens >= TOKENS_MAX => {
            format!("{front}.{:016x}{}", xxh3_64(format!("{last}.{holder}").as_bytes()), Paths::GUARD)
        }
        _ => format!("{stem}.{holder}{}", Paths::GUARD),
    }
}

/// Whether a file name has the form that [`guard`] gives it.
pub(super) fn is_guard(name: &str) -> bool {
    let Some((_, holder)) = name.strip_suffix(Paths::GUARD).and_then(|stem| stem.rsplit_once('.')) else {
        return false;
    };
    holder.starts_with("inode-") || holder.len() == 16 && u64::from_str_radix(holder, 16).is_ok()
}

/// The holder whose lock is replaced: short, for the names of guards, and in full.
fn whom(judged: Found) -> (String, String) {
    match judged {
        Found::Taken(token) => (token.short(), token.to_string()),
        Found::Empty(inode) => (format!("inode-{inode}"), format!("inode-{inode}")),
        other => unreachable!("nobody replaces {other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::token::Token;
    use contract::Pid;
    use contract::host::Identity;

    #[test]
    fn guards_nest_in_names_that_a_file_system_takes() {
        let owner = Identity { pid: Pid(u32::MAX), started: u64::MAX, boot: u64::MAX, host: u64::MAX };
        let mut path = Paths::of("w").lock(&"d".repeat(100));
        let mut names = std::collections::BTreeSet::new();
        for random in 0..DEPTH_MAX as u64 {
            let next = guard(&path, Found::Taken(Token { owner, random: u64::MAX - random }));
            assert!(names.insert(next.clone()), "{next} guards two locks");
            let is_plain = next.starts_with(path.rsplit_once('.').unwrap().0);
            assert_eq!(is_plain, random < 8, "the first eight names are those of earlier releases");
            assert!(is_guard(&next), "{next}");
            path = next;
        }
        let name = path.rsplit('/').next().unwrap_or_default();
        assert!(name.len() <= 255, "{} bytes: {name}", name.len());
        assert_eq!(guard("w/locks/a.lock", Found::Empty(7)), "w/locks/a.inode-7.break");
    }
}
