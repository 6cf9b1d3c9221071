//! What the directory sends, its export, and the key cache: decoding never panics, and a damaged cache returns a key that it has just stored.
#![no_main]

use atproto::identity::directory::{Entry, History, Operation};
use atproto::identity::document::Document;
use atproto::identity::key::{PublicKey, SigningKey};
use atproto::identity::syntax::Datetime;
use atproto::stream::store::keys::Keys;
use atproto::wire::retry_after;
use contract::{Disk, Wall};
use kit::FakeDisk;
use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;

static KEY: LazyLock<String> =
    LazyLock::new(|| SigningKey::k256(&[7; 32]).expect("it is in range").public().to_did_key());

fuzz_target!(|bytes: &[u8]| {
    let _ = (Entry::parse(bytes), Operation::parse(bytes), Document::parse(bytes).map(|document| document.home()));
    let _ = Entry::parse_log(bytes).map(|log| History::audit(&log));
    if let Ok(text) = std::str::from_utf8(bytes) {
        let _ = (Datetime::parse(text), PublicKey::from_did_key(text));
        for header in [text.to_owned(), format!("Sun, {text} GMT"), format!("Sun, 06 Nov {text} GMT")] {
            let _ = [i64::MIN, 0, i64::MAX].map(|wall| retry_after(&header, wall));
        }
    }

    // The input flips bits in a table of one key.
    let mut disk = FakeDisk::default();
    disk.in_place = true;
    Keys::default().put("did:web:a", &KEY, Wall(0), 7, &mut Disk::new(&mut disk)).expect("the disk works");
    disk.change("identities-1", |table| table.iter_mut().zip(bytes).for_each(|(byte, flip)| *byte ^= flip));
    let disk = &mut Disk::new(&mut disk);
    let mut keys = Keys::open(disk);
    let _ = keys.untrusted("did:web:a", disk);
    if keys.put("did:web:a", &KEY, Wall(0), 7, disk).is_ok() {
        assert_eq!(keys.untrusted("did:web:a", disk).as_ref(), Some(&*KEY));
    }
});
