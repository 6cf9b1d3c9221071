//! The systems and clients that scenario files can use.

use crate::buffer::Buffer;
use crate::commands::{Empty, Put};
use crate::ledger::Ledger;
use crate::outbound::{boundary::BoundaryV2, purse::PurseV2, workload::SenderV2, world::WorldV2};
use crate::uplink::Uplink;
use crate::worker::Worker;
use crate::workload::Client;
use component::client::Driver;

component::roles! {
    system "edge": "an edge node: takes custody of records and delivers them to the primary through an intermittent uplink" {
        "buffer" => Buffer,
        "uplink" => Uplink,
        "worker"[workers = count(2, 1..=4, "recovery workers")] => Worker,
    }
    system "primary": "the primary: an append-only ledger that keeps each record once" only 1 node, {
        "ledger" => Ledger,
    }
    system "boundary": "the only way out: releases a payload once its cost is reserved and its evidence is durable" { "boundary" => BoundaryV2 }
    system "purse": "the budget of all boundaries" only 1 node, { "purse" => PurseV2 }
    system "world": "the services outside" only 1 node, { "service" => WorldV2 }
    client "sender": "programs that send things out" { "sender" => Driver<SenderV2> }
    client "ingest": "clients that hand records in at the edges and read the primary's ledger in the end" {
        "client" => Client,
    }
    client "edge_put": "a command: hands in some records" { "command" => Put }
    client "edge_empty": "a command: waits until the edges are empty, then reads the ledger" { "command" => Empty }
}
