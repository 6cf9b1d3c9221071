//! Watches: clients' long polls, answered from one background watch of all our keys.
//!
//! The feed's log is complete from `floor` to `seen`, because etcd sends changes in order and never splits a revision.
//! Only changes advance `seen`. Headers and progress notifications do not, since they may run ahead of changes that are
//! still in flight.

use super::Finished;
use super::progress::Demand;
use super::space::{ITEM_BYTES, Room, Space};
use component::ReplyMessage;
use consensus::rcs::message::{self, Answer, Ask, Change, Refusal, Watch};
use contract::Addr;
use host::ProcessHandle;
use host::gateway::etcd::{Etcd, EtcdError, Event, Keys, Read, Watcher};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A poll is answered after this time even if there are no changes.
const POLL: Duration = Duration::from_secs(1);
/// How long a poll waits for the background watch to catch up with the store. It takes the full time only if others use
/// the same etcd, because the watch does not see their changes.
const FRESH: Duration = Duration::from_millis(200);
/// How often polls are checked while nothing changes, and the pause after an error.
const TICK: Duration = Duration::from_millis(50);
/// How long a poll for old changes waits for etcd.
const PAST: Duration = Duration::from_millis(500);
/// The most changes kept. Older ones are fetched from etcd.
const CHANGES_MAX: usize = 10_000;
/// The most bytes kept.
const BYTES_MAX: usize = 16 << 20;
/// The most bytes of changes in one revision that fit in a message.
const REVISION_BYTES_MAX: usize = contract::codec::BODY_MAX - (4 << 10);
/// The most polls that may wait. Further clients are told to retry.
const POLLS_MAX: usize = 4_096;

/// The background watch and the polls that wait for it. Clones share both.
#[derive(Clone)]
pub struct Feed {
    etcd: Arc<Etcd>,
    space: Space,
    mailbox: ProcessHandle,
    shared: Arc<Mutex<Shared>>,
}

#[derive(Default)]
struct Shared {
    log: Log,
    polls: Vec<Poll>,
    /// Whether the log is of a history that etcd no longer has.
    is_void: bool,
    /// See [`Demand`].
    awaited: u64,
    is_watched: bool,
}

struct Poll {
    watch: Watch,
    call: u64,
    reply_to: Addr<ReplyMessage<Ask>>,
    asked: Instant,
    /// The store's revision when the poll arrived. The reply should cover everything up to it.
    reached: u64,
}

/// The recent changes.
struct Log {
    /// The first revision from which all changes are here; `u64::MAX` until the watch starts.
    floor: u64,
    /// The last revision received.
    seen: u64,
    changes: VecDeque<Change>,
    bytes: usize,
}

/// The log's answer to a poll.
#[derive(Debug, PartialEq, Eq)]
enum Told {
    /// There are changes.
    Changes(Answer),
    /// There are none yet.
    Nothing(Answer),
    /// The poll asks for changes that the log no longer holds.
    Past,
}

impl Feed {
    /// Starts the background watch.
    pub fn start(etcd: Arc<Etcd>, space: Space, mailbox: ProcessHandle) -> std::io::Result<Feed> {
        let feed = Feed { etcd, space, mailbox, shared: Arc::default() };
        let watching = feed.clone();
        std::thread::Builder::new().name("etcd-watch".to_owned()).spawn(move || watching.run())?;
        Ok(feed)
    }

    /// Answers a poll. `None` means that the reply comes later, through the mailbox.
    pub fn ask(&self, watch: Watch, call: u64, reply_to: Addr<ReplyMessage<Ask>>) -> Option<Answer> {
        let reached = match self.reached(&watch) {
            Ok(reached) => reached,
            Err(answer) => return Some(answer),
        };
        let mut shared = self.lock();
        shared.is_watched = true;
        let poll = Poll { watch, call, reply_to, asked: Instant::now(), reached };
        match shared.log.tell(&poll.watch) {
            Told::Changes(answer) if shared.log.seen >= reached => Some(answer),
            Told::Past => {
                drop(shared);
                Some(self.past(&poll.watch))
            }
            Told::Changes(_) | Told::Nothing(_) if shared.polls.len() < POLLS_MAX => {
                shared.polls.push(poll);
                None
            }
            _ => Some(Answer::Retry { leader: None }),
        }
    }

    /// The last revision received; 0 before the watch starts.
    pub fn seen(&self) -> u64 {
        self.lock().log.seen
    }

    /// A read of the empty key asks only for the revision. The etcd port makes one for a progress request, and then waits
    /// until its watch has reached that revision.
    pub fn note_read(&self, keys: &message::Keys, answer: &Answer) {
        if let (message::Keys::One(key), Answer::Range(range)) = (keys, answer)
            && key.is_empty()
        {
            let mut shared = self.lock();
            shared.awaited = shared.awaited.max(range.revision);
        }
    }

    /// The clients' demand since the last call.
    pub fn take_demand(&self) -> Demand {
        let mut shared = self.lock();
        let is_watched = std::mem::take(&mut shared.is_watched) || !shared.polls.is_empty();
        Demand { seen: shared.log.seen, awaited: shared.awaited, is_watched }
    }

    /// Drops the log and starts again from the current revision, after etcd was restored from a backup.
    pub fn start_over(&self) {
        let mut shared = self.lock();
        shared.is_void = true;
        shared.awaited = 0;
    }

    /// Returns the store's revision, or a refusal if the requested one was compacted. Asking the store makes all
    /// gateways refuse at the same revision.
    fn reached(&self, watch: &Watch) -> Result<u64, Answer> {
        match self.revision(watch.from.max(1)) {
            Ok(revision) => Ok(revision),
            Err(EtcdError::Future) => Ok(0),
            Err(EtcdError::Compacted(_)) => Err(match self.etcd.floor_by(&self.space.progress()) {
                Ok(floor) => Answer::Refused(Refusal::Compacted(floor)),
                Err(_) => Answer::Retry { leader: None },
            }),
            Err(_) => Err(Answer::Retry { leader: None }),
        }
    }

    /// The store's revision, if it can be read at revision `at`. Reads one key, because etcd counts all keys of a range.
    fn revision(&self, at: u64) -> Result<u64, EtcdError> {
        let read = Read { keys: Keys::one(self.space.progress()), revision: at, limit: 1, linearizable: true };
        Ok(self.etcd.range(&read)?.revision)
    }

    /// Fetches changes from etcd that the log does not hold.
    fn past(&self, watch: &Watch) -> Answer {
        let told = self.etcd.watch(&self.space.all(), watch.from.max(1)).and_then(|mut watcher| watcher.next(PAST));
        match told {
            Ok(events) => {
                let seen = events.last().map_or(0, Event::revision);
                let changes: Vec<Change> = events.into_iter().filter_map(|event| self.space.change(event)).collect();
                page(watch, changes.iter(), seen).1
            }
            Err(EtcdError::Compacted(floor)) => Answer::Refused(Refusal::Compacted(floor)),
            Err(_) => Answer::Retry { leader: None },
        }
    }

    /// Watches for as long as somebody else has the feed, and restarts after errors.
    fn run(&self) {
        let mut watcher = None;
        while Arc::strong_count(&self.shared) > 1 {
            if std::mem::take(&mut self.lock().is_void) {
                (watcher, self.lock().log) = (None, Log::default());
            }
            let told = match &mut watcher {
                None => self.begin().map(|begun| watcher = Some(begun)).map(|()| Vec::new()),
                Some(watcher) => watcher.next(TICK),
            };
            match told {
                Ok(events) => self.heard(events),
                Err(error) => {
                    watcher = None;
                    if let EtcdError::Compacted(_) = error {
                        // The missing changes are gone, so start again from the current revision.
                        self.lock().log = Log::default();
                    }
                    self.heard(Vec::new());
                    std::thread::sleep(TICK);
                }
            }
        }
    }

    /// Starts a watch after the last revision seen, or initially after the current one.
    fn begin(&self) -> Result<Watcher, EtcdError> {
        // Also shows a missing right, which a watch cannot tell from an expired token.
        let now = self.revision(0)?;
        if self.seen() == 0 {
            self.lock().log.begin(now);
        }
        self.etcd.watch(&self.space.all(), self.seen() + 1)
    }

    /// Records changes, then answers the polls that are due.
    fn heard(&self, events: Vec<Event>) {
        let mut shared = self.lock();
        for event in events {
            let revision = event.revision();
            shared.log.push(revision, self.space.change(event));
        }
        shared.log.bound();
        let Shared { log, polls, .. } = &mut *shared;
        let now = Instant::now();
        polls.retain(|poll| {
            let waited = now.saturating_duration_since(poll.asked);
            let answer = match log.tell(&poll.watch) {
                Told::Changes(answer) if log.seen >= poll.reached || waited >= FRESH => answer,
                Told::Nothing(answer) if waited >= POLL => answer,
                Told::Changes(_) | Told::Nothing(_) => return true,
                Told::Past => Answer::Retry { leader: None },
            };
            // If the reply is lost, the client retries.
            self.mailbox.put(Finished { reply_to: poll.reply_to, answered: ReplyMessage { id: poll.call, answer } });
            false
        });
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        // A panic leaves the log consistent, because its methods check before they change anything.
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for Log {
    fn default() -> Self {
        Log { floor: u64::MAX, seen: 0, changes: VecDeque::new(), bytes: 0 }
    }
}

impl Log {
    /// Starts after `revision`.
    fn begin(&mut self, revision: u64) {
        (self.floor, self.seen) = (revision + 1, revision);
    }

    /// Records the next event. `change` is `None` if it does not concern clients.
    fn push(&mut self, revision: u64, change: Option<Change>) {
        assert!(revision >= self.seen, "etcd tells changes in order");
        self.seen = revision;
        if let Some(change) = change {
            self.bytes += size(&change);
            self.changes.push_back(change);
        }
    }

    /// Drops whole revisions, oldest first, until the log is within its limits.
    fn bound(&mut self) {
        while self.changes.len() > CHANGES_MAX || self.bytes > BYTES_MAX {
            let Some(first) = self.changes.front().map(Change::revision) else { return };
            self.floor = first + 1;
            while self.changes.front().is_some_and(|change| change.revision() == first) {
                self.bytes -= self.changes.pop_front().as_ref().map_or(0, size);
            }
        }
    }

    fn tell(&self, watch: &Watch) -> Told {
        if watch.from < self.floor {
            return Told::Past;
        }
        let (some, answer) = page(watch, self.changes.iter(), self.seen);
        if some { Told::Changes(answer) } else { Told::Nothing(answer) }
    }
}

/// Answers with as many whole revisions as are wanted and fit, but at least one. The flag says whether there are any
/// changes. `changes` must be complete from [`Watch::from`] to `seen`.
fn page<'a>(watch: &Watch, changes: impl Iterator<Item = &'a Change>, seen: u64) -> (bool, Answer) {
    let mut taken: Vec<Change> = Vec::new();
    let mut until = seen.max(watch.from.saturating_sub(1));
    let mut room = Room::new();
    // The current revision, and where it starts in `taken`.
    let (mut current, mut start) = (0, 0);
    for change in changes.filter(|change| change.revision() >= watch.from && watch.keys.contains(change.key())) {
        if change.revision() != current {
            (current, start) = (change.revision(), taken.len());
        }
        taken.push(change.clone());
        let fits = room.take(size(change));
        let wanted = watch.limit == 0 || taken.len() as u64 <= watch.limit;
        if start > 0 && !(fits && wanted) {
            taken.truncate(start);
            until = current - 1;
            break;
        }
    }
    if taken.iter().map(|change| ITEM_BYTES + size(change)).sum::<usize>() > REVISION_BYTES_MAX {
        // etcd deletes any number of keys in one revision. A client that cannot be told so has to list the keys again.
        return (true, Answer::Refused(Refusal::Compacted(taken[0].revision() + 1)));
    }
    (!taken.is_empty(), Answer::Changes { from: watch.from, until, changes: taken })
}

fn size(change: &Change) -> usize {
    match change {
        Change::Put(row) => row.key.len() + row.value.len(),
        Change::Deleted { key, .. } => key.len(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use consensus::rcs::message::Keys;

    fn deleted(key: &str, revision: u64) -> Change {
        Change::Deleted { key: key.as_bytes().into(), revision }
    }

    fn watch(from: u64, limit: u64) -> Watch {
        Watch { keys: Keys::Prefix((&b"a"[..]).into()), from, limit }
    }

    fn log() -> Log {
        let mut log = Log::default();
        log.begin(10);
        let story = [(11, Some("a1")), (11, Some("a2")), (12, Some("b")), (13, None), (14, Some("a3")), (15, None)];
        for (revision, key) in story {
            log.push(revision, key.map(|key| deleted(key, revision)));
        }
        log
    }

    fn changes(from: u64, until: u64, changes: Vec<Change>) -> Answer {
        Answer::Changes { from, until, changes }
    }

    #[test]
    fn an_answer_claims_no_more_than_it_tells() {
        let log = log();
        let first = vec![deleted("a1", 11), deleted("a2", 11)];
        let both = [first.clone(), vec![deleted("a3", 14)]].concat();
        assert_eq!(log.tell(&watch(11, 0)), Told::Changes(changes(11, 15, both)));
        assert_eq!(log.tell(&watch(11, 2)), Told::Changes(changes(11, 13, first.clone())), "14 is still to come");
        assert_eq!(log.tell(&watch(11, 1)), Told::Changes(changes(11, 13, first)), "a revision is not parted");
        assert_eq!(log.tell(&watch(15, 0)), Told::Nothing(changes(15, 15, vec![])));
        assert_eq!(log.tell(&watch(20, 0)), Told::Nothing(changes(20, 19, vec![])), "20 has not been");
        assert_eq!(log.tell(&watch(10, 0)), Told::Past);
        assert_eq!(Log::default().tell(&watch(1, 0)), Told::Past);
    }

    #[test]
    fn a_revision_that_fits_in_no_message_makes_its_watchers_list_again() {
        let mut log = log();
        for _ in 0..1_100 {
            log.push(16, Some(deleted(&"a".repeat(1_000), 16)));
        }
        assert_eq!(log.tell(&watch(14, 0)), Told::Changes(changes(14, 15, vec![deleted("a3", 14)])));
        assert_eq!(log.tell(&watch(16, 0)), Told::Changes(Answer::Refused(Refusal::Compacted(17))));
    }

    #[test]
    fn a_log_that_is_too_long_forgets_whole_revisions() {
        let mut log = log();
        for n in 0..CHANGES_MAX as u64 {
            log.push(16 + n / 2, Some(deleted("a", 16 + n / 2)));
        }
        log.bound();
        assert_eq!((log.floor, log.changes.len()), (15, CHANGES_MAX));
        log.push(1 << 40, Some(deleted("a", 1 << 40)));
        log.bound();
        assert_eq!((log.floor, log.changes.len()), (17, CHANGES_MAX - 1));
        assert_eq!(log.bytes, log.changes.iter().map(size).sum::<usize>());
    }
}
