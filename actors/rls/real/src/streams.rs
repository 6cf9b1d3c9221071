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
//! New streams keep their records for ever, and existing ones keep their configuration. So items may have expired. S2 skips
//! those without an error, and only the sequence numbers of the others show it.

use contract::codec;
use rls::message::{Action, Batch, Claim, Record, Reply, Request, Status};
use rls::producers::{PRODUCERS_MAX, Producers};
use s2_sdk::error::{AppendError, ErrorCode, ReadError, RequestError};
use s2_sdk::types::{
    AppendInput, AppendRecord, AppendRecordBatch, BasinName, CreateBasinInput, CreateStreamInput, ReadFrom, ReadInput,
    ReadLimits, ReadStart, ReadStop, RetentionPolicy, S2Config, S2Endpoints, StreamConfig, StreamName,
};
use s2_sdk::{S2, S2Basin, S2Stream};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// What is written or read at a time: items, and their bytes.
const PAGE: (usize, usize) = (500, 256 << 10);
/// How long a read waits for its first record, and how often it looks.
const WAIT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(10));

/// Why a log cannot be opened without its last item.
const EXPIRED: &str = "the last record of the stream has expired, so the log's next LSN is unknown: \
                       delete the stream to start an empty log";

/// An item of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Item {
    /// The epoch, which is also the number of epochs that have begun.
    epoch: u64,
    /// Where the epoch began.
    begun: u64,
    content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Content {
    Opened {
        owner: u64,
        /// The first epoch of that owner since another one had the log.
        since: u64,
        /// As of the end of the epoch before.
        producers: Producers,
    },
    Record(Record),
}

/// Consecutive items of a stream; at least one.
struct Page {
    /// The sequence number of the first.
    place: u64,
    items: Vec<Item>,
}

impl Page {
    /// The LSN of the first record from here on.
    fn lsn(&self) -> u64 {
        let Item { epoch, content, .. } = &self.items[0];
        (self.place + 1 + u64::from(matches!(content, Content::Opened { .. }))).saturating_sub(*epoch)
    }
}

/// A log that this program may write.
#[derive(Clone, Debug)]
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
}

impl Open {
    /// The LSN of the next record.
    fn next(&self) -> u64 {
        self.tail + 1 - self.epoch
    }
}

/// Why nothing is known of a request's result. It is asked again.
type Failure = String;

/// The logs in a basin of an S2.
#[derive(Clone, Debug)]
pub struct Streams {
    basin: S2Basin,
    logs: Arc<[Mutex<Option<Open>>]>,
}

impl Streams {
    /// Connects to `s2://HOST:PORT/BASIN`, which is to have so many logs. Creates what does not exist.
    ///
    /// # Errors
    /// If the address is not one, or the server does not answer.
    pub async fn connect(url: &str, logs: u32) -> Result<Streams, String> {
        let basin = basin(url).await?;
        for log in 0..logs {
            let config = StreamConfig::new().with_retention_policy(RetentionPolicy::Infinite);
            let made = basin.create_stream(CreateStreamInput::new(stream_name(log)).with_config(config)).await;
            or_exists(made).map_err(|error| format!("{url}: {error}"))?;
        }
        Ok(Streams { basin, logs: (0..logs).map(|_| Mutex::default()).collect() })
    }

    /// A warning for each stream whose records expire, or whose configuration cannot be read.
    pub async fn retention_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for name in (0..self.logs.len() as u32).map(stream_name) {
            let age = match self.basin.get_stream_config(name.clone()).await.map(|config| config.retention_policy) {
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
    pub async fn serve(&self, id: u64, Request { log, action }: Request) -> Result<Option<Reply>, Failure> {
        let Some(state) = self.logs.get(log as usize) else {
            return Ok(Some(Reply::NoLog { logs: self.logs.len() as u32 }));
        };
        let stream = self.basin.stream(stream_name(log));
        if let Action::Read { from, limit } = action {
            return read(&stream, state, from.max(1), limit).await.map(Some);
        }
        let mut state = state.lock().await;
        Ok(Some(match action {
            Action::Open(claim) => open(&stream, &mut state, id, claim).await?,
            Action::Append { epoch, batch } => match state.take().filter(|open| open.epoch == epoch) {
                None => Reply::NotOpen,
                Some(mut open) => {
                    let reply = append(&stream, &mut open, batch).await?;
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

/// The basin at `s2://HOST:PORT/BASIN`, which is created if it does not exist.
///
/// # Errors
/// If the address is not one, or the server does not answer.
pub async fn basin(url: &str) -> Result<S2Basin, String> {
    let (endpoints, name) = address(url)?;
    let failed = |error| format!("{url}: {error}");
    let s2 = S2::new(S2Config::new("unused").with_endpoints(endpoints)).map_err(failed)?;
    or_exists(s2.create_basin(CreateBasinInput::new(name.clone())).await).map_err(failed)?;
    Ok(s2.basin(name))
}

/// Accepts that a basin or stream exists already. S2's "ensure" calls would overwrite its configuration instead.
fn or_exists<T>(created: Result<T, RequestError>) -> Result<(), RequestError> {
    match created {
        Err(RequestError::Server(error)) if error.known_code() == Some(ErrorCode::ResourceAlreadyExists) => Ok(()),
        created => created.map(drop),
    }
}

/// Reads an address.
///
/// # Errors
/// Says what is wrong with it.
pub fn address(url: &str) -> Result<(S2Endpoints, BasinName), String> {
    let wrong = || format!("{url}: write s2://HOST:PORT/BASIN");
    let (host, name) = url.strip_prefix("s2://").and_then(|rest| rest.split_once('/')).ok_or_else(wrong)?;
    let name: BasinName = name.parse().map_err(|error| format!("{}: {error}", wrong()))?;
    Ok((S2Endpoints::for_endpoint(&format!("http://{host}")).map_err(|_| wrong())?, name))
}

/// Checks that the server at such an address answers. Blocks.
///
/// # Errors
/// Those of [`Streams::connect`].
pub fn reach(url: &str) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(Streams::connect(url, 0)).map(drop)
}

fn stream_name(log: u32) -> StreamName {
    format!("log-{log}").parse().expect("a short name")
}

/// Takes a log over.
async fn open(stream: &S2Stream, state: &mut Option<Open>, id: u64, claim: Claim) -> Result<Reply, Failure> {
    let opened = |open: &Open| Reply::Opened { epoch: open.epoch, next: open.next() };
    if let Some(open) = state.as_ref().filter(|open| open.by == id || claim == Claim::Reader) {
        return Ok(opened(open));
    }
    loop {
        let end = stream.check_tail().await.map_err(|error| error.to_string())?.seq_num;
        // What this process remembers outlasts expired items.
        *state = state.take().filter(|open| open.tail == end);
        let mut open = match state {
            Some(open) => open.clone(),
            None => last(stream, end, claim).await?,
        };
        match claim.grant((open.owner, open.since), open.epoch + 1) {
            Some(granted) => (open.owner, open.since) = granted,
            None => return Ok(Reply::Replaced { epoch: open.epoch }),
        }
        (open.by, open.epoch, open.begun) = (id, open.epoch + 1, open.tail);
        let Open { owner, since, .. } = open;
        // The table must fit into a read.
        open.producers.forget(PRODUCERS_MAX);
        *state = None;
        let content = Content::Opened { owner, since, producers: open.producers.clone() };
        if write(stream, &mut open, vec![content]).await? {
            return Ok(opened(state.insert(open)));
        }
        // Somebody else was faster.
    }
}

/// The state of a log whose stream ends at `end`, according to what is left of its last epoch.
async fn last(stream: &S2Stream, end: u64, claim: Claim) -> Result<Open, Failure> {
    let nobody = Open { by: 0, epoch: 0, begun: 0, owner: 0, since: 0, tail: 0, producers: Producers::default() };
    let Some(before) = end.checked_sub(1) else { return Ok(nobody) };
    let Item { epoch, begun, .. } = page(stream, before, 1).await?.ok_or(EXPIRED)?.items[0];
    // The item that names the owner may have expired. Whoever had the log in this very epoch is still its owner.
    let owner = match claim {
        Claim::Again { owner, epoch: last } if last == epoch => owner,
        _ => 0,
    };
    let mut open = Open { epoch, begun, owner, since: epoch, tail: begun, ..nobody };
    while open.tail < end {
        let Page { place, items } = page(stream, open.tail, PAGE.0).await?.ok_or(EXPIRED)?;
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

/// Appends records that are not in the log yet.
async fn append(stream: &S2Stream, open: &mut Open, batch: Batch) -> Result<Option<Reply>, Failure> {
    let producer = batch.producer;
    let (Some(_), known) = (batch.last(), open.producers.last(producer)) else { return Ok(None) };
    let number = known.map_or(0, |last| last.number);
    if batch.payloads.iter().any(|payload| payload.len() > PAGE.1) {
        return Ok(Some(Reply::TooLong { most: PAGE.1 }));
    }
    if batch.first > number + 1 {
        return Ok(None);
    }
    if batch.first == number + 1 {
        let mut records: Vec<Record> = batch.records().collect();
        while !records.is_empty() {
            let mut bytes = 0;
            let fits = |record: &&Record| {
                bytes += record.payload.len();
                bytes <= PAGE.1
            };
            let count = records.iter().take(PAGE.0).take_while(fits).count();
            let rest = records.split_off(count);
            if !write(stream, open, records.iter().cloned().map(Content::Record).collect()).await? {
                return Err("another process writes the log".to_owned());
            }
            let first = open.next() - count as u64;
            (first..).zip(&records).for_each(|(lsn, record)| open.producers.note(record, lsn));
            records = rest;
        }
    }
    Ok(open.producers.last(producer).map(|last| Reply::Appended { number: last.number, lsn: last.lsn }))
}

/// Writes items at the end of the log. `false` if the stream ends elsewhere.
async fn write(stream: &S2Stream, open: &mut Open, contents: Vec<Content>) -> Result<bool, Failure> {
    let count = contents.len() as u64;
    let encoded = contents.into_iter().map(|content| {
        let bytes = codec::encode(&Item { epoch: open.epoch, begun: open.begun, content });
        AppendRecord::new(bytes.map_err(|error| error.to_string())?).map_err(|error| error.to_string())
    });
    let records: Vec<AppendRecord> = encoded.collect::<Result<_, String>>()?;
    let batch = AppendRecordBatch::try_from_iter(records).map_err(|error| error.to_string())?;
    match stream.append(AppendInput::new(batch).with_match_seq_num(open.tail)).await {
        Ok(ack) => {
            assert!(ack.start.seq_num == open.tail, "the stream ended there");
            open.tail += count;
            Ok(true)
        }
        Err(AppendError::ConditionFailed(_)) => Ok(false),
        Err(error) => Err(error.to_string()),
    }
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
            let end = stream.check_tail().await.map_err(|error| error.to_string())?.seq_num;
            // Perhaps another process has the log by now, and this one would never learn of new records.
            *state = state.take().filter(|open| open.tail == end);
            return Ok(if state.is_some() { Reply::Rows { from, records: Vec::new() } } else { Reply::NotOpen });
        }
        sleep(WAIT.1).await;
    };
    // It is there if no epoch has begun since. If one has, what is found there says how many had begun before it.
    let mut place = from - 1 + epoch;
    loop {
        let Some(page) = page(stream, place, PAGE.0.min(limit as usize)).await? else {
            return Ok(Reply::Trimmed { start: next });
        };
        let start = page.lsn();
        let ahead = start.checked_sub(from).ok_or("the stream holds items of another log")?;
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

/// The first items that are left from a place on, up to the next gap.
async fn page(stream: &S2Stream, from: u64, most: usize) -> Result<Option<Page>, Failure> {
    let limits = ReadLimits::new().with_count(most.max(1)).with_bytes(2 * PAGE.1);
    let start = ReadStart::new().with_from(ReadFrom::SeqNum(from));
    let input = ReadInput::new().with_start(start).with_stop(ReadStop::new().with_limits(limits));
    match stream.read(input).await {
        Ok(batch) => {
            let Some(place) = batch.records.first().map(|record| record.seq_num) else { return Ok(None) };
            let consecutive = (place..).zip(&batch.records).take_while(|(place, record)| record.seq_num == *place);
            let items = consecutive.map(|(place, record)| {
                let item = codec::decode(&record.body).ok().filter(|_| !record.is_command_record());
                item.ok_or_else(|| format!("record {place} of the stream was not written by a log"))
            });
            Ok(Some(Page { place, items: items.collect::<Result<_, _>>()? }))
        }
        Err(ReadError::ReadUnwritten(_)) => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}
