//! The judge of the duel. It is told what nodes claim, and never looks into them or at their disks.

use super::{CLIENTS, Entry, SERIALS};
use crate::quorum::{QUORUM, REPLICAS};

#[derive(Clone, Debug)]
pub enum Fact {
    /// A replica has started with this log.
    Recovered { replica: usize, log: Vec<Entry> },
    /// A replica counts a record as durable.
    Stored { replica: usize, index: usize, entry: Entry },
    /// A client counts its record as committed.
    Acknowledged(Entry),
}

#[derive(Clone, Debug, Default)]
pub struct Judge {
    /// Each record as the first replica stored it.
    log: Vec<Entry>,
    stored: [usize; REPLICAS],
    acknowledged: u32,
    /// The first rule that was broken.
    pub violation: Option<&'static str>,
}

impl Judge {
    pub fn see(&mut self, fact: &Fact) {
        let seen = match *fact {
            Fact::Recovered { replica, ref log } if log.len() < self.stored[replica] => Err("a stored record is lost"),
            Fact::Recovered { replica, ref log } => {
                log.iter().enumerate().try_for_each(|(index, entry)| self.store(replica, index, *entry))
            }
            Fact::Stored { replica, index, entry } => self.store(replica, index, entry),
            Fact::Acknowledged(entry) => {
                self.acknowledged += 1;
                let index = self.log.iter().position(|it| *it == entry).unwrap_or(usize::MAX);
                let copies = self.stored.iter().filter(|stored| index < **stored).count();
                if copies < QUORUM { Err("a record was acknowledged without a quorum") } else { Ok(()) }
            }
        };
        self.violation = self.violation.or(seen.err());
    }

    fn store(&mut self, replica: usize, index: usize, entry: Entry) -> Result<(), &'static str> {
        self.stored[replica] = self.stored[replica].max(index + 1);
        match self.log.get(index) {
            Some(known) if *known != entry => return Err("two records have one index"),
            Some(_) => {}
            None if entry.0 >= CLIENTS || entry.1 >= SERIALS => return Err("nobody has sent a stored record"),
            None if self.log.contains(&entry) => return Err("a record is stored twice"),
            None => self.log.push(entry),
        }
        Ok(())
    }

    /// Whether every client has its answers and every replica has every record.
    pub fn is_finished(&self) -> bool {
        self.acknowledged == CLIENTS * SERIALS && self.stored.iter().all(|stored| *stored == self.log.len())
    }

    /// Whether the run can end.
    pub fn is_over(&self) -> bool {
        self.violation.is_some() || self.is_finished()
    }

    /// The result of a run that has ended.
    pub fn verdict(&self) -> Result<(), String> {
        let failure = self.violation.or((!self.is_finished()).then_some("the work was never finished"));
        failure.map_or(Ok(()), |failure| Err(failure.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Fact, Judge};

    #[test]
    fn each_rule_rejects_its_history() {
        let stored = |replica, index, entry| Fact::Stored { replica, index, entry };
        for (fact, why) in [
            (Fact::Recovered { replica: 0, log: Vec::new() }, "lost"),
            (Fact::Acknowledged((0, 0)), "quorum"),
            (stored(1, 0, (1, 0)), "one index"),
            (stored(0, 1, (0, 0)), "twice"),
            (stored(0, 1, (99, 0)), "nobody"),
            (stored(1, 0, (0, 0)), "never finished"),
        ] {
            let mut judge = Judge::default();
            judge.see(&stored(0, 0, (0, 0)));
            judge.see(&fact);
            assert!(judge.verdict().unwrap_err().contains(why), "{fact:?}");
        }
    }
}
