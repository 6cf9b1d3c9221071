//! Keeps a node up to date with the other users of a shared disk.
//!
//! They take turns, so it is enough to drop what is cached at the start of a turn.

use super::Kind;
use crate::linux::Os;
use crate::outside::Change;
use crate::volume::Volume;
use contract::DiskError;
use contract::machine::DiskTiming;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Os {
    /// Call it at the start of a turn.
    pub(in crate::linux) fn catch_up_with_disk(&mut self) {
        let version = self.outside.ask_machine(|machine| machine.disk_version());
        if std::mem::replace(&mut self.files.disk_version, version) != version {
            // Linux too keeps what it has cached if a sector goes bad.
            _ = self.with_timing(DiskTiming::Hidden, Os::reload);
        }
    }

    /// Call it at the end of a turn.
    pub(in crate::linux) fn hand_disk_over(&mut self) {
        let version = self.outside.ask_machine(|machine| machine.disk_version());
        if std::mem::replace(&mut self.files.disk_version, version) != version {
            self.outside.tell_machine(|machine| machine.hold_disk());
        }
        self.publish_locks();
    }

    fn reload(&mut self) -> Result<(), DiskError> {
        let layout = Arc::clone(&self.outside.layout);
        let open = self.files.open.iter().flatten().filter(|it| layout.is_shared(&it.location.path));
        let (mut originals, mut mapped) = (Vec::new(), BTreeMap::new());
        for file in open {
            originals.extend(matches!(file.kind, Kind::Mounted(_)).then(|| (file.location.path.clone(), file.inode)));
            mapped
                .extend(self.files.views.iter().find(|view| view.inode == file.inode).map(|it| (it.inode, it.clone())));
        }
        let times = Vec::from_iter(mapped.keys().map(|inode| self.attributes(*inode).changed));
        // Those of the lower layer's own entries cannot change, and cost most to look up.
        let stored = self.files.overlay.stored_numbers();
        self.files.inodes.retain(|inode| super::provided::is_provided(inode) && !stored.contains(&inode));
        self.files.specials.forget();
        self.files.overlay.forget_records();
        self.load_overlay()?;
        let copied = self.files.overlay.stored_numbers();
        self.files.inodes.retain(|inode| !copied.contains(&inode));
        for volume in [Volume::Disk, Volume::Memory] {
            self.load_specials(volume).or(Err(DiskError::Io))?;
        }
        for (path, inode) in originals {
            if !self.has_lower_contents(inode) {
                self.reopen_readers(&path, inode)?;
            }
        }
        for (view, time) in mapped.into_values().zip(times) {
            if self.attributes(view.inode).changed != time {
                self.load(&view, &Change::Written(0..u64::MAX))?;
            }
        }
        Ok(())
    }
}
