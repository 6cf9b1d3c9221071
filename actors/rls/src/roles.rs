//! The systems and clients that scenario files can use.

use crate::bookie::Bookie;
use crate::log::TerritoryLog;
use crate::single::Single;
use crate::testing::workload::admin::Admin;
use crate::testing::workload::copies::Copies;
use crate::testing::workload::host::Host;
use crate::testing::workload::reader::Reader;

component::roles! {
    system "bookie": "a bookie: keeps copies of the records of all logs"
        core contract::plan::Core::Majority,
        ready crate::METRICS,
    {
        "bookie" => Bookie,
    }
    system "rls": "a node that can serve territories' logs: one process for each"
        core contract::plan::Core::AtLeast(1),
    {
        "log"[logs = count(1, 1..=64, "territories whose logs each node can serve")] => TerritoryLog,
    }
    system "candidate": "a single-node log with configurable latency and concurrency, for a shadow to measure" only 1 node, {
        "log-0" => Single,
    }
    client "rls_client": "clients of the replicated log: hosts of territories, which append, and readers" {
        "host"[hosts = count(2, 0..=16, "processes that append")] => Host,
        "reader"[readers = count(3, 0..=16, "processes that read")] => Reader,
    }
    client "log_copies": "an operator's command: `log copies --wait`, which ends when a bookie may be replaced" {
        "command" => Copies,
    }
    client "log_admin": "an operator's command: `log append`, `trim`, `read` or `status`, on any log" {
        "command" => Admin,
    }
}
