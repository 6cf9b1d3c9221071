//! The encoder against bincode's own, for every shape of serde's data model.

use contract::Blob;
use contract::codec::{self, CodecError};
use core::net::Ipv4Addr;
use proptest::prelude::*;
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Serialize)]
struct Unit;

#[derive(Clone, Debug, Serialize)]
struct Pair(Wrapped, Unit);

#[derive(Clone, Debug, Serialize)]
struct Wrapped(char);

#[derive(Clone, Debug, Serialize)]
struct Named {
    text: String,
    bytes: Blob,
    /// Has another form in formats for people.
    address: Ipv4Addr,
}

#[derive(Clone, Debug, Serialize)]
enum Shape {
    Nothing,
    Unsigned(u8, u16, u32, u64, u128),
    Signed(i8, i16, i32, i64, i128),
    Others { flag: bool, short: f32, long: f64, unit: (), pair: Pair, array: [u16; 2] },
    Named(Named),
    Maybe(Option<Box<Shape>>),
    List(Vec<Shape>),
    Map(BTreeMap<u64, Shape>),
}

/// Numbers of every width, and those at which the width changes.
fn numbers() -> impl Strategy<Value = u128> {
    let around = |edge: u128| edge - 2..edge + 2;
    let edges = prop_oneof![around(126), around(251), (7..128_u32).prop_flat_map(move |bits| around(1 << bits))];
    prop_oneof![edges, (any::<u128>(), 0..128).prop_map(|(number, shift)| number >> shift)]
}

fn shapes() -> impl Strategy<Value = Shape> {
    let signed = (numbers(), any::<bool>()).prop_map(|(n, is_negative)| (if is_negative { !n } else { n }) as i128);
    let leaf = prop_oneof![
        Just(Shape::Nothing),
        numbers().prop_map(|n| Shape::Unsigned(n as u8, n as u16, n as u32, n as u64, n)),
        signed.prop_map(|n| Shape::Signed(n as i8, n as i16, n as i32, n as i64, n)),
        any::<(bool, f32, f64, char, [u16; 2])>().prop_map(|(flag, short, long, letter, array)| {
            Shape::Others { flag, short, long, unit: (), pair: Pair(Wrapped(letter), Unit), array }
        }),
        (any::<String>(), prop::collection::vec(any::<u8>(), 0..400), any::<u32>()).prop_map(
            |(text, bytes, address)| Shape::Named(Named { text, bytes: bytes.into(), address: address.into() })
        ),
    ];
    leaf.prop_recursive(2, 24, 12, |inner| {
        prop_oneof![
            prop::option::of(inner.clone().prop_map(Box::new)).prop_map(Shape::Maybe),
            prop::collection::vec(inner.clone(), 0..12).prop_map(Shape::List),
            prop::collection::btree_map(any::<u64>(), inner, 0..12).prop_map(Shape::Map),
        ]
    })
}

proptest! {
    #[test]
    fn every_shape_is_encoded_as_bincode_does(shape in shapes()) {
        let expected = bincode::serde::encode_to_vec(&shape, bincode::config::standard()).expect("it has an encoding");
        prop_assert_eq!(codec::encode(&shape), Ok(expected.clone()));
        prop_assert_eq!(codec::encode_large(&shape), Ok(expected));
    }
}

#[test]
fn a_sequence_of_unknown_length_is_refused_and_leaves_nothing() {
    struct Odd;
    impl Serialize for Odd {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_seq((0..9_u8).filter(|number| number % 2 == 1))
        }
    }
    let mut out = vec![7];
    let why = "a sequence or map must know its length".to_owned();
    assert_eq!(codec::encode_into(&(1_u8, Odd), &mut out), Err(CodecError::Invalid(why)));
    assert_eq!(out, [7]);
}
