//! Follows each of the book's procedures for operators on a new cluster of real processes, and then reads back
//! all that was acknowledged.
//!
//! `STORMPROOF_RUNBOOK` selects the runs whose names contain one of its words; see `make procedures`.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, clippy::unwrap_used, reason = "drives real processes")]

mod clients;
mod repairs;
mod routines;
#[path = "../running/mod.rs"]
mod running;
mod services;
mod site;

use running::program;
use site::Site;
use std::time::Instant;

struct Procedure {
    name: &'static str,
    follow: fn(&mut Site),
}

const PROCEDURES: &[Procedure] = &[
    Procedure { name: "restart", follow: routines::restart },
    Procedure { name: "upgrade", follow: routines::upgrade },
    Procedure { name: "upgrade_slowly", follow: routines::upgrade_slowly },
    Procedure { name: "add_edge", follow: routines::add_edge },
    Procedure { name: "settings", follow: routines::change_settings },
    Procedure { name: "trim", follow: routines::trim },
    Procedure { name: "snapshots", follow: routines::snapshots },
    Procedure { name: "backup", follow: routines::back_up_and_restore },
    Procedure { name: "machines", follow: routines::restore_two_machines },
    Procedure { name: "node_down", follow: repairs::node_down },
    Procedure { name: "bookies", follow: |site| repairs::replace_each(site, "bookie") },
    Procedure { name: "members", follow: |site| repairs::replace_each(site, "rcs") },
    Procedure { name: "other_disks", follow: repairs::replace_other_disks },
    Procedure { name: "no_volumes", follow: repairs::missing_volumes },
    Procedure { name: "lost_majority", follow: repairs::lost_majority },
    Procedure { name: "lost_store", follow: repairs::lost_store },
    Procedure { name: "full_disk", follow: repairs::full_disks },
    Procedure { name: "no_primary", follow: repairs::unreachable_primary },
    Procedure { name: "damaged_edge", follow: repairs::damaged_edge },
];

#[test]
fn an_operator_who_follows_the_book_loses_nothing() {
    let wanted = std::env::var("STORMPROOF_RUNBOOK").unwrap_or("idle load".to_owned());
    let (mut runs, mut failed) = (0, Vec::new());
    for (procedure, mode) in PROCEDURES.iter().flat_map(|procedure| [(procedure, "idle"), (procedure, "load")]) {
        let name = format!("{}/{mode}", procedure.name);
        if wanted.split_whitespace().any(|word| name.contains(word)) {
            let began = Instant::now();
            runs += 1;
            let outcome = std::panic::catch_unwind(|| run(procedure, mode == "load"));
            println!("{name:<20} {:>3} s  {}", began.elapsed().as_secs(), outcome.as_deref().unwrap_or("FAILED"));
            failed.extend(outcome.is_err().then_some(name));
        }
    }
    assert!(runs > 0, "no run is named {wanted:?}");
    assert!(failed.is_empty(), "{failed:?}");
}

fn run(procedure: &Procedure, loaded: bool) -> String {
    let released = || std::env::var("STORMPROOF_RELEASED").expect("STORMPROOF_RELEASED names the released program");
    let mut site = Site::start(procedure.name.starts_with("upgrade").then(released).as_deref());
    site.clients.set_load(loaded);
    site.clients.write();
    (procedure.follow)(&mut site);
    // Before the next write, which could repair what an idle cluster has lost.
    site.clients.read_back();
    site.clients.write();
    site.clients.set_load(false);
    // What only memory still has is lost here.
    site.run("cluster down");
    site.run("cluster up");
    site.clients.read_back()
}
