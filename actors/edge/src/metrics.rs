//! The metrics of running edge nodes and of the primary.

use component::metrics::{Level, Role, count, level, spread, switch};
use contract::{Fact, Value};
use std::collections::BTreeMap;

/// The metrics by role, including those of the outbound gateway.
pub const METRICS: &[Role] = &[
    Role {
        role: "edge",
        metrics: &[
            level("edge_records", "records in custody of this node", || records_in("")),
            level("edge_records_staged", "records that are being delivered", || records_in("/staging")),
            count("edge_accepted", "records that were accepted from clients", &["custody.accepted"]),
            count("edge_retries", "records that a client sent again after they had been stored", &["edge.asked_again"]),
            count(
                "edge_full",
                "records that had to wait because the node was full",
                &["edge.full", "edge.volatile_full"],
            ),
            count(
                "edge_deliveries",
                "batches that were delivered to the primary and removed here",
                &["worker.committed"],
            ),
            switch(
                "edge_disk_full",
                "1 if the last record was refused for lack of space",
                &["disk.full"],
                &["disk.has_room"],
            ),
            switch(
                "edge_cordoned",
                "1 while it confirms only delivered records",
                &["edge.cordoned"],
                &["edge.uncordoned"],
            ),
            level("edge_refuses_writes", "it has reached `records_max`, or its disk fails", refuses_writes),
            count("edge_write_errors", "writes that the disk refused", &["edge.write_failed", "disk.full"]),
            count("edge_drain_errors", "deliveries that could not start because of the disk", &["edge.drain_refused"]),
            count(
                "edge_damaged",
                "damaged or missing files, whose unreadable records are lost",
                &["edge.rot", "edge.file_missing"],
            ),
            level(
                "edge_records_lost",
                "records of damaged or missing backlog files that this start has found",
                records_lost,
            ),
            count("edge_torn_tails", "files whose last write was incomplete or damaged", &["edge.tail_repaired"]),
            count("edge_too_long", "records that were refused for their length", &["edge.record_too_long"]),
            count("edge_uplink_full", "submissions that were turned away at `uplink_queue`", &["uplink.full"]),
            count("edge_uplink_lost", "times that the uplink went down", &["uplink.down"]),
            spread(
                "edge_batch",
                "records that were stored at once",
                &[("custody.stored", "ids")],
                &[1, 4, 16, 64, 256],
            ),
        ],
    },
    Role {
        role: "primary",
        metrics: &[
            count("primary_records", "records that were added to the ledger", &["edge.ledger_applied"]),
            count("primary_duplicates", "records that were already in the ledger", &["edge.ledger_duplicate"]),
            count(
                "primary_damaged",
                "times that it found the ledger damaged",
                &["edge.ledger_rot", "edge.ledger_index_rebuilt"],
            ),
            count(
                "primary_torn_tails",
                "starts that found the last write incomplete or damaged",
                &["edge.ledger_tail_repaired"],
            ),
            switch(
                "primary_disk_full",
                "1 if the last write was refused for lack of space",
                &["disk.full"],
                &["disk.has_room"],
            ),
            switch(
                "primary_refuses_writes",
                "its disk has failed the last append",
                &["edge.ledger_write_failed"],
                &["edge.ledger_applied"],
            ),
            count(
                "primary_write_errors",
                "writes that the disk refused",
                &["edge.ledger_write_failed", "edge.ledger_upkeep_failed", "disk.full"],
            ),
        ],
    },
    outbound::METRICS[0],
    outbound::METRICS[1],
];

/// The number of records in the places whose names end with `end`. A record in two places counts twice.
fn records_in(end: &'static str) -> Level {
    let mut places: BTreeMap<String, u64> = BTreeMap::new();
    // Each file of the backlog is a place, so the sum is kept and not recomputed.
    let mut total = 0;
    Box::new(move |fact| {
        let mut replace = |place: &str, count: u64| {
            let before = if count == 0 { places.remove(place) } else { places.insert(place.to_owned(), count) };
            let before = before.unwrap_or_default();
            if place.ends_with(end) {
                total = total + count - before;
            }
            before
        };
        let place = || fact.text("place");
        match &*fact.kind {
            "custody.found" => replace(place()?, records(fact) + fact.number("unread").unwrap_or(0)),
            // A new staging file replaces the one before; the other places grow.
            "custody.stored" if place()?.ends_with("/staging") => replace(place()?, records(fact)),
            "custody.stored" => {
                let before = replace(place()?, 0);
                replace(place()?, before + records(fact))
            }
            "custody.moved" => {
                let moved = replace(fact.text("from")?, 0);
                replace(fact.text("to")?, moved)
            }
            "custody.removed" => replace(place()?, 0),
            _ => return None,
        };
        Some(total)
    })
}

fn records_lost() -> Level {
    let mut total = 0;
    Box::new(move |fact| {
        total += fact.number("lost").filter(|_| matches!(&*fact.kind, "edge.rot" | "edge.file_missing"))?;
        Some(total)
    })
}

/// 1 from a refusal until the edge accepts a record again or, if it was full, has delivered some.
fn refuses_writes() -> Level {
    let mut level = records_in("");
    let mut held = 0;
    let mut refused_at = None;
    Box::new(move |fact| {
        held = level(fact).unwrap_or(held);
        match &*fact.kind {
            "edge.full" if fact.text("limit") == Some("records_max") => refused_at = Some(held),
            "edge.volatile" => refused_at = Some(0),
            "custody.accepted" => refused_at = None,
            _ => {}
        }
        Some(u64::from(refused_at.is_some_and(|count| held >= count)))
    })
}

fn records(fact: &Fact) -> u64 {
    match fact.get("ids") {
        Some(Value::List(ids)) => ids.len() as u64,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::records_in;
    use component::metrics::{Meter, Reading};
    use contract::mark;

    #[test]
    fn the_primary_refuses_writes_from_a_failed_append_until_the_next_record() {
        let mut meter = Meter::new(&super::METRICS[1]);
        let facts =
            [mark!("edge.ledger_upkeep_failed"), mark!("edge.ledger_write_failed"), mark!("edge.ledger_applied")];
        let refuses = facts.map(|fact| {
            meter.see(&fact);
            meter
                .readings()
                .any(|(metric, value)| metric.name.ends_with("_refuses_writes") && matches!(value, Reading::Gauge(1)))
        });
        assert_eq!(refuses, [false, true, false]);
    }

    #[test]
    fn the_level_follows_records_from_place_to_place() {
        let (mut all, mut staged) = (records_in(""), records_in("/staging"));
        let steps = [
            (mark!("custody.found", place = "edge-0/active", ids = vec![1_u64, 2]), 2, 0),
            (mark!("custody.stored", place = "edge-0/active", ids = vec![3_u64]), 3, 0),
            (mark!("custody.moved", from = "edge-0/active", to = "edge-0/staging"), 3, 3),
            (mark!("custody.stored", place = "edge-0/active", ids = vec![4_u64]), 4, 3),
            (mark!("custody.stored", place = "edge-0/staging", ids = vec![1_u64, 2, 3, 5]), 5, 4),
            (mark!("custody.removed", place = "edge-0/staging"), 1, 0),
        ];
        for (fact, records, in_staging) in steps {
            assert_eq!((all(&fact), staged(&fact)), (Some(records), Some(in_staging)), "{fact}");
        }
        assert_eq!(all(&mark!("edge.full")), None);
    }
}
