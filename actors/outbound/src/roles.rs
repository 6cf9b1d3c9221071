//! The systems and clients that scenario files can use.

use crate::testing::{workload::DeclaringSender, world::PlantedWorld};
use crate::{boundary::BoundaryV2, purse::PurseV2};
use component::client::Driver;

component::roles! {
    system "boundary": "the only way out: releases a payload once its cost is reserved and its evidence is durable" { "boundary" => BoundaryV2 }
    system "purse": "the budget of all boundaries" only 1 node, { "purse" => PurseV2 }
    system "world": "simulated outside services" only 1 node, { "service" => PlantedWorld }
    client "sender": "clients that send requests to outside services" { "sender" => Driver<DeclaringSender> }
}
