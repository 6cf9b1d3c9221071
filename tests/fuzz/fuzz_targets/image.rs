//! Container images: decoding their layers, their documents and their entries in the cache never panics.
//! Nor does translating a Compose project.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    scenario::image::fuzz_image(bytes);
    scenario::file::compose::fuzz_project(bytes);
});
