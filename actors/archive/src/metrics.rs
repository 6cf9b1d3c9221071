//! The metrics of a running archive.

use component::metrics::{Role, count, last, switch};

/// The metrics, by role.
pub const METRICS: &[Role] = &[Role {
    role: "archive",
    metrics: &[
        count("archive_segments_sealed", "segments that were written", &["archive.sealed"]),
        count(
            "archive_damaged",
            "segments and logs that were damaged or missing",
            &["archive.lost", "archive.log_damaged"],
        ),
        count("archive_gaps", "times that events of the relay may have been missed", &["archive.events_lost"]),
        count(
            "archive_repairs",
            "accounts that were brought to the state of their repositories",
            &["archive.repaired"],
        ),
        count("archive_repairs_failed", "failed attempts to repair an account", &["archive.repair_failed"]),
        last(
            "archive_backfill_checked",
            "accounts that the current pass of the backfill has checked",
            &[("archive.backfill_progress", "checked")],
        ),
        count("archive_reads_delayed", "reads that waited for the archive to catch up", &["archive.behind"]),
        count(
            "archive_events_skipped",
            "events that were invalid or beyond the protocol's limits",
            &["archive.broken"],
        ),
        count("archive_events_refused", "commits and `#sync` events that failed verification", &["archive.rejected"]),
        count("archive_lookups_failed", "failed attempts to look up a key", &["archive.lookup_failed"]),
        count(
            "archive_segments_compacted",
            "segments that were rewritten without deleted records",
            &["archive.compacted"],
        ),
        switch(
            "archive_following",
            "whether the relay's stream arrives",
            &["archive.following"],
            &["archive.disconnected"],
        )
        .needed(),
    ],
}];
