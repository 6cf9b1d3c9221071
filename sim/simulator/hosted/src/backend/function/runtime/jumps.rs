//! The jumps through which a copy calls the functions of shared libraries.

use std::arch::naked_asm;

const JUMPS: usize = 512;
/// Each entry is `lock or [rsp], 0`, and then `jmp [rip + offset]`.
const ATOMIC_BYTES: usize = 5;
const ENTRY_BYTES: usize = ATOMIC_BYTES + 6;

/// Set when a copy is loaded. They do not start as zeros, so that they lie among the statics that have values.
static mut TARGETS: [usize; JUMPS] = [1; JUMPS];

/// Two addresses in the program itself.
pub(crate) struct Jump {
    pub code: usize,
    /// The word that says where it leads.
    pub target: usize,
}

/// The library's own atomic instructions cannot be trapped, so the jump to a lock operation begins with one.
pub fn jump(number: usize, name: &str) -> Option<Jump> {
    let is_lock = name.starts_with("pthread_") && name.ends_with("lock") || name.starts_with("sem_");
    let code = jumps as *const () as usize + number * ENTRY_BYTES + if is_lock { 0 } else { ATOMIC_BYTES };
    (number < JUMPS).then_some(Jump { code, target: &raw const TARGETS as usize + number * size_of::<usize>() })
}

#[unsafe(naked)]
unsafe extern "C" fn jumps() {
    naked_asm!(
        ".cfi_startproc",
    ".set .Lhosted_jump, 0",
        ".rept {JUMPS}",
        "lock or dword ptr [rsp], 0",
    ".byte 0xff, 0x25; .long {targets} + .Lhosted_jump - . - 4",
        ".set .Lhosted_jump, .Lhosted_jump + 8",
        ".endr",
    ".cfi_endproc",
        JUMPS = const JUMPS,
        targets = sym TARGETS,
    )
}
