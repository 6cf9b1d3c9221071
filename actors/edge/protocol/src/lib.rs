//! The messages and planted defects that edge custody shares with the outbound gateway. Programs use them
//! through the crate `edge`.

pub mod cursor;
pub mod message;
pub mod planted;
