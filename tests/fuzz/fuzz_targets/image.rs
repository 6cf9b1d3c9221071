//! Container images: decoding their layers, their documents and their entries in the cache never panics.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| scenario::image::fuzz_image(bytes));
