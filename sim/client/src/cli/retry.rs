//! The token with which a failed command can be repeated safely.

use super::{Failure, USAGE};
use std::fmt;
use std::str::FromStr;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The value of `--retry`, by which a service recognises a repeated request.
///
/// It includes a hash of the request, because a different request under the same id would be dropped as a duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryToken {
    id: u64,
    position: u64,
    /// The hash of the request, which is odd; 0 if any request matches.
    check: u32,
}

impl RetryToken {
    /// The token of `request`, which was sent under `id` when the service was at `position`.
    pub fn new(id: u64, position: u64, request: &[u8]) -> RetryToken {
        RetryToken { id, position, check: xxh3_64_with_seed(request, id ^ position) as u32 | 1 }
    }

    /// The token of a record that was not read yet, or has to be corrected.
    pub fn unchecked(id: u64, position: u64) -> RetryToken {
        RetryToken { id, position, check: 0 }
    }

    /// The id and the position.
    ///
    /// # Errors
    /// If the token belongs to another request.
    pub fn open(self, request: &[u8]) -> Result<(u64, u64), Failure> {
        if self.check == 0 || self == RetryToken::new(self.id, self.position, request) {
            return Ok((self.id, self.position));
        }
        let remedy = "repeat the failed command; its records must begin with the one that it named".to_owned();
        Err(Failure { code: USAGE, error: format!("--retry {self} belongs to another request"), remedy })
    }
}

impl fmt::Display for RetryToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}-{:x}", self.id, self.position, self.check)
    }
}

impl FromStr for RetryToken {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<RetryToken, Self::Err> {
        let mut parts = text.splitn(3, '-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut read = || {
            Some(RetryToken { id: parts.next()??, position: parts.next()??, check: parts.next()??.try_into().ok()? })
        };
        read().ok_or("pass the token that the failed command printed")
    }
}
