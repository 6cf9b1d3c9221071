//! Verifies what servers send. The events of an account are processed in order, those of different accounts at the same time.

use super::directory::{Directory, Home};
use super::upstream::News;
use atproto::identity::key::PublicKey;
use atproto::stream::worker::check;
use atproto::wire::commit::CommitError;
use atproto::wire::verify::Rejection;
use atproto::wire::{Cid, Frame};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::sleep;
use tokio_websockets::Payload;

/// Accounts are spread over so many tasks.
const LANES: usize = 64;
/// Events that wait for a task.
const QUEUE: usize = 256;
/// Accounts that a task remembers. Then it begins anew, and asks the directory again.
const ACCOUNTS: usize = 50_000;
/// How often a lookup is tried, and the pause between two attempts.
const LOOKUP_ATTEMPTS: usize = 4;
const LOOKUP_PAUSE: Duration = Duration::from_millis(500);

/// The result for an event. Results come in the order in which events are done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Told {
    /// The server, by its place in the list.
    pub server: usize,
    /// Its place among the messages of that server, from 0.
    pub place: u64,
    /// The server's number; notices have none.
    pub seq: Option<u64>,
    /// Its kind, as `#commit`.
    pub kind: &'static str,
    /// The account.
    pub did: String,
    /// Whether it is right.
    pub verdict: Verdict,
    /// The time since it has come.
    pub took: Duration,
}

/// Whether an event is right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is signed by its account, and explains what has changed. `follows` if it also goes on where the last one ended.
    Right {
        /// Whether nothing is missing in between, as far as this is known.
        follows: bool,
    },
    /// Nobody signs events of this kind.
    Unsigned,
    /// It is wrong.
    Refused(String),
    /// The directory has not said whose key is the right one.
    Undecided(String),
}

/// Something about the connections, or an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A server is connected.
    Open(usize),
    /// It is not any more, and why.
    Closed(usize, String),
    /// An event is done.
    Event(Told),
}

/// The cached state of an account.
#[derive(Clone, Debug, Default)]
struct Known {
    home: Option<Home>,
    /// The last revision and the tree after it.
    last: Option<(String, Cid)>,
}

/// Verifies everything that comes, until nobody receives the reports or no news come any more.
pub async fn verify(mut news: Receiver<News>, directory: Directory, reports: Sender<Report>) {
    // Nobody can foresee which accounts share a task.
    let secret = SystemTime::now();
    let directory = Arc::new(directory);
    let lane = |_| {
        let (events, waiting) = channel(QUEUE);
        tokio::spawn(work(waiting, Arc::clone(&directory), reports.clone()));
        events
    };
    let lanes: Vec<Sender<Event>> = (0..LANES).map(lane).collect();
    let mut places = BTreeMap::<usize, u64>::new();
    while let Some(news) = news.recv().await {
        let is_heard = match news {
            News::Open(server) => reports.send(Report::Open(server)).await.is_ok(),
            News::Closed(server, why) => reports.send(Report::Closed(server, why)).await.is_ok(),
            News::Message(server, came, message) => {
                let next = places.entry(server).or_default();
                let place = std::mem::replace(next, *next + 1);
                let did = account(&message).to_owned();
                let mut hasher = DefaultHasher::new();
                (secret, &did).hash(&mut hasher);
                let lane = hasher.finish() as usize % LANES;
                lanes[lane].send(Event { server, place, came, did, message }).await.is_ok()
            }
        };
        if !is_heard {
            return;
        }
    }
}

struct Event {
    server: usize,
    place: u64,
    came: Instant,
    /// The account; empty if there is none.
    did: String,
    message: Payload,
}

/// The account of an event; empty if there is none.
fn account(message: &[u8]) -> &str {
    match Frame::decode(message) {
        Ok(Frame::Commit(event)) => event.repo,
        Ok(Frame::Sync(event)) => event.did,
        Ok(Frame::Identity(event)) => event.did,
        Ok(Frame::Account(event)) => event.did,
        _ => "",
    }
}

async fn work(mut waiting: Receiver<Event>, directory: Arc<Directory>, reports: Sender<Report>) {
    let mut accounts = BTreeMap::<String, Known>::new();
    while let Some(Event { server, place, came, did, message }) = waiting.recv().await {
        if accounts.len() >= ACCOUNTS && !accounts.contains_key(&did) {
            accounts.clear();
        }
        let known = accounts.entry(did.clone()).or_default();
        let (kind, seq, verdict) = match Frame::decode(&message) {
            Ok(frame) => (kind(&frame), frame.seq(), verify_event(&frame, &message, known, &directory).await),
            Err(error) => ("broken", None, Verdict::Refused(error.to_string())),
        };
        let told = Told { server, place, seq, kind, did, verdict, took: came.elapsed() };
        if reports.send(Report::Event(told)).await.is_err() {
            return;
        }
    }
}

fn kind(frame: &Frame<'_>) -> &'static str {
    match frame {
        Frame::Commit(_) => "#commit",
        Frame::Sync(_) => "#sync",
        Frame::Identity(_) => "#identity",
        Frame::Account(_) => "#account",
        Frame::Info(_) => "#info",
        Frame::Error(_) => "error",
        Frame::Unknown(_) => "unknown",
    }
}

async fn verify_event(frame: &Frame<'_>, message: &[u8], known: &mut Known, directory: &Directory) -> Verdict {
    let (did, rev, before) = match frame {
        Frame::Commit(event) => (event.repo, event.rev, event.since.zip(event.prev_data)),
        Frame::Sync(event) => (event.did, event.rev, None),
        Frame::Error(error) => return Verdict::Refused(error.error.to_owned()),
        Frame::Identity(_) => {
            known.home = None;
            return Verdict::Unsigned;
        }
        Frame::Account(_) | Frame::Info(_) | Frame::Unknown(_) => return Verdict::Unsigned,
    };
    // A key that is remembered may be out of date.
    for is_fresh in [known.home.is_none(), true] {
        if is_fresh {
            known.home = match look_up(directory, did).await {
                Ok(home) => Some(home),
                Err(verdict) => return verdict,
            };
        }
        let Some((key, _)) = &known.home else { unreachable!("it was looked up") };
        let key = match PublicKey::from_did_key(key) {
            Ok(key) => key,
            Err(error) => return Verdict::Refused(error.to_string()),
        };
        match check(message, &key, false) {
            Ok(commit) => {
                let last = known.last.replace((rev.to_owned(), commit.data));
                let follows = match (last, before) {
                    (Some((rev, data)), Some((since, prev))) => rev == since && data == prev,
                    _ => true,
                };
                return Verdict::Right { follows };
            }
            Err(Rejection::Commit(CommitError::Signature(_))) if !is_fresh => {}
            Err(rejection) => return Verdict::Refused(rejection.to_string()),
        }
    }
    unreachable!("the second key is a fresh one")
}

/// The account's key and server, or else the verdict on its event.
async fn look_up(directory: &Directory, did: &str) -> Result<Home, Verdict> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        match directory.home(did).await {
            Ok(Some(home)) => return Ok(home),
            Ok(None) => return Err(Verdict::Refused("the directory has no such account".to_owned())),
            Err(why) if attempts == LOOKUP_ATTEMPTS => return Err(Verdict::Undecided(why)),
            Err(_) => sleep(LOOKUP_PAUSE).await,
        }
    }
}

/// Up to which event everything of a server is done, although later ones may be done first.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    next: u64,
    done: BTreeMap<u64, Option<u64>>,
    /// The number of the last event, with which another connection can go on.
    pub cursor: Option<u64>,
}

impl Progress {
    /// The event at this place is done.
    pub fn end(&mut self, place: u64, seq: Option<u64>) {
        self.done.insert(place, seq);
        while let Some(seq) = self.done.remove(&self.next) {
            self.next += 1;
            self.cursor = seq.or(self.cursor);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Progress;

    #[test]
    fn a_cursor_passes_no_event_that_is_not_done() {
        let mut progress = Progress::default();
        let cursors: Vec<_> = [(1, Some(12)), (0, Some(11)), (3, Some(15)), (2, None), (4, None)]
            .map(|(place, seq)| {
                progress.end(place, seq);
                progress.cursor
            })
            .into();
        assert_eq!(cursors, [None, Some(12), Some(12), Some(15), Some(15)]);
    }
}
