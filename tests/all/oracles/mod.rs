//! Tests all judges that scenario files can name, together, on legal, broken and damaged histories of the whole system.

mod generated;
mod legal;
mod panel;
mod planted;
mod reference;

/// All judges, in the order in which they see each fact.
fn all() -> Vec<oracles::OracleKind> {
    scenarios::registry().oracles
}
