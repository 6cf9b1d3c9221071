//! Tickets: the files that lockers link to lock names, so that a lock appears together with its content.

use super::token::Token;
use serde::{Deserialize, Serialize};

/// The content of a ticket, and so of each lock taken with it: one line of JSON. Programs read only the token and
/// `flock`; the other fields are for people.
#[derive(Serialize, Deserialize)]
struct Note {
    pid: u32,
    /// When the holder started, in nanoseconds of its boot clock.
    started: u64,
    boot: u64,
    host: u64,
    token: String,
    /// When the ticket was created, in milliseconds since 1970.
    since: i64,
    /// Whether its owner holds a kernel lock on it for as long as it runs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    flock: bool,
}

/// A ticket on the disk. It is durable before any lock is taken with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// The token of its owner.
    pub token: Token,
    /// The token as text.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Its inode, which all locks taken with it share.
    pub inode: u64,
}

/// The content of a lock file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// Nothing.
    Gone,
    /// The caller's own ticket: an earlier attempt or release did not finish.
    Mine,
    /// The ticket of the holder with this token.
    Taken(Token),
    /// An empty file with this inode: an older version died between creating and writing it, or is about to write it.
    Empty(u64),
    /// Something else, which is never replaced.
    Unreadable,
}

/// The content of a ticket that was made on a full disk: a hole. Its owner holds a kernel lock on it, and only its name
/// in `tmp` has the token. It is not empty, because older programs break an empty lock.
pub(super) const BLANK: &[u8] = &[0];

/// Whether the owner of a ticket with this content holds a kernel lock on it.
pub(super) fn has_kernel_lock(bytes: &[u8]) -> bool {
    bytes == BLANK || serde_json::from_slice(bytes).is_ok_and(|note: Note| note.flock)
}

/// Encodes a ticket without a kernel lock, with its newline.
pub fn line(token: Token, since: i64) -> Vec<u8> {
    encode(token, since, false)
}

pub(super) fn encode(token: Token, since: i64, flock: bool) -> Vec<u8> {
    let contract::host::Identity { pid, started, boot, host } = token.owner;
    let note = Note { pid: pid.0, started, boot, host, token: token.to_string(), since, flock };
    let mut line = serde_json::to_vec(&note).expect("numbers and a text always have a JSON form");
    line.push(b'\n');
    line
}

/// Parses the content of a lock file with that inode. Never fails: unknown content is [`Found::Unreadable`].
pub fn read(bytes: &[u8], inode: u64) -> Found {
    if bytes.is_empty() {
        return Found::Empty(inode);
    }
    let note: Option<Note> = bytes.strip_suffix(b"\n").and_then(|line| serde_json::from_slice(line).ok());
    note.and_then(|note| Token::read(&note.token)).map_or(Found::Unreadable, Found::Taken)
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::Pid;
    use contract::host::Identity;

    #[test]
    fn a_ticket_reads_back_and_other_bytes_never_panic() {
        let token = Token { owner: Identity { pid: Pid(7), started: 9, boot: 3, host: 4 }, random: 5 };
        let bytes = line(token, 1_700_000_000_000);
        let text = "{\"pid\":7,\"started\":9,\"boot\":3,\"host\":4,\"token\":\"4-3-7-9-0000000000000005\",\"since\":1700000000000}\n";
        assert_eq!(String::from_utf8(bytes.clone()).unwrap(), text);
        assert_eq!(read(&bytes, 1), Found::Taken(token));
        assert_eq!(read(b"", 8), Found::Empty(8));
        for cut in 1..bytes.len() {
            assert_eq!(read(&bytes[..cut], 1), Found::Unreadable, "the first {cut} bytes");
        }
        assert_eq!(read(&[0; 64], 1), Found::Unreadable);
    }
}
