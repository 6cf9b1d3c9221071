//! The metrics of a running routing service.

use component::metrics::{Role, count, last, switch};

/// The metrics, by role.
pub const METRICS: &[Role] = &[
    Role {
        role: "rcs",
        metrics: &[
            switch(
                "rcs_leader",
                "whether this member leads",
                &["leader.elected"],
                &["member.follows", "member.leaderless"],
            ),
            switch(
                "rcs_has_leader",
                "whether this member knows a leader, perhaps itself",
                &["leader.elected", "member.follows"],
                &["member.leaderless", "member.began_anew"],
            )
            .needed(),
            switch(
                "rcs_voter",
                "whether this member counts towards a majority; a new disk does once it is refilled",
                &["member.voting"],
                &["member.not_voting", "member.began_anew"],
            )
            .needed(),
            last(
                "rcs_under_replicated",
                "members that are being refilled or were removed, as far as this one knows",
                &[("member.voting", "missing"), ("member.not_voting", "missing")],
            ),
            count("rcs_restores", "times that the revision jumped because a backup was restored", &["rcs.restored"]),
            last(
                "rcs_term",
                "the current Raft term",
                &[("leader.elected", "epoch"), ("member.follows", "term"), ("member.leaderless", "term")],
            ),
            last("rcs_applied", "the last log entry that was applied", &[("log.committed", "index")]),
            count("rcs_commits", "log entries that were committed and applied", &["log.committed"]),
            count("rcs_candidacies", "times that this member stood for election", &["raft.stood"]),
            count("rcs_elections_won", "elections that this member won", &["leader.elected"]),
            count("rcs_snapshots_sent", "snapshots sent to members that were far behind", &["raft.snapshot_sent"]),
            count("rcs_snapshots_installed", "snapshots received from a leader", &["raft.snapshot_installed"]),
            count("rcs_retries", "requests that a client sent again after they had been executed", &["rcs.repeated"]),
            count(
                "rcs_busy",
                "requests that were told to retry because this member was busy",
                &["member.busy", "member.polls_full", "member.reads_full", "member.transfers_full"],
            ),
            count("rcs_leases_ended", "leases that ended; their locks get higher fencing tokens", &["lease.ended"]),
            switch(
                "rcs_disk_full",
                "whether this member's disk has no room beyond its reserve",
                &["disk.full"],
                &["disk.has_room", "member.began_anew"],
            ),
            count("rcs_full", "writes that were refused because a member's disk is full", &["rcs.full"]),
            count("rcs_write_errors", "writes that the disk refused", &["wal.append_failed"]),
        ],
    },
    Role {
        role: "rcs_resource",
        metrics: &[count(
            "rcs_resource_writes",
            "writes that were accepted with their fencing token",
            &["resource.write"],
        )],
    },
];
