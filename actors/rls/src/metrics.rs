//! The metrics of running bookies and logs.

use component::metrics::{Level, Role, count, last, level, spread, switch};
use std::collections::BTreeSet;

/// The metrics, by role.
pub const METRICS: &[Role] = &[
    Role {
        role: "bookie",
        metrics: &[
            count("bookie_writes", "times that records were written, with one sync each", &["rls.kept"]),
            count("bookie_fenced", "records of former owners that were refused", &["rls.add_fenced"]),
            count("bookie_write_errors", "writes that the disk refused", &["rls.write_refused"]),
            switch("bookie_filled", "0 while a new disk is being refilled", &["rls.filled"], &["rls.refilling"])
                .needed(),
            switch("bookie_full", "whether records are refused for lack of space", &["disk.full"], &["disk.has_room"]),
            count("bookie_torn_tails", "starts that cut off an incomplete or damaged last write", &["rls.tail_cut"]),
            count("bookie_damaged", "starts that found the journal damaged", &["rls.journal_damaged"]),
        ],
    },
    Role {
        role: "rls",
        metrics: &[
            last("rls_epoch", "the epoch in which this process last took a log over", &[("leader.elected", "epoch")]),
            count("rls_takeovers", "times that this process took a log over", &["leader.elected"]),
            spread(
                "rls_batch",
                "records that were committed at once",
                &[("rls.committed", "records")],
                &[1, 4, 16, 64, 256, 1_024],
            ),
            count("rls_ensembles", "times that new records went to other bookies", &["rls.ensemble_changed"]),
            count("rls_copied", "batches of records that were copied again", &["rls.copied"]),
            level("rls_under_replicated_logs", "logs with records on too few working bookies", || {
                logs_between("rls.redundancy_lost", "rls.redundancy_restored")
            }),
            level("rls_full_logs", "logs whose list of ledgers is full", || {
                logs_between("rls.list_refused", "rls.list_accepted")
            }),
            count(
                "rls_window_full",
                "appends that were put off because too many records were uncommitted",
                &["rls.window_full"],
            ),
            count("rls_trimmed", "times that a log was trimmed", &["rls.trimmed"]),
        ],
    },
];

/// Counts the logs that have had a fact of the kind `on`, and none of the kind `off` since.
fn logs_between(on: &'static str, off: &'static str) -> Level {
    let mut logs = BTreeSet::new();
    Box::new(move |fact| {
        if fact.kind == on {
            logs.insert(fact.number("log")?);
        } else if fact.kind == off {
            logs.remove(&fact.number("log")?);
        }
        Some(logs.len() as u64)
    })
}

#[cfg(test)]
mod tests {
    use contract::mark;

    #[test]
    fn a_log_that_recovers_does_not_hide_another() {
        let mut level = super::logs_between("on", "off");
        let (on, off) = (|log: u32| mark!("on", log = log), |log: u32| mark!("off", log = log));
        assert_eq!([on(0), on(1), on(1), off(0), off(1)].map(|fact| level(&fact)), [1, 2, 2, 1, 0].map(Some));
    }
}
