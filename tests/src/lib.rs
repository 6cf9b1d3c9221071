//! Code shared by the tests and benchmarks.

pub mod bench;
pub mod faults;

/// The book's chapters. Their Rust examples are compiled and run as doc tests.
#[cfg(doctest)]
mod book {
    #[doc = include_str!("../../book/src/reference/actors.md")]
    mod actors {}
    #[doc = include_str!("../../book/src/reference/checks.md")]
    mod checks {}
    #[doc = include_str!("../../book/src/guide/production.md")]
    mod production {}
    #[doc = include_str!("../../book/src/reference/supervision.md")]
    mod supervision {}
    #[doc = include_str!("../../book/src/reference/testing.md")]
    mod testing {}
}
