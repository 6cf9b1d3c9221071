//! Random choices, keyed by what they are for.
//!
//! All randomness comes from one `rand_chacha` root per seed. Long-lived owners (a process, a fault
//! slot) have their own ChaCha stream. A choice about one event (the latency of a message or disk call)
//! is a keyed hash of the event's *identity*: the chain of causes that led to it, not a position in any
//! sequence. So removing an event does not change the choices about events that it did not cause, which
//! keeps shrinking stable. Decision record 0002 says why there is not one stream per link.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use std::num::Wrapping;

/// What a stream is for; the top byte of the stream number.
#[derive(Clone, Copy)]
pub enum StreamFor {
    /// The keys of the hash.
    Keys = 0,
    /// `Context::random` of a process incarnation.
    Process = 1,
    /// A fault slot.
    Fault = 2,
}

/// Opens the stream of one owner.
pub fn stream(seed: u64, purpose: StreamFor, owner: u64) -> ChaCha8Rng {
    let mut key = [0u8; 32];
    key[..8].copy_from_slice(&seed.to_le_bytes());
    key[8..16].copy_from_slice(b"stormprf");
    let mut rng = ChaCha8Rng::from_seed(key);
    rng.set_stream(((purpose as u64) << 56) | owner);
    rng
}

/// The chain of causes that led to an event, as a hash. Equal across seeds as long as the causes are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity(pub u64);

/// How an event follows from its cause.
#[derive(Clone, Copy)]
pub enum Step {
    /// The n-th message to this process.
    Message = 1,
    /// The setting of this timer slot.
    Timer = 2,
    /// The second copy of a message.
    Copy = 3,
    /// The n-th disk call.
    Disk = 4,
    /// A choice at a site.
    Choice = 5,
}

impl Identity {
    /// The n-th start of a process.
    pub fn boot(process: u32, incarnation: u32) -> Identity {
        Identity(fold(0x9e37_79b9_7f4a_7c15 ^ u64::from(process), 0xd1b5_4a32_d192_ed03 ^ u64::from(incarnation)))
    }

    /// The beginning of a step of a process.
    pub(crate) fn step(process: u32, id: u64) -> Identity {
        Identity::boot(process, 0).then(Step::Choice, (id >> 32) as u32, id as u32)
    }

    /// The end of a process by an occurrence of the fault with this key.
    pub(crate) fn crash(process: u32, key: u32, occurrence: u32) -> Identity {
        Identity::boot(process, 0).then(Step::Copy, key, occurrence)
    }

    /// The identity of an event caused by this one; `which` and `nth` tell such events apart.
    #[inline]
    pub fn then(self, step: Step, which: u32, nth: u32) -> Identity {
        let what = (u64::from(which) << 32) | u64::from(nth);
        Identity(fold(self.0 ^ 0xa076_1d64_78bd_642f, fold(what ^ 0xe703_7ed1_a0b4_28db, STEP_KEYS[step as usize])))
    }
}

const STEP_KEYS: [u64; 6] = [
    0,
    0x8ebc_6af0_9c88_c6e3,
    0x5899_65cc_7537_4cc3,
    0x1d8e_4e27_c47d_124f,
    0xeb44_acca_b455_d165,
    0x9c6e_6877_736c_46e3,
];

/// What a choice about one event is for.
#[derive(Clone, Copy)]
pub enum Purpose {
    /// A message's latency.
    Latency = 1,
    /// Time until a halted process starts again.
    Restart = 2,
    /// How long a disk call takes.
    DiskTime = 3,
    /// Whether a choice site is active in this run, or fires now.
    Choice = 7,
    /// Whether a limit is lowered in this run, and how far.
    Limit = 8,
    /// How many operations an occurrence waits for.
    Pace = 9,
    /// How soon after the last of them it begins.
    Haste = 10,
    /// The seed of a program's own choices in a step.
    Step = 11,
    /// The first of the fault slots; slot k is this plus k.
    Slot = 16,
}

/// All randomness of one seed: the keyed hash and the streams.
#[derive(Clone, Copy, Debug)]
pub struct Draw {
    seed: u64,
    keys: [u64; 4],
}

impl Draw {
    /// Draws the keys of the hash from their own stream.
    pub fn new(seed: u64) -> Draw {
        let mut root = stream(seed, StreamFor::Keys, 0);
        Draw { seed, keys: std::array::from_fn(|_| root.next_u64() | 1) }
    }

    /// Opens the stream of one owner.
    pub fn stream(&self, purpose: StreamFor, owner: u64) -> ChaCha8Rng {
        stream(self.seed, purpose, owner)
    }

    /// Opens the stream of one start of a process.
    pub fn process_stream(&self, process: u32, incarnation: u32) -> ChaCha8Rng {
        self.stream(StreamFor::Process, (u64::from(process) << 24) | u64::from(incarnation))
    }

    /// Opens the stream of a start that is not known by its number. No numbered start has the highest bit of an owner.
    pub(crate) fn reseeded_stream(&self, start: Identity) -> ChaCha8Rng {
        self.stream(StreamFor::Process, 1 << 55 | start.0 >> 9)
    }

    /// 64 random bits about the event, for `purpose`.
    #[inline]
    pub fn bits(&self, about: Identity, purpose: Purpose) -> u64 {
        self.bits_for(about, purpose as u64)
    }

    /// 64 random bits about the event, for a fault slot.
    #[inline]
    pub fn slot_bits(&self, about: Identity, slot: usize) -> u64 {
        self.bits_for(about, Purpose::Slot as u64 + slot as u64)
    }

    #[inline]
    fn bits_for(&self, about: Identity, purpose: u64) -> u64 {
        let [a, b, c, d] = self.keys;
        let purpose = (Wrapping(purpose) * Wrapping(0x9e37_79b9_7f4a_7c15)).0;
        fold(fold(about.0 ^ a, purpose ^ b) ^ c, d)
    }
}

/// Whether a uniform draw falls below a probability of `ppm` parts per million.
#[inline]
pub fn hits(bits: u64, ppm: u32) -> bool {
    ((u128::from(bits) * 1_000_000) >> 64) < u128::from(ppm)
}

/// `bits` scaled into `least..=most`.
#[inline]
pub fn within(bits: u64, least: u64, most: u64) -> u64 {
    // The overflow check of the subtraction rejects a reversed range.
    least + ((u128::from(bits) * (u128::from(most - least) + 1)) >> 64) as u64
}

/// An index into a list of `len` items from a uniform draw; 0 for an empty list. Takes the remainder
/// of all 64 bits: cutting the draw to `usize` first would give another index on a 32-bit machine.
#[inline]
pub fn index(bits: u64, len: usize) -> usize {
    (bits % (len as u64).max(1)) as usize
}

/// A folded multiply: every bit of the factors affects the whole result.
#[inline]
pub fn fold(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64)
}

/// A hash of a name that is the same on every platform.
pub fn name_hash(name: &str) -> u32 {
    contract::Protocol::of(name).0
}
