//! This crate has no code. Its manifest keeps those features of the framework's dependencies on that only some versions of
//! the crates under test ask for. Otherwise pinning another version would rebuild the framework.
