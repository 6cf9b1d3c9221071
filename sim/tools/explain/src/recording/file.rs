//! The file format of recordings: magic with version, then log records with checksums. Reading validates everything
//! that other code relies on, and rejects malformed files without panicking.
//!
//! ```text
//! STORMRC1 | record: all but the samples, and their number | record: up to 4,096 samples | record ...
//! ```

use super::sample::{DEEDS_MAX, Sample, Samples};
use super::{Recording, SAMPLES_MAX};
use contract::codec::{self, CodecError, RecordAt};

/// The first bytes of a recording. The last one is the version of the format.
pub const MAGIC: [u8; 8] = *b"STORMRC1";

/// Samples per record: few enough to stay below the codec's limit, whatever they hold.
const SAMPLES_IN_RECORD: usize = 4_096;

/// Why a file was rejected as a recording.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The magic is missing.
    #[error("it does not begin with {}", MAGIC.escape_ascii())]
    NotOne,
    /// The file has another version of the format.
    #[error(
        "its layout has version `{}`, this build reads {}: replay it with the build that wrote it",
        .0.escape_default(), char::from(MAGIC[7])
    )]
    Version(char),
    /// The file is truncated or damaged in the record that begins at this offset.
    #[error("it is cut or damaged at byte {0}: copy it again, or record the run again")]
    Damaged(usize),
    /// A record is intact, but its contents are invalid.
    #[error("{0}: record the run again")]
    Impossible(String),
}

impl Recording {
    /// Encodes the recording for a file. Fails if the scenario's text or the names are longer than the codec's limit.
    pub fn encode(&self) -> Result<Vec<u8>, CodecError> {
        let mut out = MAGIC.to_vec();
        let all = &self.samples.all;
        codec::write_record(&codec::encode(&(self, all.len() as u64))?, &mut out)?;
        let mut past = 0;
        for chunk in all.chunks(SAMPLES_IN_RECORD) {
            let chunk: Vec<Sample> = chunk.iter().map(|sample| apart(sample, &mut past)).collect();
            codec::write_record(&codec::encode(&chunk)?, &mut out)?;
        }
        Ok(out)
    }

    /// Decodes what [`Recording::encode`] wrote, and rejects everything else.
    pub fn decode(bytes: &[u8]) -> Result<Recording, Refused> {
        let (name, version) = MAGIC.split_at(MAGIC.len() - 1);
        let rest = bytes.strip_prefix(name).ok_or(Refused::NotOne)?;
        match rest.first() {
            Some(found) if *found == version[0] => {}
            Some(found) => return Err(Refused::Version(char::from(*found))),
            None => return Err(Refused::Damaged(name.len())),
        }
        let mut offset = MAGIC.len();
        let (mut recording, count): (Recording, u64) = record(bytes, &mut offset)?.ok_or(Refused::Damaged(offset))?;
        let all = &mut recording.samples.all;
        let mut past = 0_u64;
        while let Some(chunk) = record::<Vec<Sample>>(bytes, &mut offset)? {
            all.extend(chunk.into_iter().map(|sample| together(sample, &mut past)));
        }
        if (all.len() as u64) < count {
            return Err(Refused::Damaged(offset));
        }
        recording.check(count).map_err(|why| Refused::Impossible(why.to_owned()))?;
        Ok(recording)
    }

    /// Whether its contents are consistent.
    fn check(&self, count: u64) -> Result<(), &'static str> {
        let Samples { every, first, words, all } = &self.samples;
        if all.len() as u64 != count || count > SAMPLES_MAX {
            return Err("the number of its samples does not match its header");
        }
        let last = count.saturating_sub(1).checked_mul(*every).and_then(|more| more.checked_add(*first));
        let fits = last.is_some_and(|last| last <= self.events);
        if *every == 0 || !first.is_multiple_of(*every) || (*first == 0 && count > 0) || !fits {
            return Err("its samples refer to events outside the run");
        }
        let known = |place: u32| (place as usize) < words.len();
        let listed = |it: &Sample| [&it.sent, &it.disk, &it.facts].into_iter().all(|it| it.words.len() <= DEEDS_MAX);
        if !all.iter().all(listed) {
            return Err("a sample lists more than is ever recorded");
        }
        let names = |it: &Sample| [it.process, it.what, it.other, it.protocol].into_iter().all(known);
        let deeds =
            |it: &Sample| [&it.sent, &it.disk, &it.facts].into_iter().flat_map(|it| &it.words).all(|it| known(*it));
        if !all.iter().all(|it| names(it) && deeds(it)) {
            return Err("a sample has a name that is not listed");
        }
        Ok(())
    }
}

/// Stores a sample's time as the difference from the one before, which takes fewer bytes.
fn apart(sample: &Sample, past: &mut u64) -> Sample {
    let at = sample.at.wrapping_sub(*past);
    *past = sample.at;
    Sample { at, ..sample.clone() }
}

fn together(sample: Sample, past: &mut u64) -> Sample {
    *past = past.wrapping_add(sample.at);
    Sample { at: *past, ..sample }
}

/// The next record; `None` at the end.
fn record<T: serde::de::DeserializeOwned>(bytes: &[u8], offset: &mut usize) -> Result<Option<T>, Refused> {
    match codec::read_record(bytes, *offset) {
        RecordAt::Record(body, next) => {
            *offset = next;
            // The checksum rules out damage. Builds before 0.1.0 wrote other layouts under the same magic.
            let why = "another version of this program wrote it, and only that version can replay it";
            codec::decode(body).map(Some).map_err(|_| Refused::Impossible(why.to_owned()))
        }
        RecordAt::End => Ok(None),
        RecordAt::Damaged { .. } => Err(Refused::Damaged(*offset)),
    }
}
