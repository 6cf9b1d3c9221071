//! The project of `stormproof new --async`. This crate stands for both of its packages.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as service;
extern crate self as starter;
extern crate self as starter_sim;

pub use lib::*;
pub use service_lib::*;

#[path = "shop/lib.rs"]
mod lib;
#[path = "shop/main.rs"]
mod main;
#[path = "shop/service/lib.rs"]
mod service_lib;
#[path = "shop/service/main.rs"]
mod service_main;
#[path = "shop/storm.rs"]
mod storm;
