//! Finds damage to a node's data, and remembers it until it is repaired.
//!
//! | a finding comes from | it counts until |
//! |---|---|
//! | [`verify`], or a fact that the role's [check](Store::check) confirms | that passes again |
//! | any other fact that declares damage, or a log file that has vanished | an operator removes the file of findings |
//!
//! A restore or a replacement of the disk ends both kinds. A fact with `settled = true` is no finding.

mod dry;
mod inventory;
mod logs;
#[cfg(test)]
mod tests;

pub(crate) use dry::DryDisk;
pub(crate) use inventory::INVENTORY;

use super::backup::files::{self, At};
use super::{Store, folder};
use anyhow::{Result, anyhow, bail};
use component::operator::{RESTORED, restored_at};
use contract::fact::Meaning;
use contract::{Disk, Fact};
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
        if !all.is_empty() {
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
        let missing = inventory::missing(&self.folder);
        let verified = missing.and_then(|missing| {
            let mut unchecked = missing.iter().filter(|(log, _)| !self.is_checked(log));
            unchecked.try_for_each(|(_, file)| Err(anyhow!("{file} is missing")))?;
            verify(&self.store, &self.folder.join("disk"))
        });
        self.drop_verifiable();
        verified.inspect_err(|why| self.add(VERIFIED, format!("{why:#}"), true)).unwrap_or_default()
    }

    /// Notes the files that have vanished since the last stop, and refuses to start without one that the role needs.
    pub(crate) fn before_start(&self) -> Result<()> {
        for (log, file) in inventory::missing(&self.folder)? {
            if !self.store.starts_without_files && !self.is_checked(&log) {
                self.add(VERIFIED, format!("{file} is missing"), true);
                let [file, list] = [self.folder.join("disk").join(file), self.folder.join(INVENTORY)];
                let (file, list, remedy) = (file.display(), list.display(), self.store.remedy);
                bail!("{file} is missing: put it back, or {remedy}; to start without its data, remove {list}");
            }
            tracing::error!(file, "stored data is damaged: a file has vanished since the node stopped");
            self.add(&log, format!("{file} is missing"), self.is_checked(&log));
        }
        inventory::discard(&self.folder)
    }

    /// Call this once the processes have ended as they were asked to.
    pub(crate) fn after_stop(&self) {
        if let Err(error) = inventory::take(&self.folder) {
            tracing::warn!("the next start cannot notice a missing file: {error:#}");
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
