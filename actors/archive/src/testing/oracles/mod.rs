//! The oracles for the archive's replies and files.

pub mod archives;
mod erasure;
#[cfg(test)]
mod tests;

use component::oracle;
use component::oracle::OracleKind;

/// The oracles that scenario files can name.
pub fn oracles() -> Vec<OracleKind> {
    vec![oracle::<archives::Archives>(), oracle::<erasure::Erasure>()]
}
