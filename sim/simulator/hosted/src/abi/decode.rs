//! Turns the registers of a system call, or of a [private call](private), into a [`Syscall`].

use super::arguments::{path, text};
use super::memory::{GuestFact, Sink};
use super::remote::{Remote, Unprotect};
use super::syscall::{EndCall, LibraryCall, NameCall, ObserverCall, Start, Syscall, ThreadCall, WakerCall};
use super::{Registers, library, private, table};

/// Gives the arguments of a call their names and types.
///
/// # Safety
/// A program that keeps [its promises](super) has made this call, which does not return while `registers` is borrowed.
#[inline]
pub unsafe fn decode(registers: &Registers) -> Syscall<'_> {
    // SAFETY: both decoders have this function's precondition, and tie their result to the same borrow.
    unsafe { if registers[0] < private::SPAWN as usize { table::decode(registers) } else { private_call(registers) } }
}

/// Passes the call of a child to `answer`. The call's pointers lead into the child, and cannot outlive `answer`.
pub fn decode_remote<T>(
    child: &Remote,
    unprotect: Unprotect<'_>,
    registers: &Registers,
    answer: impl FnOnce(Syscall<'_>) -> T,
) -> T {
    // SAFETY: the table turns each pointer into a permission, which now reaches only the child.
    child.as_caller(unprotect, || answer(unsafe { table::decode(registers) }))
}

unsafe fn private_call(&[number, a, b, c, d, ..]: &Registers) -> Syscall<'_> {
    use Syscall::{End, Library, Name, Observer, Thread, Waker};
    // SAFETY: only our C library makes private calls with pointers. It passes C strings, its own thread function, the
    // arguments of the C function that it stands for, or a fact, which has the same layout in every copy of the program.
    unsafe {
        match number as i64 {
            private::SPAWN => Thread(ThreadCall::Spawn(Start::new(a, b, c))),
            private::FACT => Syscall::Fact(GuestFact(&*(a as *const contract::Fact))),
            private::NEXT_STEP => Observer(ObserverCall::Next { has_more: a != 0 }),
            private::BEGIN_STEP => Observer(ObserverCall::Begin),
            private::LABEL_STEP => Observer(ObserverCall::Label { drawn: a as u64 }),
            private::DRAW => Observer(ObserverCall::Draw { drawn: a as u64, bound: b as u64 }),
            private::DESCRIBE_STEP => Observer(ObserverCall::Describe { words: text(a), id: b as u64 }),
            private::CLONE_WAKER => Waker(WakerCall::Clone { data: a, table: b }),
            private::WAKE => Waker(WakerCall::Wake { data: a }),
            private::DROP_WAKER => Waker(WakerCall::Drop { data: a }),
            private::FAIL => End(EndCall::Fail { error: text(a) }),
            private::PANIC => End(EndCall::Panic { message: text(a), place: text(b) }),
            private::UNWIND => End(EndCall::Unwind),
            private::ABORT => End(EndCall::Abort { is_out_of_memory: a != 0 }),
            private::REFUSE => End(EndCall::Refuse { stub: a }),
            private::SPIN => End(EndCall::Spin),
            private::CRASH => End(EndCall::Crash { signal: a as i32, is_overflow: b != 0, is_null: c != 0 }),
            library::FORMAT => Library(LibraryCall::Done(library::__vsnprintf(a as _, b, c as _, d as _) as isize)),
            library::FORMAT_TIME => Library(LibraryCall::Done(libc::strftime(a as _, b, c as _, d as _) as isize)),
            library::LOOK_UP => Library(LibraryCall::LookUp),
            library::REAL_PATH => Name(NameCall::RealPath { path: path(a), into: Sink::new(b, c) }),
            _ => Syscall::Other,
        }
    }
}
