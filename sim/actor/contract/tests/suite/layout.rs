//! Which changes of a type a reader accepts, and how it names the others.

#![allow(dead_code, reason = "the types are described, and never built")]

use contract::layout::{BYTES_MAX, Layout};
use contract::{Blob, Duration};
use proptest::prelude::*;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// Why `Read` refuses what `Written` wrote; empty if it does not.
fn difference<Written: DeserializeOwned, Read: DeserializeOwned>() -> String {
    let stored = Layout::from_bytes(Layout::of::<Written>().as_bytes()).expect("a layout decodes");
    Layout::of::<Read>().check(&stored).err().map_or_default(|difference| difference.to_string())
}

/// Compares two versions of the type `T`.
macro_rules! check {
    ({ $($written:item)+ } { $($read:item)+ } $expected:expr) => {{
        mod written {
            $(#[derive(serde::Deserialize)] $written)+
        }
        mod read {
            $(#[derive(serde::Deserialize)] $read)+
        }
        assert_eq!(difference::<written::T, read::T>(), $expected);
    }};
}

/// Refuses every sample.
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
struct Strict;

impl TryFrom<String> for Strict {
    type Error = &'static str;
    fn try_from(_: String) -> Result<Strict, &'static str> {
        Err("never valid")
    }
}

#[test]
fn changed_fields_are_named() {
    check!({ pub struct T { id: u64, amount: u64 } } { pub struct T { amount: u64, id: u64 } }
        "`T` was written as `{ id: u64, amount: u64 }`, but this build reads `{ amount: u64, id: u64 }`");
    check!({ pub struct T { id: u64 } } { pub struct T { id: u64, #[serde(default)] note: Option<String> } }
        "`T` was written as `{ id: u64 }`, but this build reads `{ id: u64, note: Option<String> }`");
    check!({ pub struct T { cents: u64 } } { pub struct T { euros: u64 } }
        "`T` was written as `{ cents: u64 }`, but this build reads `{ euros: u64 }`");
    check!({ pub enum T { A, B(Vec<u64>, bool) } } { pub enum T { A, B(Vec<i64>, bool) } }
        "`T::B` was written as `(Vec<u64>, bool)`, but this build reads `(Vec<i64>, bool)`");
    assert_eq!(difference::<u8, u16>(), "the value was written as `u8`, but this build reads `u16`");
}

#[test]
fn moved_variants_are_named() {
    check!({ pub enum T { Add(u64), Take(u64) } } { pub enum T { Add(u64), Set(u64), Take(u64) } }
        "variant 2 of `T` was written as `Take`, but this build reads `Set`");
}

#[test]
fn harmless_changes_are_accepted() {
    check!({ pub enum T { A(Option<U>) } pub enum U { X } } { pub enum T { A(Option<U>), B } pub enum U { X, Y(u8) } } "");
    check!({ pub enum T { A, B } } { pub enum T { A } } "");
    check!({ pub struct T { a: Old } pub struct Old { x: u32 } } { pub struct T { a: Box<New> } pub struct New { x: Id } pub struct Id(u64); } "");
    check!({ pub enum T { A { x: u8 } } } { pub enum T { A(U) } pub struct U { x: u8 } } "");
    check!({ pub struct T { a: u8, b: bool } } { pub struct T { #[serde(rename = "a")] c: u8, b: bool } } "");
    check!({ pub struct T { a: u8, b: bool } } { pub struct T { #[serde(alias = "a")] c: u8, b: bool } } "");
    check!({ pub enum T { #[serde(alias = "A")] C(u8), B } } { pub enum T { A(u8), B } } "");
    assert_eq!(difference::<Vec<u8>, Blob>(), "");
}

#[test]
fn a_change_is_found_behind_validation_generics_and_recursion() {
    #[derive(Deserialize)]
    struct Behind<T> {
        first: Strict,
        same_name: Result<u8, Duration>,
        last: BTreeMap<Strict, Result<u8, T>>,
    }
    #[derive(Deserialize)]
    enum Tree<T> {
        Fork(Box<Tree<T>>, Box<Tree<T>>),
        Many(Forest<T>),
        Leaf(T),
    }
    #[derive(Deserialize)]
    struct Forest<T>(Vec<Tree<T>>);
    let expected = |name| format!("`{name}` was written as `u64`, but this build reads `i64`");
    assert_eq!(difference::<Behind<u64>, Behind<i64>>(), expected("Result::Err"));
    assert_eq!(difference::<Forest<u64>, Forest<i64>>(), expected("Tree::Leaf"));
}

#[test]
fn a_part_that_cannot_be_explored_matches_anything() {
    assert_eq!(difference::<(Strict, u64), (Strict, i64)>(), "");
    assert_ne!(difference::<(u64, Strict), (i64, Strict)>(), "");
}

#[derive(Deserialize)]
enum Sample {
    A { x: Option<u8> },
    B(BTreeMap<String, Vec<Sample>>),
}

#[test]
fn the_encoding_is_pinned() {
    let expected = b"\x01\x07\x06\x06Sample\x02\x01\x01A\x01\x01\x01B\x04\x05\x00\x01\x01\x01x\x02\x02\x03\x01\x01\x04\x05\x06\x01\x0e\x03\x00";
    assert_eq!(Layout::of::<Sample>().as_bytes(), expected);
    assert!(Layout::from_bytes(&vec![1; BYTES_MAX + 1]).is_err());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 4096, ..ProptestConfig::default() })]

    #[test]
    fn any_layout_that_decodes_can_be_compared_and_named(changes in prop::collection::vec((any::<prop::sample::Index>(), 0..8_u8), 1..4)) {
        let ours = Layout::of::<Sample>();
        let mut bytes = ours.as_bytes().to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut bytes) = byte;
        }
        if let Ok(theirs) = Layout::from_bytes(&bytes) {
            prop_assert_eq!(ours.check(&theirs).is_ok(), theirs.check(ours).is_ok());
            prop_assert!(ours.check(&theirs).err().is_none_or(|difference| difference.to_string().len() < 2_000));
        }
    }
}
