//! The released types and signatures, as adapters of the typed model. See decision 0077.

#[doc(hidden)]
mod crashes;
mod shrinking;
mod sweeps;
#[doc(hidden)]
mod tools;

pub use {crashes::*, shrinking::*, sweeps::*, tools::*};
