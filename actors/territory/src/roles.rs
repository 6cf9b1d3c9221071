//! The roles that scenario files can name.

use crate::host::HostRole;
use crate::hubs::broker::Broker;
use crate::hubs::egress::Egress;
use crate::hubs::proxy::Proxy;
use crate::manager::ManagerRole;
use crate::observer::Observer;
use crate::shadow::Shadow;
use crate::testing::workload::appraiser::Appraiser;
use crate::testing::workload::check::Check;
use crate::testing::workload::client::{Client, Random};
use crate::testing::workload::gardener::Gardener;
use crate::testing::workload::operator::Operator;
use crate::testing::workload::reader::Reader;
use crate::upgrade::Versioned;

component::roles! {
    system "territory": "a host that can serve a territory: a shard of a graph, kept in a replicated log"
        core contract::plan::Core::Majority,
    {
        "host" => Versioned<HostRole>,
    }
    system "manager": "gives territories to hosts, and moves subgraphs between them"
        core contract::plan::Core::AtLeast(1),
    {
        "manager" => ManagerRole,
    }
    system "egress": "publishes what happens in a territory: a node for each of them" {
        "egress" => Versioned<Egress>,
    }
    system "stream": "partitions of records that many read, where there is no Kafka" only 1 node, { "broker" => Broker }
    system "proxy": "keeps the edges of busy vertices, and tells them instead of their hosts"
        core contract::plan::Core::AtLeast(1),
    {
        "proxy" => Proxy,
    }
    system "observer": "watches the whole graph, and proposes edges between parts of it" { "observer" => Observer }
    system "shadow": "tries another log beside a territory's host: a node for each of them" {
        "shadow" => Versioned<Shadow>,
    }
    client "appraiser": "asks shadows whether the other log is good enough, and knows the right answer" {
        "appraiser" => Appraiser,
    }
    client "hub_reader": "readers of busy vertices, who ask any proxy" {
        "reader"[readers = count(2, 0..=64, "readers")] => Reader,
    }
    client "territory_client": "clients who change subgraphs, and operators who move them" {
        "client"[clients = count(2, 0..=64, "clients")] => Client<Random>,
        "gardener"[gardeners = count(0, 0..=16, "gardeners, who want edges to grow between subgraphs")] => Gardener,
        "operator"[operators = count(1, 0..=16, "operators")] => Operator,
    }
    client "territory_check": "a command that waits until every territory is up, and reads the whole graph" only 1 node, {
        "check" => Check,
    }
}
