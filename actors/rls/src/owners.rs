//! Keeps `log append` out of the logs of services. The high bits of an owner's id say what kind of program it is.
//!
//! Ids of neither kind, as from earlier releases or `log append --force`, may take any log and protect none.

use crate::message::Claim;

/// The low bits of an id, which are random.
const RANDOM_BITS: u32 = 40;

/// The kind of program that owns a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// An actor or a program. It replays its log, and could not read a foreign record.
    Service,
    /// An operator's command, which never takes a log from a service.
    Command,
}

impl Kind {
    /// An id for [`Claim::New`].
    pub fn owner(self, random: u64) -> u64 {
        let tag: u64 = match self {
            Kind::Service => 0x73_7276,
            Kind::Command => 0x63_6d64,
        };
        (tag << RANDOM_BITS) | (random % (1 << RANDOM_BITS))
    }

    pub(crate) fn has(self, owner: u64) -> bool {
        self.owner(owner) == owner
    }
}

impl Claim {
    /// Whether this is a command's claim on the log of a service.
    pub(crate) fn must_yield_to(self, current: u64) -> bool {
        matches!(self, Claim::New { owner, .. } if Kind::Command.has(owner) && Kind::Service.has(current))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_command_is_refused_and_only_the_log_of_a_service() {
        let owners = |random| [Kind::Service.owner(random), Kind::Command.owner(random), random];
        let granted = |owner| owners(7).map(|current| Claim::New { owner, after: 1 }.grant((current, 1), 2).is_some());
        assert_eq!(owners(u64::MAX).map(granted), [[true; 3], [false, true, true], [true; 3]]);
    }
}
