//! A stream for clusters without a Kafka: a few partitions of numbered records, which many read.
//!
//! Everything that it keeps is in memory too. For more, use a real one.

use crate::hubs::message::{Batch, Consume, Publish};
use crate::limits::Limits;
use component::{Call, Ctx, Request, Service};
use contract::{Blob, Halt, limit, mark};
use log::{Failure, Log};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The name of its log.
const LOG: &str = "stream.log";
/// The most records of a reply.
const LIMIT: usize = 100;

component::config! {
    /// Configuration of a broker.
    pub struct Config {
        keep: u64 = count(10_000, 4..=1_000_000, "batches that are kept, at least; older ones are dropped"),
    }
}

component::hears! {
    /// Messages that the broker receives.
    pub enum Heard {
        /// From an egress.
        Publish(Request<Publish>),
        /// From its readers.
        Consume(Request<Consume>),
    }
}

/// An entry of its log.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// Records of a partition, and the number of the first.
    Batch(u32, u64, Vec<Blob>),
    /// The next record of each partition, for when the batches before this entry are dropped.
    Ends(Vec<(u32, u64)>),
}

/// The records of a partition that are kept.
#[derive(Clone, Debug, Default)]
struct Partition {
    /// The number of the next record.
    next: u64,
    records: VecDeque<Blob>,
}

impl Partition {
    /// Whether these records are there, from that number on.
    fn has(&self, first: u64, records: &[Blob]) -> bool {
        let start = self.next - self.records.len() as u64;
        first >= start && self.records.iter().skip((first - start) as usize).take(records.len()).eq(records)
    }
}

#[derive(Clone, Copy, Debug)]
struct BatchSize {
    partition: u32,
    records: usize,
}

/// A broker.
#[derive(Clone, Debug)]
pub struct Broker {
    config: Arc<Config>,
    log: Log<Entry>,
    partitions: BTreeMap<u32, Partition>,
    /// How many records each batch has, with its partition, by the entry.
    batches: BTreeMap<u64, BatchSize>,
    /// Readers who have everything.
    waiting: Vec<Request<Consume>>,
}

impl Service for Broker {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut partitions = BTreeMap::new();
        let mut batches = BTreeMap::new();
        let random = ctx.random();
        let log = Log::recover((LOG, 1 << 20), random, &mut ctx.disk(), |number, entry| {
            take(&mut partitions, &mut batches, number, entry);
        })?;
        Ok(Broker { config: Arc::clone(config), log, partitions, batches, waiting: Vec::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Publish(Request { call, question: Publish { partition, first, records } }) => {
                let stored = self.partitions.entry(partition).or_default();
                let next = stored.next;
                if let Some(first) = first.filter(|first| *first != next) {
                    call.reply(stored.has(first, &records), ctx);
                } else if self.add(Entry::Batch(partition, next, records), ctx)? {
                    call.reply(true, ctx);
                    self.drop_old(ctx)?;
                    for ask in std::mem::take(&mut self.waiting) {
                        self.serve(ask.call, ask.question, ctx);
                    }
                }
            }
            Heard::Consume(Request { call, question }) => {
                // A repeated request replaces the one before.
                self.waiting.retain(|ask| (ask.call.from, ask.call.id) != (call.from, call.id));
                self.serve(call, question, ctx);
            }
        }
        Ok(())
    }
}

impl Broker {
    /// Makes an entry durable. If the disk refuses, nothing has changed, and whoever asked asks again.
    fn add(&mut self, entry: Entry, ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        match self.log.append_all(std::slice::from_ref(&entry), &mut ctx.disk()) {
            Ok(number) => take(&mut self.partitions, &mut self.batches, number, entry),
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("stream.refused", error = error.to_string()));
                return Ok(false);
            }
            Err(failure) => return Err(failure.into()),
        }
        Ok(true)
    }

    /// Drops the oldest batches once there are twice as many as must be kept.
    fn drop_old(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let next = self.log.next();
        if next - self.log.start() < 2 * self.config.keep {
            return Ok(());
        }
        let ends = self.partitions.iter().map(|(partition, stored)| (*partition, stored.next)).collect();
        if !self.add(Entry::Ends(ends), ctx)? {
            return Ok(());
        }
        let start = next - self.config.keep;
        match self.log.cut_before(start, &mut ctx.disk()) {
            Ok(()) => {}
            Err(Failure::Refused(_)) => return Ok(()),
            Err(failure) => return Err(failure.into()),
        }
        let kept = self.batches.split_off(&start);
        for BatchSize { partition, records } in std::mem::replace(&mut self.batches, kept).into_values() {
            if let Some(stored) = self.partitions.get_mut(&partition) {
                stored.records.drain(..records.min(stored.records.len()));
            }
        }
        Ok(())
    }

    /// Answers a reader, or lets it wait for the next record.
    fn serve(&mut self, call: Call<Consume>, question: Consume, ctx: &mut Ctx<'_, Self>) {
        let nothing = Partition::default();
        let stored = self.partitions.get(&question.partition).unwrap_or(&nothing);
        let start = stored.next - stored.records.len() as u64;
        let from = question.from.unwrap_or(stored.next.saturating_sub(1)).max(start);
        if question.from.is_some() && from >= stored.next {
            return self.waiting.push(Request { call, question });
        }
        let unread = stored.records.iter().skip((from - start) as usize).take(limit!(ctx, LIMIT, 2));
        let fitting = Limits::of(ctx).batch_len(unread.clone().map(|record| record.len()));
        let records = unread.take(fitting).cloned().collect();
        call.reply(Batch { from, records }, ctx);
    }
}

/// Takes in an entry of the log.
fn take(partitions: &mut BTreeMap<u32, Partition>, batches: &mut BTreeMap<u64, BatchSize>, number: u64, entry: Entry) {
    match entry {
        Entry::Batch(partition, first, records) => {
            let stored = partitions.entry(partition).or_default();
            batches.insert(number, BatchSize { partition, records: records.len() });
            stored.next = first + records.len() as u64;
            stored.records.extend(records);
        }
        Entry::Ends(ends) => {
            for (partition, next) in ends {
                partitions.entry(partition).or_default().next = next;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Partition;
    use contract::Blob;

    #[test]
    fn records_are_known_by_their_numbers_and_contents() {
        let all = [1, 2, 3].map(|byte| Blob::from(vec![byte]));
        let partition = Partition { next: 7, records: all[..2].to_vec().into() };
        assert!(partition.has(5, &all[..2]) && partition.has(6, &all[1..2]));
        // Another batch of the same length has its numbers, it is older than what is kept, or it is not all there.
        assert!(!partition.has(6, &all[2..]) && !partition.has(4, &all[..1]) && !partition.has(6, &all[1..]));
    }
}
