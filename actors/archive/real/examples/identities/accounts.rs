//! Made-up accounts, and questions for them.

use archive::identities::{Identity, Name, Server, Status};
use contract::Wall;

const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
const EXPIRES: Wall = Wall(i64::MAX);

/// Accounts from number 0 on. Higher numbers belong to accounts that are not stored.
pub struct Accounts {
    pub count: usize,
}

/// An account to look for.
#[derive(Clone, Copy)]
pub struct Question {
    /// The 120 bits of its DID, for the other tables.
    pub bits: u128,
    pub name: Name,
}

/// Which accounts are asked for.
#[derive(Clone, Copy)]
pub enum Kind {
    /// All stored ones alike.
    Uniform,
    /// Stored ones, the first more often than the second and so on: number n about 1/n as often as the first.
    Zipf,
    /// None that is stored.
    Missing,
}

impl Accounts {
    pub fn bits(&self, number: usize) -> u128 {
        (u128::from(scramble(2 * number as u64)) << 64 | u128::from(scramble(2 * number as u64 + 1))) >> 8
    }

    pub fn question(&self, number: usize) -> Question {
        let bits = self.bits(number);
        let letters = (0..24).rev().map(|index| char::from(LETTERS[(bits >> (5 * index)) as usize % 32]));
        let did = format!("did:plc:{}", letters.collect::<String>()).parse();
        Question { bits, name: Name::of(&did.expect("24 letters of base32 are a DID")) }
    }

    pub fn questions(&self, kind: Kind, count: usize) -> Vec<Question> {
        let number = |draw: usize| match kind {
            Kind::Uniform => draw,
            Kind::Zipf => (self.count as f64).powf(draw as f64 / self.count as f64) as usize - 1,
            Kind::Missing => self.count + draw,
        };
        draws(self.count).take(count).map(|draw| self.question(number(draw))).collect()
    }
}

/// Each account has its own server, so that answers can be checked.
pub fn identity(number: usize) -> Identity {
    let server = Server::new(number as u32 & Server::MAX).expect("it has been cut to fit");
    Identity { key: None, server, status: Status::Active, expires: EXPIRES }
}

/// Numbers below `end`, the same ones in each run.
pub fn draws(end: usize) -> impl Iterator<Item = usize> {
    (1 << 40..).map(move |index: u64| ((u128::from(scramble(index)) * end as u128) >> 64) as usize)
}

/// The generator SplitMix64.
fn scramble(index: u64) -> u64 {
    let mut bits = index.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ bits >> 31
}
