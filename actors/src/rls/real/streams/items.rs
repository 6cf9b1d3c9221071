//! Reads and writes the items of a stream.

use super::Failure;
use super::format::{Content, Item};
use contract::codec;
use s2_sdk::S2Stream;
use s2_sdk::error::{AppendError, ReadError};
use s2_sdk::types::{
    AppendInput, AppendRecord, AppendRecordBatch, ReadFrom, ReadInput, ReadLimits, ReadStart, ReadStop,
};

/// The items that are written or read at a time.
pub(super) const PAGE_ITEMS: usize = 500;
/// The size of their payloads, in bytes.
pub(super) const PAGE_BYTES: usize = 256 << 10;

/// Consecutive items of a stream; at least one.
pub(super) struct Page {
    /// The sequence number of the first.
    pub(super) place: u64,
    pub(super) items: Vec<Item>,
}

impl Page {
    /// The LSN of the first record from here on.
    pub(super) fn lsn(&self) -> u64 {
        let Item { epoch, content, .. } = &self.items[0];
        (self.place + 1 + u64::from(matches!(content, Content::Opened { .. }))).saturating_sub(*epoch)
    }
}

/// Appends items, if the stream ends at `end` or that is `None`. Returns whether it did.
pub(super) async fn append(stream: &S2Stream, end: Option<u64>, items: &[Item]) -> Result<bool, Failure> {
    let mut records = Vec::with_capacity(items.len());
    for item in items {
        records.push(AppendRecord::new(codec::encode(item)?)?);
    }
    let mut input = AppendInput::new(AppendRecordBatch::try_from_iter(records)?);
    input.match_seq_num = end;
    match stream.append(input).await {
        Ok(ack) if end.is_none_or(|end| ack.start.seq_num == end) => Ok(true),
        Ok(_) => Err(Failure::ConditionIgnored),
        Err(AppendError::ConditionFailed(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The place of the next item.
pub(super) async fn end(stream: &S2Stream) -> Result<u64, Failure> {
    Ok(stream.check_tail().await?.seq_num)
}

/// The first items that are left from a place on, up to the next gap.
pub(super) async fn page(stream: &S2Stream, from: u64, most: usize) -> Result<Option<Page>, Failure> {
    let limits = ReadLimits::new().with_count(most.max(1)).with_bytes(2 * PAGE_BYTES);
    match read(stream, from, limits).await? {
        // S2 returns nothing if the first item exceeds the limit, as a table of producers from 0.1.0 can.
        None => read(stream, from, ReadLimits::new().with_count(1)).await,
        page => Ok(page),
    }
}

async fn read(stream: &S2Stream, from: u64, limits: ReadLimits) -> Result<Option<Page>, Failure> {
    let start = ReadStart::new().with_from(ReadFrom::SeqNum(from));
    let input = ReadInput::new().with_start(start).with_stop(ReadStop::new().with_limits(limits));
    match stream.read(input).await {
        Ok(batch) => {
            let Some(place) = batch.records.first().map(|record| record.seq_num) else { return Ok(None) };
            let consecutive = (place..).zip(&batch.records).take_while(|(place, record)| record.seq_num == *place);
            let items = consecutive.map(|(place, record)| {
                let item = codec::decode(&record.body).ok().filter(|_| !record.is_command_record());
                item.ok_or(Failure::ForeignRecord(place))
            });
            Ok(Some(Page { place, items: items.collect::<Result<_, _>>()? }))
        }
        Err(ReadError::ReadUnwritten(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
