//! Reads a range in batches that fit the size of its values. etcd limits a read by rows only, so a thousand rows could be
//! a gigabyte, which never arrives in time.

use super::space::{ANSWER_BYTES, ITEM_BYTES, ROWS_MAX};
use consensus::rcs::message as rcs;
use host::gateway::etcd::{Etcd, EtcdError, Range, Read, Row};

/// The rows of the first batch, whose sizes are unknown.
const FIRST_ROWS: u64 = 32;
/// How many times more rows a batch may have than all before it, in case their values were smaller.
const GROWTH: u64 = 8;

/// Like [`Etcd::range`], but stops early once the rows fill a reply. The limit must not be 0.
pub fn page(etcd: &Etcd, wanted: &Read) -> Result<Range, EtcdError> {
    let mut read = Read { limit: wanted.limit.min(FIRST_ROWS), ..wanted.clone() };
    let mut page = etcd.range(&read)?;
    if read.revision == 0 {
        read.revision = page.revision;
    }
    while let Some(last) = page.rows.last().filter(|_| page.more) {
        let (count, bytes) = (page.rows.len() as u64, page.rows.iter().map(size).sum::<u64>());
        let Some(room) = (ANSWER_BYTES as u64).checked_sub(bytes).filter(|_| count < wanted.limit) else { break };
        read.keys.first = behind(last);
        read.limit = (room * count / bytes + 1).min(count * GROWTH).min(wanted.limit - count);
        let batch = match etcd.range(&read) {
            // The caller asked for the newest revision, so neither error is a reply. The rows so far are one.
            Err(EtcdError::Compacted(_) | EtcdError::Future) if wanted.revision == 0 => break,
            batch => batch?,
        };
        page.rows.extend(batch.rows);
        page.more = batch.more;
    }
    Ok(page)
}

/// Shows `visit` the rows of a range at a past revision, until it returns false.
pub fn scan(etcd: &Etcd, mut read: Read, mut visit: impl FnMut(Row) -> bool) -> Result<(), EtcdError> {
    read.limit = ROWS_MAX;
    loop {
        let page = page(etcd, &read)?;
        let next = page.rows.last().filter(|_| page.more).map(behind);
        let wants_more = page.rows.into_iter().all(&mut visit);
        match next {
            Some(next) if wants_more => read.keys.first = next,
            _ => return Ok(()),
        }
    }
}

/// Refuses a page whose first row did not fit, because a client would take it for the end of the range.
pub fn check_progress(page: &rcs::Range) -> Result<(), EtcdError> {
    if page.more && page.rows.is_empty() {
        return Err(EtcdError::Invalid(format!(
            "a row of more than {ANSWER_BYTES} bytes was written directly to etcd"
        )));
    }
    Ok(())
}

/// The next key in byte order.
fn behind(row: &Row) -> Vec<u8> {
    [&*row.key, &[0]].concat()
}

fn size(row: &Row) -> u64 {
    (ITEM_BYTES + row.key.len() + row.value.len()) as u64
}
