//! Territories' logs in [S2](https://s2.dev), which keeps the copies: each log is a stream.
//!
//! | item of a stream | says |
//! |---|---|
//! | [`Content::Opened`] | an owner has taken the log over: the next epoch begins |
//! | [`Content::Record`] | the next record; its LSN is its place, without the items of the other kind |
//!
//! Whoever writes says where the stream must end. So a former owner writes nothing more, and neither does a write that was
//! given up and arrives late.
//!
//! Not every stream keeps its records for ever, so items may have expired. S2 skips those without an error, and only the
//! sequence numbers of the others show it. So that a log can be opened when all of its items have expired, the start of each
//! epoch is also recorded in a second stream, `log-N-epochs`.
//!
//! That stream also has checkpoints: the same item again, with the current table of producers. A takeover reads only the
//! records after the newest one in that table. Release 6e590f6 ignores the table.

mod failure;
mod format;
mod items;
mod retention;
mod server;

pub(crate) use failure::Failure;
pub use server::{address, basin};

use format::{Content, Item};
use items::{PAGE_BYTES, PAGE_ITEMS, Page, page};
use rls::message::{Action, Batch, Claim, Record, Reply, Request, Status};
use rls::producers::{PRODUCERS_MAX, Producers};
use s2_sdk::types::{RetentionPolicy, StreamName};
use s2_sdk::{S2Basin, S2Stream};
use server::Server;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// How long a read waits for its first record, and how often it looks.
const WAIT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(10));

/// Processes that open a log at the same time may record their epochs out of order, so this many are compared.
const EPOCHS_READ: u64 = 16;
/// A checkpoint is due after this many pages of records, which bounds the reads of a takeover.
const CHECKPOINT_PAGES: usize = 10;
/// How long the first LSN of a log is cached for batches that come too early.
const START_KEPT_FOR: Duration = Duration::from_secs(5);
/// No stream ends here.
const NOWHERE: u64 = 1 << 62;

/// A log that this program may write.
#[derive(Clone, Debug, Default)]
struct Open {
    /// The id of the request that opened it.
    by: u64,
    epoch: u64,
    begun: u64,
    owner: u64,
    since: u64,
    /// Where the stream ends.
    tail: u64,
    producers: Producers,
    /// What was written since the last checkpoint.
    backlog: Backlog,
    start: Option<Start>,
}

/// The first LSN that has not expired.
#[derive(Clone, Copy, Debug)]
struct Start {
    lsn: u64,
    read_at: Instant,
}

#[derive(Clone, Debug, Default)]
struct Backlog {
    items: usize,
    bytes: usize,
}

impl Open {
    /// The LSN of the next record.
    fn next(&self) -> u64 {
        self.tail + 1 - self.epoch
    }

    fn item(&self, content: Content) -> Item {
        Item { epoch: self.epoch, begun: self.begun, content }
    }

    fn opened(&self, producers: Producers) -> Item {
        self.item(Content::Opened { owner: self.owner, since: self.since, producers })
    }
}

/// The logs in a basin of an S2.
#[derive(Clone, Debug)]
pub struct Streams {
    server: Arc<Server>,
    basin: Arc<RwLock<S2Basin>>,
    logs: Arc<[Mutex<Option<Open>>]>,
}

impl Streams {
    /// Connects to `s2://HOST:PORT/BASIN`, which is to have so many logs. Creates what does not exist.
    ///
    /// # Errors
    /// If the address is not one, or the server does not answer.
    pub async fn connect(url: &str, logs: u32) -> Result<Streams, String> {
        let server = Server::read(url)?;
        let basin = server.create_basin().await?;
        for name in (0..logs).flat_map(stream_names) {
            retention::ensure(&basin, name).await.map_err(|error| server.failed(error))?;
        }
        let logs = (0..logs).map(|_| Mutex::default()).collect();
        Ok(Streams { server: Arc::new(server), basin: Arc::new(RwLock::new(basin)), logs })
    }

    fn basin(&self) -> S2Basin {
        self.basin.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Checks that S2 answers, lets this program append, and checks the condition of an append. Writes nothing if so. After
    /// a failure, further requests use new connections, with the token and the certificates as they are then.
    pub(crate) async fn probe(&self) -> Result<(), String> {
        let [_, epochs] = stream_names(0);
        let content = Content::Opened { owner: 0, since: 0, producers: Producers::default() };
        let probe = [Item { epoch: 0, begun: 0, content }];
        let Err(why) = items::append(&self.basin().stream(epochs), Some(NOWHERE), &probe).await else { return Ok(()) };
        let renewed = self.server.basin()?;
        *self.basin.write().unwrap_or_else(PoisonError::into_inner) = renewed;
        Err(self.server.explained(why).await)
    }

    /// A warning for each stream whose records expire, or whose configuration cannot be read.
    pub async fn retention_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for name in (0..self.logs.len() as u32).flat_map(stream_names) {
            let age = match self.basin().get_stream_config(name.clone()).await.map(|config| config.retention_policy) {
                Ok(Some(RetentionPolicy::Infinite)) => continue,
                Ok(Some(RetentionPolicy::Age(seconds))) => format!("{seconds} s"),
                Ok(None) => "7 days".to_owned(),
                Err(error) => {
                    warnings.push(format!("the retention of stream {name} is unknown: {error}"));
                    continue;
                }
            };
            warnings
                .push(format!("stream {name} deletes records after {age}, needed or not: make its retention infinite"));
        }
        warnings
    }

    /// Answers a request; `None` if it makes no sense, or came too early.
    ///
    /// # Errors
    /// If S2 does not answer, or not as expected.
    pub async fn serve(&self, id: u64, request: Request) -> Result<Option<Reply>, String> {
        self.execute(id, request).await.map_err(|failure| failure.to_string())
    }

    /// Like [`Streams::serve`], with a typed error.
    pub(crate) async fn execute(&self, id: u64, Request { log, action }: Request) -> Result<Option<Reply>, Failure> {
        let Some(state) = self.logs.get(log as usize) else {
            return Ok(Some(Reply::NoLog { logs: self.logs.len() as u32 }));
        };
        let [stream, epochs] = stream_names(log).map(|name| self.basin().stream(name));
        if let Action::Read { from, limit } = action {
            return read(&stream, state, from.max(1), limit).await.map(Some);
        }
        let mut state = state.lock().await;
        Ok(Some(match action {
            Action::Open(claim) => open(&stream, &epochs, &mut state, id, claim).await?,
            // A late append must not close the log: each reopening would make more appends late.
            Action::Append { epoch, .. } if state.as_ref().is_some_and(|open| epoch < open.epoch) => Reply::NotOpen,
            Action::Append { epoch, batch } => match state.take().filter(|open| open.epoch == epoch) {
                None => Reply::NotOpen,
                Some(mut open) => {
                    let reply = append(&stream, &mut open, batch).await?;
                    checkpoint(&epochs, &mut open).await;
                    *state = Some(open);
                    return Ok(reply);
                }
            },
            // Nothing is freed: S2 records a trim in the stream, which would shift all later LSNs.
            Action::Release { .. } => Reply::Released,
            Action::Status => {
                let mut status = self.status(state.as_ref());
                drop(state);
                if status.open {
                    status.start = page(&stream, 0, 1).await?.map_or(status.next, |page| page.lsn());
                }
                Reply::Status(status)
            }
            Action::Read { .. } => unreachable!("reads do not wait for writes"),
        }))
    }

    fn status(&self, open: Option<&Open>) -> Status {
        let logs = self.logs.len() as u32;
        let Some(open) = open else { return Status { logs, ..Status::default() } };
        let (epoch, owner, next) = (open.epoch, open.owner, open.next());
        Status { logs, open: true, epoch, owner, next, ..Status::default() }
    }
}

/// Checks that the server at such an address answers. Blocks.
///
/// # Errors
/// Those of [`Streams::connect`].
pub fn reach(url: &str) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(Streams::connect(url, 0)).map(drop)
}

/// The stream of a log, and that of its epochs.
fn stream_names(log: u32) -> [StreamName; 2] {
    ["", "-epochs"].map(|end| format!("log-{log}{end}").parse().expect("a short name"))
}

/// Takes a log over.
async fn open(
    stream: &S2Stream,
    epochs: &S2Stream,
    state: &mut Option<Open>,
    id: u64,
    claim: Claim,
) -> Result<Reply, Failure> {
    let opened = |open: &Open| Reply::Opened { epoch: open.epoch, next: open.next() };
    if let Some(open) = state.as_ref().filter(|open| open.by == id || claim == Claim::Reader) {
        return Ok(opened(open));
    }
    loop {
        let end = items::end(stream).await?;
        // What this process remembers outlasts expired items.
        *state = state.take().filter(|open| open.tail == end);
        let mut open = match state {
            Some(open) => open.clone(),
            None => last(stream, epochs, end, claim).await?,
        };
        match claim.grant((open.owner, open.since), open.epoch + 1) {
            Some(granted) => (open.owner, open.since) = granted,
            None => return Ok(Reply::Replaced { epoch: open.epoch }),
        }
        (open.by, open.epoch, open.begun) = (id, open.epoch + 1, open.tail);
        // The table must fit into a read.
        open.producers.forget(PRODUCERS_MAX);
        *state = None;
        let first = [open.opened(open.producers.clone())];
        if write(stream, &mut open, &first).await? {
            // Nobody uses the epoch before this is done.
            items::append(epochs, None, &[open.opened(Producers::default())]).await?;
            return Ok(opened(state.insert(open)));
        }
        // Somebody else was faster.
    }
}

/// The state of a log whose stream ends at `end`, according to what is left of its last epoch.
async fn last(stream: &S2Stream, epochs: &S2Stream, end: u64, claim: Claim) -> Result<Open, Failure> {
    let nobody = Open::default();
    let Some(before) = end.checked_sub(1) else { return Ok(nobody) };
    let recorded = last_epoch(epochs, end).await?;
    let newest = page(stream, before, 1).await?.map(|mut page| page.items.swap_remove(0));
    let &Item { epoch, begun, .. } = newest.as_ref().or(recorded.as_ref()).ok_or(Failure::Expired)?;
    // The item that names the owner may have expired. Whoever had the log in this very epoch is still its owner.
    let (owner, since) = match (recorded.as_ref().filter(|item| item.epoch == epoch), claim) {
        (Some(&Item { content: Content::Opened { owner, since, .. }, .. }), _) => (owner, since),
        (_, Claim::Again { owner, epoch: last }) if last == epoch => (owner, epoch),
        _ => (0, epoch),
    };
    let mut open = Open { epoch, begun, owner, since, tail: begun, ..nobody };
    if let Some(item) = recorded.filter(|item| item.epoch == epoch && item.begun == begun) {
        resume(stream, &mut open, item.content).await?;
    }
    while open.tail < end {
        let Some(Page { place, items }) = page(stream, open.tail, PAGE_ITEMS).await? else {
            return Ok(Open { tail: end, ..open });
        };
        open.tail = place;
        for item in items {
            match item.content {
                // Somebody else has it by now. Whoever writes next learns that.
                _ if item.epoch != open.epoch => return Ok(open),
                Content::Opened { owner, since, producers } => {
                    (open.owner, open.since, open.producers) = (owner, since, producers);
                }
                Content::Record(record) => open.producers.note(&record, open.next()),
            }
            open.tail += 1;
        }
    }
    Ok(open)
}

/// Records the table of producers, if that is due.
async fn checkpoint(epochs: &S2Stream, open: &mut Open) {
    if open.backlog.items >= CHECKPOINT_PAGES * PAGE_ITEMS || open.backlog.bytes >= CHECKPOINT_PAGES * PAGE_BYTES {
        open.backlog = Backlog::default();
        // Without it a takeover only reads more, and the probe reports a lasting failure.
        let _ = items::append(epochs, None, &[open.opened(open.producers.clone())]).await;
    }
}

/// Moves `open` from the start of its epoch to a checkpoint.
async fn resume(stream: &S2Stream, open: &mut Open, checkpoint: Content) -> Result<(), Failure> {
    let Content::Opened { producers, .. } = checkpoint else { return Ok(()) };
    let Some(lsn) = producers.newest() else { return Ok(()) };
    let place = lsn.saturating_add(open.epoch).saturating_sub(1);
    // If that record has expired, later ones may have too, and the table would let their repeats through.
    if page(stream, place, 1).await?.is_some_and(|page| page.place == place) {
        open.producers = producers;
        open.tail = place + 1;
    }
    Ok(())
}

/// The last item of the newest epoch that began before `end`. Later epochs are of a stream that was deleted.
async fn last_epoch(epochs: &S2Stream, end: u64) -> Result<Option<Item>, Failure> {
    let from = items::end(epochs).await?.saturating_sub(EPOCHS_READ);
    let items = page(epochs, from, EPOCHS_READ as usize).await?.into_iter().flat_map(|page| page.items);
    Ok(items.filter(|item| item.begun < end).max_by_key(|item| item.epoch))
}

/// Appends records that are not in the log yet.
async fn append(stream: &S2Stream, open: &mut Open, batch: Batch) -> Result<Option<Reply>, Failure> {
    let producer = batch.producer;
    let (Some(_), known) = (batch.last(), open.producers.last(producer)) else { return Ok(None) };
    let number = known.map_or(0, |last| last.number);
    if batch.payloads.iter().any(|payload| payload.len() > PAGE_BYTES) {
        return Ok(Some(Reply::TooLong { most: PAGE_BYTES }));
    }
    if batch.first > number + 1 {
        // Either the batch before it is late, or it has expired and the producer would wait for ever.
        let start = cached_start(stream, open).await?;
        return Ok((start > known.map_or(0, |last| last.lsn) + 1).then_some(Reply::Trimmed { start }));
    }
    if batch.first == number + 1 {
        let mut records: Vec<Record> = batch.records().collect();
        while !records.is_empty() {
            let mut bytes = 0;
            let fits = |record: &&Record| {
                bytes += record.payload.len();
                bytes <= PAGE_BYTES
            };
            let count = records.iter().take(PAGE_ITEMS).take_while(fits).count();
            let rest = records.split_off(count);
            let items: Vec<Item> = records.iter().map(|record| open.item(Content::Record(record.clone()))).collect();
            if !write(stream, open, &items).await? {
                return Err(Failure::Fenced);
            }
            let first = open.next() - count as u64;
            for (lsn, record) in (first..).zip(&records) {
                open.producers.note(record, lsn);
            }
            open.backlog.items += count;
            open.backlog.bytes += records.iter().map(|record| record.payload.len()).sum::<usize>();
            records = rest;
        }
        open.producers.forget(PRODUCERS_MAX);
    }
    Ok(open.producers.last(producer).map(|last| Reply::Appended { number: last.number, lsn: last.lsn }))
}

/// One late batch makes all that follow it early. A read for each of their retries would keep the log locked.
async fn cached_start(stream: &S2Stream, open: &mut Open) -> Result<u64, Failure> {
    if let Some(start) = open.start.filter(|start| start.read_at.elapsed() < START_KEPT_FOR) {
        return Ok(start.lsn);
    }
    let lsn = page(stream, 0, 1).await?.map_or(open.next(), |page| page.lsn());
    open.start = Some(Start { lsn, read_at: Instant::now() });
    Ok(lsn)
}

/// Writes items at the end of the log. `false` if the stream ends elsewhere.
async fn write(stream: &S2Stream, open: &mut Open, items: &[Item]) -> Result<bool, Failure> {
    let is_written = items::append(stream, Some(open.tail), items).await?;
    open.tail += if is_written { items.len() as u64 } else { 0 };
    Ok(is_written)
}

/// Returns records from an LSN on, or none if there are none for a while.
async fn read(stream: &S2Stream, state: &Mutex<Option<Open>>, from: u64, limit: u64) -> Result<Reply, Failure> {
    let began = Instant::now();
    let (epoch, next) = loop {
        let Some((epoch, next)) = state.lock().await.as_ref().map(|open| (open.epoch, open.next())) else {
            return Ok(Reply::NotOpen);
        };
        if from < next {
            break (epoch, next);
        }
        if began.elapsed() > WAIT.0 {
            let mut state = state.lock().await;
            let end = items::end(stream).await?;
            // Perhaps another process has the log by now, and this one would never learn of new records.
            *state = state.take().filter(|open| open.tail == end);
            return Ok(if state.is_some() { Reply::Rows { from, records: Vec::new() } } else { Reply::NotOpen });
        }
        sleep(WAIT.1).await;
    };
    // It is there if no epoch has begun since. If one has, what is found there says how many had begun before it.
    let mut place = from - 1 + epoch;
    loop {
        let Some(page) = page(stream, place, PAGE_ITEMS.min(limit as usize)).await? else {
            return Ok(Reply::Trimmed { start: next });
        };
        let start = page.lsn();
        let ahead = start.checked_sub(from).ok_or(Failure::ForeignLog)?;
        if ahead == 0 {
            let record = |item: Item| if let Content::Record(record) = item.content { Some(record) } else { None };
            return Ok(Reply::Rows { from, records: page.items.into_iter().filter_map(record).collect() });
        }
        match page.place.checked_sub(ahead) {
            Some(earlier) if earlier < place => place = earlier,
            _ => return Ok(Reply::Trimmed { start }),
        }
    }
}
