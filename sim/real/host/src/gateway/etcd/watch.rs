//! A stream of changes from one server.

use super::failure::Failure;
use super::server::Connection;
use super::types::{EtcdError, Event, Keys, Read};
use super::{ANSWER_MAX, Etcd, convert};
use etcd_client::{WatchOptions, WatchResponse, WatchStream};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Changes of some keys from a revision on, in order, without gaps, those of one revision never parted. After an
/// error it is of no more use: watch anew behind the last change that was seen.
pub struct Watcher {
    etcd: Arc<Etcd>,
    server: usize,
    connection: Arc<Connection>,
    stream: WatchStream,
    /// The first revision that has not been reported.
    from: u64,
}

impl Etcd {
    /// Watches keys from the revision `from` on, which may lie in the future.
    pub fn watch(self: &Arc<Self>, keys: &Keys, from: u64) -> Result<Watcher, EtcdError> {
        let options = WatchOptions::new().with_start_revision(convert::signed(from));
        let options = match &keys.end {
            Some(end) => options.with_range(end.clone()),
            None => options,
        };
        let server = self.current.load(Ordering::Relaxed);
        let watcher = self.attempt(server, |connection| {
            let mut watches = connection.client.watch_client().max_decoding_message_size(ANSWER_MAX);
            let mut stream = self.wait(watches.watch(keys.first.clone(), Some(options.clone())))?;
            match self.wait(stream.message())? {
                Some(created) if !created.canceled() => {
                    Ok(Watcher { etcd: Arc::clone(self), server, connection: Arc::clone(connection), stream, from })
                }
                refused => Err(match ended(refused.as_ref()) {
                    // Older servers say this of an expired token too.
                    Failure::Denied => Failure::Token,
                    other => other,
                }),
            }
        });
        Ok(watcher?)
    }

    /// The first revision that can still be read: asked when a read was refused with [`EtcdError::Compacted`],
    /// which does not say it. 0 if nothing was forgotten.
    pub fn floor(self: &Arc<Self>) -> Result<u64, EtcdError> {
        self.floor_by(b"\0")
    }

    /// The same for a user who may not read all keys, but may read `key`.
    pub fn floor_by(self: &Arc<Self>, key: &[u8]) -> Result<u64, EtcdError> {
        // A watch from the first revision would make a server that has forgotten nothing read its whole history.
        let read = Read { keys: Keys::one(key), revision: 1, limit: 1, linearizable: true };
        match self.range(&read) {
            Err(EtcdError::Compacted(_)) => {}
            other => return other.map(|_| 0),
        }
        match self.watch(&read.keys, 1)?.next(self.timeout) {
            Err(EtcdError::Compacted(floor)) => Ok(floor),
            Err(error) => Err(error),
            Ok(_) => Err(EtcdError::Unavailable("it did not say how far it is compacted".to_owned())),
        }
    }
}

impl Watcher {
    /// The next changes; none if there were none for so long. [`EtcdError::Compacted`] says from where on to watch
    /// after everything was read anew.
    pub fn next(&mut self, wait: Duration) -> Result<Vec<Event>, EtcdError> {
        let Watcher { etcd, server, connection, stream, from } = self;
        let until = tokio::time::Instant::now() + wait;
        loop {
            let message = etcd.runtime.block_on(async { tokio::time::timeout_at(until, stream.message()).await });
            let failure = match message {
                // Calls notice a silent server long before a ping does.
                Err(_) if connection.is_closed() => Failure::Connection("the watch's connection was closed".to_owned()),
                Err(_) => return Ok(Vec::new()),
                Ok(Ok(Some(message))) if !message.canceled() => {
                    let events = unreported(message.events().iter().filter_map(convert::event), from);
                    if events.is_empty() {
                        continue;
                    }
                    return Ok(events);
                }
                Ok(Ok(last)) => ended(last.as_ref()),
                Ok(Err(error)) => Failure::of(&error),
            };
            // Whoever closed the connection has also decided whether to leave its server.
            if !connection.is_closed() {
                etcd.react(*server, Some(connection), &failure);
            }
            return Err(failure.into());
        }
    }
}

/// Why a watch ended with this message, or without one.
fn ended(last: Option<&WatchResponse>) -> Failure {
    match last {
        Some(last) if last.compact_revision() > 0 => {
            Failure::Request(EtcdError::Compacted(convert::unsigned(last.compact_revision())))
        }
        Some(last) => Failure::said(0, &format!("the watch ended: {}", last.cancel_reason())),
        None => Failure::Connection("the watch ended: the server closed it".to_owned()),
    }
}

/// The events from revision `from` on, which then moves behind them. Before 3.5.22, a server that catches up from a
/// snapshot sends older ones to a watch that starts in its future.
fn unreported(events: impl Iterator<Item = Event>, from: &mut u64) -> Vec<Event> {
    let events: Vec<Event> = events.filter(|event| event.revision() >= *from).collect();
    *from = events.last().map_or(*from, |last| last.revision() + 1);
    events
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_repeated_events_are_dropped() {
        let mut from = 5;
        let mut hear = |revisions: &[u64]| {
            let events = revisions.iter().map(|&revision| Event::Deleted { key: Vec::new(), revision });
            unreported(events, &mut from).iter().map(Event::revision).collect::<Vec<_>>()
        };
        assert!(hear(&[3, 4]).is_empty());
        assert_eq!(hear(&[4, 5, 5, 7]), [5, 5, 7]);
        assert_eq!(hear(&[7, 8]), [8]);
    }
}
