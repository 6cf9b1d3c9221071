//! The roles that scenario files can name.

use crate::audit::Auditor;
use crate::crawler::Crawler;
use crate::mesh::MeshV2;
use crate::metrics::METRICS;
use crate::relay::RelayV2;
use crate::stream::worker::Worker;
use crate::testing::directory::DirectoryV2;
use crate::testing::server::ServerWithPast;
use crate::testing::workload::Author;
use crate::testing::workload::comparison::Comparison;
use crate::testing::workload::consumer::Consumer;
use crate::testing::workload::mishaps::Mishaps;
use crate::testing::workload::recrawl::Recrawl;
use crate::testing::workload::watcher::Watcher;
use component::client::Driver;

component::roles! {
    system "directory": "a directory of accounts, as plc.directory" only 1 node, { "directory" => DirectoryV2 }
    system "pds": "a personal data server: accounts with repositories, and a stream of what happens to them" {
        "server" => ServerWithPast,
    }
    system "relay": "passes on the events of all servers, except those that it bars or hides" only 1 node, ready METRICS, {
        "relay" => RelayV2,
        "worker"[workers = count(1, 1..=64, "processes that verify commits")] => Worker,
    }
    system "mesh": "follows all servers itself, which it finds through the directory" only 1 node, ready METRICS, {
        "mesh" => MeshV2,
        "crawler" => Crawler,
        "worker"[workers = count(1, 1..=64, "processes that verify commits")] => Worker,
    }
    system "audit": "finds out what the relay hides" only 1 node, ready METRICS, { "audit" => Auditor }
    client "author": "users who write records, change their accounts, and move to other servers" { "author" => Driver<Author> }
    client "consumer": "follows the relay through a front, from various cursors" { "consumer" => Consumer }
    client "mishaps": "large commits, bursts, a slow directory, servers that roll back" { "mishaps" => Mishaps }
    client "comparison": "writes one record, and switches the oracle `repositories` on" { "comparison" => Comparison }
    client "recrawl": "names all servers to the relay every 20 s, for scenarios that restore it" { "recrawl" => Recrawl }
    system "watcher": "reads a relay for the oracle `accounts`" only 1 node, { "watcher" => Watcher }
}
