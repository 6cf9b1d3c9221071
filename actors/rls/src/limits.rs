//! How much fits into one message. `message_bytes` is the host's limit, `ctx.message_bytes_max()`.

/// The size of a message without its records, its producers or its list of ledgers, at most.
pub(crate) const ENVELOPE: usize = 256;
/// The size of a record without its payload, in a message or a journal.
pub(crate) const OVERHEAD: usize = 64;

/// The longest record that a log accepts, whatever `record_bytes` says. The other half of a message is left for the
/// table of producers, which accompanies records during a takeover.
pub fn record_bytes_max(message_bytes: usize) -> usize {
    message_bytes / 2
}

/// How many of the records with these payload lengths go into the next message. At least one does.
pub(crate) fn fitting(message_bytes: usize, lengths: impl Iterator<Item = usize>) -> usize {
    let mut bytes = 0;
    let fits = |length: &usize| {
        bytes += length + OVERHEAD;
        bytes <= record_bytes_max(message_bytes)
    };
    lengths.take_while(fits).count().max(1)
}
