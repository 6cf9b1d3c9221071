//! A file's contents, in pages that clones of the world share until one of them writes.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// Size of a page of the page cache, in bytes.
pub(crate) const PAGE: usize = 4096;
/// Each of a file's first pages has an entry in a vector, which is fast. Later holes take no memory.
pub(super) const NEAR_PAGES: usize = if cfg!(test) { 3 } else { 1 << 18 };

pub(super) type Page = Arc<[u8; PAGE]>;

/// The written pages from [`NEAR_PAGES`] on, by their numbers.
pub(super) type FarPages = BTreeMap<usize, Arc<[u8; PAGE]>>;

/// Contents of one file.
#[derive(Clone, Debug, Default)]
pub struct Image {
    len: usize,
    /// `None` is a hole.
    pages: Vec<Option<Arc<[u8; PAGE]>>>,
    holes: usize,
    far: FarPages,
    /// This many far pages take space even if they are unwritten, because the file had them while it was not sparse.
    far_reserved: usize,
    /// The number of written pages beyond the reserved ones.
    far_allocated: usize,
    /// Whether it grows by holes. Otherwise it has none.
    is_sparse: bool,
}

impl Image {
    /// Length in bytes.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether it is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The bytes that it takes on the disk: its length without the holes.
    pub(super) fn space(&self) -> usize {
        if !self.is_sparse {
            return self.len;
        }
        (self.pages.len() - self.holes + self.far_reserved + self.far_allocated) * PAGE
    }

    /// How much [`Image::space`] grows if these bytes are written.
    #[inline]
    pub(super) fn growth(&self, bytes: Range<usize>) -> usize {
        if !self.is_sparse {
            return bytes.end.saturating_sub(self.len);
        }
        let is_new = |page: &usize| self.page(*page).is_none() && !self.reserved().contains(page);
        PAGE * (bytes.start / PAGE..bytes.end.div_ceil(PAGE)).filter(is_new).count()
    }

    fn reserved(&self) -> Range<usize> {
        NEAR_PAGES..NEAR_PAGES + self.far_reserved
    }

    #[inline]
    fn page(&self, number: usize) -> Option<&[u8; PAGE]> {
        self.pages.get(number).map_or_else(|| self.far.get(&number), Option::as_ref).map(|page| &**page)
    }

    /// Allocates the page if it is a hole.
    #[inline]
    fn page_mut(&mut self, number: usize) -> &mut Arc<[u8; PAGE]> {
        if number < NEAR_PAGES {
            return self.pages[number].get_or_insert_with(|| {
                self.holes -= 1;
                zeros()
            });
        }
        let is_hole = !self.reserved().contains(&number);
        self.far.entry(number).or_insert_with(|| {
            self.far_allocated += usize::from(is_hole);
            zeros()
        })
    }

    /// About how many pages it keeps in memory. Neighbours that were never written share one.
    pub(super) fn distinct_pages(&self) -> usize {
        let address = |page: &Option<Arc<[u8; PAGE]>>| page.as_ref().map(Arc::as_ptr);
        self.pages.chunk_by(|one, next| address(one) == address(next)).filter(|run| run[0].is_some()).count()
            + self.far.len()
    }

    pub(super) fn is_sparse(&self) -> bool {
        self.is_sparse
    }

    /// Switching it off fills the holes with zeros.
    pub(super) fn set_sparse(&mut self, is_sparse: bool) {
        if !self.is_sparse {
            (self.far_reserved, self.far_allocated) = (self.len.div_ceil(PAGE).saturating_sub(NEAR_PAGES), 0);
        }
        self.is_sparse = is_sparse;
        if !is_sparse && self.holes > 0 {
            let zeros = zeros();
            for hole in self.pages.iter_mut().filter(|page| page.is_none()) {
                *hole = Some(Arc::clone(&zeros));
            }
            self.holes = 0;
        }
    }

    /// The far pages that have bytes from `offset` on.
    pub(super) fn far_tail(&self, offset: usize) -> FarPages {
        self.far.range(offset / PAGE..).map(|(number, page)| (*number, Arc::clone(page))).collect()
    }

    /// Puts back what [`Image::far_tail`] has returned, once the file has its old length again.
    pub(super) fn restore(&mut self, pages: &FarPages) {
        for (number, page) in pages {
            *self.page_mut(*number) = Arc::clone(page);
        }
    }

    /// The bytes of the near pages from `offset` on, without a hole at the end.
    pub(super) fn tail(&self, offset: usize) -> Vec<u8> {
        let end = self.pages.iter().rposition(Option::is_some).map_or(0, |last| (last + 1) * PAGE);
        self.slice(offset, end.saturating_sub(offset))
    }

    /// Copies up to `into.len()` bytes from `offset`; returns how many it copied.
    pub fn read(&self, offset: usize, into: &mut [u8]) -> usize {
        let count = into.len().min(self.len.saturating_sub(offset));
        let mut done = 0;
        while done < count {
            let page = (offset + done) / PAGE;
            let at = (offset + done) % PAGE;
            let step = (PAGE - at).min(count - done);
            match self.page(page) {
                Some(page) => into[done..done + step].copy_from_slice(&page[at..at + step]),
                None => into[done..done + step].fill(0),
            }
            done += step;
        }
        count
    }

    /// The bytes of `offset..offset + len` that exist.
    pub fn slice(&self, offset: usize, len: usize) -> Vec<u8> {
        let count = len.min(self.len.saturating_sub(offset));
        // Zeroing a buffer for `read` would take as long as the copy.
        let mut bytes = Vec::with_capacity(count);
        while bytes.len() < count {
            let from = offset + bytes.len();
            let page = self.page(from / PAGE).unwrap_or(&[0; PAGE]);
            let rest = &page[from % PAGE..];
            bytes.extend_from_slice(&rest[..rest.len().min(count - bytes.len())]);
        }
        bytes
    }

    /// Writes `bytes` at `offset`; a gap after the old end reads as zeros.
    #[inline]
    pub fn write(&mut self, offset: usize, bytes: &[u8]) {
        let at = offset % PAGE;
        match self.pages.get_mut(offset / PAGE) {
            Some(Some(page)) if (1..=PAGE - at).contains(&bytes.len()) => {
                Arc::make_mut(page)[at..at + bytes.len()].copy_from_slice(bytes);
                self.len = self.len.max(offset + bytes.len());
            }
            _ => self.write_pages(offset, bytes),
        }
    }

    /// Like [`Image::write`], for bytes that need a new page or several.
    #[inline(never)]
    fn write_pages(&mut self, offset: usize, bytes: &[u8]) {
        let end = offset + bytes.len();
        if end > self.len.next_multiple_of(PAGE) {
            self.resize(end);
        }
        self.len = self.len.max(end);
        let mut done = 0;
        while done < bytes.len() {
            let page = (offset + done) / PAGE;
            let at = (offset + done) % PAGE;
            let step = (PAGE - at).min(bytes.len() - done);
            Arc::make_mut(self.page_mut(page))[at..at + step].copy_from_slice(&bytes[done..done + step]);
            done += step;
        }
    }

    /// Sets the length; new bytes are zeros.
    pub fn resize(&mut self, len: usize) {
        let pages = len.div_ceil(PAGE).min(NEAR_PAGES);
        if len < self.len {
            self.holes -= self.pages.drain(pages..).filter(Option::is_none).count();
            self.far.split_off(&len.div_ceil(PAGE));
            self.far_reserved = self.far_reserved.min(len.div_ceil(PAGE) - pages);
            self.far_allocated = self.far.range(self.reserved().end..).count();
            if let (at @ 1.., Some(_)) = (len % PAGE, self.page(len / PAGE)) {
                // The bytes after the end must read as zeros if the file grows again.
                Arc::make_mut(self.page_mut(len / PAGE))[at..].fill(0);
            }
        } else if self.is_sparse {
            self.holes += pages - self.pages.len();
            self.pages.resize(pages, None);
        } else if pages > self.pages.len() {
            self.pages.resize(pages, Some(zeros()));
        }
        self.len = len;
    }
}

/// The latest pages that appends have filled on any disk, each with its number in its file.
///
/// Replicas append the same bytes to their logs at about the same time. They then share those pages, so a log takes
/// its memory only once. Fresh memory costs more time than the append itself.
#[derive(Clone, Default)]
pub(crate) struct FilledPages([Option<(usize, Page)>; 16]);

impl Image {
    /// Replaces each page that these appended bytes have filled with an equal one of `filled`, or else adds it there.
    ///
    /// Only pages of the same number are shared, so [`Image::distinct_pages`] stays as it is, and with it the run.
    pub(super) fn share(&mut self, appended: Range<usize>, filled: &mut FilledPages) {
        for number in appended.start / PAGE..appended.end / PAGE {
            let Some(Some(page)) = self.pages.get_mut(number) else { continue };
            match &mut filled.0[number % filled.0.len()] {
                Some((other, equal)) if *other == number && equal == page => *page = Arc::clone(equal),
                place => *place = Some((number, Arc::clone(page))),
            }
        }
    }
}

/// Numbers the pages of several images. Those that are shared in memory stay so, because a run's limit counts them once.
#[derive(Default)]
pub(super) struct PageTable {
    pub pages: Vec<Page>,
    numbers: BTreeMap<*const [u8; PAGE], usize>,
}

impl PageTable {
    fn number(&mut self, page: &Page) -> usize {
        *self.numbers.entry(Arc::as_ptr(page)).or_insert_with(|| {
            self.pages.push(Arc::clone(page));
            self.pages.len() - 1
        })
    }
}

/// An [`Image`] whose pages are numbers in a [`PageTable`].
#[derive(Serialize, Deserialize)]
pub(super) struct ImageIndex {
    len: usize,
    pages: Vec<Option<usize>>,
    far: BTreeMap<usize, usize>,
    far_reserved: usize,
    far_allocated: usize,
    is_sparse: bool,
}

impl Image {
    pub(super) fn index(&self, table: &mut PageTable) -> ImageIndex {
        let Image { len, ref pages, holes: _, ref far, far_reserved, far_allocated, is_sparse } = *self;
        let pages = pages.iter().map(|page| Some(table.number(page.as_ref()?))).collect();
        let far = far.iter().map(|(place, page)| (*place, table.number(page))).collect();
        ImageIndex { len, pages, far, far_reserved, far_allocated, is_sparse }
    }
}

impl ImageIndex {
    /// Returns `None` if the table lacks one of its pages.
    pub fn restore(self, table: &[Page]) -> Option<Image> {
        let ImageIndex { len, pages, far, far_reserved, far_allocated, is_sparse } = self;
        let holes = pages.iter().filter(|page| page.is_none()).count();
        let pages = pages.into_iter().map(|page| page.map_or(Some(None), |it| table.get(it).cloned().map(Some)));
        let far = far.into_iter().map(|(place, page)| Some((place, Arc::clone(table.get(page)?))));
        let (pages, far) = (pages.collect::<Option<_>>()?, far.collect::<Option<_>>()?);
        Some(Image { len, pages, holes, far, far_reserved, far_allocated, is_sparse })
    }
}

fn zeros() -> Arc<[u8; PAGE]> {
    Arc::new([0; PAGE])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn equal_logs_share_their_full_pages_until_one_of_them_changes() {
        let (mut filled, mut logs) = (FilledPages::default(), [(); 3].map(|()| Image::default()));
        for (log, byte) in logs.iter_mut().zip([1, 1, 2]) {
            log.write(0, &[byte; 2 * PAGE + 1]);
            log.share(0..log.len(), &mut filled);
        }
        let shared = |one: &Image, other: &Image| {
            Vec::from_iter((0..3).filter(|it| std::ptr::eq(one.page(*it).unwrap(), other.page(*it).unwrap())))
        };
        assert_eq!((shared(&logs[0], &logs[1]), shared(&logs[0], &logs[2])), (vec![0, 1], vec![]));
        assert_eq!(logs[1].distinct_pages(), 3);
        logs[0].write(0, &[9]);
        assert_eq!(logs.map(|log| log.slice(0, 1)[0]), [9, 1, 2]);
    }

    proptest! {
        #[test]
        fn behaves_like_a_vector(steps in prop::collection::vec((0usize..4, 0usize..20_000, 1usize..9_000, 1u8..255), 1..40)) {
            let (mut image, mut model) = (Image::default(), Vec::<u8>::new());
            for (kind, offset, len, byte) in steps {
                if kind == 0 {
                    image.resize(offset);
                    model.resize(offset, 0);
                } else if kind == 1 {
                    image.set_sparse(byte % 4 != 0);
                } else {
                    let space = image.space() + image.growth(offset..offset + len);
                    let copy = image.clone();
                    let before = copy.slice(0, copy.len());
                    image.write(offset, &vec![byte; len]);
                    prop_assert_eq!(image.space(), space);
                    model.resize(model.len().max(offset + len), 0);
                    model[offset..offset + len].fill(byte);
                    prop_assert_eq!(copy.slice(0, copy.len()), before, "a copy does not change");
                }
                prop_assert_eq!(image.slice(0, image.len()), model.clone());
                let mut read = vec![1; len];
                let count = image.read(offset / 2, &mut read);
                let expected: Vec<u8> = model.iter().copied().skip(offset / 2).take(len).collect();
                prop_assert_eq!(&read[..count], &expected);
                prop_assert_eq!(image.slice(offset / 2, len), expected);
                prop_assert_eq!(image.holes, image.pages.iter().filter(|page| page.is_none()).count());
                let mut undone = image.clone();
                undone.resize(offset);
                undone.resize(image.len());
                undone.write(offset.min(image.len()), &image.tail(offset));
                undone.restore(&image.far_tail(offset));
                prop_assert_eq!(undone.slice(0, undone.len()), model.clone(), "the tails undo a truncation");
            }
        }
    }
}
