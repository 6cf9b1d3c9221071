//! Keeps a part of a program's output within a limit, and never cuts through a secret.
//!
//! A mask finds only whole secrets. So a limit moves to the edge of one, even if that was written in several pieces.

use crate::mask::Mask;
use contract::plan::Directory;
use std::ops::Range;

/// The first bytes of a stream.
#[derive(Clone, Default)]
pub struct Head {
    bytes: Vec<u8>,
    is_full: bool,
}

/// The last bytes of a stream.
#[derive(Clone, Default)]
pub struct Tail(Vec<u8>);

impl Head {
    /// Adds bytes, and keeps about `limit` of all.
    pub fn push(&mut self, bytes: &[u8], limit: usize, mask: &Mask) {
        let most = limit + mask.longest();
        if self.is_full {
            return;
        }
        self.bytes.extend_from_slice(&bytes[..bytes.len().min(most - self.bytes.len())]);
        if self.bytes.len() == most {
            self.bytes.truncate(mask.head(&self.bytes, limit).len());
            self.is_full = true;
        }
    }

    /// What it has kept, still with its secrets.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl Tail {
    /// Adds bytes, and keeps about `limit` of all.
    pub fn push(&mut self, bytes: &[u8], limit: usize, mask: &Mask) {
        let least = limit + mask.longest();
        self.0.extend_from_slice(&bytes[bytes.len().saturating_sub(least + mask.longest())..]);
        self.0.drain(..self.0.len() - mask.tail(&self.0, least).len());
    }

    /// What it has kept, still with its secrets.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }
}

impl Mask {
    /// What stands in the place of a secret.
    pub const HIDDEN: &str = crate::mask::HIDDEN;

    /// What hides the secrets of a plan's programs.
    pub fn of_programs(directory: &Directory) -> Mask {
        let program = directory.entries().iter().find_map(|entry| directory.program(entry.role));
        Mask { forms: program.map_or_default(|program| program.secrets.clone()) }
    }

    /// The bytes of the longest secret.
    pub fn longest(&self) -> usize {
        self.forms.first().map_or(0, String::len)
    }

    /// The first `len` bytes, and the rest of a secret that begins among them.
    pub fn head<'a>(&self, bytes: &'a [u8], len: usize) -> &'a [u8] {
        &bytes[..self.secret_around(bytes, len).end.min(bytes.len())]
    }

    /// The last `len` bytes, and the rest of a secret that ends among them.
    pub fn tail<'a>(&self, bytes: &'a [u8], len: usize) -> &'a [u8] {
        &bytes[self.secret_around(bytes, bytes.len().saturating_sub(len)).start..]
    }

    /// The place of a secret that a cut at `at` would split, or else the empty range there.
    pub fn secret_around(&self, bytes: &[u8], at: usize) -> Range<usize> {
        let split = self.forms.iter().find_map(|form| {
            let mut starts = (at + 1).saturating_sub(form.len())..at.min(bytes.len());
            starts.find(|start| bytes[*start..].starts_with(form.as_bytes())).map(|start| start..start + form.len())
        });
        split.unwrap_or(at..at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_limit_and_no_split_into_writes_leaves_a_part_of_a_secret() {
        let mask = Mask { forms: vec!["XYZXYW".to_owned()] };
        let text = b"ab XYZXYW cd XYZXYWXYZXYW efghijklmnop";
        for (limit, size) in (0..text.len()).flat_map(|limit| (1..=text.len()).map(move |size| (limit, size))) {
            let (mut head, mut tail) = (Head::default(), Tail::default());
            for part in text.chunks(size) {
                head.push(part, limit, &mask);
                tail.push(part, limit, &mask);
            }
            for kept in [head.bytes(), tail.bytes()] {
                assert!(kept.len() >= limit && !mask.applied_to_bytes(kept).iter().any(u8::is_ascii_uppercase));
            }
        }
    }
}
