//! Operations on files that several processes share, written once for programs and actors.
//!
//! An operation is a plain function that makes its system calls through a [`Turn`]. It reads like its specification and
//! does not depend on where it runs:
//!
//! - In a program ([`Turn::through`]) each call is made at once, and the function runs to its end.
//! - In an actor ([`Turn::once`]) the function makes one disk call, which is recorded in the operation's [`Journal`],
//!   and then returns [`Stop::Over`]. In the next turn it runs again from the start. Calls that the journal holds are
//!   answered from it, so the function reaches the same point and makes its next call. A suspended operation is
//!   therefore plain data: unlike a future, it can be cloned, compared and printed.
//!
//! ```
//! # use component::shared::{Step, Turn};
//! # use contract::Open;
//! /// Takes the next number out of a file that nobody else writes.
//! fn next(turn: &mut Turn<'_>) -> Step<u8> {
//!     let last = turn.load("number", 1)?.and_then(|bytes| bytes.first().copied()).unwrap_or(0);
//!     turn.replace(".", "number", "number.new", &[last + 1])?;
//!     Ok(last + 1)
//! }
//! ```
//!
//! **The one rule**: between two calls, a function depends only on its arguments and on earlier answers. Dates, random
//! numbers and the process table are calls too. The journal checks this: if a re-run makes a different call or passes a
//! different argument, it panics, because the function is wrong.
//!
//! **The cost**: an operation of `n` calls runs `n` times in the simulator. Put work that is expensive to compute or to
//! repeat into a [part](Turn::part), which does not run again once it has an outcome, and write a loop that may run
//! long with [`Turn::repeat`]. Decision record 0003 has the numbers and the alternatives.
//!
//! [`Process`] runs operations in tests.

mod calls;
mod files;
mod process;
mod stop;
mod turn;

pub use calls::Opened;
pub use files::{Durability, Sum};
pub use process::Process;
pub use stop::{Failed, Failure, Over, Step, Stop, Tried};
pub use turn::{Journal, Pace, Turn};

#[cfg(test)]
mod tests;
