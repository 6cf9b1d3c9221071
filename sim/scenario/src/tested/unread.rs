//! Recognises promises that are meant for a general oracle which the scenario does not run.

/// The kinds of facts that show which oracle a program expects.
const KINDS: &[(&str, &str)] = &[
    ("log.acked", "durability"),
    ("delivery.acked", "delivery"),
    ("log.committed", "agreement"),
    ("leader.elected", "leadership"),
    ("fold.applied", "fold"),
    ("gauge.limit", "bounded_growth"),
    ("lock.acquired", "mutual_exclusion"),
    ("resource.write", "mutual_exclusion"),
    ("session.read", "sessions"),
    ("stream.delivered", "prefix"),
];

/// The actions of each model, with the oracles that check it.
const ACTIONS: &[(&[&str], &[&str])] = &[
    (&["write", "cas"], &["linearizability", "causal", "linearization_points"]),
    (&["txn"], &["cycles", "read_committed", "snapshot_isolation", "serializable", "strict_serializable"]),
    (&["members"], &["set"]),
    (&["sum"], &["counter"]),
];

/// The complaint about a kind that no oracle of the run reads. Components in Rust report for many oracles, of which a
/// scenario chooses some. So of theirs only acknowledgements are named.
pub(crate) fn kind(kind: &str, is_from_executable: bool) -> Option<String> {
    let (_, oracle) = KINDS.iter().find(|(known, _)| *known == kind)?;
    (is_from_executable || matches!(*oracle, "durability" | "delivery"))
        .then(|| format!("`{kind}` is not checked: add \"{oracle}\" to `expect.oracles`"))
}

/// The complaint about an executable's action, unless one of the `running` oracles checks it.
pub(crate) fn action(action: &str, running: &[&str]) -> Option<String> {
    let (_, oracles) = ACTIONS.iter().find(|(actions, _)| actions.contains(&action))?;
    let is_checked = oracles.iter().any(|oracle| running.contains(oracle));
    (!is_checked).then(|| format!("the action \"{action}\" is not checked: add \"{}\" to `expect.oracles`", oracles[0]))
}
