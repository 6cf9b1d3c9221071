//! Randomness from the operating system, for seeding what must differ between incarnations.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use std::io;

/// A random number for an identity that must not repeat.
///
/// # Errors
/// If the operating system has no randomness.
pub fn random_id() -> io::Result<u64> {
    Ok(generator()?.next_u64())
}

/// A generator that nobody else has.
pub(crate) fn generator() -> io::Result<ChaCha8Rng> {
    let mut seed = [0; 32];
    let got = rustix::rand::getrandom(&mut seed, rustix::rand::GetRandomFlags::empty())?;
    // Up to 256 bytes come whole once the system's pool is ready.
    if got == seed.len() {
        Ok(ChaCha8Rng::from_seed(seed))
    } else {
        Err(io::Error::other("the system gave too few random bytes"))
    }
}
