//! The simulator's commands for four programs on libraries from the registry.
//!
//! In each folder, `mod.rs` registers the program and `judge.rs` checks its facts. The other files know nothing of the
//! simulator: they use host names, ports and files, and report through `tracing`.

mod ids;
mod ledger;
mod shop;
mod tickets;

use shop::Defect;
use std::ops::Range;
use stormproof::actor::config;
use stormproof::general::delivery::Delivery;
use stormproof::hosted::executable;
use stormproof::oracle::{Oracle, oracle};
use stormproof::testing::Registry;

fn main() -> std::process::ExitCode {
    // The guide's tests use this program for their executables too.
    let roles = [&shop::roles()[..], &tickets::roles(), &ids::roles(), &[executable()]].concat();
    let judges = [oracle::<shop::Once>(), oracle::<tickets::Seats>(), oracle::<ids::Rising>(), oracle::<Delivery>()];
    let registry = Registry::of(roles, judges)
        .with_defect(Defect::BooksAgain, shop::Once::NAME, "scenarios/again.toml")
        .with_defect(Defect::SkipsSync, shop::Once::NAME, "scenarios/unsynced.toml")
        .with_defect(Defect::IsCancelled, shop::Once::NAME, "scenarios/cancelled.toml");
    stormproof::main(&registry)
}

config! {
    /// A client's part of the scenario's requests.
    struct Share {
        requests: u64 = share(),
        client: u64 = index(),
    }
}

impl Share {
    /// A number for each request, which no other client has.
    fn keys(&self) -> Range<u64> {
        let first = self.client << 32;
        first..first + self.requests
    }
}
