//! Gives a process the addresses that its seed and its number select, whatever else runs in this program.
//!
//! The spaces are grouped in lanes, and neighbouring seeds use different ones. A process that finds its space taken, as
//! by its own clone, moves the other one aside. Threads that need the same lane take turns.

use super::Unsupported;
use super::elf::Program;
use super::image::{Image, SPACE_BYTES};
use super::pages::Pages;
use crate::backend::region::{self, checked};
use crate::shortage;
use contract::ProcessId;
use scenario::program::COPIES;
use std::collections::VecDeque;
use std::ops::{Deref, DerefMut, Range};
use std::ptr::{NonNull, null_mut};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const LANE_SPACES: usize = 16;
/// A prime, so that the seeds of any shard use all of them.
const LANE_COUNT: usize = 127;
/// A large plan continues in the lanes at this distance, which the seeds nearby do not begin with.
const LANE_STRIDE: usize = 49;
/// Where processes wait that were moved aside: above the addresses that mimalloc asks for, and around those that Linux
/// gives out if the stack is unlimited.
const ASIDE: [Range<usize>; 2] = [0x2000_0000_0000..0x2a00_0000_0000, 0x5000_0000_0000..0x5500_0000_0000];
/// A thread takes over a lane that has been idle for this time, or after the maximum number of such waits.
const PATIENCE: Duration = Duration::from_millis(10);
const WAITS_MAX: u32 = 500;
const NOBODY: usize = 0;

const _: () = assert!((LANE_COUNT * LANE_SPACES * SPACE_BYTES) as u64 <= COPIES.end - COPIES.start);

static LANES: [Lane; LANE_COUNT] = [const { Lane::new() }; LANE_COUNT];
/// Locked after a lane, and for every move.
static POOL: Mutex<Pool> = Mutex::new(Pool { idle: Vec::new(), aside: Vec::new() });

/// All memory of a process.
pub(crate) struct Space {
    pub image: Image,
    pub pages: Pages,
}

#[repr(align(128))]
struct Lane {
    state: Mutex<Residents>,
    changed: Condvar,
}

struct Residents {
    /// Null where no living process is.
    spaces: [*mut Space; LANE_SPACES],
    /// The thread pointer of the real thread whose turn it is. A turn ends with the lane's last process.
    user: usize,
    uses: u64,
    /// The threads that wait for a turn.
    queue: VecDeque<usize>,
}

// SAFETY: a space is used only by the thread that has locked its lane.
unsafe impl Send for Residents {}

struct Pool {
    /// Clean images, each where its last process left it.
    idle: Vec<Image>,
    /// The spaces of [`ASIDE`] that are taken.
    aside: Vec<usize>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Checks, before the first process starts, that nothing else uses these addresses.
pub fn check_addresses() -> Result<(), Unsupported> {
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE | libc::MAP_FIXED_NOREPLACE;
    for range in ASIDE.into_iter().chain(std::iter::once(COPIES.start as usize..COPIES.end as usize)) {
        // SAFETY: with these flags it replaces nothing, and only the new mapping is removed.
        unsafe {
            match checked(libc::mmap(range.start as *mut _, range.len(), libc::PROT_NONE, flags, -1, 0) as isize) {
                Ok(at) => region::unmap(at, range.len()),
                Err(error) if error.0 == libc::EEXIST => {
                    return Err(Unsupported(format!("the addresses {range:#x?} are in use: run without a sanitizer")));
                }
                // `ulimit -v` forbids so large a test, which Linux checks after the addresses.
                Err(_) => {}
            }
        }
    }
    Ok(())
}

impl Lane {
    const fn new() -> Lane {
        Lane {
            state: Mutex::new(Residents { spaces: [null_mut(); _], user: NOBODY, uses: 0, queue: VecDeque::new() }),
            changed: Condvar::new(),
        }
    }

    #[inline]
    fn take(&self) -> MutexGuard<'_, Residents> {
        let mut residents = lock(&self.state);
        let me = super::fiber::thread_pointer();
        if residents.user != me {
            residents = self.wait_for_turn(residents, me);
            residents.user = me;
        }
        residents.uses += 1;
        residents
    }

    /// Two threads that changed at every event would do little but move memory.
    #[cold]
    fn wait_for_turn<'l>(&self, mut residents: MutexGuard<'l, Residents>, me: usize) -> MutexGuard<'l, Residents> {
        residents.queue.push_back(me);
        residents = self.changed.wait_while(residents, |it| it.queue[0] != me).unwrap_or_else(PoisonError::into_inner);
        for _ in 0..WAITS_MAX {
            let seen = residents.uses;
            let waited = self.changed.wait_timeout_while(residents, PATIENCE, |it| it.user != NOBODY);
            residents = waited.unwrap_or_else(PoisonError::into_inner).0;
            if residents.user == NOBODY || residents.uses == seen {
                break;
            }
        }
        residents.queue.pop_front();
        self.changed.notify_all();
        residents
    }
}

impl Residents {
    fn is_empty(&self) -> bool {
        self.spaces.iter().all(|space| space.is_null())
    }
}

impl Pool {
    fn take_aside(&mut self) -> usize {
        let mut all = ASIDE.into_iter().flat_map(|range| range.step_by(SPACE_BYTES));
        let base = all.find(|base| !self.aside.contains(base));
        let Some(base) = base else {
            shortage::fail("too many hosted processes at once: use fewer nodes, or fewer `--jobs`")
        };
        self.aside.push(base);
        base
    }

    /// # Safety
    /// The space at `base` is vacant, and no thread runs in the image.
    unsafe fn move_image(&mut self, image: &mut Image, base: usize) {
        self.aside.retain(|taken| *taken != image.base);
        // SAFETY: only the holder of the pool fills a space.
        unsafe { image.move_to(base) };
    }

    /// Empties the space at `base`, apart from an idle image, which it returns.
    fn vacate(&mut self, resident: &mut *mut Space, base: usize) -> Option<Image> {
        // SAFETY: the lane is locked, so the resident is alive and not running. The space aside is vacant.
        unsafe {
            if let Some(other) = resident.as_mut() {
                let aside = self.take_aside();
                self.move_image(&mut other.image, aside);
                other.pages.move_to(aside);
                *resident = null_mut();
            }
        }
        self.idle.iter().position(|image| image.base == base).map(|nth| self.idle.remove(nth))
    }
}

/// Owns the memory of a process.
pub struct Placed {
    space: NonNull<Space>,
    lane: &'static Lane,
    index: usize,
    base: usize,
}

/// A process whose memory is at its own addresses, and stays there.
pub(crate) struct Present {
    space: NonNull<Space>,
    _lane: MutexGuard<'static, Residents>,
}

impl Placed {
    pub fn new(program: &'static Program, seed: u64, process: ProcessId) -> Placed {
        let (group, index) = (process.0 as usize / LANE_SPACES, process.0 as usize % LANE_SPACES);
        let number = (seed as usize % LANE_COUNT + group * LANE_STRIDE) % LANE_COUNT;
        let base = COPIES.start as usize + (number * LANE_SPACES + index) * SPACE_BYTES;
        let lane = &LANES[number];
        let mut residents = lane.take();
        let mut pool = lock(&POOL);
        let mut idle = pool.vacate(&mut residents.spaces[index], base).or_else(|| pool.idle.pop());
        if let Some(image) = idle.as_mut().filter(|image| image.base != base) {
            // SAFETY: the space was just vacated, and the image is idle.
            unsafe { pool.move_image(image, base) };
        }
        drop(pool);
        // SAFETY: the space is vacant, and its lane is locked.
        let (mut image, pages) = unsafe { (idle.unwrap_or_else(|| Image::load(program, base)), Pages::new(base)) };
        image.prepare();
        let space = NonNull::from(Box::leak(Box::new(Space { image, pages })));
        residents.spaces[index] = space.as_ptr();
        Placed { space, lane, index, base }
    }

    pub fn base(&self) -> usize {
        self.base
    }

    /// Dropping `self` waits for the result to be dropped, because it needs the same lock.
    #[inline]
    pub fn enter(&self) -> Present {
        let mut residents = self.lane.take();
        if residents.spaces[self.index] != self.space.as_ptr() {
            self.come_back(&mut residents);
        }
        Present { space: self.space, _lane: residents }
    }

    #[cold]
    fn come_back(&self, residents: &mut Residents) {
        let mut pool = lock(&POOL);
        // SAFETY: the lane is locked, and each move goes to a space that was just vacated or taken.
        unsafe {
            if let Some(mut idle) = pool.vacate(&mut residents.spaces[self.index], self.base) {
                let aside = pool.take_aside();
                pool.move_image(&mut idle, aside);
                pool.idle.push(idle);
            }
            let Space { image, pages } = &mut *self.space.as_ptr();
            pool.move_image(image, self.base);
            pages.move_to(self.base);
            image.announce();
        }
        residents.spaces[self.index] = self.space.as_ptr();
    }
}

impl Drop for Placed {
    fn drop(&mut self) {
        let mut residents = lock(&self.lane.state);
        if residents.spaces[self.index] == self.space.as_ptr() {
            residents.spaces[self.index] = null_mut();
        }
        // SAFETY: `new` made the box, and the lane no longer has it. Dropping the pages makes the heap writable again.
        unsafe {
            let Space { mut image, pages } = *Box::from_raw(self.space.as_ptr());
            drop(pages);
            image.clean();
            lock(&POOL).idle.push(image);
        }
        if residents.is_empty() {
            residents.user = NOBODY;
            self.lane.changed.notify_all();
        }
    }
}

impl Deref for Present {
    type Target = Space;
    fn deref(&self) -> &Space {
        // SAFETY: the lock keeps the space alive, and others away from it.
        unsafe { self.space.as_ref() }
    }
}

impl DerefMut for Present {
    #[inline]
    fn deref_mut(&mut self) -> &mut Space {
        // SAFETY: as above.
        unsafe { self.space.as_mut() }
    }
}
