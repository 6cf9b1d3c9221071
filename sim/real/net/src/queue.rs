//! Frames to be sent to one peer: bounded in number and bytes, oldest dropped first.

use crate::faults::Faults;
use crate::layouts::SentLayouts;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// An empty queue keeps at most this much memory, in bytes.
const KEPT: usize = 1 << 20;

/// Encoded frames for one peer, filled by the threads of processes and emptied by the task of the link.
///
/// When it is full, the oldest frames are dropped: they have most likely been sent again.
#[derive(Debug)]
pub(crate) struct OutQueue {
    frames_max: usize,
    bytes_max: usize,
    waiting: Mutex<Waiting>,
    filled: Notify,
    pub(crate) faults: Faults,
    pub(crate) layouts: SentLayouts,
}

/// The frames, one after the other, so that many of them can be taken with one copy.
#[derive(Debug, Default)]
struct Waiting {
    lengths: VecDeque<usize>,
    /// Each frame has the offsets of the process ids in its body here.
    ids: VecDeque<Vec<usize>>,
    bytes: Vec<u8>,
    /// Bytes at the front that belong to frames already taken or dropped.
    gone: usize,
}

impl OutQueue {
    pub(crate) fn new(frames_max: usize, bytes_max: usize) -> Self {
        assert!(frames_max > 0 && bytes_max > 0, "a queue holds something");
        let waiting = Mutex::default();
        let filled = Notify::new();
        let faults = Faults::default();
        OutQueue { frames_max, bytes_max, waiting, filled, faults, layouts: SentLayouts::default() }
    }

    /// Adds a frame and returns how many older ones it pushed out. A single frame always fits.
    pub(crate) fn push(&self, frame: &[u8]) -> u64 {
        self.push_with_ids(frame, Vec::new())
    }

    /// Like [`OutQueue::push`], for a frame that may have to be [renumbered](crate::names).
    pub(crate) fn push_with_ids(&self, frame: &[u8], ids: Vec<usize>) -> u64 {
        let mut waiting = self.lock();
        let was_empty = waiting.lengths.is_empty();
        let mut dropped = 0;
        while !waiting.lengths.is_empty()
            && (waiting.lengths.len() >= self.frames_max || waiting.len() + frame.len() > self.bytes_max)
        {
            waiting.skip(1);
            dropped += 1;
        }
        waiting.bytes.extend_from_slice(frame);
        waiting.lengths.push_back(frame.len());
        waiting.ids.push_back(ids);
        assert!(waiting.lengths.len() <= self.frames_max, "the queue keeps its bound");
        drop(waiting);
        if was_empty {
            self.filled.notify_one();
        }
        dropped
    }

    /// How many frames wait.
    pub(crate) fn len(&self) -> usize {
        self.lock().lengths.len()
    }

    /// Moves frames to the end of `batch` until it holds `enough` bytes; returns how many.
    pub(crate) fn take(&self, batch: &mut Vec<u8>, enough: usize) -> u64 {
        let mut waiting = self.lock();
        let mut frames = 0;
        let mut bytes = 0;
        while batch.len() + bytes < enough
            && let Some(length) = waiting.lengths.get(frames)
        {
            bytes += length;
            frames += 1;
        }
        batch.extend_from_slice(&waiting.bytes[waiting.gone..][..bytes]);
        waiting.skip(frames);
        frames as u64
    }

    /// Removes the oldest frame, and returns it with the offsets of its process ids.
    pub(crate) fn pop(&self) -> Option<(Vec<u8>, Vec<usize>)> {
        let mut waiting = self.lock();
        let ids = std::mem::take(waiting.ids.front_mut()?);
        let frame = waiting.bytes[waiting.gone..][..waiting.lengths[0]].to_vec();
        waiting.skip(1);
        Some((frame, ids))
    }

    /// Waits until there is something to send. For one consumer; may be dropped and asked again.
    pub(crate) async fn ready(&self) {
        while self.lock().lengths.is_empty() || self.faults.hold() {
            self.filled.notified().await;
        }
    }

    /// Ends a fault and returns how often it had an effect.
    pub(crate) fn end_fault(&self, id: u64) -> u64 {
        let effects = self.faults.end(id);
        self.filled.notify_one();
        effects
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        // Nothing panics between two changes of the queue but its own assertion, after which it is whole.
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiting {
    fn len(&self) -> usize {
        self.bytes.len() - self.gone
    }

    /// Removes the oldest frames.
    fn skip(&mut self, frames: usize) {
        self.gone += self.lengths.drain(..frames).sum::<usize>();
        self.ids.drain(..frames);
        if self.len() == 0 {
            self.bytes.clear();
            self.bytes.shrink_to(KEPT);
            self.gone = 0;
        } else if self.gone > self.len() {
            // Each byte is moved at most once for each byte that has gone.
            self.bytes.drain(..self.gone);
            self.gone = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_frames_go_when_either_bound_is_reached() {
        let queue = OutQueue::new(3, 10);
        let dropped: Vec<u64> = (0..5_u8).map(|byte| queue.push(&[byte; 2])).collect();
        assert_eq!(dropped, [0, 0, 0, 1, 1]);
        assert_eq!(queue.push(&[9; 7]), 2);
        let mut batch = Vec::new();
        assert_eq!(queue.take(&mut batch, 1 << 20), 2);
        assert_eq!(batch, [4, 4, 9, 9, 9, 9, 9, 9, 9]);
    }

    #[test]
    fn a_frame_larger_than_the_byte_bound_still_goes_alone() {
        let queue = OutQueue::new(3, 10);
        queue.push(&[1; 4]);
        assert_eq!(queue.push(&[2; 50]), 1);
        let mut batch = Vec::new();
        assert_eq!(queue.take(&mut batch, 1), 1);
        assert_eq!(batch.len(), 50);
    }

    #[test]
    fn frames_keep_their_order_and_bounds_while_others_come_and_go() {
        let queue = OutQueue::new(50, 2_000);
        let (mut model, mut batch) = (VecDeque::new(), Vec::new());
        for step in 0..5_000_usize {
            let frame = vec![step as u8; 1 + step * 7 % 90];
            let dropped = queue.push(&frame);
            model.drain(..dropped as usize);
            model.push_back(frame);
            let held: usize = model.iter().map(Vec::len).sum();
            assert!(model.len() <= 50 && held <= 2_000 && held == queue.lock().len());
            if step % 61 == 0 {
                batch.clear();
                let taken = queue.take(&mut batch, step % 700) as usize;
                assert_eq!(batch, model.drain(..taken).flatten().collect::<Vec<u8>>());
            }
        }
    }

    #[test]
    fn a_batch_ends_when_it_is_large_enough() {
        let queue = OutQueue::new(10, 1000);
        for _ in 0..4 {
            assert_eq!(queue.push(&[0; 10]), 0);
        }
        let mut batch = Vec::new();
        assert_eq!(queue.take(&mut batch, 15), 2);
        assert_eq!(queue.take(&mut batch, 15), 0);
    }
}
