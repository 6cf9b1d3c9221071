//! Reads container images, and unpacks each one once into the user's cache.
//!
//! `source` finds what a scenario names: a `bundle` of files, or a name that a container `engine` knows. `manifest` chooses
//! the bundle's image for this platform. `layer` applies its layers to a `tree` in memory, and only that tree is written
//! out, so no link of an image is ever followed on this machine. `cache` keeps the result under the image's digest.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "images are read before any run")]

mod error;

pub use error::ImageError;

use contract::program::Image;
use std::path::PathBuf;
use std::sync::Arc;

cfg_select! {
    all(feature = "images", target_os = "linux") => {
        mod build_context;
        mod bundle;
        mod cache;
        mod engine;
        mod layer;
        mod manifest;
        mod source;
        mod stream;
        #[cfg(test)]
        mod tests;
        mod tree;

        /// Decodes any bytes as a layer, as an image's documents and as an entry of the cache. None may panic.
        pub fn fuzz_image(bytes: &[u8]) {
            layer::fuzz(bytes);
            manifest::fuzz(bytes);
            cache::fuzz(bytes);
        }

        pub(crate) use build_context::newer_file;
        use source::find;
    }
    _ => {
        fn find(_: &str, _: &[PathBuf]) -> Result<Arc<Image>, error::Problem> {
            Err(error::Problem::NoSupport)
        }

        pub(crate) fn newer_file(_: &Image, _: &std::path::Path, _: &[PathBuf]) -> Option<PathBuf> {
            None
        }
    }
}

/// Opens a plain folder, an OCI layout, an archive of `docker save`, or an image of the local Docker or Podman.
///
/// A relative path is looked up in each of `bases`. `PATH:TAG` chooses among the images of one archive or layout.
/// Nothing is ever pulled or built.
pub fn open(written: &str, bases: &[PathBuf]) -> Result<Arc<Image>, ImageError> {
    find(written, bases).map_err(|problem| ImageError { written: written.to_owned(), problem })
}
