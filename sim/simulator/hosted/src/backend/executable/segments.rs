//! The shared memory of System V. As in a container, it ends with the node's processes.

#![allow(clippy::disallowed_types, reason = "only a real file can be mapped")]

use super::memory::ANYWHERE;
use super::space::{Source, Space};
use crate::abi::{Errno, HEAP_BYTES, PAGE, Registers};
use crate::backend::layout::span;
use crate::backend::region::{self, WRITABLE};
use crate::shortage::{NO_MEMORY, Needed};
use libc::{EINVAL, IPC_CREAT, IPC_EXCL, IPC_PRIVATE};
use std::collections::BTreeMap;
use std::mem::offset_of;

const SEGMENTS_MAX: usize = 256;

#[derive(Default)]
pub(super) struct Segments {
    by_id: BTreeMap<usize, Segment>,
    created: usize,
}

struct Segment {
    key: i32,
    len: usize,
    file: std::fs::File,
}

impl Segments {
    /// `shmget`, `shmat`, `shmctl` and `shmdt`.
    pub fn answer(
        &mut self,
        spaces: &mut BTreeMap<usize, Space>,
        own: usize,
        &[number, a, b, c, ..]: &Registers,
    ) -> Result<usize, Errno> {
        let id = a as u32 as usize;
        let attachments: usize = spaces.values().map(|space| space.count_attachments(id)).sum();
        let space = spaces.get_mut(&own).expect("a space lasts as long as its threads");
        match (number as i64, self.by_id.get(&id)) {
            (libc::SYS_shmget, _) => self.get(a as i32, b, c as i32),
            (libc::SYS_shmdt, _) => space.detach(a),
            (libc::SYS_shmat, Some(segment)) => {
                let len = segment.len.next_multiple_of(PAGE);
                let start = if b == 0 { space.layout.find_room(ANYWHERE, len).ok_or(Errno(libc::ENOMEM))? } else { b };
                let range = span(start, len).ok().filter(|range| space.is_free(range)).ok_or(Errno(EINVAL))?;
                let protection = if c as i32 & libc::SHM_RDONLY == 0 { WRITABLE } else { libc::PROT_READ };
                space.map(range, protection, &Source::Segment { id, file: &segment.file })
            }
            (libc::SYS_shmctl, Some(_)) if b as i32 == libc::IPC_RMID => {
                self.by_id.remove(&id);
                Ok(0)
            }
            (libc::SYS_shmctl, Some(segment)) if b as i32 == libc::IPC_STAT => {
                let mut status = [0; size_of::<libc::shmid_ds>()];
                status[offset_of!(libc::shmid_ds, shm_segsz)..][..8].copy_from_slice(&segment.len.to_ne_bytes());
                status[offset_of!(libc::shmid_ds, shm_nattch)..][..8].copy_from_slice(&attachments.to_ne_bytes());
                space.link.memory.write(c, &status).and(Ok(0))
            }
            _ => Err(Errno(EINVAL)),
        }
    }

    fn get(&mut self, key: i32, len: usize, flags: i32) -> Result<usize, Errno> {
        match self.by_id.iter().find(|(_, segment)| key != IPC_PRIVATE && segment.key == key) {
            Some(_) if flags & (IPC_CREAT | IPC_EXCL) == IPC_CREAT | IPC_EXCL => Err(Errno(libc::EEXIST)),
            Some((id, segment)) if len <= segment.len => Ok(*id),
            Some(_) => Err(Errno(EINVAL)),
            None if key != IPC_PRIVATE && flags & IPC_CREAT == 0 => Err(Errno(libc::ENOENT)),
            None if !(1..=HEAP_BYTES).contains(&len) => Err(Errno(EINVAL)),
            None if self.by_id.len() == SEGMENTS_MAX
                || self.by_id.values().map(|it| it.len).sum::<usize>() + len > HEAP_BYTES =>
            {
                Err(Errno(libc::ENOSPC))
            }
            None => {
                let file = region::memory_file();
                file.set_len(len.next_multiple_of(PAGE) as u64).or_report_shortage(NO_MEMORY);
                self.created += 1;
                self.by_id.insert(self.created, Segment { key, len, file });
                Ok(self.created)
            }
        }
    }
}
