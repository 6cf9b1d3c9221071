//! openraft, with a log in a file and JSON lines over TCP.

mod app;
mod judge;
mod store;

pub use judge::Quorum;
use stormproof::contract::plan::{Core, Role};
use stormproof::hosted::{client, node, nodes, system};

pub fn roles() -> [Role; 2] {
    let member = system("member", "a voter of openraft", || app::member(node(), nodes("member")));
    let write = |share: crate::Share| app::write(nodes("member"), share.keys());
    [Role { core: Core::Majority, ..member }, client("writer", "writes one value after the other", write)]
}
