//! The systems and clients that scenario files can use.

use crate::testing::{workload::DeclaringSender, world::World};
use crate::{boundary::Boundary, purse::Purse};
use component::client::Driver;

component::roles! {
    system "boundary": "the only way out: releases a payload once its cost is reserved and its evidence is durable" { "boundary" => Boundary }
    system "purse": "the budget of all boundaries" only 1 node, { "purse" => Purse }
    system "world": "simulated outside services" only 1 node, { "service" => World }
    client "sender": "clients that send requests to outside services" { "sender" => Driver<DeclaringSender> }
}
