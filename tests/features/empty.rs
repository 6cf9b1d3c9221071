//! Empty: a package needs a target. See the manifest.
