//! A replay token of any version.

use crate::token::{BEHAVIOUR, FILES, INPUTS, PREFIX, Token, WITH_BEHAVIOUR, WITH_FILES};
use kernel::internal::Behaviour;
use std::fmt;

/// The digests of eight files still fit on a line.
const DIGESTS_MAX: usize = 8 * crate::host_files::WIDTH;

/// Identifies one run, its inputs and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReplayToken {
    /// The fields that every version has.
    pub run: Token,
    /// The behaviour of the run. Tokens state it from version 4 on.
    pub behaviour: Option<Behaviour>,
    /// The digests of this machine's files that the run's executables have read.
    pub host_files: Option<String>,
    /// One digest of all those digests, which replaces them if they are many.
    pub inputs: Option<u32>,
}

impl ReplayToken {
    /// The token of a run that has read no file of this machine.
    pub fn new(run: Token, behaviour: Behaviour) -> ReplayToken {
        let behaviour = Some(behaviour).filter(|it| *it >= Behaviour::FAITHFUL_RUNS);
        ReplayToken { run, behaviour, host_files: None, inputs: None }
    }

    /// Adds the digests of the files that the run has read.
    pub(crate) fn with_files(self, digests: Option<&str>) -> ReplayToken {
        match digests.filter(|digests| digests.len() > DIGESTS_MAX && self.behaviour.is_some()) {
            Some(many) => ReplayToken { inputs: Some(Token::digest(many)), ..self },
            None => ReplayToken { host_files: digests.map(str::to_owned), ..self },
        }
    }

    /// Parses a token; an error says what is wrong with it.
    pub fn parse(text: &str) -> Result<ReplayToken, String> {
        let (text, digests) = split_files(text);
        let mut inputs = None;
        let (fields, behaviour) = if let Some(rest) = text.strip_prefix(WITH_BEHAVIOUR) {
            let (fields, number) = rest.rsplit_once(BEHAVIOUR).ok_or("the token lacks `behaviour`: was it cut?")?;
            let (number, digest) =
                number.split_once(INPUTS).map_or((number, None), |(number, digest)| (number, Some(digest)));
            let parse = |digest| {
                u32::from_str_radix(digest, 16).map_err(|_| format!("the token's inputs `{digest}` are not a number"))
            };
            inputs = digest.map(parse).transpose()?;
            (fields, Some(parse_behaviour(number)?))
        } else if let Some(fields) = text.strip_prefix(WITH_FILES) {
            digests.ok_or("the token lacks `files`: was it cut?")?;
            (fields, None)
        } else {
            let unknown = || format!("a replay token begins with {PREFIX}, {WITH_FILES} or {WITH_BEHAVIOUR}");
            (text.strip_prefix(PREFIX).ok_or_else(unknown)?, None)
        };
        Ok(ReplayToken { run: Token::parse_fields(fields)?, behaviour, host_files: digests.map(str::to_owned), inputs })
    }
}

/// Separates the digests of host files from the rest of a token.
pub(crate) fn split_files(text: &str) -> (&str, Option<&str>) {
    let text = text.trim();
    match text.rsplit_once(FILES) {
        Some((rest, digests)) if !text.starts_with(PREFIX) && !digests.contains(':') => (rest, Some(digests)),
        _ => (text, None),
    }
}

fn parse_behaviour(text: &str) -> Result<Behaviour, String> {
    let number = text.parse().map_err(|_| format!("the token's behaviour `{text}` is not a number"))?;
    Behaviour::numbered(number)
        .ok_or_else(|| format!("this build lacks the token's behaviour {number}: upgrade Stormproof"))
}

/// Writes the oldest version that holds all fields, so that older builds read as many tokens as possible.
impl fmt::Display for ReplayToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.behaviour {
            Some(behaviour) => {
                self.run.write_fields(WITH_BEHAVIOUR, f)?;
                write!(f, "{BEHAVIOUR}{}", behaviour.number())?;
                self.inputs.map_or(Ok(()), |digest| write!(f, "{INPUTS}{digest:08x}"))?;
            }
            None if self.host_files.is_some() => self.run.write_fields(WITH_FILES, f)?,
            None => self.run.write_fields(PREFIX, f)?,
        }
        self.host_files.as_ref().map_or(Ok(()), |digests| write!(f, "{FILES}{digests}"))
    }
}
