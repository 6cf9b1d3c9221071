//! The content of a log entry: a command, and sometimes new limits for the store.
//!
//! Limits decide which commands are refused and what is forgotten, so every replica must apply an entry under the same
//! ones, whatever its own settings are by then. The leader therefore attaches its limits to the first command of a log,
//! and to further commands while the store's limits differ from its settings.
//!
//! A wide transaction takes one or more consecutive entries, and is applied with the last. If a new leader replaces that,
//! the first ones have no effect.
//!
//! All other entries are plain commands. Logs that 0.1.0 wrote have only those.

use crate::raft::Payload;
use crate::rcs::bulk::Part;
use crate::rcs::{Command, Limits};
use contract::Blob;
use contract::codec::{self, CodecError};
use std::fmt;

/// The first byte of an entry with limits. A plain command starts with the number of its variant.
const WITH_LIMITS: u8 = 128;
/// The first byte of an entry with a part of a wide transaction.
const WIDE: u8 = 129;

/// A decoded entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Logged {
    /// The limits from this command on; `None` if they stay the same.
    pub(super) limits: Option<Limits>,
    pub(super) command: Command,
    /// Whether [`Limits::wide`] apply to it.
    pub(super) is_wide: bool,
}

/// Why an entry cannot be decoded.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum BadEntry {
    Codec(CodecError),
    StrayPart,
    Limits(Limits),
}

impl fmt::Display for BadEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BadEntry::Codec(error) => error.fmt(f),
            BadEntry::StrayPart => f.write_str("it is a part of a transaction, and does not follow the previous one"),
            BadEntry::Limits(limits) => write!(f, "its limits are inconsistent: {limits:?}"),
        }
    }
}

/// Decodes the committed entries, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    /// The parts so far of a wide transaction.
    parts: Vec<u8>,
}

impl Reader {
    /// The command that ends with this entry, if one does.
    pub(super) fn read(&mut self, payload: &Payload) -> Result<Option<Logged>, BadEntry> {
        let mut parts = std::mem::take(&mut self.parts);
        let Payload::Command(bytes) = payload else { return Ok(None) };
        let [WIDE, rest @ ..] = &**bytes else { return decode(bytes).map(Some) };
        let part: Part = codec::decode(rest).map_err(BadEntry::Codec)?;
        if !part.add_to(&mut parts) {
            return Err(BadEntry::StrayPart);
        }
        if !part.is_last() {
            self.parts = parts;
            return Ok(None);
        }
        let (limits, command) = codec::decode_large(&parts).map_err(BadEntry::Codec)?;
        Logged { limits, command, is_wide: true }.checked().map(Some)
    }

    pub(super) fn is_within_command(&self) -> bool {
        !self.parts.is_empty()
    }
}

impl Logged {
    fn checked(self) -> Result<Logged, BadEntry> {
        match self.limits {
            Some(limits) if !limits.are_sound() => Err(BadEntry::Limits(limits)),
            _ => Ok(self),
        }
    }
}

/// The entries of a wide transaction, each with at most `part_bytes` of it.
pub(super) fn encode_wide(
    limits: Option<Limits>,
    command: &Command,
    part_bytes: usize,
) -> Result<Vec<Blob>, CodecError> {
    let whole = codec::encode_large(&(limits, command))?;
    let parts = (0..whole.len()).step_by(part_bytes).map(|offset| Part::of(&whole, offset, part_bytes));
    parts.map(|part| Ok(codec::encode(&(WIDE, part))?.into())).collect()
}

pub(super) fn encode(limits: Option<Limits>, command: &Command) -> Result<Blob, CodecError> {
    match limits {
        Some(limits) => Ok(codec::encode(&(WITH_LIMITS, limits, command))?.into()),
        None => command.encode(),
    }
}

fn decode(bytes: &[u8]) -> Result<Logged, BadEntry> {
    let decoded = match bytes {
        [WITH_LIMITS, rest @ ..] => codec::decode(rest).map(|(limits, command)| (Some(limits), command)),
        _ => Command::decode(bytes).map(|command| (None, command)),
    };
    let (limits, command) = decoded.map_err(BadEntry::Codec)?;
    Logged { limits, command, is_wide: false }.checked()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::test_runner::{Config, RngSeed};

    const COMMAND: Command = Command::Expire { lease: 7, renewals: 1 };

    #[test]
    fn only_an_entry_without_limits_is_a_plain_command() {
        for limits in [None, Some(Limits::default())] {
            let bytes = encode(limits, &COMMAND).unwrap();
            assert_eq!(decode(&bytes), Ok(Logged { limits, command: COMMAND, is_wide: false }));
            assert_eq!(Command::decode(&bytes).is_ok(), limits.is_none());
            assert!((0..bytes.len()).all(|end| decode(&bytes[..end]).is_err()));
        }
    }

    fn wide() -> Vec<Payload> {
        encode_wide(None, &COMMAND, 3).unwrap().into_iter().map(Payload::Command).collect()
    }

    #[test]
    fn a_wide_command_counts_with_its_last_part_unless_a_new_leader_came_between() {
        let (mut reader, [first, last]) = (Reader::default(), <[Payload; 2]>::try_from(wide()).unwrap());
        for cut in [&first, &Payload::Noop, &first] {
            assert_eq!((reader.read(cut), reader.is_within_command()), (Ok(None), *cut == first));
        }
        assert_eq!(reader.read(&last), Ok(Some(Logged { limits: None, command: COMMAND, is_wide: true })));
        assert!(!reader.is_within_command() && reader.read(&last).is_err());
        assert!(encode_wide(None, &COMMAND, 3).unwrap().iter().all(|entry| Command::decode(entry).is_err()));
    }

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

        #[test]
        fn a_damaged_part_is_rejected_or_usable(at: proptest::sample::Index, byte: u8) {
            let mut bytes = encode_wide(Some(Limits::default()), &COMMAND, 99).unwrap()[0].to_vec();
            *at.get_mut(&mut bytes) = byte;
            if let Ok(Some(logged)) = Reader::default().read(&Payload::Command(bytes.into())) {
                assert!(logged.limits.is_none_or(|limits| limits.are_sound()));
            }
        }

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
