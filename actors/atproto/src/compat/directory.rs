//! The released paths and inbox of the simulated directory.

use crate::message::{Export, Operations, Resolve, Submit};
use component::Request;

pub use crate::testing::directory::{Config, DirectoryV2, Input};

component::hears! {
    /// [`Input`] without the requests of the workload `mishaps`.
    #[allow(missing_docs, reason = "see `Input`")]
    pub enum Heard {
        Submit(Request<Submit>),
        Resolve(Request<Resolve>),
        Operations(Request<Operations>),
        Export(Request<Export>),
    }
}

component::forward! {
    Directory => DirectoryV2, Heard => Input { Submit, Resolve, Operations, Export }
}
