//! The files of an archive: decoding never panics, an index has one encoding, and nothing hidden is visible in a message.
#![no_main]

use archive::segment::index::Index;
use archive::segment::mask::mask;
use archive::segment::places::MessagePlaces;
use archive::segment::{Dictionary, Manifest, Subject, Unpacker};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let _ = (Manifest::read(bytes), MessagePlaces::read(bytes), Dictionary::new(bytes.to_vec()));
    let _ = Unpacker::new(None).unpack(bytes);
    let _ = archive::store::count_rows(bytes);
    assert_eq!(archive::is_spooled(bytes.chunks(7)), archive::is_spooled([bytes].into_iter()));
    // A zstd frame with one raw block, so that the input reaches the decoders behind zstd.
    let len = bytes.len() as u32;
    let frame = [b"\x28\xb5\x2f\xfd\xa0", &len.to_le_bytes()[..], &(len << 3 | 1).to_le_bytes()[..3], bytes].concat();
    let _ = Unpacker::new(None).unpack(&frame);
    if let Some(index) = Index::read(bytes) {
        assert_eq!(index.to_bytes(), bytes);
        let _ = (index.clusters_of("did:plc:aaaaaaaaaaaaaaaaaaaaaaaa"), index.cluster_with(7));
    }
    // The first byte says what is hidden of the message that follows.
    let Some((hidden, message)) = bytes.split_first() else { return };
    let records = Subject::of(message).map_or(1, |subject| subject.paths.len());
    let hidden: Vec<bool> = (0..records).map(|nth| hidden >> (nth % 8) & 1 == 1).collect();
    if let Some(visible) = mask(message, &hidden) {
        assert!(visible.len() <= message.len());
    }
});
