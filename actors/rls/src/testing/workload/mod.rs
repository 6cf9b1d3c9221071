//! Workloads that append to logs and read them, and report what they are told.
//!
//! | process | does |
//! |---|---|
//! | `host-i` | opens a territory's log, appends, and opens it again elsewhere now and then |
//! | `reader-i` | reads a log from its beginning, waits for more, and releases what it has read |
//!
//! Several of each share a log. A log's owner is therefore often replaced while it still writes.

pub(crate) mod admin;
pub(crate) mod copies;
pub mod host;
pub mod reader;

use crate::message::{Record, Request};
use component::To;
use component::config::{Given, Place, Source};
use contract::calls::Retry;
use contract::plan::PlanError;
use contract::{Blob, Duration};

/// How the operator's commands repeat a request.
const COMMAND_RETRY: Retry = Retry {
    first: Duration::from_millis(200),
    longest: Duration::from_millis(400),
    deadline: Some(Duration::from_secs(2)),
};

/// The nodes of the role `rls`. As programs outside the cluster do, the clients ask the first log process of a node, which
/// passes their requests on.
#[derive(Clone, Debug)]
pub struct Servers {
    nodes: Vec<To<Request>>,
    logs: u32,
}

impl Servers {
    /// The territory of a client.
    fn log_of(&self, client: u32) -> u32 {
        client % self.logs
    }
}

impl Given for Servers {
    fn given(_: &'static str, _: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        let directory = place.site.directory;
        let addr = |node: usize, log: u32| directory.addr("rls", node, &format!("log-{log}"));
        let nodes: Result<Vec<To<Request>>, PlanError> =
            (0..directory.count("rls").max(1)).map(|node| addr(node, 0)).collect();
        let more = (1..).take_while(|log| addr(0, *log).is_ok()).count();
        Ok(Servers { nodes: nodes?, logs: 1 + more as u32 })
    }
}

/// A payload that is different for each record, and from which the reader learns which record it is.
fn payload(record: u64, bytes: usize) -> Blob {
    let mut payload = record.to_le_bytes().repeat(bytes.div_ceil(8).max(1));
    payload.truncate(bytes.max(8));
    payload.into()
}

/// Which record this is; 0 if a byte of it has changed.
fn identify(record: &Record) -> u64 {
    let first = record.payload.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    if payload(first, record.payload.len()) == record.payload { first } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::{identify, payload};
    use crate::message::Record;

    #[test]
    fn a_record_is_identified_unless_it_was_changed() {
        let record = |bytes: &[u8]| Record { producer: 1, number: 1, payload: bytes.into() };
        let mut bytes = payload(77, 20).to_vec();
        assert_eq!((bytes.len(), identify(&record(&bytes))), (20, 77));
        bytes[19] ^= 1;
        assert_eq!(identify(&record(&bytes)), 0);
        assert_eq!(identify(&record(&[1, 2])), 0);
    }
}
