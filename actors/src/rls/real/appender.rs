//! The task behind an owner: it sends records in batches until each is acknowledged.
//!
//! Records that are submitted while batches are on their way are sent together. So the number of messages and syncs does
//! not grow with the number of writers. As only one owner appends to a log, and its records are numbered, their LSNs follow
//! from the last one that is acknowledged.

use super::{Error, Log, NODE_TIMEOUT};
use client::AskError;
use contract::{Blob, Duration};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesOrdered;
use rls::message::{Action, BATCH_MAX, Batch, Claim, Reply};
use rls::owners::Kind;
use std::collections::VecDeque;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// A batch gets no further record when its payload has this many bytes.
const BATCH_BYTES: usize = 128 << 10;
/// Batches that are on their way at the same time.
const BATCHES: usize = 16;
/// Nothing more is sent while so many bytes are on their way. With another batch, they fit into the log's window.
const OPEN_BYTES: usize = 2 << 20;

/// A record, and who waits for its LSN.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) payload: Blob,
    pub(crate) done: oneshot::Sender<Result<u64, Error>>,
}

pub(crate) struct Appender {
    log: Log,
    /// The id by which the log knows this owner.
    owner: u64,
    /// 0 if the log must be opened first.
    pub(super) epoch: u64,
    /// The last epoch in which this owner had the log.
    last: u64,
    producer: u64,
    /// Whether no record may follow one that has failed.
    stops_at_failure: bool,
    /// Sent or waiting to be sent again; the first one has the number `number`.
    open: VecDeque<Job>,
    number: u64,
    /// How many records of `open` each batch on its way has, and their bytes.
    batches: VecDeque<BatchSize>,
    replies: FuturesOrdered<BoxFuture<'static, Result<Reply, AskError>>>,
}

struct BatchSize {
    records: usize,
    bytes: usize,
}

impl Appender {
    /// Takes the log over; also returns the LSN of the next record.
    pub(crate) async fn open(log: &Log, kind: Option<Kind>) -> Result<(Appender, u64), Error> {
        // A connection of its own: reads of the same program may look for the log elsewhere meanwhile.
        let log = Log { asks: client::Client::new(log.asks.cluster()), ..log.clone() };
        let owner = log.asks.random().max(1);
        let producer = log.asks.random();
        let owner = kind.map_or(owner, |kind| kind.owner(owner));
        let mut appender = Appender {
            log,
            owner,
            epoch: 0,
            last: 0,
            producer,
            stops_at_failure: false,
            open: VecDeque::new(),
            number: 1,
            batches: VecDeque::new(),
            replies: FuturesOrdered::new(),
        };
        let next = appender.claim(Claim::New { owner, after: 0 }, appender.log.deadline).await?;
        Ok((appender, next))
    }

    /// Appends as `producer`, and ends at the first failure, so that the log gets a prefix of the submitted records.
    #[cfg(feature = "cli")]
    pub(crate) fn without_gaps(self, producer: u64) -> Appender {
        Appender { producer, stops_at_failure: true, ..self }
    }

    /// Opens the log for this owner, in a new epoch: nothing that is still on its way can be appended afterwards.
    async fn claim(&mut self, mut claim: Claim, deadline: Duration) -> Result<u64, Error> {
        let mut asking = self.log.ask(Action::Open(claim), NODE_TIMEOUT, Some(deadline)).await?;
        loop {
            match asking.next().await? {
                Reply::Opened { epoch, next } => {
                    self.epoch = epoch;
                    self.last = epoch;
                    return Ok(next);
                }
                // Somebody else is opening it, or the process does not reach the routing service.
                Reply::NotOpen => asking.elsewhere(None),
                Reply::Replaced { epoch } if matches!(claim, Claim::New { after, .. } if after < epoch) => {
                    claim = Claim::New { owner: self.owner, after: epoch };
                    asking = self.log.ask(Action::Open(claim), NODE_TIMEOUT, Some(deadline)).await?;
                }
                reply => return Err(Error::of(reply)),
            }
        }
    }

    fn again(&self) -> Claim {
        Claim::Again { owner: self.owner, epoch: self.last }
    }

    /// Appends what is submitted until the owner is dropped or replaced.
    pub(crate) async fn run(mut self, mut jobs: mpsc::Receiver<Job>) {
        let mut is_over = false;
        while !(is_over && self.open.is_empty()) {
            let result = tokio::select! {
                biased;
                Some(reply) = self.replies.next() => self.hear(reply).await,
                job = jobs.recv(), if !is_over && self.has_room() => {
                    match job {
                        Some(job) => self.gather(job, &mut jobs).await,
                        None => is_over = true,
                    }
                    Ok(())
                }
            };
            if let Err(error) = result {
                let error = Box::pin(self.log.diagnose(error)).await;
                self.fail(&error);
                if error == Error::Replaced || self.stops_at_failure {
                    return;
                }
            }
        }
    }

    fn has_room(&self) -> bool {
        self.batches.len() < BATCHES && self.batches.iter().map(|batch| batch.bytes).sum::<usize>() < OPEN_BYTES
    }

    /// Sends this record with those that follow.
    async fn gather(&mut self, first: Job, jobs: &mut mpsc::Receiver<Job>) {
        // Writers whose records were just acknowledged submit their next ones first.
        tokio::task::yield_now().await;
        let mut bytes = first.payload.len();
        let before = self.open.len();
        self.open.push_back(first);
        while bytes < BATCH_BYTES && self.open.len() - before < BATCH_MAX {
            let Ok(next) = jobs.try_recv() else { break };
            bytes += next.payload.len();
            self.open.push_back(next);
        }
        let count = self.open.len() - before;
        let append = self.append(before, count);
        let log = self.log.clone();
        let deadline = self.log.deadline;
        self.batches.push_back(BatchSize { records: count, bytes });
        self.replies
            .push_back(Box::pin(async move { log.ask(append, NODE_TIMEOUT, Some(deadline)).await?.next().await }));
    }

    /// The request that appends `count` open records from the `skip`-th on.
    fn append(&self, skip: usize, count: usize) -> Action {
        let payloads = self.open.range(skip..skip + count).map(|job| job.payload.clone()).collect();
        let batch = Batch { producer: self.producer, first: self.number + skip as u64, payloads };
        Action::Append { epoch: self.epoch, batch }
    }

    /// Handles the reply to the oldest batch.
    async fn hear(&mut self, reply: Result<Reply, AskError>) -> Result<(), Error> {
        let count = self.batches.pop_front().map_or(0, |batch| batch.records);
        let end = self.number + count as u64 - 1;
        match reply {
            Ok(Reply::Appended { number, lsn }) if number >= end => {
                self.acknowledge(end, lsn - (number - end));
                Ok(())
            }
            Ok(_) => self.send_again().await,
            Err(AskError::Unanswered(tried)) => Err(Error::Unknown(AskError::Unanswered(tried).to_string())),
            Err(error) => Err(error.into()),
        }
    }

    /// Sends everything that is open again, one batch after the other: the log's process has failed, or a record is too
    /// long.
    async fn send_again(&mut self) -> Result<(), Error> {
        self.forget_replies();
        let expires = Instant::now() + self.log.deadline;
        let left = || expires.saturating_duration_since(Instant::now());
        let unknown = |error| if let Error::Unavailable(why) = error { Error::Unknown(why) } else { error };
        // Opening it would interrupt a new owner for a moment. Former owners' processes may not know yet that they are not.
        if self.log.newest().await.is_some_and(|status| status.owner != self.owner && status.epoch > self.last) {
            return Err(Error::Replaced);
        }
        self.claim(self.again(), left()).await.map_err(unknown)?;
        let mut longest = usize::MAX;
        while !self.open.is_empty() {
            let bytes = self.open.iter().scan(0, |sum, job| Some(std::mem::replace(sum, *sum + job.payload.len())));
            let count = bytes.take(BATCH_MAX).take_while(|before| *before < BATCH_BYTES).count();
            let count = self.open.iter().take(count).take_while(|job| job.payload.len() <= longest).count();
            if count == 0 {
                return Err(Error::TooLong(longest));
            }
            let append = self.append(0, count);
            let reply = async { self.log.ask(append, NODE_TIMEOUT, Some(left())).await?.next().await };
            match reply.await.map_err(|error| Error::Unknown(error.to_string()))? {
                Reply::Appended { number, lsn } => self.acknowledge(number, lsn),
                Reply::NotOpen => drop(self.claim(self.again(), left()).await.map_err(unknown)?),
                Reply::TooLong { most } if self.stops_at_failure => longest = most,
                Reply::TooLong { most } => {
                    let (short, long) = self.open.drain(..).partition(|job| job.payload.len() <= most);
                    self.open = short;
                    answer(long, |_| Err(Error::TooLong(most)));
                }
                reply => return Err(Error::of(reply)),
            }
        }
        Ok(())
    }

    /// The open records up to `number` are in the log, the last of them at `lsn`.
    fn acknowledge(&mut self, number: u64, lsn: u64) {
        let count = (number + 1 - self.number).min(self.open.len() as u64);
        self.number += count;
        answer(self.open.drain(..count as usize), |index| Ok(lsn + 1 + index - count));
    }

    /// Fails everything that is open. The next batch opens the log again, so that none of it is appended later.
    fn fail(&mut self, error: &Error) {
        self.forget_replies();
        answer(self.open.drain(..), |_| Err(error.clone()));
        (self.epoch, self.producer, self.number) = (0, self.log.asks.random(), 1);
    }

    fn forget_replies(&mut self) {
        self.batches.clear();
        self.replies = FuturesOrdered::new();
    }
}

/// Answers jobs, by their index.
fn answer(jobs: impl IntoIterator<Item = Job>, result: impl Fn(u64) -> Result<u64, Error>) {
    for (index, job) in (0..).zip(jobs) {
        // Nobody may wait for it any more.
        let _ = job.done.send(result(index));
    }
}
