//! One incarnation of a hosted process: runs its threads, one at a time, until all of them wait.

use super::fiber::{self, Fiber, Gate};
use super::image::{HEAP, in_copy};
use super::placement::{Placed, Space};
use super::port::Port;
use super::runtime::imports::STUBS;
use super::runtime::start::{self, Launch};
use super::wakers::{self, Hooks};
use super::{elf, gate, trap, unwind};
use crate::abi::syscall::Start;
use crate::backend::Backend;
use crate::linux::Os;
use crate::linux::tasks::{Task, Tasks};
use crate::linux::threads::ThreadId;
use crate::setup::{Entry, Setup};
use crate::shortage;
use std::sync::Arc;

pub struct Process {
    /// Owned, as are the `Os` that it points to and the launch. Threads hold their addresses.
    port: *mut Port,
    launch: *mut Launch,
    /// `None` once the program has ended.
    memory: Option<Placed>,
    /// By thread; `None` before it starts and after it ends.
    fibers: Vec<Option<Fiber>>,
    hooks: Option<Hooks>,
}

// SAFETY: the program's threads have their own stacks and thread-local variables, which move with the process. The
// host's frames on those stacks hold plain data, and the host is lent only during a turn.
unsafe impl Send for Process {}

impl Process {
    /// A process whose main thread is about to start.
    pub fn new(setup: &Arc<Setup>, main: Entry, mut os: Os) -> Process {
        let program = elf::program().expect("checked when the plan was built");
        let memory = Placed::new(program, os.outside.conditions.seed, setup.me);
        let base = memory.base();
        let constructors = &program.constructors;
        let launch = Box::into_raw(Box::new(Launch {
            setup: Arc::clone(setup),
            main: in_copy(base, main as usize),
            heap: base + HEAP.start..base + HEAP.end,
            constructors: base + constructors.start..base + constructors.end,
            probes: probe::Link::to_this_thread(),
            raise: unwind::_Unwind_RaiseException,
        }));
        // The last stub stands for all further functions, so it has no name.
        os.diagnostics.name_stubs(&program.refused[..program.refused.len().min(STUBS - 1)]);
        let entry = in_copy(base, start::main as *const () as usize);
        // SAFETY: `start::main` takes a launch and never returns, and the launch is freed only with the process.
        os.threads.spawn(Some(unsafe { Start::new(entry, launch as usize, 0) }), os.threads.first_number);
        let port = Box::into_raw(Box::new(Port::new(Box::into_raw(Box::new(os)))));
        Process { port, launch, memory: Some(memory), fibers: Vec::new(), hooks: None }
    }

    /// Lets `tasks` see what the program does with tokio's wakers. Call it before the first turn.
    pub fn watch_tasks(&mut self, tasks: Tasks) {
        assert!(self.fibers.is_empty() && self.hooks.is_none(), "the program has not started");
        self.os().tasks = tasks;
        // SAFETY: nothing has run in the copy, and `release` removes the hooks before it gives the copy back.
        self.hooks = self.memory.as_ref().map(|memory| unsafe { Hooks::install(&memory.enter().image) });
    }

    /// The watched tasks that wait for something.
    pub fn waiting_tasks(&mut self) -> Vec<Task> {
        let mut waiting = self.os().tasks.waiting();
        let space = self.memory.as_ref().map(Placed::enter);
        waiting.retain(|task| space.as_ref().is_some_and(|space| !wakers::has_finished(&space.image, task)));
        waiting
    }

    fn run(&mut self, thread: ThreadId, space: &mut Space) {
        let port = self.port;
        let index = thread.index();
        if self.fibers.len() <= index {
            self.fibers.resize_with(index + 1, || None);
        }
        if let Some(start) = self.os().threads.take_start(thread) {
            let (begin, serve) = (gate::begin as *const () as usize, gate::serve as *const () as usize);
            let gate = Gate { port: port as usize, begin, serve };
            let number = self.os().threads[thread].number;
            self.fibers[index] = Some(Fiber::new(&space.image, &mut space.pages, gate, number, &start));
        }
        let fiber = self.fibers[index].as_mut().expect("a thread that has ended is not run");
        let watch = trap::enable().unwrap_or_else(|why| shortage::fail(why.0));
        // SAFETY: the fiber is suspended at `resume`, and no reference to the port or the `Os` is alive.
        let has_ended = unsafe {
            ((*port).thread_pointer, (*port).watch) = (fiber::thread_pointer(), watch);
            (*port).space = space;
            (*watch).port.set(port);
            fiber::switch(&raw mut (*port).scheduler, fiber.resume);
            (*watch).port.set(std::ptr::null_mut());
            fiber.resume = (*port).thread;
            (*(*port).os).threads.has_ended(thread)
        };
        if has_ended {
            let _ = space.pages.unmap(fiber.memory.start, fiber.memory.len());
            self.fibers[index] = None;
        }
    }
}

impl Backend for Process {
    #[inline]
    fn os(&mut self) -> &mut Os {
        // SAFETY: no thread runs while `self` is borrowed.
        unsafe { &mut *(*self.port).os }
    }

    fn run_threads(&mut self) {
        let mut next = self.os().next_thread();
        if next.is_some() {
            let mut space = self.memory.as_ref().expect("a program that has ended has no threads").enter();
            while let Some(thread) = next {
                self.run(thread, &mut space);
                next = self.os().next_thread();
            }
        }
    }

    fn release(&mut self) {
        let Some(memory) = self.memory.take() else { return };
        self.fibers.clear();
        if let Some(hooks) = self.hooks.take() {
            let _present = memory.enter();
            // SAFETY: they are this copy's, and none of its threads runs again.
            unsafe { hooks.remove() };
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.release();
        // SAFETY: `new` made these boxes, and the threads that knew them never run again.
        unsafe {
            drop(Box::from_raw(Box::from_raw(self.port).os));
            drop(Box::from_raw(self.launch));
        }
    }
}
