//! Who signs, and where an account lives.
//!
//! - [`syntax`]: names, identifiers and dates
//! - [`key`]: keys and signatures
//! - [`directory`]: how accounts of the public directory change, and who may change them
//! - [`document`]: what an account says about itself

pub mod directory;
pub mod document;
pub mod key;
pub mod syntax;
pub mod table;
