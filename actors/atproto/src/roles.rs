//! The roles that scenario files can name.

use crate::audit::Audit;
use crate::crawler::Crawler;
use crate::mesh::Mesh;
use crate::metrics::METRICS;
use crate::relay::Relay;
use crate::stream::worker::Worker;
use crate::testing::directory::Directory;
use crate::testing::server::Server;
use crate::testing::workload::Author;
use crate::testing::workload::comparison::Comparison;
use crate::testing::workload::consumer::Consumer;
use crate::testing::workload::mishaps::Mishaps;
use crate::testing::workload::recrawl::Recrawl;
use crate::testing::workload::watcher::Watcher;
use component::client::Driver;

component::roles! {
    system "directory": "a directory of accounts, as plc.directory" only 1 node, { "directory" => Directory }
    system "pds": "a personal data server: accounts with repositories, and a stream of what happens to them" {
        "server" => Server,
    }
    system "relay": "passes on the events of all servers, except those that it bars or hides" only 1 node, ready METRICS, {
        "relay" => Relay,
        "worker"[workers = count(1, 1..=64, "processes that verify commits")] => Worker,
    }
    system "mesh": "follows all servers itself, which it finds through the directory" only 1 node, ready METRICS, {
        "mesh" => Mesh,
        "crawler" => Crawler,
        "worker"[workers = count(1, 1..=64, "processes that verify commits")] => Worker,
    }
    system "audit": "finds out what the relay hides" only 1 node, ready METRICS, { "audit" => Audit }
    client "author": "users who write records, change their accounts, and move to other servers" { "author" => Driver<Author> }
    client "consumer": "follows the relay through a front, from various cursors" { "consumer" => Consumer }
    client "mishaps": "large commits, bursts, a slow directory, servers that roll back" { "mishaps" => Mishaps }
    client "comparison": "writes one record, and switches the oracle `repositories` on" { "comparison" => Comparison }
    client "recrawl": "names all servers to the relay every 20 s, for scenarios that restore it" { "recrawl" => Recrawl }
    system "watcher": "reads a relay for the oracle `accounts`" only 1 node, { "watcher" => Watcher }
}
