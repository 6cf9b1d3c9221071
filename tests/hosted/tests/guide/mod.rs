//! Follows the examples of the guide that need a compiler or many runs. Start these with `make hosted STEPS=guide`.

#![allow(clippy::unwrap_used, reason = "a helper that fails should fail its test")]

#[path = "../../../../scenarios/tests/reader/mod.rs"]
mod reader;

use std::fs;
use std::path::Path;

/// Leaves the example's folder in place, for a look after a failure.
fn follow(example: &str) {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("guide").join(example);
    if folder.exists() {
        fs::remove_dir_all(&folder).unwrap();
    }
    let cargo = here.join("guide-cargo.sh");
    let programs = [("stormproof", Path::new(env!("CARGO_BIN_EXE_programs"))), ("cargo", &cargo)];
    reader::Reader::new(&here.join("../.."), &folder, &programs).follow(example);
}

#[test]
fn the_readme_example_prints_what_its_pages_show() {
    follow("readme");
}

#[test]
fn the_orders_example_prints_what_its_pages_show() {
    follow("orders");
}

#[test]
fn the_shop_example_prints_what_its_pages_show() {
    follow("shop");
}

#[test]
fn the_store_example_prints_what_its_pages_show() {
    follow("store");
}

#[test]
fn the_wallets_example_prints_what_its_pages_show() {
    follow("wallets");
}

#[test]
fn the_counter_example_prints_what_its_pages_show() {
    follow("counter");
}

#[test]
fn the_delivery_example_prints_what_its_pages_show() {
    follow("delivery");
}

#[test]
fn the_front_example_prints_what_its_pages_show() {
    follow("front");
}

#[test]
fn the_application_example_prints_what_its_pages_show() {
    follow("application");
}
