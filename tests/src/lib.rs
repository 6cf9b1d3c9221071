//! Code shared by the tests and benchmarks.

pub mod bench;
pub mod faults;

/// The book's chapters. Their Rust examples are compiled and run as doc tests.
#[cfg(doctest)]
mod book {
    #[doc = include_str!("../../book/src/contract.md")]
    mod contract {}
    #[doc = include_str!("../../book/src/by-hand.md")]
    mod by_hand {}
    #[doc = include_str!("../../book/src/children.md")]
    mod children {}
    #[doc = include_str!("../../book/src/component.md")]
    mod component {}
    #[doc = include_str!("../../book/src/judge.md")]
    mod judge {}
    #[doc = include_str!("../../book/src/oracles.md")]
    mod oracles {}
    #[doc = include_str!("../../book/src/speed.md")]
    mod speed {}
}
