//! Planted defects that take parts of [`contract::admission`] out of simulated runs.

crate::defects! {
    P190 AnyVolume = "a known node starts on an empty or foreign volume",
    P191 AnyBackup = "nodes that were restored from different backups run together",
}
