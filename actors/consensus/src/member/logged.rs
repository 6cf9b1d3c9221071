//! The content of a log entry: a command, and sometimes new limits for the store.
//!
//! Limits decide which commands are refused and what is forgotten, so every replica must apply an entry under the same
//! ones, whatever its own settings are by then. The leader therefore attaches its limits to the first command of a log,
//! and to further commands while the store's limits differ from its settings.
//!
//! All other entries are plain commands, as in 0.1.0, so a cluster can be upgraded one member at a time.

use crate::rcs::{Command, Limits};
use contract::Blob;
use contract::codec::{self, CodecError};

/// The first byte of an entry with limits. A plain command starts with the number of its variant.
const WITH_LIMITS: u8 = 128;

/// A decoded entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Logged {
    /// The limits from this command on; `None` if they stay the same.
    pub(super) limits: Option<Limits>,
    pub(super) command: Command,
}

pub(super) fn encode(limits: Option<Limits>, command: &Command) -> Result<Blob, CodecError> {
    match limits {
        Some(limits) => Ok(codec::encode(&(WITH_LIMITS, limits, command))?.into()),
        None => command.encode(),
    }
}

pub(super) fn decode(bytes: &[u8]) -> Result<Logged, String> {
    let [WITH_LIMITS, rest @ ..] = bytes else {
        return Ok(Logged { limits: None, command: Command::decode(bytes).map_err(|error| error.to_string())? });
    };
    let (limits, command): (Limits, Command) = codec::decode(rest).map_err(|error| error.to_string())?;
    if !limits.are_sound() {
        return Err(format!("its limits are inconsistent: {limits:?}"));
    }
    Ok(Logged { limits: Some(limits), command })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::test_runner::{Config, RngSeed};

    const COMMAND: Command = Command::Expire { lease: 7, renewals: 1 };

    #[test]
    fn older_members_read_plain_entries_and_reject_those_with_limits() {
        for limits in [None, Some(Limits::default())] {
            let bytes = encode(limits, &COMMAND).unwrap();
            assert_eq!(decode(&bytes), Ok(Logged { limits, command: COMMAND }));
            assert_eq!(Command::decode(&bytes).is_ok(), limits.is_none());
            assert!((0..bytes.len()).all(|end| decode(&bytes[..end]).is_err()));
        }
    }

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

        #[test]
        fn a_damaged_entry_is_rejected_or_usable(at: proptest::sample::Index, byte: u8) {
            let mut bytes = encode(Some(Limits::default()), &COMMAND).unwrap().to_vec();
            *at.get_mut(&mut bytes) = byte;
            if let Ok(logged) = decode(&bytes) {
                assert!(logged.limits.is_none_or(|limits| limits.are_sound()));
                assert_eq!(decode(&encode(logged.limits, &logged.command).unwrap()), Ok(logged));
            }
        }
    }

    #[test]
    fn inconsistent_limits_are_rejected() {
        let limits = Limits { value_bytes: usize::MAX, ..Limits::default() };
        assert!(decode(&encode(Some(limits), &COMMAND).unwrap()).is_err());
    }
}
