//! Guesses what a fact means from its kind, for a node's log and for the oracle `alarms`.

use contract::fact::Meaning;

/// The meaning of a fact that declares none. The manual lists these words.
pub fn meaning_by_name(kind: &str) -> Meaning {
    let ends_with = |words: &&str| kind.strip_suffix(words).is_some_and(|rest| rest.ends_with(['.', '_']));
    if kind.ends_with("lost") || kind.ends_with("failed") {
        Meaning::Failure
    } else if ["rot", "damaged"].iter().any(ends_with) {
        Meaning::Damage
    } else if ["tail_repaired", "tail_cut"].iter().any(ends_with) {
        Meaning::TornWrite
    } else if ["full", "drain_refused", "list_refused", "paused"].iter().any(ends_with) {
        Meaning::BackPressure
    } else if kind.ends_with(".reconfigured") || kind.ends_with(".restored") {
        Meaning::Notice
    } else {
        Meaning::Ordinary
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_count() {
        assert_eq!(meaning_by_name("bank.ledger_rot"), Meaning::Damage);
        assert_eq!(meaning_by_name("bank.full"), Meaning::BackPressure);
        assert_eq!(meaning_by_name("zoo.parrot"), Meaning::Ordinary);
    }
}
