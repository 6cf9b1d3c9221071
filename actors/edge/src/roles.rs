//! The systems and clients that scenario files can use.

use contract::plan::Role;

/// The roles of edge custody and of the outbound gateway, systems first.
pub fn roles() -> Vec<Role> {
    [systems::roles(), outbound::roles(), clients::roles()].concat()
}

mod systems {
    use crate::{buffer::Buffer, ledger::Ledger, uplink::Uplink, worker::Worker};

    component::roles! {
        system "edge": "an edge node: takes custody of records and delivers them to the primary through an intermittent uplink" {
            "buffer" => Buffer,
            "uplink" => Uplink,
            "worker"[workers = count(2, 1..=4, "recovery workers")] => Worker,
        }
        system "primary": "the primary: an append-only ledger that keeps each record once" only 1 node, {
            "ledger" => Ledger,
        }
    }
}

mod clients {
    use crate::testing::commands::{Check, Empty, Put, Reader, Writer};
    use crate::testing::workload::Client;

    component::roles! {
        client "ingest": "clients that hand records in at the edges and read the primary's ledger in the end" {
            "client" => Client,
        }
        client "edge_put": "a command: hands in some records" { "command" => Put }
        client "edge_empty": "a command: waits until the edges are empty, then reads the ledger" { "command" => Empty }
        client "edge_check": "a command: cordons the edges, and waits until their disks may go" { "command" => Check }
        client "edge_writer": "clients that hand in bursts of records, whatever the operator does" { "client" => Writer }
        client "edge_reader": "a client that follows the ledger, trims it, and submits old records again" only 1 node, {
            "client" => Reader,
        }
    }
}
