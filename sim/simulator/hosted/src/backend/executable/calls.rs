//! The system calls of an executable. Those on registers, memory and new processes are answered here, the others by `linux`.

#![allow(non_upper_case_globals, clippy::wildcard_imports, reason = "most arms name a constant of Linux")]

use super::loader::{self, ARGUMENT_BYTES_MAX};
use super::node::{Node, Thread};
use super::robust::HEAD_BYTES;
use super::space::USABLE;
use crate::abi::remote::Remote;
use crate::abi::syscall::{FutexWait, Syscall, ThreadCall};
use crate::abi::table::{self, Level};
use crate::abi::{Errno, Registers, decode_remote, private};
use crate::linux::Next;
use crate::linux::call::{Call, Reply, Stop, Wait, errno, lack};
use crate::linux::encoding::to_text;
use crate::setup::Command;
use contract::report::ProcessEvent;
use libc::*;
use std::cell::RefCell;
use std::ffi::CString;

/// The length of the instruction `syscall`.
const SYSCALL_BYTES: usize = 2;
// From asm/prctl.h.
const ARCH_SET_FS: usize = 0x1002;
const ARCH_GET_FS: usize = 0x1003;
/// What a thread shares with its process, and a process with nobody.
const OF_THREAD: i32 = CLONE_THREAD | CLONE_FS | CLONE_FILES | CLONE_SIGHAND;
const OPTIONAL: i32 = CSIGNAL
    | CLONE_VM
    | CLONE_VFORK
    | CLONE_SYSVSEM
    | CLONE_SETTLS
    | CLONE_PARENT_SETTID
    | CLONE_CHILD_SETTID
    | CLONE_CHILD_CLEARTID
    | CLONE_DETACHED;

impl Node {
    /// Returns whether the thread keeps its turn.
    pub(super) fn attempt(&mut self, thread: &mut Thread, mut call: Call) -> bool {
        let registers = thread.context.system_call();
        let is_vfork = call.number == SYS_vfork || call.number == SYS_clone && registers[1] as i32 & CLONE_VFORK != 0;
        let answer = self.answer_here(thread, &registers).map(|reply| self.os.answer_gap(reply));
        let is_answered = answer.is_some();
        let next = match answer {
            Some(Ok(child)) if is_vfork => {
                self.os.threads.suspend(Wait::Vfork(child as u32), None);
                Next::Yield(child as isize)
            }
            Some(Ok(result)) => self.os.attempt(&mut call, &Syscall::Answered(Ok(result))),
            Some(Err(Stop::Errno(number))) => self.os.attempt(&mut call, &Syscall::Answered(Err(Errno(number)))),
            Some(Err(Stop::Refused(refusal))) => self.os.refuse(&refusal),
            Some(Err(Stop::Wait { .. } | Stop::Gap(_))) => {
                unreachable!("none of these calls waits, and gaps are answered")
            }
            None => self.pass_on(thread, &mut call, &registers),
        };
        if is_answered {
            self.os.trace_call(&registers, &Syscall::Other, next);
        }
        match next {
            Next::Return(result) | Next::Yield(result) => thread.context[REG_RAX] = result as usize,
            Next::Retry => thread.call = Some(call),
            Next::Restart => {
                self.os.abandon(call);
                thread.context[REG_RIP] -= SYSCALL_BYTES;
            }
        }
        self.write_back(thread) && matches!(next, Next::Return(_) | Next::Restart)
    }

    fn pass_on(&mut self, thread: &Thread, call: &mut Call, registers: &Registers) -> Next {
        let space = RefCell::new(self.spaces.get_mut(&thread.space).expect("a space lasts as long as its threads"));
        let memory = space.borrow().link.memory.clone();
        let unprotect = |at, len| USABLE.contains(&at) && space.borrow_mut().allow_stores(at, len);
        decode_remote(&memory, &unprotect, registers, |mut syscall| {
            if let Syscall::Thread(ThreadCall::Wait(FutexWait { address, .. }) | ThreadCall::Wake { address, .. }) =
                &mut syscall
            {
                *address = space.borrow().futex_key(thread.space, *address);
            }
            let next = self.os.attempt(call, &syscall);
            self.os.trace_call(registers, &syscall, next);
            next
        })
    }

    fn answer_here(&mut self, thread: &mut Thread, registers: &Registers) -> Option<Reply> {
        let [number, a, b, c, ..] = *registers;
        let memory = self.space(thread).link.memory.clone();
        let level = table::level(number as i64);
        if !thread.context.is_native_call() {
            return Some(lack(ENOSYS, "a 32-bit system call"));
        } else if let Err(error) = self.os.check_flags(registers) {
            return Some(Err(error.into()));
        }
        let result = match number as i64 {
            ..0 | private::SPAWN.. => Err(Errno(ENOSYS)),
            SYS_exit if memory.write(thread.exit_word, &[0; 4]).is_ok() => {
                let key = self.space(thread).futex_key(thread.space, thread.exit_word);
                self.os.futex_wake(key, u32::MAX, 1);
                return None;
            }
            // The book is generated from the table, so only the table may send a call here.
            _ if !matches!(level, Level::Mapping | Level::NeedsProcesses) => return None,
            number if level == Level::Mapping || number == SYS_brk => {
                self.spaces.get_mut(&thread.space)?.answer(&mut self.os, registers)
            }
            SYS_shmget | SYS_shmat | SYS_shmctl | SYS_shmdt => {
                self.segments.answer(&mut self.spaces, thread.space, registers)
            }
            SYS_clone => return Some(self.sys_clone(thread, a as i32, registers)),
            SYS_fork => return Some(self.sys_clone(thread, SIGCHLD, &[0; _])),
            SYS_vfork => return Some(self.sys_clone(thread, SIGCHLD | CLONE_VM | CLONE_VFORK, &[0; _])),
            SYS_execve => return Some(self.sys_execve(thread, registers)),
            SYS_rt_sigreturn => thread.interrupted.leave(&mut thread.context, &memory).map(|mask| {
                self.os.set_blocked(mask);
                thread.context[REG_RAX]
            }),
            SYS_arch_prctl if a == ARCH_SET_FS && b < USABLE.end => {
                thread.context.thread_pointer = b;
                Ok(0)
            }
            SYS_arch_prctl if a == ARCH_GET_FS => {
                memory.write(b, &thread.context.thread_pointer.to_ne_bytes()).and(Ok(0))
            }
            SYS_arch_prctl => Err(Errno(EINVAL)),
            SYS_set_tid_address => {
                thread.exit_word = a;
                Ok(self.os.threads[thread.id].number as usize)
            }
            SYS_set_robust_list if b != HEAD_BYTES => Err(Errno(EINVAL)),
            SYS_set_robust_list => {
                thread.robust_list = a;
                Ok(0)
            }
            // musl asks this before it makes a robust mutex.
            SYS_get_robust_list if a as i32 == 0 => memory
                .write(b, &thread.robust_list.to_ne_bytes())
                .and(memory.write(c, &HEAD_BYTES.to_ne_bytes()))
                .and(Ok(0)),
            _ => return None,
        };
        Some(result.map_err(Stop::from))
    }

    fn sys_clone(&mut self, parent: &Thread, flags: i32, registers: &Registers) -> Reply {
        let [_, _, stack, parent_word, child_word, thread_pointer, _] = *registers;
        let has = |flag: i32| flags & flag != 0;
        let id = match flags & !OPTIONAL {
            // As on a Linux without descriptors for processes.
            _ if has(CLONE_PIDFD) || has(CLONE_SETTLS) && thread_pointer >= USABLE.end => return errno(EINVAL),
            OF_THREAD if has(CLONE_VM) && !has(CLONE_VFORK) => self.os.spawn(None)?,
            0 => self.os.fork()?,
            _ => return lack(EINVAL, format!("`clone` with the flags {flags:#x}")),
        };
        let mut child = Thread {
            id,
            exit_word: if has(CLONE_CHILD_CLEARTID) { child_word } else { 0 },
            robust_list: 0,
            ..parent.clone()
        };
        if !has(CLONE_VM) {
            let copy = self.space(parent).fork();
            self.os.move_arguments(self.os.threads[id].process, copy.link.weak_memory());
            child.space = self.add_space(copy);
        }
        child.context[REG_RAX] = 0;
        if stack != 0 {
            child.context[REG_RSP] = stack;
        }
        if has(CLONE_SETTLS) {
            child.context.thread_pointer = thread_pointer;
        }
        let number = self.os.threads[id].number;
        for (flag, thread, word) in
            [(CLONE_PARENT_SETTID, parent, parent_word), (CLONE_CHILD_SETTID, &child, child_word)]
        {
            if has(flag) {
                // Linux ignores a bad address here.
                let _ = self.space(thread).link.memory.write(word, &number.to_ne_bytes());
            }
        }
        self.threads.insert(id.index(), child);
        Ok(number as usize)
    }

    fn sys_execve(&mut self, thread: &mut Thread, &[_, path, args, env, ..]: &Registers) -> Reply {
        let memory = self.space(thread).link.memory.clone();
        let path = to_text(&memory.string(path, PATH_MAX as usize)?);
        let mut command = Command { path, args: strings(&memory, args)?, env: strings(&memory, env)? };
        let loaded = loader::load(&mut self.os, &mut command)?;
        self.os.count_start()?;
        self.os.outside.narrate_event(&|| ProcessEvent::Executed(command.path.clone()));
        self.os.trace_remark(format_args!("runs {:?} with {:?}", command.path, command.args));
        self.abandon_mutexes(thread);
        *thread = self.adopt(loaded);
        Ok(0)
    }
}

/// Reads a list of C strings that ends with a null pointer.
fn strings(memory: &Remote, mut list: usize) -> Result<Vec<CString>, Errno> {
    let mut all = Vec::new();
    let mut room = ARGUMENT_BYTES_MAX;
    while list != 0
        && let address @ 1.. = memory.word(list)?
    {
        let text = memory.string(address, room)?;
        room = room.checked_sub(text.len() + size_of::<usize>()).ok_or(Errno(E2BIG))?;
        all.extend(CString::new(text));
        list += size_of::<usize>();
    }
    Ok(all)
}
