//! The released paths and inbox of the simulated server.

use crate::message::{Activate, Adopt, Crawl, Submit, Subscribe, Write};
use component::{Answer, Ask};

pub use crate::stream::gateway_index as process;
pub use crate::testing::server::{Config, Input, ServerV2, account, address, repository};

component::hears! {
    /// [`Input`] without the requests of the workload `mishaps`.
    #[allow(missing_docs, reason = "see `Input`")]
    pub enum Heard {
        Subscribe(Ask<Subscribe>),
        Write(Ask<Write>),
        Submitted(Answer<Submit>),
        Adopt(Ask<Adopt>),
        Adopted(Answer<Adopt>),
        Activate(Ask<Activate>),
        Activated(Answer<Activate>),
        Noted(Answer<Crawl>),
    }
}

component::forward! {
    Server => ServerV2, Heard => Input { Subscribe, Write, Submitted, Adopt, Adopted, Activate, Activated, Noted }
}
