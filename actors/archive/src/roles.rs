//! The roles that scenario files can name.

use crate::node::RepairingNode;
use crate::testing::workload::{PagingReader, Reader};

component::roles! {
    system "archive": "keeps what a relay has sent, and hides what is deleted" only 1 node, { "archive" => RepairingNode }
    client "reader": "reads the archive, and checks its proofs" { "reader" => Reader }
    client "paging_reader": "reads the archive in pages, so that answers may have any length" { "reader" => PagingReader }
}
