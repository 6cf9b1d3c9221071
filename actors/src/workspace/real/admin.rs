//! Administration of a workspace: status, verification, repair, snapshots, migrations.

use super::TOOL;
use super::open::{Options, Workspace};
use super::session::is_unwritable;
use ::workspace::format::migrate::{self, Migrated};
use ::workspace::format::{self, Status};
use ::workspace::ledger::{self, Salvaged};
use ::workspace::lock::Holder;
use ::workspace::lock::sweep::sweep;
use ::workspace::lock::ticket::Found;
use ::workspace::paths::Paths;
use ::workspace::snapshot::manifest::Manifest;
use ::workspace::snapshot::{self, restore};
use ::workspace::{Error, Step, Turn, atomic, date};
use component::shared::Tried;
use contract::DiskError;
use contract::disk::Storage;
use serde::Serialize;
use std::path::Path;

/// How many bytes of the ledger to read at once when reading all of it.
const PAGE: usize = 1 << 20;
/// A lock file has about 200 bytes; longer ones than this are not read.
const LOCK_BYTES_MAX: u64 = 4_096;

/// The content of a workspace, and the locks that are taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Overview {
    /// The number of the last event.
    pub events: u64,
    /// The ledger's settled length in bytes.
    pub bytes: u64,
    /// The saved files, by name.
    pub files: Vec<String>,
    /// The snapshots, by name.
    pub snapshots: Vec<String>,
    /// The locks that are taken.
    pub locks: Vec<TakenLock>,
    /// The number of unfinished files, whether or not their owners are running.
    pub temporaries: u64,
}

/// A lock that a process holds, or held when it died.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TakenLock {
    /// Its domain.
    pub domain: String,
    /// The pid of its holder; `None` if the lock file does not say.
    pub pid: Option<u32>,
    /// Whether the holder is running, as far as this machine can tell.
    pub alive: bool,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// The checked object: `ledger`, `state/totals`, `snapshot before-upgrade`.
    pub what: String,
    /// A summary of its content, or its damage.
    pub found: Result<String, Error>,
}

/// The result of a repair.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Repaired {
    /// The snapshot whose restore was finished.
    pub restored: Option<String>,
    /// Bytes of an incomplete batch that were moved to a file `events.cut-*`.
    pub cut: u64,
    /// Files of unfinished snapshots that were removed.
    pub unfinished_snapshots: u64,
    /// Files of dead processes that remain because the disk refused to remove them.
    pub residue_left: u64,
}

impl Workspace {
    /// Lists what the workspace contains and which locks are taken.
    ///
    /// # Errors
    /// When the ledger is damaged, or the disk refuses.
    pub fn overview(&self) -> Result<Overview, Error> {
        self.read_ledger(|turn, paths| {
            let verified = ledger::verify(turn, paths, PAGE)?;
            Ok(Overview {
                events: verified.events,
                bytes: verified.end,
                files: snapshot::saved(turn, paths)?,
                snapshots: snapshot::list(turn, paths)?,
                locks: locks(turn, paths)?,
                temporaries: turn.list(&paths.temporaries)?.len() as u64,
            })
        })
    }

    /// Checks every event, every saved file and every snapshot; repairs nothing.
    ///
    /// # Errors
    /// When a directory cannot be listed. Damage is reported in the result.
    pub fn verify(&self) -> Result<Vec<Checked>, Error> {
        let ledger = self.read_ledger(|turn, paths| ledger::verify(turn, paths, PAGE));
        let found = ledger.map(|sound| format!("{} events, {} bytes", sound.events, sound.end));
        let mut checked = vec![Checked { what: "ledger".to_owned(), found }];
        for name in self.sessions.look(snapshot::saved)? {
            let version = self.sessions.look(|turn, paths| saved_version(turn, &paths.state(&name)));
            let found = version.map(|version| format!("version {version}"));
            checked.push(Checked { what: format!("state/{name}"), found });
        }
        for id in self.snapshots()? {
            let found = self.sessions.look(|turn, paths| snapshot::verify(turn, paths, &id));
            let found = found.map(|manifest| format!("{} files, {}", manifest.files.len(), manifest.created_at));
            checked.push(Checked { what: format!("snapshot {id}"), found });
        }
        Ok(checked)
    }

    /// Finishes what crashes interrupted and removes what they left behind. Opening a workspace repairs only what is
    /// needed to use it; this repairs the rest.
    ///
    /// # Errors
    /// When the ledger is damaged or needs a migration, a lock is held, or the disk refuses.
    /// Unacknowledged data may then remain.
    pub fn repair(&self) -> Result<Repaired, Error> {
        let restored = self.finish_restore()?;
        self.under_events(|turn, locker| {
            let paths = &locker.paths;
            // These free space, which the ledger's repair may need.
            let unfinished_snapshots = snapshot::sweep(turn, paths)?;
            let residue_left = sweep(turn, locker)?;
            // Without checksums, another program's file of that name would look like one unfinished append.
            if let old @ Status::NeedsMigration { .. } = format::status(turn, paths)? {
                return Err(Error::Format(old).into());
            }
            let before = turn.stat(&paths.ledger)?.map_or(0, |stat| stat.len);
            let tail = ledger::catch_up(turn, paths, None)?;
            ledger::forget(turn, &tail)?;
            let cut = before.saturating_sub(tail.end);
            Ok(Repaired { restored, cut, unfinished_snapshots, residue_left })
        })
    }

    /// Rebuilds a damaged ledger; `None` if it is sound. Every valid event keeps its number. A damaged one is taken from a
    /// snapshot, or else replaced by a placeholder of the domain [`ledger::LOST_DOMAIN`]. The damaged file is kept.
    ///
    /// # Errors
    /// When a lock is held, the disk refuses, or valid events would have to be dropped.
    pub fn salvage(&self) -> Result<Option<Salvaged>, Error> {
        self.under_events(|turn, locker| {
            restore::check_finished(turn, &locker.paths, true)?;
            let salvaged = ledger::salvage(turn, &locker.paths)?;
            if salvaged.is_some() {
                self.clear_projection();
            }
            Ok(salvaged)
        })
    }

    /// Takes a snapshot while nothing else can change the workspace; without a name it is named after the date.
    ///
    /// # Errors
    /// When the name is invalid or taken, a lock is held, or the disk refuses; then no incomplete snapshot is listed.
    pub fn snapshot(&self, name: Option<&str>) -> Result<(String, Manifest), Error> {
        let ready = self.format()? == Status::Ready;
        self.under_all_locks(|turn, locker| {
            let paths = &locker.paths;
            let id = match name {
                Some(name) => name.to_owned(),
                None => date::iso(turn.wall()?).replace(':', ""),
            };
            if ready {
                // A snapshot contains only settled events.
                let tail = ledger::catch_up(turn, paths, None)?;
                ledger::forget(turn, &tail)?;
            }
            let manifest = snapshot::take(turn, paths, &id, TOOL)?;
            Ok((id, manifest))
        })
    }

    /// The names of the snapshots.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn snapshots(&self) -> Result<Vec<String>, Error> {
        self.sessions.look(snapshot::list)
    }

    /// Removes a snapshot.
    ///
    /// # Errors
    /// When there is no such snapshot, an unfinished restore needs it, or the disk refuses.
    pub fn remove_snapshot(&self, id: &str) -> Result<(), Error> {
        match self.under_events(|turn, locker| Ok(snapshot::remove(turn, &locker.paths, id).tried()?)) {
            // A lock needs an inode. So does every operation that it would keep out: a snapshot, a restore or a salvage.
            Err(error) if is_unwritable(&error) => self.sessions.look(|turn, paths| {
                if locks(turn, paths)?.iter().any(|lock| lock.domain == ledger::DOMAIN && lock.alive) {
                    return Err(error.into());
                }
                snapshot::remove(turn, paths, id)
            })?,
            removed => removed??,
        }
        self.remove_folder_of(id);
        Ok(())
    }

    /// A directory stays if it has somebody else's files.
    fn remove_folder_of(&self, id: &str) {
        let folder = self.sessions.paths.snapshot(id);
        if let Ok(mut machine) = self.sessions.open() {
            let _ = machine.rmdir(&format!("{folder}/state"));
            let _ = machine.rmdir(&folder);
        }
    }

    /// Restores the ledger and the saved files from a snapshot; event numbers and versions go back with them. What it
    /// replaces is kept as the snapshot `replaced-N`.
    ///
    /// # Errors
    /// If the snapshot is missing or damaged, or the copies do not fit, nothing was changed. If the disk refuses half-way,
    /// the next opening finishes the restore, and nothing can be changed before that.
    pub fn restore(&self, id: &str) -> Result<Manifest, Error> {
        self.restore_and_keep(id).map(|(manifest, _)| manifest)
    }

    /// Like [`Workspace::restore`], and also returns the snapshot that keeps what was replaced.
    pub(super) fn restore_and_keep(&self, id: &str) -> Result<(Manifest, Option<String>), Error> {
        self.under_all_locks(|turn, locker| {
            let paths = &locker.paths;
            let kept = restore::keep_replaced(turn, paths, id, TOOL)?;
            let restored = restore::restore(turn, paths, id).tried()?;
            if restored.is_ok() {
                self.clear_projection();
            } else if let Some(kept) = &kept
                && matches!(&restored, Err(Error::Disk(failed)) if failed.error == DiskError::NoSpace)
                && !restore::is_unfinished(turn, paths)?
                && snapshot::remove(turn, paths, kept).tried()?.is_ok()
            {
                // Nothing was replaced, and the copy would keep the disk full.
                self.remove_folder_of(kept);
            }
            Ok((restored?, kept))
        })
    }

    /// Migrates the workspace at `path`. Takes a snapshot named `before-format-<current>` first, as a way back.
    ///
    /// # Errors
    /// When there is nothing to migrate, the old files are damaged, or the disk refuses. The workspace is then
    /// unchanged, or the migration must be run again.
    pub fn migrate(path: &Path, options: Options) -> Result<Migrated, Error> {
        let workspace = Workspace::unchecked(path, options)?;
        let status = workspace.format()?;
        if !matches!(status, Status::NeedsMigration { .. }) {
            return Err(Error::Format(status));
        }
        let id = format!("before-format-{}", format::CURRENT);
        // An interrupted migration has taken it already, before it changed anything.
        if !workspace.snapshots()?.contains(&id) {
            workspace.snapshot(Some(&id))?;
        }
        workspace.clear_projection();
        workspace.under_events(|turn, locker| migrate::migrate(turn, &locker.paths, TOOL))
    }
}

/// Checks a saved file without its lock. The version is whole, although it may not be durable yet.
fn saved_version(turn: &mut Turn<'_>, path: &str) -> Step<u64> {
    let loaded = turn.load(path, u64::MAX)?.and_then(|bytes| atomic::parse(&bytes));
    Ok(loaded.ok_or_else(|| Error::FileDamaged(path.to_owned()))?.version)
}

/// The name of the projection's file in the workspace.
pub const PROJECTION: &str = "projection.sqlite";

/// Lists the locks that are taken, and whether their holders are running.
fn locks(turn: &mut Turn<'_>, paths: &Paths) -> Step<Vec<TakenLock>> {
    let mut locks = Vec::new();
    for domain in turn.list(&paths.locks)?.iter().filter_map(|name| name.strip_suffix(Paths::LOCK)) {
        // Released in the meantime, or not a lock. The latter is reported when somebody wants the lock.
        let path = paths.lock(domain);
        let Some(stat) = turn.stat(&path)?.filter(|stat| stat.len <= LOCK_BYTES_MAX) else { continue };
        let Ok(holder) = Holder::of_lock(turn, paths, &path, stat.inode).tried()? else { continue };
        let pid = match holder.found {
            Found::Gone => continue,
            Found::Taken(token) => Some(token.owner.pid.0),
            _ => None,
        };
        let alive = !holder.is_dead(turn)?;
        locks.push(TakenLock { domain: domain.to_owned(), pid, alive });
    }
    Ok(locks)
}
