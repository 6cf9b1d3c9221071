//! The oracles for the archive's replies and files.

pub mod archives;
mod erasure;
#[cfg(test)]
mod tests;

use component::judge;
use component::oracle::OracleKind;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![judge::<archives::Archives>(), judge::<erasure::Erasure>()]
}
