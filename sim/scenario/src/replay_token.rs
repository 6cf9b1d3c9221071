//! A replay token of any version.

use crate::token::{FILES, PREFIX, Token, WITH_FILES};
use std::fmt;

/// Identifies one run, its inputs and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReplayToken {
    /// The fields that every version has.
    pub run: Token,
    /// The digests of this machine's files that the run's executables have read.
    pub host_files: Option<String>,
}

impl ReplayToken {
    /// Parses a token; an error says what is wrong with it.
    pub fn parse(text: &str) -> Result<ReplayToken, String> {
        if let Some(rest) = text.trim().strip_prefix(WITH_FILES) {
            let (fields, digests) = rest.rsplit_once(FILES).ok_or("the token lacks `files`: was it cut?")?;
            return Ok(ReplayToken { run: Token::parse_fields(fields)?, host_files: Some(digests.to_owned()) });
        }
        let fields = text.trim().strip_prefix(PREFIX).ok_or_else(|| format!("a replay token begins with {PREFIX}"))?;
        Ok(ReplayToken { run: Token::parse_fields(fields)?, host_files: None })
    }
}

/// Writes the oldest version that holds all fields, so that older builds read as many tokens as possible.
impl fmt::Display for ReplayToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(digests) = &self.host_files else { return self.run.write_fields(PREFIX, f) };
        self.run.write_fields(WITH_FILES, f)?;
        write!(f, "{FILES}{digests}")
    }
}
