//! The names of territories.

/// The name of a territory in the routing service and in the snapshot store.
pub fn name(territory: u32) -> String {
    format!("territory-{territory}")
}

/// The number at the end of a territory's name.
pub fn number(name: &str) -> Option<u32> {
    name.rsplit('-').next()?.parse().ok()
}
