//! A set of oracles that check one run together.

use component::oracle::{DynOracle, OracleKind, Report, Violation};
use contract::{Fact, Observed, ProcessId, Time, Value};
use std::fmt;

/// The kind of the fact with which the simulator tells oracles that all faults have ended.
pub(crate) const HEALED: &str = "system.healed";

/// The oracles of one run. Clones judge independently, for clones of the world.
#[derive(Clone, Default)]
pub struct Panel {
    oracles: Vec<Box<dyn DynOracle>>,
}

/// There is no oracle with this name; shown to the author of the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownOracle {
    /// The unknown name.
    pub name: String,
    /// The names that exist.
    pub known: Vec<&'static str>,
}

impl Panel {
    /// New oracles of these kinds. If several find a violation in the same fact, the first one reports it.
    pub fn new(kinds: &[OracleKind]) -> Self {
        Panel { oracles: kinds.iter().map(|kind| (kind.make)()).collect() }
    }

    /// New oracles by name, out of `known`.
    pub fn by_name<S: AsRef<str>>(known: &[OracleKind], names: &[S]) -> Result<Self, UnknownOracle> {
        let mut oracles = Vec::with_capacity(names.len());
        for name in names {
            let Some(kind) = known.iter().find(|kind| kind.name == name.as_ref()) else {
                let known = known.iter().map(|kind| kind.name).collect();
                return Err(UnknownOracle { name: name.as_ref().to_owned(), known });
            };
            oracles.push((kind.make)());
        }
        Ok(Panel { oracles })
    }

    /// Passes the next fact to each oracle in turn, up to the first violation. Do not call this again after one.
    pub fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        self.oracles.iter_mut().try_for_each(|oracle| oracle.observe(seen))
    }

    /// The oracles that read facts of this kind, by their places in the panel.
    pub fn readers(&self, kind: &str) -> Vec<usize> {
        (0..self.oracles.len()).filter(|place| self.oracles[*place].reads_kind(kind)).collect()
    }

    /// Like [`Panel::readers`], but without the oracles that take every fact, even one without a kind.
    pub fn declared_readers(&self, kind: &str) -> Vec<usize> {
        let mut readers = self.readers(kind);
        readers.retain(|place| !self.oracles[*place].reads_kind(""));
        readers
    }

    /// Whether the fact has a visible effect on a copy of any oracle. Some oracles do not declare what they read.
    pub(crate) fn reacts_to(&self, seen: &Observed) -> bool {
        self.readers(&seen.mark.kind).into_iter().map(|place| &self.oracles[place]).any(|oracle| {
            let mut copy = oracle.clone_box();
            copy.observe(seen).is_err() || copy.judged() != oracle.judged() || copy.pending() != oracle.pending()
        })
    }

    /// Like [`Panel::observe`], given the [`Panel::readers`] of the fact's kind.
    #[inline]
    pub fn observe_with(&mut self, readers: &[usize], seen: &Observed) -> Result<(), Violation> {
        readers.iter().try_for_each(|place| self.oracles[*place].observe(seen))
    }

    /// Passes facts in order, up to and including the first that breaks something.
    pub fn observe_all(&mut self, seen: &[Observed]) -> Result<(), Violation> {
        seen.iter().try_for_each(|seen| self.observe(seen))
    }

    /// Checks what must hold at quiescence; returns the first violation, if any. Call this once.
    pub fn finish(&mut self) -> Result<(), Violation> {
        self.oracles.iter_mut().try_for_each(|oracle| oracle.finish())
    }

    /// What the system still has to do, by oracle; empty if no oracle waits.
    pub fn pending(&self) -> Vec<(&'static str, String)> {
        let named = self.oracles.iter().map(|oracle| (oracle.name(), oracle.pending()));
        named.filter_map(|(name, sentence)| Some((name, sentence?))).collect()
    }

    /// What names the wait of each oracle in [`Panel::pending`]: see [`DynOracle::first_wait`].
    pub fn first_waits(&self) -> impl Iterator<Item = String> {
        self.oracles.iter().filter_map(|oracle| oracle.first_wait())
    }

    /// The subject of what the first oracle in [`Panel::pending`] waits for, if it names one.
    pub fn awaited(&self) -> Option<(&'static str, Value)> {
        self.oracles.iter().find(|oracle| oracle.pending().is_some())?.awaited()
    }

    /// Whether any oracle still waits for something.
    pub fn is_waiting(&self) -> bool {
        // Backwards, because the general oracles come last, wait longest, and need the least work to tell.
        self.oracles.iter().rev().any(|oracle| oracle.is_waiting())
    }

    /// Whether some oracle needs the list of files on the disks: see [`DynOracle::wants_files`].
    pub fn wants_files(&self) -> bool {
        self.oracles.iter().any(|oracle| oracle.wants_files())
    }

    /// Whether no oracle waits for anything, except those that need the list of files first.
    pub fn is_settled(&self) -> bool {
        self.oracles.iter().rev().all(|oracle| oracle.wants_files() || !oracle.is_waiting())
    }

    /// Tells all oracles that the process stays broken for good: see [`DynOracle::excuse`].
    pub fn excuse(&mut self, process: ProcessId) {
        for oracle in &mut self.oracles {
            oracle.excuse(process);
        }
    }

    /// The names of the oracles, in their order.
    pub fn names(&self) -> Vec<&'static str> {
        self.oracles.iter().map(|oracle| oracle.name()).collect()
    }

    /// How many facts each oracle has checked. One that has checked none proves nothing.
    pub fn judged(&self) -> Vec<(&'static str, u64)> {
        self.oracles.iter().map(|oracle| (oracle.name(), oracle.judged())).collect()
    }

    /// How many facts each oracle could not decide; leaves out oracles that decided all.
    pub fn undecided(&self) -> Vec<(&'static str, u64)> {
        let counted = self.oracles.iter().map(|oracle| (oracle.name(), oracle.undecided()));
        counted.filter(|(_, undecided)| *undecided > 0).collect()
    }
}

/// Tells the oracles that ask for it that all faults have ended. No process reports this, so it is not part of the run.
pub fn announce_healing(panel: &mut Panel, at: Time) -> Result<(), Violation> {
    panel.observe_with(&panel.declared_readers(HEALED), &healing(at))
}

/// The fact that all faults have ended.
pub fn healing(at: Time) -> Observed {
    Observed { at, process: ProcessId(u32::MAX), incarnation: 0, event: 0, mark: Fact::new(HEALED) }
}

/// Each oracle's count of promises, in the order of [`Panel::names`].
pub fn reports(panel: &Panel) -> impl Iterator<Item = Option<Report>> {
    panel.oracles.iter().map(|oracle| oracle.promises().map(Report::of))
}

/// The first observation that an oracle still expects: see [`DynOracle::outstanding`].
pub fn outstanding(panel: &Panel) -> Option<String> {
    panel.oracles.iter().find_map(|oracle| Some(format!("{}: {}", oracle.name(), oracle.outstanding()?)))
}

impl fmt::Debug for Panel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.judged()).finish()
    }
}

impl fmt::Display for UnknownOracle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no oracle is named {:?}; there are {}", self.name, self.known.join(", "))
    }
}

impl std::error::Error for UnknownOracle {}
