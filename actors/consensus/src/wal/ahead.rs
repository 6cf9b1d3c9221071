//! The file of a large snapshot, written page by page between the writes to the log; see [`super::message::AHEAD`].
//!
//! No log file names it until it is complete. A start removes it, like any other file that is left over.

use super::kept::Snapshot;
use super::message::Write;
use super::segment::SNAPSHOT;
use contract::{Blob, Disk};
use log::{Failure, Names, Segment};

/// The snapshot that is being written, if there is one.
#[derive(Clone, Debug, Default)]
pub(super) struct Ahead(Option<Partial>);

#[derive(Clone, Debug)]
struct Partial {
    /// The last entry that it covers.
    index: u64,
    pages: Vec<Blob>,
    file: Segment,
}

impl Ahead {
    /// Makes a page durable, unless it is a late copy. The first page of a newer snapshot replaces the older one.
    pub(super) fn add(
        &mut self,
        index: u64,
        page: u32,
        data: Blob,
        names: &mut Names,
        disk: &mut Disk<'_>,
    ) -> Result<(), Failure> {
        let added = std::slice::from_ref(&data);
        match &mut self.0 {
            Some(partial) if partial.index == index && partial.pages.len() == page as usize => {
                partial.file.append(added, disk)?;
                partial.pages.push(data);
            }
            partial if page == 0 && partial.as_ref().is_none_or(|partial| partial.index < index) => {
                self.remove(disk);
                let file = Segment::create(names.next(SNAPSHOT), disk, |draft| draft.add(added))?;
                self.0 = Some(Partial { index, pages: vec![data], file });
            }
            _ => {}
        }
        Ok(())
    }

    /// The snapshot that this write names, if all of it is here.
    pub(super) fn named_by(&self, write: &Write) -> Option<Snapshot> {
        let (meta, page_count) = write.snapshot.as_ref()?;
        let Partial { index, pages, file } = self.0.as_ref()?;
        let is_complete = meta.at.index == *index && *page_count as usize == pages.len();
        is_complete.then(|| Snapshot { meta: meta.clone(), pages: pages.clone(), name: *file.name() })
    }

    /// The log file names `snapshot` now, so this one is either in use or outdated, unless it is newer.
    pub(super) fn settle(&mut self, snapshot: &Snapshot, disk: &mut Disk<'_>) {
        if let Some(used) = self.0.take_if(|partial| *partial.file.name() == snapshot.name) {
            used.file.close(disk);
        } else if self.0.as_ref().is_some_and(|partial| partial.index <= snapshot.meta.at.index) {
            self.remove(disk);
        }
    }

    pub(super) fn remove(&mut self, disk: &mut Disk<'_>) {
        if let Some(partial) = self.0.take() {
            // The next boot removes files that are left over.
            let _ = partial.file.remove(disk);
        }
    }
}
