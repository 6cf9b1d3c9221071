//! Frees the blocks of deleted files on another thread.
//!
//! Removing a name is quick, but freeing blocks can take tens of milliseconds, as on ext4 with `discard`. The kernel does
//! that when the last descriptor closes. So a file is held open across its `unlink`, and only the close is deferred:
//! names and durability are as without this module.

use rustix::fd::OwnedFd;
use rustix::fs::{Mode, OFlags};
use std::sync::mpsc::{SyncSender, sync_channel};

/// The most files that wait to be closed. The caller closes any further one itself.
const WAITING_MAX: usize = 8;
/// A process with less free space may be deleting a file to make room, and must get that room at once.
const FREE_BYTES_MIN: u64 = 2 << 30;

/// Its thread starts with the first file, and ends when this is dropped.
#[derive(Debug, Default)]
pub(super) struct Reclaimer(Option<SyncSender<OwnedFd>>);

impl Reclaimer {
    pub(super) fn close(&mut self, file: OwnedFd) {
        let files = self.0.get_or_insert_with(|| {
            let (files, waiting) = sync_channel(WAITING_MAX);
            // Without a thread the channel is closed, and refuses every file.
            let _ =
                std::thread::Builder::new().name("reclaim".to_owned()).spawn(move || while waiting.recv().is_ok() {});
            files
        });
        // A refused file is dropped here, which closes it.
        let _ = files.try_send(file);
    }
}

/// Opens a file that is about to be deleted, unless its space may be needed at once.
pub(super) fn hold(root: &OwnedFd, path: &str) -> Option<OwnedFd> {
    let usage = rustix::fs::fstatvfs(root).ok()?;
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let file = rustix::fs::openat(root, path, flags, Mode::empty()).ok()?;
    let bytes = u64::try_from(rustix::fs::fstat(&file).ok()?.st_size).ok()?;
    can_wait(bytes, usage.f_bavail.saturating_mul(usage.f_frsize)).then_some(file)
}

fn can_wait(file_bytes: u64, free_bytes: u64) -> bool {
    file_bytes > 0 && free_bytes.saturating_sub(FREE_BYTES_MIN) / WAITING_MAX as u64 >= file_bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn every_file_is_closed_even_if_the_queue_overflows() {
        let mut reclaimer = Reclaimer::default();
        let (mut reader, writer) = std::io::pipe().unwrap();
        for _ in 0..10 * WAITING_MAX {
            reclaimer.close(writer.try_clone().unwrap().into());
        }
        drop(writer);
        assert_eq!(reader.read(&mut [0]).unwrap(), 0);
    }

    #[test]
    fn a_disk_that_is_nearly_full_gets_its_space_at_once() {
        assert!(can_wait(1 << 20, 3 << 30));
        assert!(!can_wait(1, 1 << 30));
        assert!(!can_wait(1 << 30, 3 << 30));
    }
}
