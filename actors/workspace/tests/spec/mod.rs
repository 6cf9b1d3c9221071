//! The sequential model: the state of locks and files according to the facts, in a run without crashes.
//!
//! Tests feed it every fact, and it reports at once which invariant a fact breaks. The oracles check the same
//! invariants under crashes and lost facts; this model is the specification in one page.

use anyhow::{Result, bail, ensure};
use contract::Fact;
use std::collections::BTreeMap;

/// The state that the facts so far describe.
#[derive(Clone, Debug, Default)]
pub struct Model {
    /// The holder of each lock that is held.
    holders: BTreeMap<String, String>,
    /// The version and the content of each file.
    files: BTreeMap<String, (u64, u64)>,
    /// The number of acknowledged saves.
    saves: u64,
}

impl Model {
    /// Applies the next fact.
    ///
    /// # Errors
    /// The id of the invariant that the fact breaks, and how.
    pub fn observe(&mut self, fact: &Fact) -> Result<()> {
        let text = |name: &str| fact.text(name).unwrap_or_default().to_owned();
        let number = |name: &str| fact.number(name).unwrap_or_default();
        match &*fact.kind {
            "lock.taken" => self.taken(text("lock"), text("token")),
            "lock.left" => self.left(&text("lock"), &text("token")),
            "lock.broken" => bail!("L2: {} was broken, and nobody has died", text("lock")),
            "file.writing" => self.writing(text("file"), number("version"), number("digest")),
            "file.saved" => {
                self.saves += 1;
                self.shown(&text("file"), number("version"), number("digest"))
            }
            // `file.read` is not checked: a slow reader may return what was true when it opened the file.
            "file.damaged" => bail!("A1: {} was damaged, and nothing has failed", text("file")),
            _ => Ok(()),
        }
    }

    /// The number of acknowledged saves.
    pub fn saves(&self) -> u64 {
        self.saves
    }

    /// Checks what must hold at quiescence: no lock is held.
    ///
    /// # Errors
    /// The id of the invariant that is broken, and how.
    pub fn at_rest(&self) -> Result<()> {
        match self.holders.iter().next() {
            Some((lock, holder)) => bail!("L3: {holder} still holds {lock}"),
            None => Ok(()),
        }
    }

    fn taken(&mut self, lock: String, token: String) -> Result<()> {
        match self.holders.get(&lock) {
            Some(holder) => bail!("L1: {token} took {lock}, which {holder} holds"),
            None => {
                self.holders.insert(lock, token);
                Ok(())
            }
        }
    }

    fn left(&mut self, lock: &str, token: &str) -> Result<()> {
        match self.holders.remove(lock) {
            Some(holder) if holder == token => Ok(()),
            other => bail!("L1: {token} gave {lock} back, which {other:?} holds"),
        }
    }

    /// Versions are consecutive, since the file's lock orders its writers.
    fn writing(&mut self, file: String, version: u64, digest: u64) -> Result<()> {
        let before = self.files.get(&file).map_or(0, |(version, _)| *version);
        ensure!(version == before + 1, "A3: version {version} of {file} is written after version {before}");
        self.files.insert(file, (version, digest));
        Ok(())
    }

    fn shown(&self, file: &str, version: u64, digest: u64) -> Result<()> {
        match self.files.get(file) {
            Some(known) if *known == (version, digest) => Ok(()),
            known => bail!("A2: version {version} of {file} was saved, and {known:?} is there"),
        }
    }
}
