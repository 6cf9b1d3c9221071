//! All that an [`Observer`](super::Observer) can do to Linux, or learn about it.

use super::ids::{Handle, SocketId};
use super::process::{Exit, Process};
use super::{End, Os, Response, stacks};
use crate::mounts::HostFile;
use crate::outside::{Outside, Random};
use contract::{Duration, Time};
use scenario::places::{self, Place};
use std::sync::Arc;

/// The observer's access to the Linux that is calling it.
pub(crate) struct Control<'o>(&'o mut Os);

impl Control<'_> {
    pub(super) fn of(os: &mut Os) -> Control<'_> {
        Control(os)
    }

    pub fn now(&self) -> Time {
        self.0.outside.now
    }

    /// The node's host, through its tape.
    pub fn outside(&mut self) -> &mut Outside {
        &mut self.0.outside
    }

    /// The stream of the program's random bytes.
    pub fn entropy(&mut self) -> &mut Random {
        &mut self.0.entropy
    }

    /// Makes all further choices follow from `seed` alone. Returns random bits that do too.
    pub fn reseed(&mut self, seed: u64) -> u64 {
        let (os, mut seeds) = (&mut *self.0, Random(seed));
        os.end_shared_start();
        os.outside.random = Random(seeds.bits());
        os.entropy = Random(seeds.bits());
        let spare = seeds.bits();
        os.preemption.reseed(Random(seeds.bits()));
        os.quirks.random = Random(seeds.bits());
        os.threads.draw_priorities(Random(seeds.bits()));
        os.pauses.random = Random(seeds.bits());
        spare
    }

    /// The current process.
    pub fn process(&self) -> &Process {
        self.0.process()
    }

    /// A living process or a zombie.
    pub fn find(&self, id: u32) -> Option<&Process> {
        self.0.processes.find(id).ok()
    }

    /// Starts a child of init beside the node's own program, as `docker exec` does, and makes it current.
    /// Returns its id and its standard output.
    pub fn spawn(&mut self) -> (u32, Handle) {
        let os = &mut *self.0;
        os.end_shared_start();
        let id = os.threads.first_number + os.threads.started;
        os.threads.current = os.threads.spawn(None, id);
        os.processes.add_auxiliary(&os.setup, id);
        let [_, stdout, _] = os.open_standard_streams();
        (id, stdout)
    }

    /// Ends a process as if it had exited like this, unless it has.
    pub fn end_process(&mut self, id: u32, exit: Exit) {
        self.0.within(id, |os| os.exit(exit));
    }

    /// Sends `SIGKILL` to these processes.
    pub fn kill(&mut self, is_victim: impl Fn(&Process) -> bool) {
        for id in Vec::from_iter(self.0.processes.living().filter(|it| is_victim(it)).map(|it| it.id)) {
            self.end_process(id, Exit::Signal(libc::SIGKILL));
        }
    }

    /// Completes an unfinished response on a connection that the observer serves.
    pub fn respond(&mut self, connection: u64, response: Response) {
        self.0.respond(connection, response);
    }

    /// Ends the node.
    pub fn end(&mut self, end: End) {
        self.0.end = Some(end);
    }

    /// How the node has ended, if it has.
    pub fn ending(&self) -> Option<&End> {
        self.0.end.as_ref()
    }

    /// Whether a planned stop has begun.
    pub fn is_terminating(&self) -> bool {
        self.0.is_terminating()
    }

    pub fn has_threads(&self) -> bool {
        self.0.threads.count() > 0
    }

    /// The id of the running thread.
    pub fn thread(&self) -> u32 {
        self.0.threads[self.0.threads.current].number
    }

    pub fn thread_name(&self) -> String {
        self.0.threads.name(self.0.threads.current).to_string()
    }

    /// The program's own lines in the stack of the running thread, innermost first.
    pub fn own_lines(&self) -> Vec<Place> {
        stacks::lines(&places::here())
    }

    /// Keeps the running thread from running.
    pub fn stall(&mut self, time: Duration) {
        self.0.stall(time);
    }

    /// Counts an operation that the running thread has completed, which may end the pause of another.
    pub fn count_operation(&mut self) {
        self.0.note_operation();
    }

    /// Whether a socket waits for the answer to its `SYN`.
    pub fn is_connecting(&self, socket: SocketId) -> bool {
        self.0.net.is_connecting(socket)
    }

    /// The file of this machine that a process has open as this descriptor.
    pub fn open_file(&mut self, process: u32, descriptor: i32) -> Option<Arc<HostFile>> {
        let mut file = None;
        self.0.within(process, |os| file = os.mounted_file(descriptor));
        file
    }

    /// `None` if there is no such folder.
    pub fn names_in(&mut self, folder: &str) -> Option<Vec<String>> {
        self.0.names_in(folder)
    }

    /// Whether a file is readable, and neither a compiled program nor a script with `#!`.
    pub fn lacks_interpreter(&mut self, path: &str) -> bool {
        self.0.lacks_interpreter(path)
    }

    /// Like `sync`, this reports no errors.
    pub fn sync_disk(&mut self) {
        _ = self.0.sync_disk();
    }
}
