//! Tells whether a server has confirmed a request, from the bytes that it has sent since. A request inside a
//! transaction is confirmed only by the commit.

use super::{Meaning, Protocol, http, postgres, resp};

/// The flag `SERVER_STATUS_IN_TRANS` of MySQL.
const IN_TRANSACTION: u8 = 1;

/// What a client speaks on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// A protocol that stories decode too.
    Decoded(Protocol),
    /// That of MySQL and MariaDB.
    MySql,
    /// Any other.
    Unknown,
}

/// How a server has answered a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// It has done what was asked.
    Confirmed,
    /// It has answered a query, which promises nothing.
    Read,
    /// It has sent an error, or has rolled the request back.
    Refused,
    /// It has sent something that cannot be read.
    Unread,
}

impl Language {
    /// Recognises it by the first bytes that a client sends.
    pub fn of(request: &[u8]) -> Language {
        match (Protocol::of(request), request) {
            (Some(protocol), _) => Language::Decoded(protocol),
            // The second packet of a login, after the server's greeting.
            (None, [low, high, 0, 1, rest @ ..]) if usize::from(u16::from_le_bytes([*low, *high])) == rest.len() => {
                Language::MySql
            }
            _ => Language::Unknown,
        }
    }

    /// Whether the request itself shows that it stores nothing.
    pub fn only_reads(self, request: &[u8]) -> bool {
        self == Language::Decoded(Protocol::Resp) && resp::only_reads(request)
    }

    /// `None` if more must follow.
    pub fn answer(self, replies: &[u8]) -> Option<Answer> {
        match self {
            Language::Decoded(Protocol::Http) => {
                Some(if http::final_meaning(replies)? == Meaning::Done { Answer::Confirmed } else { Answer::Refused })
            }
            Language::Decoded(Protocol::Resp) => resp::answer(replies),
            Language::Decoded(Protocol::Postgres) => postgres::answer(replies),
            Language::MySql => mysql_answer(replies),
            Language::Unknown => Some(Answer::Unread),
        }
    }

    /// The settings with which such a database confirms only what is on its disk; `None` if it is no database.
    pub fn durable_settings(self) -> Option<&'static str> {
        match self {
            Language::Decoded(Protocol::Resp) => Some("`appendonly yes` and `appendfsync always`"),
            Language::Decoded(Protocol::Postgres) => Some("`synchronous_commit = on` and `fsync = on`"),
            Language::MySql => Some("InnoDB and `innodb_flush_log_at_trx_commit = 1`"),
            Language::Decoded(Protocol::Http) | Language::Unknown => None,
        }
    }
}

/// The first packet of each reply has the number 1, and tells its kind. A commit and a rollback look alike.
fn mysql_answer(mut replies: &[u8]) -> Option<Answer> {
    let mut has_written = false;
    loop {
        let &[low, middle, high, number] = replies.split_off(..4)? else { return None };
        let mut body = replies.split_off(..u32::from_le_bytes([low, middle, high, 0]) as usize)?;
        match body.split_off_first().filter(|_| number == 1) {
            Some(0xff) => return Some(Answer::Refused),
            Some(0) => {
                // The rows that it has changed, and the id of the last one.
                for _ in 0..2 {
                    let length = [2, 3, 8].get(usize::from(body.split_off_first()?.wrapping_sub(0xfc)));
                    body.split_off(..*length.unwrap_or(&0))?;
                }
                if body.first()? & IN_TRANSACTION == 0 {
                    return Some(Answer::Confirmed);
                }
                has_written = true;
            }
            Some(_) if !has_written => return Some(Answer::Read),
            _ => {}
        }
    }
}

/// No bytes make a decoder panic.
pub(super) fn fuzz(bytes: &[u8]) {
    for language in [Protocol::Http, Protocol::Resp, Protocol::Postgres].map(Language::Decoded) {
        _ = (language.only_reads(bytes), language.answer(bytes));
    }
    _ = (Language::of(bytes), Language::MySql.answer(bytes));
}

#[cfg(test)]
mod tests {
    use super::Answer::{Confirmed, Read, Refused};
    use super::*;

    #[test]
    fn a_request_is_confirmed_only_by_a_success_that_ends_its_transaction() {
        let [http, redis, postgres] = [Protocol::Http, Protocol::Resp, Protocol::Postgres].map(Language::Decoded);
        let cases: [(Language, &[u8], _); 16] = [
            (http, b"HTTP/1.1 100 Continue\r\n\r\n", None),
            (http, b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\n", Some(Confirmed)),
            (http, b"HTTP/1.1 503 No\r\n", Some(Refused)),
            (redis, b":1\r\n", Some(Confirmed)),
            (redis, b"+OK\r\n+QUEUED\r\n", None),
            (redis, b"+QUEUED\r\n*1\r\n:1\r\n", Some(Confirmed)),
            (redis, b"+QUEUED\r\n*2\r\n:1\r\n-WRONGTYPE no\r\n", Some(Refused)),
            (redis, b"+QUEUED\r\n*-1\r\n", Some(Refused)),
            (postgres, b"C\0\0\0\x0bINSERT\0Z\0\0\0\x05T", None),
            (postgres, b"C\0\0\0\x0bINSERT\0Z\0\0\0\x05TC\0\0\0\x0bCOMMIT\0Z\0\0\0\x05I", Some(Confirmed)),
            (postgres, b"C\0\0\0\x0bINSERT\0Z\0\0\0\x05TC\0\0\0\x0dROLLBACK\0Z\0\0\0\x05I", Some(Refused)),
            (postgres, b"1\0\0\0\x04Z\0\0\0\x05IC\0\0\0\x0bSELECT\0Z\0\0\0\x05I", Some(Read)),
            (Language::MySql, b"\x07\0\0\x01\0\x01\0\x03\0\0\0", None),
            (Language::MySql, b"\x07\0\0\x01\0\x01\0\x03\0\0\0\x07\0\0\x01\0\0\0\x02\0\0\0", Some(Confirmed)),
            (Language::MySql, b"\x03\0\0\x01\xff\x26\x04", Some(Refused)),
            (Language::MySql, b"\x01\0\0\x01\x01", Some(Read)),
        ];
        for (language, replies, expected) in cases {
            assert_eq!(language.answer(replies), expected, "{}", replies.escape_ascii());
            for (at, byte) in (0..replies.len()).flat_map(|at| [0, 1, 0xfc, 0xff].map(|byte| (at, byte))) {
                fuzz(&[&replies[..at], &[byte], &replies[at + 1..]].concat());
            }
        }
    }
}
