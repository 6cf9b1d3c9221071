//! The roles that scenario files can name.

use crate::member::Member;
use crate::resource::Resource;
use crate::testing::conformance::Examiner;
use crate::testing::workload::bulk::Bulk;
use crate::testing::workload::client::Client;
use crate::testing::workload::holder::Holder;
use crate::testing::workload::operator::Operator;
use crate::testing::workload::watcher::Watcher;
use crate::testing::workload::writer::{Reader, Writer};
use crate::wal::Log;

component::roles! {
    system "rcs": "a member of the Routing Coordination Service: Raft, its write-ahead log, and the key-value store"
        core contract::plan::Core::Majority,
        ready crate::METRICS,
        fixed_membership true,
    {
        "member" => Member,
        "log" => Log,
    }
    client "rcs_client": "clients of the Routing Coordination Service: registers, locks, watches, and an operator" {
        "client"[clients = count(2, 0..=16, "processes that read, write and swap registers")] => Client,
        "holder"[holders = count(2, 0..=16, "processes that campaign for locks")] => Holder,
        "watcher"[watchers = count(1, 0..=16, "processes that watch keys")] => Watcher,
        "operator"[operators = count(0, 0..=1, "processes that administer the service")] => Operator,
    }
    system "rcs_resource": "a resource behind a lock; it rejects writes with an outdated fencing token" {
        "resource" => Resource,
    }
    client "rcs_exam": "a conformance test of the routing service: a script of requests and expected replies" {
        "examiner" => Examiner,
    }
    client "rcs_writer": "writes values of all sizes to the routing service, and reads them back" { "writer" => Writer }
    client "rcs_reader": "a command that reads back the keys of `rcs_writer`" { "reader" => Reader }
    client "rcs_bulk": "writes, reads and watches more in the routing service than fits into a message" { "bulk" => Bulk }
    client "rcs_admin": "a command that compacts, transfers leadership, or removes and re-adds a member" {
        "operator" => Operator,
    }
}
