//! Appends each batch to a topic once.
//!
//! Kafka has no conditional append, but it takes a batch of an idempotent producer only if its sequence number is the next.
//! So the writer goes on as the producer of the topic's last record, whoever wrote that. Two batches for one offset then have
//! the same sequence number, and only the first is stored, even if the other comes from an earlier start of this process.

use super::batches::Producer;
use super::connection::{Error, broken};
use super::partition::Partition;
use contract::Blob;
use kafka_protocol::ResponseError;
use std::time::{Duration, Instant};

/// A producer whose sequence number is refused for so long, while a topic without followers does not grow, is given up.
const REFUSED_MAX: Duration = Duration::from_secs(if cfg!(test) { 0 } else { 5 });

pub(super) struct Writer {
    partition: Partition,
    /// The producer that appends at the end of the topic, as far as that is known.
    next: Option<Next>,
}

#[derive(Clone, Copy)]
struct Next {
    offset: u64,
    producer: Producer,
    /// Whether no other batch can have been sent for this offset.
    is_alone: bool,
    refused_since: Option<Instant>,
}

/// The result of a publication.
pub(super) struct Published {
    /// Whether the records are there; `false` if others have their offsets.
    pub(super) is_there: bool,
    /// Where the topic ends.
    pub(super) end: u64,
}

impl Writer {
    pub(super) fn new(partition: Partition) -> Writer {
        Writer { partition, next: None }
    }

    /// Appends `records` if the topic ends at `first`, or that is `None`.
    pub(super) async fn publish(&mut self, first: Option<u64>, records: &[Blob]) -> Result<Published, Error> {
        let published = self.append(first, records).await?;
        if published.is_there {
            self.partition.check_replicated().await?;
        }
        Ok(published)
    }

    async fn append(&mut self, first: Option<u64>, records: &[Blob]) -> Result<Published, Error> {
        let end = match self.next {
            Some(next) if next.is_alone && Some(next.offset) == first => next.offset,
            _ => self.partition.end().await?,
        };
        if let Some(first) = first.filter(|first| *first != end || records.is_empty()) {
            return Ok(Published { is_there: self.has(first, records, end).await?, end });
        }
        let next = match self.next.filter(|next| next.offset == end) {
            Some(next) => next,
            None => self.succeed(end).await?,
        };
        // If the reply is lost, the batch may still be stored.
        self.next = Some(Next { is_alone: false, ..next });
        let offset = match self.partition.produce(next.producer, records).await {
            Ok(offset) => u64::try_from(offset).map_err(|_| broken("Kafka names no offset for the batch"))?,
            Err(error) => return Err(self.on_failure(next, error).await),
        };
        let after = offset + records.len() as u64;
        let producer = next.producer.after(records.len());
        self.next = Some(Next { offset: after, producer, is_alone: true, refused_since: None });
        // Kafka takes a batch with the same sequence numbers for a repetition, whatever it holds.
        let is_there =
            first.is_none_or(|first| first == offset) && (next.is_alone || self.has(offset, records, after).await?);
        Ok(Published { is_there, end: after })
    }

    /// Goes on as the producer of the record before `end`, or else as a new one.
    async fn succeed(&mut self, end: u64) -> Result<Next, Error> {
        let last = match end.checked_sub(1) {
            Some(last) => self.partition.fetch(last).await?.into_iter().find(|record| record.offset as u64 == last),
            None => None,
        };
        let producer = match last.as_ref().and_then(Producer::of) {
            Some(producer) => producer,
            None => self.partition.new_producer(end).await?,
        };
        Ok(Next { offset: end, producer, is_alone: false, refused_since: None })
    }

    /// Takes a new producer if the broker has forgotten this one. The sender repeats its request.
    async fn on_failure(&mut self, mut next: Next, error: Error) -> Error {
        next.is_alone = false;
        let is_forgotten = match error {
            Error::Refused(ResponseError::UnknownProducerId | ResponseError::InvalidProducerEpoch, _) => true,
            // Kafka has stored another batch, which a stalled follower can hide for any time. But tansu, which has no followers,
            // counts a batch before it stores it, and may crash in between.
            Error::Refused(ResponseError::OutOfOrderSequenceNumber | ResponseError::DuplicateSequenceNumber, _) => {
                next.refused_since.get_or_insert_with(Instant::now).elapsed() >= REFUSED_MAX
                    && matches!(self.partition.has_followers().await, Ok(false))
            }
            _ => false,
        };
        if is_forgotten && let Ok(producer) = self.partition.new_producer(next.offset).await {
            next = Next { producer, refused_since: None, ..next };
        }
        self.next = Some(next);
        error
    }

    /// Whether a topic that ends at `end` has these records from `first` on.
    async fn has(&mut self, first: u64, records: &[Blob], end: u64) -> Result<bool, Error> {
        if first.saturating_add(records.len() as u64) > end {
            return Ok(false);
        }
        let mut found = 0;
        while found < records.len() {
            let there = self.partition.fetch(first + found as u64).await?;
            if there.is_empty() && self.partition.start().await? <= first {
                return Err(broken("Kafka does not return records that it has"));
            }
            let pairs = there.iter().zip(&records[found..]).zip(first + found as u64..);
            let mut same = pairs.map(|((it, value), at)| it.offset as u64 == at && it.value.as_deref() == Some(value));
            if there.is_empty() || !same.all(|same| same) {
                return Ok(false);
            }
            found += there.len();
        }
        Ok(true)
    }
}
