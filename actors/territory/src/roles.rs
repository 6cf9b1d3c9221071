//! The roles that scenario files can name.

use crate::host::Host;
use crate::hubs::broker::Broker;
use crate::hubs::egress::Egress;
use crate::hubs::proxy::Proxy;
use crate::manager::Manager;
use crate::observer::Observer;
use crate::shadow::Shadow;
use crate::testing::workload::appraiser::Appraiser;
use crate::testing::workload::check::Check;
use crate::testing::workload::client::{Client, Random};
use crate::testing::workload::gardener::Gardener;
use crate::testing::workload::operator::Operator;
use crate::testing::workload::reader::Reader;

component::roles! {
    system "territory": "a host that can serve a territory: a shard of a graph, kept in a replicated log"
        core contract::plan::Core::Majority,
    {
        "host" => Host,
    }
    system "manager": "gives territories to hosts, and moves subgraphs between them"
        core contract::plan::Core::AtLeast(1),
    {
        "manager" => Manager,
    }
    system "egress": "publishes a territory's changes to the stream; one node for each territory" {
        "egress" => Egress,
    }
    system "stream": "a partitioned stream of records, for clusters without Kafka" only 1 node, { "broker" => Broker }
    system "proxy": "caches the edges of supernodes, and serves reads in place of their hosts"
        core contract::plan::Core::AtLeast(1),
    {
        "proxy" => Proxy,
    }
    system "observer": "watches the whole graph, and proposes edges between parts of it" {
        "observer" => Observer,
    }
    system "shadow": "repeats a territory's writes on a candidate log to measure it; one node for each territory" {
        "shadow" => Shadow,
    }
    client "appraiser": "compares the shadows' verdicts on the candidate log with the expected one" {
        "appraiser" => Appraiser,
    }
    client "hub_reader": "clients that read supernodes through any proxy" {
        "reader"[readers = count(2, 0..=64, "readers")] => Reader,
    }
    client "territory_client": "clients who change subgraphs, and operators who move them" {
        "client"[clients = count(2, 0..=64, "clients")] => Client<Random>,
        "gardener"[gardeners = count(0, 0..=16, "clients that start sagas and set policies")] => Gardener,
        "operator"[operators = count(1, 0..=16, "operators")] => Operator,
    }
    client "territory_check": "a command that waits until every territory is up, and reads the whole graph" only 1 node, {
        "check" => Check,
    }
}
