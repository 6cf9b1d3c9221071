//! Keeps commands from changing the logs of a graph.

use crate::message::Holder;

/// Decides which logs a command may change.
#[derive(Clone, Copy, Debug)]
pub struct Guard {
    territories: u32,
    has_egress: bool,
}

/// A command was refused because it would damage a graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("log {log} belongs to territory {log} of the graph: {harm}")]
pub struct Protected {
    log: u32,
    territories: u32,
    harm: &'static str,
}

impl Guard {
    /// The guard of a cluster whose graph has this many territories; 0 if it has no graph.
    pub fn new(territories: u32, has_egress: bool) -> Guard {
        Guard { territories, has_egress }
    }

    /// Checks `log append`.
    ///
    /// # Errors
    /// If the log belongs to a territory.
    pub fn append(self, log: u32) -> Result<(), Protected> {
        self.check(log, "a foreign record would keep the territory from ever loading again")
    }

    /// Checks `log trim` on behalf of these holders.
    ///
    /// # Errors
    /// If the graph relies on one of them.
    pub fn trim(self, log: u32, holders: &[Holder]) -> Result<(), Protected> {
        let is_needed = holders.iter().any(|holder| match holder {
            Holder::Snapshot => true,
            Holder::Egress => self.has_egress,
            // A territory keeps for its proxies exactly what it keeps for its snapshot.
            Holder::Proxies => false,
        });
        if is_needed { self.check(log, "the graph trims it, and still needs the remaining records") } else { Ok(()) }
    }

    fn check(self, log: u32, harm: &'static str) -> Result<(), Protected> {
        if log < self.territories { Err(Protected { log, territories: self.territories, harm }) } else { Ok(()) }
    }
}

impl Protected {
    /// The first log that does not belong to the graph.
    pub fn first_free_log(&self) -> u32 {
        self.territories
    }
}

#[cfg(test)]
mod tests {
    use super::{Guard, Holder};

    #[test]
    fn a_trim_is_refused_only_for_a_holder_that_the_graph_relies_on() {
        let holders = [Holder::Snapshot, Holder::Egress, Holder::Proxies];
        let allowed = |log, has_egress| holders.map(|holder| Guard::new(2, has_egress).trim(log, &[holder]).is_ok());
        assert_eq!(allowed(1, true), [false, false, true]);
        assert_eq!(allowed(1, false), [false, true, true]);
        assert_eq!(allowed(2, true), [true; 3]);
    }
}
