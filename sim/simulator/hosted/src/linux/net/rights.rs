//! Descriptors on their way through a Unix socket (`SCM_RIGHTS`).

use super::Kind;
use super::control::Report;
use crate::linux::Os;
use crate::linux::ids::{Handle, SocketId};
use std::collections::VecDeque;
use std::ops::Range;

/// What has been passed to one socket. Positions count its bytes, or its datagrams.
#[derive(Default)]
pub(crate) struct Rights {
    parcels: VecDeque<Parcel>,
    written: usize,
    read: usize,
}

/// The descriptions of one message. It has a reference to each.
struct Parcel {
    span: Range<usize>,
    handles: Vec<Handle>,
}

impl Rights {
    pub fn note_written(&mut self, count: usize, handles: &[Handle]) {
        if !handles.is_empty() {
            self.parcels.push_back(Parcel { span: self.written..self.written + count, handles: handles.to_vec() });
        }
        self.written += count;
    }

    /// A read ends with the first message that has descriptors.
    pub fn longest_read(&self) -> usize {
        self.parcels.front().map_or(usize::MAX, |parcel| parcel.span.end - self.read)
    }

    pub fn take_all(&mut self) -> impl Iterator<Item = Handle> {
        self.parcels.drain(..).flat_map(|parcel| parcel.handles)
    }
}

impl Os {
    /// Follows each read. Returns the descriptions that it has reached, with a reference to each.
    #[inline]
    pub(super) fn take_rights(&mut self, id: SocketId, count: usize, is_peek: bool) -> Vec<Handle> {
        let Kind::Pair(end) = &mut self.net[id].kind else { return Vec::new() };
        let Rights { parcels, read, .. } = &mut end.rights;
        let reached = parcels.front().filter(|parcel| parcel.span.start < *read + count);
        let handles = reached.map_or_default(|parcel| parcel.handles.clone());
        if is_peek {
            self.descriptors.retain(&handles);
            return handles;
        } else if !handles.is_empty() {
            parcels.pop_front();
        }
        *read += count;
        handles
    }

    /// Gives descriptors to those that fit in `room` bytes of control messages and in the table. The others are closed.
    #[cold]
    pub(super) fn deliver_rights(&mut self, handles: Vec<Handle>, room: usize) -> Report {
        let mut report = Report::new(room);
        let mut numbers = Vec::new();
        for handle in handles {
            let fits = size_of::<libc::cmsghdr>() + numbers.len() + size_of::<i32>() <= room;
            if fits && let Ok(descriptor) = self.duplicate(handle, 0) {
                numbers.extend((descriptor as i32).to_ne_bytes());
            } else {
                report.is_truncated = true;
            }
            self.release(handle);
        }
        if !numbers.is_empty() {
            report.add(libc::SOL_SOCKET, libc::SCM_RIGHTS, &numbers);
        }
        report
    }
}
