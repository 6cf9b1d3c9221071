//! `journal1/` has the disk of a shop that was cut off in the middle of two sagas. Never write it again.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "it reads the fixture")]

use checkout::testing::roles;
use component::contract::plan::Plan;
use component::contract::{Disk, Duration, Open, ProcessId};
use kit::{Stepper, population};
use std::collections::{BTreeMap, BTreeSet};

const SHOP: ProcessId = ProcessId(0);

#[test]
fn a_stored_journal_opens_whole_and_its_sagas_end() {
    let plan = Plan::build(&[population(&roles(), "shop", 1, &[])], &BTreeSet::new(), 0).unwrap();
    let mut shop = Stepper::new(plan, &[]);
    let mut disk = Disk::new(shop.disk(SHOP));
    for path in std::fs::read_dir("tests/journal1").unwrap().map(|entry| entry.unwrap().path()) {
        let file = disk.open(path.file_name().unwrap().to_str().unwrap(), Open::CreateNew).unwrap();
        disk.append(file, &std::fs::read(path).unwrap()).unwrap();
    }
    // How many orders are cancelled, paid and open.
    let mut after = |time: Duration| {
        shop.run_for(time).unwrap();
        let facts = |kind| shop.marks().iter().map(|seen| &seen.mark).filter(move |fact| fact.kind == kind);
        let is = |fact: &stormproof::oracle::Fact, field| usize::from(fact.get(field) == Some(&true.into()));
        let orders = facts("order.state").map(|it| (it.number("order"), is(it, "is_paid") + 2 * is(it, "is_open")));
        let orders = BTreeMap::from_iter(orders);
        [0, 1, 2].map(|state| orders.values().filter(|it| **it == state).count())
    };
    assert_eq!(after(Duration::ZERO), [5, 21, 2]);
    let [cancelled, paid, open] = after(Duration::from_secs(30));
    assert_eq!((cancelled + paid, open), (28, 0), "they have ended before their timeouts");
}
