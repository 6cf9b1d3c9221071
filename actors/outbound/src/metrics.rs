//! The metrics of running boundaries and of the purse.

use component::metrics::{Role, count};

/// The metrics, by role.
pub const METRICS: &[Role; 2] = &[
    Role {
        role: "boundary",
        metrics: &[
            count("boundary_outcomes", "transmissions whose senders were told the outcome", &["outbound.told"]),
            count("boundary_busy", "requests that were dropped because too many were open", &["outbound.busy"]),
            count("boundary_write_errors", "writes that the disk refused", &["outbound.write_failed"]),
            count("boundary_backlog_full", "requests that were refused at `backlog_max`", &["outbound.backlog_full"]),
            count("boundary_refusals_lost", "refusals that left no evidence", &["outbound.refusals_full"]),
        ],
    },
    Role {
        role: "purse",
        metrics: &[
            count("purse_write_errors", "writes that the disk refused", &["purse.write_failed"]),
            count("purse_unknown_jobs", "fetches of a job whose start the purse does not know", &["purse.job_unknown"]),
        ],
    },
];
