//! The metrics of running hosts and managers.

use component::metrics::{Role, count, last, level, switch};
use std::collections::BTreeSet;

/// The metrics, by role.
pub const METRICS: &[Role] = &[
    Role {
        role: "territory",
        metrics: &[
            last("territory_lsn", "the last log entry that the host has applied", &[("territory.holds", "lsn")]),
            count("territory_takeovers", "times that this host has taken a territory over", &["territory.opened"]),
            last(
                "territory_recovery_ms",
                "milliseconds that the host took to read the log after the snapshot, when it got its territory",
                &[("territory.recovery", "replay_ms")],
            ),
            count("territory_gone", "times that this host has lost its territory", &["territory.gone"]),
            count(
                "territory_snapshots_lost",
                "audits that found a snapshot missing or damaged",
                &["dss.snapshot_lost"],
            ),
            count("territory_refills", "snapshots that it has put back into the store", &["territory.refilled"]),
            count(
                "territory_spare_errors",
                "copies of snapshots that its disk could not write or read",
                &["territory.spare_failed"],
            ),
            switch(
                "territory_under_replicated",
                "whether a snapshot of its territory is unusable and not replaced yet",
                &["dss.snapshot_lost", "dss.unusable"],
                &["territory.snapshots_intact", "territory.gone"],
            ),
        ],
    },
    Role {
        role: "egress",
        metrics: &[last(
            "territory_published",
            "the last log entry that the stream has; `territory_lsn` of the host says how many there are",
            &[("territory.published", "lsn")],
        )],
    },
    Role {
        role: "proxy",
        metrics: &[
            count("proxy_answers", "reads that the proxy has served", &["territory.terminals"]),
            last(
                "proxy_age_ms",
                "how old the last answer may have been, in milliseconds",
                &[("territory.terminals", "age_ms")],
            ),
            count("proxy_fetches_again", "vertices that it had to fetch twice", &["territory.fetched_again"]),
        ],
    },
    Role {
        role: "manager",
        metrics: &[
            count("manager_elections", "times that this manager was elected", &["territory.manager"]),
            count("manager_writes", "records that this manager has written", &["territory.managed"]),
            level("manager_migrations", "migrations that have not ended, as far as this manager knows", || {
                let mut open = BTreeSet::new();
                Box::new(move |fact| {
                    if fact.kind == "territory.moving" {
                        let subgraph = fact.number("subgraph")?;
                        let state = fact.text("state")?;
                        if state == "Committed" {
                            open.remove(&subgraph)
                        } else {
                            open.insert(subgraph)
                        };
                    } else if fact.kind == "territory.manager" {
                        // It reads all records again.
                        open.clear();
                    }
                    Some(open.len() as u64)
                })
            }),
        ],
    },
];
