//! Record batches, as they are sent to a broker and as it returns them.

use bytes::{Bytes, BytesMut};
use kafka_protocol::compression::{Decompressor, Snappy};
use kafka_protocol::records::{Compression, Record, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions};
use kafka_protocol::records::{NO_PARTITION_LEADER_EPOCH, TimestampType};
use std::io::Read;

/// The largest batch, uncompressed, in bytes. Ours have less than 1 MiB.
const BATCH_BYTES_MAX: u64 = 16 << 20;
/// The base offset and the length, which does not count them.
const PREFIX_BYTES: usize = 12;

/// An idempotent producer, and the sequence number of its next record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Producer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) sequence: i32,
}

impl Producer {
    /// The producer of `record` as it was afterwards, if it was idempotent.
    pub(super) fn of(record: &Record) -> Option<Producer> {
        let producer = Producer { id: record.producer_id, epoch: record.producer_epoch, sequence: record.sequence };
        (producer.id >= 0 && !record.transactional).then(|| producer.after(1))
    }

    /// Sequence numbers wrap around to 0.
    pub(super) fn after(self, records: usize) -> Producer {
        Producer { sequence: self.sequence.wrapping_add(records as i32) & i32::MAX, ..self }
    }
}

/// One batch. `timestamp` is in milliseconds since 1970.
pub(super) fn encode(producer: Producer, timestamp: i64, values: &[impl AsRef<[u8]>]) -> Result<Bytes, String> {
    let record = |(nth, value): (i32, &_)| Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: NO_PARTITION_LEADER_EPOCH,
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        timestamp_type: TimestampType::Creation,
        offset: nth.into(),
        sequence: producer.sequence.wrapping_add(nth),
        timestamp,
        key: None,
        value: Some(Bytes::copy_from_slice(AsRef::as_ref(value))),
        headers: Default::default(),
    };
    let (records, mut batch): (Vec<Record>, _) = ((0..).zip(values).map(record).collect(), BytesMut::new());
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    RecordBatchEncoder::encode(&mut batch, &records, &options).map_err(|error| error.to_string())?;
    Ok(batch.freeze())
}

/// The consecutive records from `offset` on, or from the first one after it, up to about `most` bytes. A broker may cut the
/// last batch short, and the first may begin before `offset`.
pub(super) fn decode(mut bytes: Bytes, offset: i64, most: usize) -> Result<Vec<Record>, String> {
    let (mut records, mut size) = (Vec::<Record>::new(), 0);
    while let Some(length) = bytes.get(8..).and_then(|rest| rest.first_chunk()).map(|it| u32::from_be_bytes(*it))
        && length as usize <= bytes.len() - PREFIX_BYTES
    {
        let batch = decode_one(bytes.split_to(PREFIX_BYTES + length as usize))?;
        for record in batch.into_iter().filter(|record| !record.control && record.offset >= offset) {
            size += record.value.as_ref().map_or(0, Bytes::len) + 8;
            if records.last().is_some_and(|last| size > most || last.offset.checked_add(1) != Some(record.offset)) {
                return Ok(records);
            }
            records.push(record);
        }
    }
    Ok(records)
}

fn decode_one(mut batch: Bytes) -> Result<Vec<Record>, String> {
    let failed = |why: &dyn std::fmt::Display| format!("a batch of records cannot be read: {why}");
    let heads = RecordBatchDecoder::decode_batch_info(&mut batch.clone()).map_err(|why| failed(&why))?;
    // The library would reserve memory for any number of records, and add to any offset or time.
    let is_sane = |number: i64| number.unsigned_abs() < 1 << 62;
    if heads.iter().any(|it| it.record_count > 1 << 20 || !is_sane(it.min_offset) || !is_sane(it.min_timestamp)) {
        return Err(failed(&"its header is out of range"));
    }
    let inflate = |bytes: &mut Bytes, compression| Ok(inflate(bytes, compression)?);
    let decoded = RecordBatchDecoder::decode_with_custom_compression(&mut batch, Some(inflate));
    decoded.map(|set| set.records).map_err(|why| failed(&why))
}

fn inflate(bytes: &mut Bytes, compression: Compression) -> std::io::Result<Bytes> {
    let reader: Box<dyn Read> = match compression {
        Compression::None => return Ok(bytes.clone()),
        // Java's clients frame it in a way of their own, which the library knows.
        Compression::Snappy => return Snappy::decompress(bytes, |all| Ok(all.clone())).map_err(std::io::Error::other),
        Compression::Gzip => Box::new(flate2::read::MultiGzDecoder::new(&bytes[..])),
        Compression::Lz4 => Box::new(lz4_flex::frame::FrameDecoder::new(&bytes[..])),
        Compression::Zstd => Box::new(zstd::Decoder::new(&bytes[..])?),
    };
    let mut inflated = Vec::new();
    reader.take(BATCH_BYTES_MAX).read_to_end(&mut inflated)?;
    Ok(inflated.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::test_runner::{Config, RngSeed};

    const PRODUCER: Producer = Producer { id: 7, epoch: 1, sequence: i32::MAX - 1 };

    fn batch() -> Bytes {
        encode(PRODUCER, 5, &["a", "b", "c"]).unwrap()
    }

    fn values(bytes: &[u8], offset: i64, most: usize) -> Vec<u8> {
        let records = decode(Bytes::copy_from_slice(bytes), offset, most).unwrap();
        records.into_iter().flat_map(|record| record.value.unwrap()).collect()
    }

    #[test]
    fn a_read_starts_at_its_offset_and_ends_at_its_size_at_a_gap_or_at_a_cut() {
        let two = [batch(), batch()].concat();
        assert_eq!([values(&two, 1, 99), values(&two, 0, 0)], [&b"bc"[..], b"a"]);
        assert!((batch().len()..two.len()).all(|end| values(&two[..end], 0, 99) == b"abc"));
    }

    #[test]
    fn the_last_record_names_the_next_sequence_number() {
        let records = decode(batch(), 2, 99).unwrap();
        assert_eq!(Producer::of(&records[0]), Some(Producer { sequence: 1, ..PRODUCER }));
    }

    #[test]
    fn batches_that_librdkafka_has_compressed_are_read() {
        // With gzip, snappy, lz4 and zstd.
        for batch in [
            "AAAAAAAAAAAAAABaAAAAAALSCJFJAAEAAAABAAABor3bPPkAAAGivds8+f//////////////////AAAAAh+L\
             CAAAAAAAAANrYWRgYGCsSKQAMLQAzWBirEiiADAAALJa4H6IAAAA",
            "AAAAAAAAAAAAAABNAAAAAALk5NdLAAIAAAABAAABor3bPTIAAAGivds9Mv//////////////////AAAAAogB\
             HIQBAAAAAXhh6gEAAAABRAwCAXhi6gEAAAA=",
            "AAAAAAAAAAAAAABeAAAAAAI62RPfAAMAAAABAAABor3bPWkAAAGivds9af//////////////////AAAAAgQi\
             TRhgQIIeAAAAj4QBAAAAAXhhAQAoEABEAE8CAXhiAQAkUGJiYmIAAAAAAA==",
            "AAAAAAAAAAAAAABUAAAAAALa2GkoAAQAAAABAAABor3bPZ4AAAGivds9nv//////////////////AAAAAii1\
             L/0AWNUAAJCEAQAAAAF4YQCEAQAAAgF4YgACAADSgQS4",
        ] {
            let batch = data_encoding::BASE64.decode(batch.as_bytes()).unwrap();
            assert_eq!(values(&batch, 0, 999), [[b'a'; 60], [b'b'; 60]].concat());
        }
    }

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

        #[test]
        fn a_damaged_batch_is_rejected_or_has_its_values(at: proptest::sample::Index, byte: u8) {
            let mut bytes = batch().to_vec();
            *at.get_mut(&mut bytes) = byte;
            let records = decode(bytes.into(), 0, 99).unwrap_or_default();
            assert!(records.iter().all(|record| b"abc".contains(&record.value.as_ref().unwrap()[0])));
        }
    }
}
