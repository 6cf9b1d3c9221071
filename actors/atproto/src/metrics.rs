//! The metrics of a running relay, the mesh and the audit.

use component::metrics::{Metric, Role, count, switch};

const fn following(name: &'static str) -> Metric {
    switch(name, "whether it reads any server's stream", &["intake.following"], &["intake.servers_lost"]).needed()
}

/// The metrics, by role.
pub const METRICS: &[Role] = &[
    Role {
        role: "relay",
        metrics: &[
            following("relay_following"),
            count("relay_commits", "commits that were passed on", &["relay.sent"]),
            count("relay_barred", "commits that were withheld because of the relay's policy", &["relay.barred"]),
            count("relay_refused", "commits that were refused as invalid or duplicate", &["intake.refused"]),
            count("relay_paused", "times that a server had to wait because it sent too much", &["relay.paused"]),
            count("relay_gaps", "times that a server no longer had the next events", &["intake.events_lost"]),
            count(
                "relay_slow_consumers",
                "consumers that fell behind by more than `buffer`",
                &["outlet.consumer_full"],
            ),
            count(
                "relay_full",
                "servers and events beyond the limits on servers and accounts",
                &["relay.servers_full", "relay.accounts_full"],
            ),
            count("relay_resyncs", "events that made up for lost ones", &["relay.resynced"]),
            count("relay_resyncs_failed", "failed comparisons of an account with its server", &["relay.resync_failed"]),
            count("relay_held", "times that an account was overtaken during a lookup", &["intake.held"]),
            count("relay_silent", "times that a server did not answer", &["intake.silent"]),
        ],
    },
    Role {
        role: "mesh",
        metrics: &[
            following("mesh_following"),
            count("mesh_commits", "commits that were seen on their server's own stream", &["mesh.seen"]),
            count("mesh_refused", "commits that were refused as invalid or duplicate", &["intake.refused"]),
            count("mesh_gaps", "times that a server no longer had the next events", &["intake.events_lost"]),
            count("mesh_held", "times that an account was overtaken during a lookup", &["intake.held"]),
            count("mesh_silent", "times that a server did not answer", &["intake.silent"]),
        ],
    },
    Role {
        role: "audit",
        metrics: &[
            switch(
                "audit_storing",
                "whether its disk has space for more events",
                &["audit.storing"],
                &["audit.disk_full"],
            )
            .needed(),
            count("audit_verdicts", "commits that were compared with the relay's stream", &["audit.verdict"]),
            count("audit_gaps", "times that a part of the relay's stream may have been missed", &["audit.gap"]),
        ],
    },
];
