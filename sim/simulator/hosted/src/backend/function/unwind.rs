//! Lets libgcc unwind through copies, for backtraces and panics. It knows only what the system's loader has loaded.

use libc::c_void;
use std::sync::OnceLock;

/// libgcc's `dwarf_eh_bases`.
#[repr(C)]
struct Bases {
    text: usize,
    data: usize,
    function: usize,
}

type Find = unsafe extern "C" fn(usize, *mut Bases) -> usize;

fn real() -> Find {
    static REAL: OnceLock<Find> = OnceLock::new();
    // SAFETY: every Rust program on this platform links libgcc, whose function of that name has this signature.
    *REAL.get_or_init(|| unsafe {
        std::mem::transmute::<*mut c_void, Find>(libc::dlsym(libc::RTLD_NEXT, c"_Unwind_Find_FDE".as_ptr()))
    })
}

/// Does in host mode what guest mode cannot, and makes the linker keep the function.
pub fn prepare() {
    std::hint::black_box([real(), _Unwind_Find_FDE]);
}

/// Takes the place of libgcc's function. A copy has the program's tables at the same distance as its code.
#[unsafe(no_mangle)]
unsafe extern "C" fn _Unwind_Find_FDE(address: usize, bases: *mut Bases) -> usize {
    let original = scenario::program::original(address);
    let distance = address.wrapping_sub(original);
    // SAFETY: libgcc passes a valid pointer.
    unsafe {
        let entry = real()(original, bases);
        if entry == 0 {
            return 0;
        }
        (*bases).function = (*bases).function.wrapping_add(distance);
        entry.wrapping_add(distance)
    }
}

unsafe extern "C-unwind" {
    /// Begins to unwind.
    pub fn _Unwind_RaiseException(exception: usize) -> i32;
}
