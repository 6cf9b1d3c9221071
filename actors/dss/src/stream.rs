//! Reads a snapshot back from the object store, range by range, and checks its size and checksum.

use crate::objects::{Answer, Ask, part};
use consensus::rcs::schema::snapshot::Object;

/// Why a snapshot cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A part does not exist.
    Absent,
    /// The store cannot read a part.
    Damaged,
    /// The contents are not what was uploaded.
    Altered,
}

impl Fault {
    /// The word for it in facts.
    pub fn word(self) -> &'static str {
        match self {
            Fault::Absent => "absent",
            Fault::Damaged => "damaged",
            Fault::Altered => "altered",
        }
    }
}

/// A snapshot that is being read.
#[derive(Clone, Debug)]
pub struct Stream {
    object: Object,
    /// The number of the current part.
    part: u32,
    /// The bytes of that part that have been read.
    buffer: Vec<u8>,
    /// The bytes of all parts before it.
    bytes: u64,
    /// Two kilobytes.
    hasher: Box<blake3::Hasher>,
}

impl Stream {
    /// Nothing has been read yet.
    pub fn new(object: Object) -> Self {
        Stream { object, part: 0, buffer: Vec::new(), bytes: 0, hasher: Box::default() }
    }

    /// The next request, for up to `len` bytes; `None` once everything has been read and is correct.
    pub fn next(&self, len: u64) -> Option<Ask> {
        let key = part(&self.object.location, self.part);
        (self.bytes < self.object.bytes).then_some(Ask::Get { key, from: self.buffer.len() as u64, len })
    }

    /// Takes the reply to the last request. Returns the current part with its number once it is complete.
    ///
    /// # Errors
    /// When the snapshot cannot be used. The checksum covers all parts, so it is only checked with the last one.
    pub fn take(&mut self, answer: Answer) -> Result<Option<(u32, Vec<u8>)>, Fault> {
        assert!(self.bytes < self.object.bytes, "nothing is asked after the end");
        let (bytes, of) = match answer {
            Answer::Bytes { bytes, of } => (bytes, of),
            Answer::Damaged => return Err(Fault::Damaged),
            _ => return Err(Fault::Absent),
        };
        self.buffer.extend_from_slice(&bytes);
        // A range without bytes would be asked for again and again.
        if bytes.is_empty() || self.bytes + self.buffer.len() as u64 > self.object.bytes {
            return Err(Fault::Altered);
        }
        if (self.buffer.len() as u64) < of {
            return Ok(None);
        }
        let number = self.part;
        let content = std::mem::take(&mut self.buffer);
        self.hasher.update(&content);
        self.bytes += content.len() as u64;
        self.part += 1;
        assert!(self.buffer.is_empty() && self.bytes <= self.object.bytes, "a part ends where the next one begins");
        if self.bytes == self.object.bytes && *self.hasher.finalize().to_hex() != *self.object.checksum {
            return Err(Fault::Altered);
        }
        Ok(Some((number, content)))
    }
}

#[cfg(test)]
mod tests {
    use super::{Fault, Stream};
    use crate::objects::{Answer, Ask};
    use consensus::rcs::schema::snapshot::Object;

    /// Reads `parts` as the snapshot `announced`, two bytes at a time.
    fn read(announced: &[u8], parts: &[&[u8]]) -> Result<Vec<(u32, Vec<u8>)>, Fault> {
        let (checksum, bytes) = (blake3::hash(announced).to_hex().to_string(), announced.len() as u64);
        let mut stream = Stream::new(Object { location: "t/s.1".to_owned(), checksum, bytes });
        let mut read = Vec::new();
        while let Some(Ask::Get { key, from, len }) = stream.next(2) {
            let number: usize = key.strip_prefix("t/s.1/").unwrap().parse().unwrap();
            let answer = parts.get(number).map_or(Answer::Absent, |part| {
                let range = from as usize..part.len().min((from + len) as usize);
                Answer::Bytes { bytes: part[range].into(), of: part.len() as u64 }
            });
            read.extend(stream.take(answer)?);
        }
        Ok(read)
    }

    #[test]
    fn parts_arrive_whole_and_in_order() {
        assert_eq!(read(b"abcde", &[b"abc", b"de"]), Ok(vec![(0, b"abc".to_vec()), (1, b"de".to_vec())]));
    }

    #[test]
    fn whatever_differs_from_the_upload_is_found() {
        for (parts, fault) in [
            (&[&b"abc"[..], b"dx"][..], Fault::Altered),
            (&[b"abc", b"d"], Fault::Absent),
            (&[b"abc"], Fault::Absent),
            (&[b"abc", b""], Fault::Altered),
            (&[b"abc", b"def"], Fault::Altered),
        ] {
            assert_eq!(read(b"abcde", parts), Err(fault), "{parts:?}");
        }
    }
}
