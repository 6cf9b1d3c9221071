//! The table against a model.

use super::*;
use kit::FakeDisk;
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::test_runner::RngSeed;

fn key(byte: u8) -> Key {
    std::array::from_fn(|index| if index < 16 { byte / 8 } else { byte })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 16, ..ProptestConfig::default() })]

    #[test]
    fn the_greatest_value_survives_merges_and_power_losses(
        steps in vec((vec(any::<(u8, u8)>(), 0..40), 0..60_usize, 0..4), 1..20),
    ) {
        let mut fake = FakeDisk::default();
        let mut table = Table::new("t-", 1, Limits::small(), &[]);
        let mut model = Rows::new();
        for (rows, quota, dice) in steps {
            let disk = &mut Disk::new(&mut fake);
            let rows: Rows = rows.into_iter().map(|(byte, value)| (key(byte), vec![value])).collect();
            table.add(&rows, disk).unwrap();
            for (key, value) in rows {
                let greatest = model.entry(key).or_default();
                *greatest = value.max(greatest.clone());
            }
            let stored = table.sync(disk).unwrap();
            table.collect_garbage(disk);
            assert_eq!(disk.list(".").unwrap().len(), stored.len() + table.merges.len());
            table.merge(quota, disk).unwrap();
            if dice == 0 {
                fake.power_loss();
                let disk = &mut Disk::new(&mut fake);
                table = Table::new("t-", 2, Limits::small(), &disk.list(".").unwrap());
                table.load(&stored, disk).unwrap();
            }
        }
        let disk = &mut Disk::new(&mut fake);
        for key in (0..=u8::MAX).map(key) {
            assert_eq!(table.get(key, disk).unwrap().as_ref(), model.get(&key));
        }
        let expected = model.range(key(50)..=key(99)).take(20).map(|(key, _)| *key);
        assert_eq!(table.keys(key(50)..=key(99), 20, disk).unwrap(), Vec::from_iter(expected));
    }

    #[test]
    fn any_flipped_bit_is_found(place in any::<usize>(), bit in 0..8_u8) {
        let mut fake = FakeDisk::default();
        let mut table = Table::new("t-", 1, Limits::small(), &[]);
        table.add(&(0..99).map(|byte| (key(byte), vec![byte])).collect(), &mut Disk::new(&mut fake)).unwrap();
        let place = place % fake.bytes("t-1").len();
        fake.change("t-1", |bytes| bytes[place] ^= 1_u8 << bit);
        assert_eq!(table.verify(&mut Disk::new(&mut fake)), Err(SegmentError::Damaged("t-1".to_owned())));
    }

    #[test]
    fn arbitrary_blocks_cause_no_panic(bytes in vec(0..40_u8, 0..200)) {
        assert!(count_rows(&bytes).unwrap_or(0) <= bytes.len() / 2);
    }
}
