//! Keeps terms, revisions and ids from repeating after a backup is restored.
//!
//! A backup does not say how far the lost history went, but time bounds it: no cluster commits an entry per microsecond.
//! So a restored node raises its term to the date of the restore in microseconds. Raising a term is always safe in Raft,
//! makes members ignore messages from the lost history, and spreads to those that have no record of the restore.
//!
//! The next leader's first entry then has a far higher term than the entry before it. At that jump, every replica raises
//! its store's counters to the term. Until a member has applied the jump, it serves no reads or watches.

use super::types::Hard;
use contract::Wall;

/// Beyond any counter of a cluster that was never restored, so the first restore works with any clock.
const TERM_MIN: u64 = 1 << 44;
/// Leaves room below 2^53, up to which all JSON readers keep integers exact.
const TERM_MAX: u64 = (1 << 53) - TERM_MIN;
/// Restores are more than 10 ms apart. As many failed elections in a row would cause a needless jump, but lose no key.
const JUMP_MIN: u64 = 10_000;

/// The state with which a node starts if it was restored `at` that time. Later starts change nothing.
pub(crate) fn raise_term(hard: Hard, at: Wall) -> Hard {
    let term = u64::try_from(at.0 / 1_000).unwrap_or(0).clamp(TERM_MIN, TERM_MAX);
    if term > hard.term { Hard { term, vote: None, ..hard } } else { hard }
}

/// Whether a restore lies between two terms.
pub(crate) fn is_jump(from: u64, to: u64) -> bool {
    to >= TERM_MIN && to.saturating_sub(from) >= JUMP_MIN
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::MemberId;

    const NOW: Wall = Wall(1_800_000_000_000_000_000);
    const BACKUP: Hard = Hard { term: 7, vote: Some(MemberId { slot: 0, disk: 1 }), claim: None };

    #[test]
    fn the_first_restore_jumps_with_any_clock() {
        for at in [Wall(i64::MIN), Wall(0), NOW, Wall(i64::MAX)] {
            let Hard { term, vote, .. } = raise_term(BACKUP, at);
            assert!(is_jump(BACKUP.term, term) && term < 1 << 53 && vote.is_none(), "{at:?}");
        }
    }

    #[test]
    fn only_a_later_restore_jumps_again() {
        let voted = Hard { vote: BACKUP.vote, ..raise_term(BACKUP, NOW) };
        assert_eq!(raise_term(voted, NOW), voted);
        assert!(!is_jump(voted.term, voted.term + 100) && !is_jump(1, 1 << 32));
        assert!(is_jump(voted.term + 100, raise_term(BACKUP, Wall(NOW.0 + 100_000_000)).term));
    }
}
