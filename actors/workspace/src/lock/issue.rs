//! Creates a ticket, and takes the kernel lock that shows every container of the machine that its owner runs.

use super::ticket::{self, BLANK, Ticket};
use super::token::Token;
use super::{Limits, Locker};
use crate::paths::Paths;
use crate::{Error, Step, Turn};
use component::shared;
use component::shared::{Durability, Failed, Opened, Over, Stop, Tried};
use contract::{DiskError, Open, mark};

/// How often a ticket is made again because a sweep removed its draft.
const RETRIES: usize = 8;

/// Creates a locker with a new ticket in `paths`, which must be [prepared](Paths::prepare).
///
/// The ticket stays open. Others take the locker for dead once the host of `turn` is gone.
///
/// # Errors
/// A disk error. Whatever was created is removed again, as far as the disk allows.
pub fn locker(turn: &mut Turn<'_>, paths: &Paths, limits: Limits) -> Step<Locker> {
    for _ in 0..RETRIES {
        match attempt(turn, paths, limits).tried()? {
            Err(Failed { error: DiskError::NotFound, .. }) => {}
            done => return Ok(done.map_err(Error::Disk)?),
        }
    }
    Ok(attempt(turn, paths, limits)?)
}

fn attempt(turn: &mut Turn<'_>, paths: &Paths, limits: Limits) -> shared::Step<Locker> {
    let mut token = Token { owner: turn.identity()?, random: turn.random()? };
    // Some simulated programs act like those that know no kernel lock.
    let wants_kernel_lock = !(chooses(turn, "workspace.older_release")? || chooses(turn, "workspace.foreign_program")?);
    if wants_kernel_lock {
        simulate_container(turn, &mut token)?;
    }
    // A ticket gets its name only once it is locked: a sweep could otherwise remove it later, while it is in use.
    let draft = turn.open(&paths.temporary(&format!("{token}.draft")), Open::CreateNew)?;
    let path = paths.ticket(token);
    let filled = fill(turn, &draft, token, wants_kernel_lock);
    match filled.and_then(|()| publish(turn, paths, &draft, &path)).tried()? {
        Ok((inode, names)) => {
            let name = token.to_string();
            turn.mark(mark!("lock.ticket", token = name.as_str()))?;
            let ticket = Ticket { token, name, path, inode };
            Ok(Locker { paths: paths.clone(), ticket, limits, names, alone: false })
        }
        Err(refused) => {
            turn.close(&draft)?;
            let _ = turn.unlink(&draft.path).tried()?;
            let _ = turn.unlink(&path).tried()?;
            Err(Stop::Failed(refused))
        }
    }
}

/// In the simulator, gives some lockers a process id that others cannot see, or their own machine id.
fn simulate_container(turn: &mut Turn<'_>, token: &mut Token) -> Result<(), Over> {
    if chooses(turn, "workspace.pid_namespace")? {
        token.owner.pid.0 = u32::MAX;
    }
    if chooses(turn, "workspace.machine_id")? {
        token.owner.host = token.random;
    }
    Ok(())
}

/// A run makes few tickets, so each gets three chances at a rare path.
fn chooses(turn: &mut Turn<'_>, site: &'static str) -> Result<bool, Over> {
    Ok(turn.choose(site)? || turn.choose(site)? || turn.choose(site)?)
}

fn fill(turn: &mut Turn<'_>, draft: &Opened, token: Token, wants_kernel_lock: bool) -> shared::Step<()> {
    let is_locked = wants_kernel_lock && turn.lock_shared(draft)?;
    let since = turn.wall()?.0 / 1_000_000;
    match turn.append(draft, &ticket::encode(token, since, is_locked)) {
        Err(Stop::Failed(Failed { error: DiskError::NoSpace, .. })) if is_locked => {
            turn.mark(mark!("lock.blank_ticket"))?;
            turn.make_hole(draft, BLANK.len() as u64)
        }
        written => written,
    }
}

/// Returns the ticket's inode, and whether its name is durable.
fn publish(turn: &mut Turn<'_>, paths: &Paths, draft: &Opened, path: &str) -> shared::Step<(u64, Durability)> {
    turn.rename(&draft.path, path)?;
    let swept = || Stop::Failed(Failed { what: "make", path: path.to_owned(), error: DiskError::NotFound });
    let inode = turn.stat(path)?.ok_or_else(swept)?.inode;
    turn.sync(draft)?;
    Ok((inode, turn.sync_names(&paths.temporaries)?))
}

impl Locker {
    /// Whether its ticket was made on a full disk. Programs of older releases fail instead of waiting when they find a
    /// lock that was taken with it, so replace it soon.
    ///
    /// # Errors
    /// A disk error.
    pub fn is_blank(&self, turn: &mut Turn<'_>) -> Step<bool> {
        Ok(turn.stat(&self.ticket.path)?.is_some_and(|stat| stat.len == BLANK.len() as u64))
    }
}
