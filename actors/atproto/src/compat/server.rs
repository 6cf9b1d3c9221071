//! The released paths and inbox of the simulated server.

use crate::message::{Activate, Adopt, Crawl, Submit, Subscribe, Write};
use component::{Reply, Request};

pub use crate::stream::gateway_index as process;
pub use crate::testing::server::{Config, Input, ServerV2, account, address, repository};

component::hears! {
    /// [`Input`] without the requests of the workload `mishaps`.
    #[allow(missing_docs, reason = "see `Input`")]
    pub enum Heard {
        Subscribe(Request<Subscribe>),
        Write(Request<Write>),
        Submitted(Reply<Submit>),
        Adopt(Request<Adopt>),
        Adopted(Reply<Adopt>),
        Activate(Request<Activate>),
        Activated(Reply<Activate>),
        Noted(Reply<Crawl>),
    }
}

component::forward! {
    Server => ServerV2, Heard => Input { Subscribe, Write, Submitted, Adopt, Adopted, Activate, Activated, Noted }
}
