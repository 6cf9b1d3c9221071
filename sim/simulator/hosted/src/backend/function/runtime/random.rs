//! `rand` and `random`: glibc's generator, with a state for each process.

use std::sync::{Mutex, PoisonError};

unsafe extern "C" {
    fn initstate_r(seed: u32, table: *mut [u32; 32], bytes: usize, header: *mut [usize; 6]) -> i32;
    fn random_r(header: *mut [usize; 6], result: *mut i32) -> i32;
}

struct Generator {
    /// A `random_data`, which points into the table. All zeros until it is seeded.
    header: [usize; 6],
    table: [u32; 32],
}

static GENERATOR: Mutex<Generator> = Mutex::new(Generator { header: [0; _], table: [0; _] });

impl Generator {
    fn seed(&mut self, seed: u32) {
        // SAFETY: the header is zero or from an earlier call, and the only generator is a static, which never moves.
        unsafe { initstate_r(seed, &raw mut self.table, size_of_val(&self.table), &raw mut self.header) };
    }
}

pub(super) extern "C" fn srandom(seed: u32) {
    GENERATOR.lock().unwrap_or_else(PoisonError::into_inner).seed(seed);
}

pub(super) extern "C" fn random() -> i64 {
    let mut generator = GENERATOR.lock().unwrap_or_else(PoisonError::into_inner);
    if generator.header == [0; 6] {
        generator.seed(1);
    }
    let mut result = 0;
    // SAFETY: the generator is seeded, and the lock also covers its table.
    unsafe { random_r(&raw mut generator.header, &raw mut result) };
    result.into()
}
