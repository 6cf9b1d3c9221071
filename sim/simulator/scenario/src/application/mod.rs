//! The simulator's half of the layer for applications. The half that runs on each node is `hosted`'s `application`.

pub(crate) mod handovers;
pub mod shell;
pub mod traceback;
pub mod wire;
