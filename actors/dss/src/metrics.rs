//! The metrics of a running snapshot store.

use component::metrics::{Role, count, last, switch};

/// The metrics, by role.
pub const METRICS: &[Role] = &[
    Role {
        role: "dss_store",
        metrics: &[
            switch("dss_store_full", "whether uploads wait for disk space", &["disk.full"], &["disk.has_room"]),
            count("dss_objects_stored", "objects that were stored", &["objects.stored"]),
            count(
                "dss_objects_damaged",
                "reads of objects that the disk cannot return",
                &["objects.damaged", "objects.file_damaged", "objects.unreadable"],
            ),
            count(
                "dss_store_errors",
                "requests that the disk refused",
                &["objects.put_refused", "objects.get_refused", "objects.delete_refused"],
            ),
        ],
    },
    Role {
        role: "dss_controller",
        metrics: &[
            count("dss_records_collected", "records of snapshots that were collected", &["dss.collected"]),
            last(
                "dss_objects_unclaimed",
                "objects that are kept although their record is missing",
                &[("dss.unclaimed", "objects")],
            ),
            count("dss_rounds_with_orphans", "rounds that found objects without a record", &["dss.orphans"]),
        ],
    },
    Role {
        role: "dss_host",
        metrics: &[
            count("dss_uploads_checked", "snapshots that were uploaded and read back", &["dss.checked"]),
            count("dss_uploads_given_up", "uploads that were given up", &["dss.upload_given_up"]),
            count("dss_snapshots_unusable", "snapshots that a recovery could not use", &["dss.unusable"]),
        ],
    },
];
