//! Planted defects, one switch each, to prove that the simulator finds them.

component::defects! {
    P54 TrustsPathHash = "a lookup trusts the hash of a path and does not compare the path",
    P55 ManifestBeforeData = "a segment's manifest is durable before its data",
    P56 ProofInFileOrder = "leaves are hashed in the order of the stream, and proofs are built in the order of the file",
    P57 PublishesIncomplete = "an identity is published before it is complete",
    P58 StaleClusterCache = "a cluster that was compressed again is kept under the segment alone, whatever is deleted later",
    P59 RacyDeletion = "a deletion reads a word, changes it and writes it back, so that two at once may lose one",
    P81 ProofOfDeleted = "a proof is served although its message has a deleted record",
    P205 IgnoresBrokenChains = "the archive does not repair an account whose commit does not follow from the last one",
    P206 NoSurvey = "the archive does not look for the accounts that changed while it was away",
    P213 EvictsUrgentMarks = "when the backfill is crowded, a failed fetch costs even an urgent repair its mark",
}

/// Sorts leaves by their places in the file; `index` follows its leaf.
pub(crate) fn sort_as_in_file<L: Copy, P: Copy + Ord>(leaves: &mut Vec<L>, index: &mut usize, places: &[P]) {
    let mut order: Vec<usize> = (0..leaves.len()).collect();
    order.sort_by_key(|leaf| places[*leaf]);
    *leaves = order.iter().map(|leaf| leaves[*leaf]).collect();
    *index = order.iter().position(|leaf| leaf == index).unwrap_or_default();
}
