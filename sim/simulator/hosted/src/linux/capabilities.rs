//! What a back end declares about itself. The simulated Linux knows nothing else about it.

use contract::Duration;
use std::ops::Range;

#[derive(Clone)]
pub(crate) struct Capabilities {
    /// The program can start processes, and each ends with its last thread.
    pub has_processes: bool,
    /// The program is loaded from a file of the node, and brings its own C library or runtime.
    pub has_loader: bool,
    /// A fault of the processor is a signal, which can end one process without ending the run.
    pub delivers_faults: bool,
    /// A thread can be preempted at any instruction, and not only at an atomic one.
    pub preempts_anywhere: bool,
    /// The program starts with `SIGPIPE` ignored, as Rust's runtime arranges before `main`.
    pub ignores_sigpipe: bool,
    /// Directories of this machine show through the node's disk.
    pub has_mounts: bool,
    /// `/dev/shm` is in memory, and not on the disk.
    pub has_tmpfs: bool,
    /// The standard output is a pipe, and paths such as `/dev/stdin` and `/dev/fd/3` name descriptors, as shells expect.
    pub has_stream_paths: bool,
    /// The permissions of a file whose mode the disk has not kept, unless they are the usual ones of its type.
    pub default_permissions: Option<u32>,
    /// The main thread's stack, if its address is fixed.
    pub main_stack: Option<Range<usize>>,
    /// Shorter sleeps are rounded up to this, as Linux may do.
    pub shortest_sleep: Duration,
    /// A thread that keeps getting 0 from these system calls is busy-waiting, and is put to sleep.
    pub polling_calls: &'static [i64],
}
