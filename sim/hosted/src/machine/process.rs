//! One incarnation of a hosted process: runs its threads, one at a time, until all of them wait.

use super::fiber::{self, Fiber};
use super::gate::Port;
use super::host::Lent;
use super::pages::Pages;
use super::slot::{Slot, in_copy};
use super::wakers::{self, Hooks};
use super::{crash, trap, unwind};
use crate::abi::syscall::Start;
use crate::guest::start::{self, Launch};
use crate::os::Os;
use crate::os::tasks::{Task, Tasks};
use crate::os::threads::ThreadId;
use crate::outside::Input;
use crate::setup::Setup;
use contract::{Host, Time};
use std::sync::Arc;

pub struct Process {
    /// Owned, as are the `Os` that it points to and the launch. Threads hold their addresses.
    port: *mut Port,
    launch: *mut Launch,
    /// `None` once the program has ended.
    slot: Option<Slot>,
    /// By thread; `None` before it starts and after it ends.
    fibers: Vec<Option<Fiber>>,
    hooks: Option<Hooks>,
}

// SAFETY: the program's threads have their own stacks and thread-local variables, which move with the process. The
// host's frames on those stacks hold plain data, and the host is lent only during a turn.
unsafe impl Send for Process {}

impl Process {
    /// A process whose main thread is about to start.
    pub fn new(setup: &Arc<Setup>, mut os: Os) -> Process {
        let slot = Slot::take();
        let constructors = &slot.program.constructors;
        let launch = Box::into_raw(Box::new(Launch {
            setup: Arc::clone(setup),
            main: in_copy(slot.base, setup.main as usize),
            heap: slot.heap(),
            constructors: slot.base + constructors.start..slot.base + constructors.end,
            probes: probe::Link::to_this_thread(),
            raise: unwind::_Unwind_RaiseException,
        }));
        os.refused = &slot.program.refused;
        let entry = in_copy(slot.base, start::main as *const () as usize);
        // SAFETY: `start::main` takes a launch and never returns, and the launch is freed only with the process.
        os.threads.spawn(unsafe { Start::new(entry, launch as usize, 0) });
        let port = Box::into_raw(Box::new(Port::new(Box::into_raw(Box::new(os)))));
        Process { port, launch, slot: Some(slot), fibers: Vec::new(), hooks: None }
    }

    /// Lets `tasks` see what the program does with tokio's wakers. Call it before the first turn.
    pub fn watch_tasks(&mut self, tasks: Tasks) {
        assert!(self.fibers.is_empty() && self.hooks.is_none(), "the program has not started");
        self.os().tasks = tasks;
        // SAFETY: nothing has run in the copy, and `release` removes the hooks before it gives the copy back.
        self.hooks = self.slot.as_ref().map(|slot| unsafe { Hooks::install(slot) });
    }

    /// The watched tasks that wait for something.
    pub fn waiting_tasks(&mut self) -> Vec<Task> {
        let mut waiting = self.os().tasks.waiting();
        waiting.retain(|task| self.slot.as_ref().is_some_and(|slot| !wakers::has_finished(slot, task)));
        waiting
    }

    #[inline]
    pub fn os(&mut self) -> &mut Os {
        // SAFETY: no thread runs while `self` is borrowed.
        unsafe { &mut *(*self.port).os }
    }

    /// Handles one input, for `host` or as a replay.
    pub fn turn(&mut self, now: Time, input: Input, host: Option<&mut dyn Host>) {
        /// Also takes the host back after a panic.
        struct Turn<'p>(&'p mut Process);
        impl Drop for Turn<'_> {
            fn drop(&mut self) {
                self.0.os().outside.set_host(Lent::default());
            }
        }
        let turn = Turn(self);
        // SAFETY: `turn` ends the loan before this function returns or unwinds, and `host` is borrowed until then.
        turn.0.os().outside.set_host(host.map(|host| unsafe { Lent::new(host) }).unwrap_or_default());
        turn.0.os().begin(now, input);
        while let Some(thread) = turn.0.os().next_thread() {
            turn.0.run(thread);
        }
        if turn.0.os().conclude() {
            turn.0.release();
        }
    }

    fn run(&mut self, thread: ThreadId) {
        let port = self.port;
        let index = thread.index();
        if self.fibers.len() <= index {
            self.fibers.resize_with(index + 1, || None);
        }
        let start = self.os().threads.take_start(thread);
        let slot = self.slot.as_mut().expect("a program that has ended has no threads");
        if let Some(start) = start {
            self.fibers[index] = Some(Fiber::new(slot, port, thread.number(), &start));
        }
        let fiber = self.fibers[index].as_mut().expect("a thread that has ended is not run");
        let watch = trap::enable().unwrap_or_else(|why| panic!("{}", why.0));
        // SAFETY: `enable` returns the watch of this thread.
        unsafe { crash::enable(watch) };
        // SAFETY: the fiber is suspended at `resume`, and no reference to the port or the `Os` is alive.
        let has_ended = unsafe {
            ((*port).thread_pointer, (*port).watch) = (fiber::thread_pointer(), watch);
            fiber::switch(&raw mut (*port).scheduler, fiber.resume);
            fiber.resume = (*port).thread;
            (*(*port).os).threads.has_ended(thread)
        };
        if has_ended {
            slot.stacks.extend(self.fibers[index].take().map(|fiber| fiber.stack));
        }
    }

    /// Abandons all threads. As after `kill -9`, no destructor runs.
    fn release(&mut self) {
        let Some(mut slot) = self.slot.take() else { return };
        slot.stacks.extend(self.fibers.drain(..).rev().flatten().map(|fiber| fiber.stack));
        if let Some(hooks) = self.hooks.take() {
            // SAFETY: they are this copy's, and none of its threads runs again.
            unsafe { hooks.remove() };
        }
        slot.give_back();
        // SAFETY: the port lives as long as `self`, and no thread that could use it or the mappings runs again.
        unsafe { (*self.port).pages = Pages::default() };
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
