//! Copies the files that a set-up command has written onto the new disks of many runs.

use super::FileSystem;

impl FileSystem {
    /// A copy of the visible files, all of them durable and closed.
    pub(crate) fn to_template(&self) -> FileSystem {
        let mut template = self.clone();
        template.hand_over();
        for inode in template.inodes.iter_mut().flatten() {
            (inode.handles, inode.undo_bytes) = (0, 0);
        }
        template.collect();
        template
    }

    /// Fills a new disk, which keeps its own size and profile. Both share their pages until this one writes them.
    pub(crate) fn fill_from(&mut self, template: &FileSystem) {
        assert!(self.is_new(), "only a new disk is filled");
        self.inodes.clone_from(&template.inodes);
        self.free.clone_from(&template.free);
        (self.used, self.named, self.changes) = (template.used, template.named, template.changes);
        self.attribute_log.first_use = template.attribute_log.first_use;
        // A program has run on the template, so `install` must not bring back a file that it has removed.
        self.unmeasured = template.unmeasured.and(Some(0));
    }
}
