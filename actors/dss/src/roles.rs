//! The roles that scenario files can name.

use crate::controller::Controller;
use crate::store::Store;
use crate::testing::workload::client::Client;
use crate::testing::workload::host::Host;
use crate::testing::workload::log::Log;
use crate::testing::workload::migrant::Migrant;
use crate::testing::workload::no_delays::NoDelays;
use crate::testing::workload::verify::Verify;
use component::client::Driver;

component::roles! {
    system "dss_store": "an object store on one disk" only 1 node, { "store" => Store }
    system "dss_controller": "collects snapshots and objects that nothing needs any more" {
        "controller" => Controller,
    }
    system "dss_host": "a host of a territory, which takes snapshots and recovers from them" { "host" => Host }
    client "dss_client": "requests snapshots, and simulates the territories' log and hosts that read snapshots"
        only 1 node,
    {
        "client" => Driver<Client>,
        "log" => Log,
        "migrant"[migrants = count(1, 0..=16, "migrating hosts")] => Migrant,
        "calm"[calm = count(0, 0..=1, "1 tells the oracle `renewals` that no fault delays a reader")] => NoDelays,
    }
    client "snapshot_verify": "the command `snapshot verify`, repeated until it passes" only 1 node, {
        "verify" => Verify,
    }
}
