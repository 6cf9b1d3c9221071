//! Tokens: identify the owner of a lock, a guard or a temporary file, and can be part of a file name.
//!
//! A token is the identity of a process incarnation and a random number.

use crate::Turn;
use crate::planted::Defect;
use component::shared::Over;
use contract::Pid;
use contract::host::{Identity, Liveness};
use std::fmt;

/// Identifies one locker; 64 random bits make it unique.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Token {
    /// The process incarnation that it belongs to.
    pub owner: Identity,
    /// Distinguishes the lockers of one incarnation.
    pub random: u64,
}

impl Token {
    /// The part that appears in the names of guards: short, because guards nest.
    pub fn short(&self) -> String {
        format!("{:016x}", self.random)
    }

    /// The token at the start of a temporary file's name, before the first dot.
    pub fn of_file(name: &str) -> Option<Token> {
        Token::read(name.split('.').next()?)
    }

    /// Parses a token; accepts only the form in which tokens are written.
    pub fn read(text: &str) -> Option<Token> {
        let mut parts = text.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut next = || parts.next()?;
        let host = next()?;
        let boot = next()?;
        let pid = next()?;
        let started = next()?;
        let random = next()?;
        let token = Token { owner: Identity { pid: Pid(u32::try_from(pid).ok()?), started, boot, host }, random };
        // Each owner has only one spelling: a name that parses but is written differently is not ours.
        (token.to_string() == text).then_some(token)
    }

    /// Whether the process table shows that the owner is dead. It counts as alive with another machine id, or without
    /// permission to ask. The reply is wrong for an owner in another PID namespace; see [`Holder`](super::Holder).
    pub fn is_dead(&self, turn: &mut Turn<'_>) -> Result<bool, Over> {
        let me = turn.identity()?;
        // A workspace is local, and all containers of a machine share its boot id.
        if self.owner.boot != me.boot {
            return Ok(true);
        }
        if self.owner.host != me.host {
            return Ok(false);
        }
        Ok(match turn.liveness(self.owner.pid)? {
            // The pid may have been reused by another process since.
            Liveness::Alive { started } => started != self.owner.started,
            Liveness::NotPermitted if turn.planted.has(Defect::UnknownHolderIsDead) => true,
            Liveness::NotPermitted => false,
            Liveness::Dead => true,
        })
    }
}

/// `host-boot-pid-started-random`, each in hexadecimal.
impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Identity { pid, started, boot, host } = self.owner;
        write!(f, "{host:x}-{boot:x}-{:x}-{started:x}-{:016x}", pid.0, self.random)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: Token =
        Token { owner: Identity { pid: Pid(0x2a), started: 7, boot: 0xb, host: u64::MAX }, random: 0x1f };

    #[test]
    fn a_token_is_written_and_read_back() {
        let text = TOKEN.to_string();
        assert_eq!(text, "ffffffffffffffff-b-2a-7-000000000000001f");
        assert_eq!(Token::read(&text), Some(TOKEN));
        assert_eq!(Token::of_file(&format!("{text}.ticket")), Some(TOKEN));
    }

    #[test]
    fn what_is_no_token_is_refused() {
        for text in ["", "a", "1-2-3-4", "1-2-3-4-5", "1-2-3-4-5-6", "0-0-fffffffff-0-0000000000000000", "g-0-0-0-0"] {
            assert_eq!(Token::read(text), None, "{text:?}");
        }
        assert_eq!(Token::of_file(""), None);
    }
}
