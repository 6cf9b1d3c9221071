//! Finds damage to a node's data, and remembers it until it is repaired.
//!
//! | a finding comes from | it counts until |
//! |---|---|
//! | [`verify`], or a fact that the role's [check](Store::check) confirms | that passes again |
//! | any other fact that declares damage, a log file that has vanished, or a restore that could not keep all data | an operator removes the file of findings |
//!
//! A later restore or a replacement of the disk ends both kinds. A fact with `settled = true` is no finding.

mod dry;
mod inventory;
mod logs;
#[cfg(test)]
mod tests;

pub(crate) use dry::DryDisk;
pub(crate) use inventory::{INVENTORIES, discard as discard_inventory, ends};

use super::backup::files::{self, At};
use super::{Store, folder};
use anyhow::{Result, anyhow, bail};
use component::operator::{RESTORED, restored_at};
use contract::fact::Meaning;
use contract::{Disk, Fact};
use inventory::Loss;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

/// The file of findings in a node's folder. The digit is the version of its format.
pub(crate) const FINDINGS: &str = "damage1.json";
/// Further kinds of damage are only logged.
const FAILURES_MAX: usize = 32;
/// The key of what [`verify`] has found.
const VERIFIED: &str = "verify";
/// The key of what a restore could not keep.
const RESTORE: &str = "restore";
/// The key of a loss that has kept the node from starting.
const REFUSED: &str = "refused";
/// A start or a restart waits no longer for a check.
const CHECK_PATIENCE: Duration = Duration::from_secs(5);
/// The shortest pause between two checks of a running node.
const CHECK_PAUSE: Duration = Duration::from_secs(2);
/// The pause is at least this many times as long as the check.
const PAUSE_RATIO: u32 = 20;

/// The first finding of each kind.
pub(crate) type Findings = BTreeMap<String, Finding>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Finding {
    what: String,
    /// Whether [`verify`] sees this damage.
    is_verifiable: bool,
}

/// Reads all data on a node's `disk`, and changes nothing. Returns the log files that end with a torn write.
pub(crate) fn verify(store: &Store, disk: &Path) -> Result<Vec<String>> {
    let torn = logs::verify(disk, store.checked_logs)?;
    let mut storage = DryDisk::new(disk);
    restored_at(&mut Disk::new(&mut storage)).map_err(|error| anyhow!("{RESTORED} cannot be read: {error}"))?;
    (store.check)(disk, &mut Disk::new(&mut storage))?;
    Ok(torn)
}

/// The same for the folder of a stopped node, whose logs must also end where they did at its last clean stop.
pub(crate) fn verify_stopped(store: &Store, folder: &Path) -> Result<Vec<String>> {
    let losses = inventory::losses(folder)?;
    match losses.into_iter().find(|loss| !store.checked_logs.contains(&&*loss.log)) {
        Some(loss) => bail!(loss.what),
        None => verify(store, &folder.join("disk")),
    }
}

/// The known damage of one node.
#[derive(Debug)]
pub(crate) struct Damage {
    folder: PathBuf,
    store: Store,
    /// Findings that the disk has refused. The lock also orders the changes of the file.
    unsaved: Mutex<Findings>,
    needs_check: AtomicBool,
}

impl Damage {
    pub(crate) fn of(folder: &Path, store: Store) -> Damage {
        let damage =
            Damage { folder: folder.to_owned(), store, unsaved: Mutex::default(), needs_check: AtomicBool::default() };
        damage.needs_check.store(damage.saved().values().any(|finding| finding.is_verifiable), Ordering::Relaxed);
        damage
    }

    /// Each saved finding and those in `unsaved`, and then the remedy. Empty if there is none.
    pub(crate) fn explain(&self, unsaved: &Findings) -> Vec<String> {
        let mut all = self.saved();
        all.extend(unsaved.clone());
        let mut lines = Vec::from_iter(all.values().map(|it| format!("its data is damaged: {}", it.what)));
        if all.keys().any(|kind| kind != RESTORE) {
            lines.push(format!("to repair it, {}", self.store.remedy));
        }
        if all.values().any(|finding| !finding.is_verifiable) {
            lines.push(format!("to go on with the data as it is, remove {}", self.folder.join(FINDINGS).display()));
        }
        lines
    }

    pub(crate) fn unsaved(&self) -> Findings {
        self.lock().clone()
    }

    /// Takes a fact of one of the node's processes.
    pub(crate) fn see(&self, fact: &Fact) {
        let is_verifiable = self.store.checked_facts.contains(&&*fact.kind);
        let is_loss = fact.meaning() == Some(Meaning::Damage) || self.store.losses.contains(&&*fact.kind);
        if is_verifiable || (is_loss && fact.flag("settled") != Some(true)) {
            self.add(&fact.kind, fact.to_string(), is_verifiable);
        }
    }

    /// Verifies a stopped node, and updates the findings. Returns the log files that end with a torn write.
    pub(crate) fn examine(&self) -> Vec<String> {
        let verified = verify_stopped(&self.store, &self.folder);
        self.drop_verifiable();
        verified.inspect_err(|why| self.add(VERIFIED, format!("{why:#}"), true)).unwrap_or_default()
    }

    /// Notes what the logs have lost since the last stop, and refuses to start without anything that the role needs.
    pub(crate) fn before_start(&self) -> Result<()> {
        let Some(list) = inventory::path(&self.folder) else {
            // The operator has removed it, to go on without that data.
            return if self.saved().contains_key(REFUSED) {
                self.store.roll_back(&self.folder.join("disk"))
            } else {
                Ok(())
            };
        };
        for Loss { log, what, is_file_missing } in inventory::losses(&self.folder)? {
            if !is_file_missing || (!self.store.starts_without_files && !self.is_checked(&log)) {
                self.add(REFUSED, what.clone(), true);
                let (disk, list, remedy) = (self.folder.join("disk"), list.display(), self.store.remedy);
                bail!("{}/{what}: put it back, or {remedy}; to start without that data, remove {list}", disk.display());
            }
            tracing::error!(what, "stored data is damaged: a file has vanished since the node stopped");
            self.add(&log, what, self.is_checked(&log));
        }
        // The file is back, so a crash before the next check must not pass for that decision.
        let mut saved = self.saved();
        if saved.remove(REFUSED).is_some() {
            self.write(&saved)?;
        }
        inventory::discard(&self.folder)
    }

    /// Keeps the news of a loss until an operator has seen it.
    pub(crate) fn note_loss(&self, what: String) -> Result<()> {
        self.write(&Findings::from([(RESTORE.to_owned(), Finding { what, is_verifiable: false })]))
    }

    /// Call this once the processes have ended as they were asked to.
    pub(crate) fn after_stop(&self) {
        if let Err(error) = inventory::take(&self.folder, &self.store) {
            tracing::warn!("the next start cannot notice a missing or short file: {error:#}");
        }
    }

    /// An actor that halts on a damaged log reports no fact, so the node looks for itself. No process may be running.
    pub(crate) async fn after_failure(&self) {
        let (disk, skipped) = (self.folder.join("disk"), self.store.checked_logs);
        if let Ok(Some(Err(why))) = timeout(CHECK_PATIENCE, in_thread(move || logs::verify(&disk, skipped))).await {
            self.add(VERIFIED, format!("{why:#}"), true);
        }
    }

    /// Notices repairs while the processes run, and never returns. Call it once they have started. It calls `is_current`
    /// when the findings are up to date, or the first check takes too long.
    pub(crate) async fn watch(&self, is_current: impl FnOnce()) -> ! {
        let mut first = std::pin::pin!(self.recheck());
        let finished = timeout(CHECK_PATIENCE, &mut first).await;
        is_current();
        let mut took = match finished {
            Ok(took) => took,
            Err(_) => first.await,
        };
        loop {
            sleep(CHECK_PAUSE.max(took * PAUSE_RATIO)).await;
            self.save(&mut self.lock());
            took = self.recheck().await;
        }
    }

    /// Only a pass counts, because the processes may remove a file during the check. Returns how long it took.
    async fn recheck(&self) -> Duration {
        let began = Instant::now();
        let (store, disk) = (self.store, self.folder.join("disk"));
        if self.needs_check() && in_thread(move || verify(&store, &disk).is_ok()).await == Some(true) {
            self.drop_verifiable();
        }
        began.elapsed()
    }

    pub(crate) fn needs_check(&self) -> bool {
        self.needs_check.load(Ordering::Relaxed)
    }

    fn is_checked(&self, log: &str) -> bool {
        self.store.checked_logs.contains(&log)
    }

    fn add(&self, kind: &str, what: String, is_verifiable: bool) {
        let mut unsaved = self.lock();
        let saved = self.saved();
        if !saved.contains_key(kind) && saved.len() + unsaved.len() < FAILURES_MAX {
            unsaved.entry(kind.to_owned()).or_insert(Finding { what, is_verifiable });
            self.save(&mut unsaved);
        }
        self.needs_check.fetch_or(is_verifiable, Ordering::Relaxed);
    }

    fn save(&self, unsaved: &mut Findings) {
        if !unsaved.is_empty() && self.write(&self.saved().into_iter().chain(unsaved.clone()).collect()).is_ok() {
            unsaved.clear();
        }
    }

    fn drop_verifiable(&self) {
        let mut unsaved = self.lock();
        let mut saved = self.saved();
        for findings in [&mut *unsaved, &mut saved] {
            findings.retain(|_, finding| !finding.is_verifiable);
        }
        self.needs_check.store(self.write(&saved).is_err(), Ordering::Relaxed);
    }

    fn saved(&self) -> Findings {
        let path = self.folder.join(FINDINGS);
        if !path.exists() {
            return Findings::new();
        }
        let unreadable = Finding { what: format!("{FINDINGS} cannot be read"), is_verifiable: false };
        read_json(&path).unwrap_or_else(|| Findings::from([(FINDINGS.to_owned(), unreadable)]))
    }

    fn write(&self, findings: &Findings) -> Result<()> {
        let path = self.folder.join(FINDINGS);
        if findings.is_empty() {
            return files::remove(&path);
        }
        folder::replace(&path, &serde_json::to_vec_pretty(findings)?, true).at(&path)
    }

    fn lock(&self) -> MutexGuard<'_, Findings> {
        self.unsaved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&std::fs::read(path).ok()?).ok()
}

/// A check can take hours, and a runtime would wait for a blocking task before it ends. `None` if the thread fails.
async fn in_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (sender, receiver) = oneshot::channel();
    std::thread::Builder::new().spawn(move || drop(sender.send(work()))).ok()?;
    receiver.await.ok()
}
