//! Decoders meet damaged and made-up input.

use crate::segments::stream::{DIDS, builder, dictionary, narrow, stream};
use archive::segment::cluster::ClusterError;
use archive::segment::index::Index;
use archive::segment::manifest::{ShardSums, Sum};
use archive::segment::mask::mask;
use archive::segment::places::MessagePlaces;
use archive::segment::{Config, Dictionary, Manifest, Message, Sealed, Subject, Unpacker};
use atproto::wire::Frame;
use component::Settings;
use proptest::prelude::{ProptestConfig, any, prop, proptest};
use std::assert_matches;

fn sealed() -> Sealed {
    builder(narrow(), &stream().messages).seal(Some(&dictionary())).unwrap()
}

/// A file with some of its bytes changed, and perhaps cut off.
fn damaged(file: &[u8], changes: &[(usize, u8)], len: usize) -> Vec<u8> {
    let mut file = file.to_vec();
    for (at, byte) in changes {
        let at = at % file.len();
        file[at] = *byte;
    }
    file.truncate(len % (2 * file.len()));
    file
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn no_input_makes_a_decoder_panic(
        noise in prop::collection::vec(any::<u8>(), 0..300),
        changes in prop::collection::vec((any::<usize>(), any::<u8>()), 0..4),
        len in any::<usize>(),
        hidden in prop::collection::vec(any::<bool>(), 0..4),
    ) {
        let sealed = sealed();
        let [data, index] = &sealed.shards[0];
        let message = damaged(&stream().messages[0].bytes, &changes, len);
        let files = [noise, damaged(data, &changes, len), damaged(index, &changes, len), message];
        for file in files {
            let _ = (Manifest::read(&file), MessagePlaces::read(&file), Subject::of(&file), Dictionary::new(file.clone()));
            let _ = (Unpacker::new(None).unpack(&file), Unpacker::new(Some(&dictionary())).unpack(&file));
            let _ = mask(&file, &hidden);
            if let Some(index) = Index::read(&file) {
                assert_eq!(index.to_bytes(), file);
                let _ = (index.clusters_of(DIDS[0]), index.cluster_with(7));
            }
        }
    }

    #[test]
    fn messages_of_any_length_time_and_order_come_back(
        messages in prop::collection::vec((any::<u64>(), prop::collection::vec(any::<u8>(), 1..200)), 1..20),
    ) {
        let mut stream: Vec<Message> = Vec::new();
        for (seq, (time_us, bytes)) in (1..).zip(messages) {
            // A message of a kind that nobody knows: it may have any contents.
            let mut frame = b"\xa1\x62op\x02\x58".to_vec();
            frame.push(bytes.len() as u8);
            frame.extend(bytes);
            assert_matches!(Frame::decode(&frame), Ok(Frame::Unknown(_)));
            stream.push(Message { seq, time_us, bytes: frame });
        }
        let mut builder = archive::segment::Builder::new(Config { segment_shards: 1, ..Config::default() }, 1, 0);
        for message in &stream {
            builder.add(message.clone()).unwrap();
        }
        let sealed = builder.seal(None).unwrap();
        assert_eq!(Unpacker::new(None).unpack(&sealed.shards[0][0]).unwrap(), stream);
    }
}

#[test]
fn the_files_read_back_as_they_were_written() {
    let sealed = sealed();
    assert_eq!(Manifest::read(&sealed.manifest.to_bytes()).unwrap(), sealed.manifest);
    assert_eq!(MessagePlaces::read(&sealed.messages).unwrap().to_bytes(), sealed.messages);
    for [_, index] in &sealed.shards {
        assert_eq!(Index::read(index).unwrap().to_bytes(), *index);
    }
    assert!(DIDS.iter().all(|did| sealed.manifest.accounts.may_have(did)));
    assert!(!sealed.manifest.accounts.may_have("did:plc:dddddddddddddddddddddddd"));
}

/// Segments are kept for years. If this fails, old ones cannot be read any more: raise the version in the manifest's
/// first bytes, and keep reading the old one. What zstd makes of the messages is left out, as another version may do better.
#[test]
fn the_formats_have_not_changed() {
    let sealed = sealed();
    let mut index = Index::read(&sealed.shards[0][1]).unwrap();
    for record in &mut index.records {
        (record.bin_off, record.c_len) = (1 << 40, 1 << 20);
    }
    for cluster in &mut index.clusters {
        cluster.checksum = 7;
    }
    let sum = Sum { len: 1 << 40, hash: [7; 32] };
    let shards = vec![ShardSums { records: 1 << 20, data: sum, index: sum }; 2];
    let manifest = Manifest { shards, ..sealed.manifest };
    let parts = [&manifest.to_bytes(), &sealed.messages, &index.to_bytes()];
    assert_eq!(
        parts.map(|part| blake3::hash(part).to_hex()[..16].to_owned()),
        ["6ca8e7c0f8a5f697", "4df81846e3a3a4ad", "9109d61b1369525c"]
    );
}

#[test]
fn a_frame_that_claims_too_much_is_refused_before_anything_is_allocated() {
    // A frame header with an 8-byte length of 2^40, and nothing after it.
    let mut frame = b"\x28\xb5\x2f\xfd\xe0".to_vec();
    frame.extend_from_slice(&(1_u64 << 40).to_le_bytes());
    frame.extend_from_slice(&[1, 0, 0]);
    assert_eq!(Unpacker::new(None).unpack(&frame), Err(ClusterError::Length));
}

#[test]
fn a_trained_dictionary_is_always_the_same_and_helps() {
    let stream = stream().messages;
    let mut builder = builder(narrow(), &stream);
    for (seq, message) in (builder.next_seq()..).zip(stream.iter().cycle().take(500)) {
        builder.add(Message { seq, ..message.clone() }).unwrap();
    }
    let train = || Dictionary::train(&builder.samples(100_000), 4_096).unwrap();
    let dictionary = train();
    assert_eq!(dictionary, train());
    assert!(dictionary.bytes().len() <= 4_096);
    let [with, without] = [Some(&dictionary), None].map(|dictionary| {
        let small = crate::segments::stream::builder(Config { cluster_bytes: 1, ..narrow() }, &stream);
        small.seal(dictionary).unwrap().disk_bytes()
    });
    assert!(with * 10 < without * 9, "{with} with a dictionary, {without} without");
    assert_eq!(Dictionary::train(&[], 4_096), None);
}

#[test]
fn scenarios_and_programs_start_from_the_same_configuration() {
    let knobs = Config::knobs();
    let default = |name: &str| knobs.iter().find(|knob| knob.name == name).unwrap().default;
    let config = Config::default();
    assert_eq!(default("segment_shards"), config.segment_shards as u64);
    assert_eq!(default("cluster_bytes"), config.cluster_bytes as u64);
    assert_eq!(default("compression_level"), u64::from(config.compression_level));
    assert_eq!(default("path_hash_bits"), u64::from(config.path_hash_bits));
}
