//! The project of `stormproof new --async`. This crate stands for both of its packages.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as service;
extern crate self as starter;
extern crate self as starter_sim;

pub use lib::*;
pub use service_lib::*;

#[rustfmt::skip]
#[path = "shop/lib.rs"]
mod lib;
#[rustfmt::skip]
#[path = "shop/main.rs"]
mod main;
#[rustfmt::skip]
#[path = "shop/service/lib.rs"]
mod service_lib;
#[rustfmt::skip]
#[path = "shop/service/main.rs"]
mod service_main;
#[rustfmt::skip]
#[path = "shop/storm.rs"]
mod storm;
