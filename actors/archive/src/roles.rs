//! The roles that scenario files can name.

use crate::node::Node;
use crate::testing::workload::{PagingReader, Reader};

component::roles! {
    system "archive": "keeps what a relay has sent, and hides what is deleted" only 1 node, { "archive" => Node }
    client "reader": "reads the archive, and checks its proofs" { "reader" => Reader }
    client "paging_reader": "reads the archive in pages, so that answers may have any length" { "reader" => PagingReader }
}
