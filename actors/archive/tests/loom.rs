//! Models of threads that share the tables, run in every order that the memory model allows: `make loom`.
//!
//! Each test also shows that the model finds the planted defect that it is there for, and how soon.
#![cfg(loom)]
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

use archive::identities::{Identities, Identity, Key, Name, Reader, Server, Status};
use archive::planted::{Defect, Planted};
use archive::tombstones::Epochs;
use archive::words::{Memory, Words};
use atproto::identity::key::SigningKey;
use contract::Wall;
use loom::model::Builder;
use loom::sync::Mutex;
use loom::thread;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

const NOW: Wall = Wall(0);

/// Runs a model in every order with at most `switches` switches between threads that a scheduler would force. Returns
/// the number of orders, and whether one of them broke an assertion.
fn explore(switches: usize, model: impl Fn() + Send + Sync + 'static) -> (u64, bool) {
    let mut builder = Builder::new();
    builder.preemption_bound = Some(switches);
    builder.max_branches = 100_000;
    let orders = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&orders);
    let run = AssertUnwindSafe(|| {
        builder.check(move || {
            counted.fetch_add(1, Ordering::Relaxed);
            model();
        });
    });
    let broken = catch_unwind(run).is_err();
    (orders.load(Ordering::Relaxed), broken)
}

/// The model holds in all orders. With the defect, some order breaks it.
fn assert_finds(defect: Defect, switches: usize, model: fn(Planted, &Versions)) {
    let versions = versions();
    let (orders, broken) = explore(switches, move || model(Planted::default(), &versions));
    assert!(!broken, "broken in order {orders}");
    let (tried, found) = explore(switches, move || model(Planted::just(&[defect]), &versions));
    println!("{orders} orders are right; {defect:?} was found in order {tried}");
    assert!(found, "{defect:?} is not found in {tried} orders");
}

fn assert_right(switches: usize, model: impl Fn(&Versions) + Send + Sync + 'static) {
    let versions = versions();
    let (orders, broken) = explore(switches, move || model(&versions));
    assert!(!broken, "broken in order {orders}");
    println!("{orders} orders are right");
}

/// Identities that differ in all their words.
type Versions = [Identity; 4];

fn versions() -> Versions {
    [1, 2, 3, 4].map(|number| {
        let key = SigningKey::k256(&[number; 32]).unwrap().public();
        let expires = Wall(i64::from(number) * 1_000_000_000);
        let server = Server::new(number.into()).unwrap();
        Identity { key: Some(Key::from(&key)), server, status: Status::Active, expires }
    })
}

fn names() -> [Name; 3] {
    ["did:web:alice.test", "did:web:bob.test", "did:web:carol.test"].map(|did| Name::of(&did.parse().unwrap()))
}

fn table(slots: usize, seed: u64) -> Identities<Arc<Memory>> {
    Identities::create(Arc::new(Memory::zeroed((slots + 1) * 8)), seed)
}

#[test]
fn a_reader_beside_an_update_sees_the_old_or_the_new_identity() {
    assert_finds(Defect::PublishesIncomplete, 3, |planted, versions| {
        let ([alice, ..], [old, new, ..]) = (names(), *versions);
        let mut identities = table(2, 1).with(planted);
        identities.put(alice, &old, NOW).unwrap();
        let reader = identities.reader();
        let reading = thread::spawn(move || {
            let found = reader.get(alice, NOW).unwrap().expect("D2: it is stored all the time");
            assert!(found == old || found == new, "D1: {found:?}");
        });
        identities.put(alice, &new, NOW).unwrap();
        reading.join().unwrap();
        assert_eq!(identities.get(alice, NOW), Some(new));
    });
}

/// The second identity takes the slot of the first, which has left.
#[test]
fn a_reader_sees_a_new_identity_whole_or_not_at_all() {
    assert_finds(Defect::PublishesIncomplete, 3, |planted, versions| {
        let ([alice, bob, _], [first, second, ..]) = (names(), *versions);
        let mut identities = table(2, 1).with(planted);
        identities.put(alice, &first, NOW).unwrap();
        identities.remove(alice);
        let reader = identities.reader();
        let reading = thread::spawn(move || {
            let found = reader.get(bob, NOW).unwrap();
            assert!(found.is_none_or(|found| found == second), "D1: {found:?}");
        });
        identities.put(bob, &second, NOW).unwrap();
        reading.join().unwrap();
        assert_eq!(identities.get(bob, NOW), Some(second));
    });
}

/// In a table of three slots, all names have the same home. Alice stands there and Bob behind her, until she leaves and
/// Carol takes her place.
#[test]
fn a_reader_finds_an_identity_whatever_happens_in_front_of_it() {
    let seed = seed_of_collisions();
    assert_right(5, move |versions| {
        let ([alice, bob, carol], [first, second, third, _]) = (names(), *versions);
        let mut identities = table(3, seed);
        identities.put(alice, &first, NOW).unwrap();
        identities.put(bob, &second, NOW).unwrap();
        let reader = identities.reader();
        let reading = thread::spawn(move || {
            assert_eq!(reader.get(bob, NOW), Ok(Some(second)), "D2: it is stored all the time");
        });
        identities.remove(alice);
        identities.put(carol, &third, NOW).unwrap();
        reading.join().unwrap();
        assert_eq!([alice, bob, carol].map(|name| identities.get(name, NOW)), [None, Some(second), Some(third)]);
    });
}

/// A seed that gives all names the same home in a table of three slots.
fn seed_of_collisions() -> u64 {
    let found = Arc::new(AtomicU64::new(0));
    let seed = Arc::clone(&found);
    let search = move |versions: &Versions| {
        let [alice, bob, carol] = names();
        // The slot of whoever came first is still in use when he leaves: the other one stands behind it.
        let collide = |seed, first, second| {
            let mut identities = table(3, seed);
            for name in &[first, second] {
                identities.put(*name, &versions[0], NOW).unwrap();
            }
            identities.remove(first);
            identities.used() == 2 && identities.put(carol, &versions[0], NOW).is_ok()
        };
        let collisions = (1..).find(|seed| collide(*seed, alice, bob) && collide(*seed, bob, alice));
        seed.store(collisions.unwrap(), Ordering::Relaxed);
    };
    // Making keys takes more stack than a model has.
    let versions = versions();
    assert!(!explore(0, move || search(&versions)).1);
    found.load(Ordering::Relaxed)
}

/// As a program shares the readers: under a lock that is held while the table grows.
#[test]
fn a_reader_finds_an_identity_while_the_table_grows() {
    assert_right(2, |versions| {
        let ([alice, ..], [old, new, ..]) = (names(), *versions);
        let mut identities = table(2, 1);
        identities.put(alice, &old, NOW).unwrap();
        let mut reader = identities.reader();
        let newest = Arc::new(Mutex::new(reader.clone()));
        let shared = Arc::clone(&newest);
        let reading = thread::spawn(move || {
            let found = get(&mut reader, &shared, alice).expect("D2: it is stored all the time");
            assert!(found == old || found == new, "D1: {found:?}");
        });
        let mut shared = newest.lock().unwrap();
        identities.grow(Arc::new(Memory::zeroed(6 * 8))).unwrap();
        *shared = identities.reader();
        drop(shared);
        let mut shared = newest.lock().unwrap();
        identities.put(alice, &new, NOW).unwrap();
        assert!(!identities.is_growing());
        *shared = identities.reader();
        drop(shared);
        reading.join().unwrap();
    });
}

fn get(reader: &mut Reader<Arc<Memory>>, newest: &Mutex<Reader<Arc<Memory>>>, name: Name) -> Option<Identity> {
    loop {
        match reader.get(name, NOW) {
            Ok(found) => return found,
            Err(_) => *reader = newest.lock().unwrap().clone(),
        }
    }
}

/// One epoch, shared by several threads.
#[derive(Clone)]
struct OneEpoch(Arc<Memory>);

impl Epochs for OneEpoch {
    type Words = Memory;
    fn epoch_words(&self) -> u64 {
        self.0.words().len() as u64
    }
    fn epoch(&self, _: u64) -> Option<&Memory> {
        Some(&self.0)
    }
    fn create(&mut self, _: u64) -> &Memory {
        &self.0
    }
}

#[test]
fn two_deletions_in_one_word_both_hold() {
    assert_finds(Defect::RacyDeletion, 3, |planted, _| {
        let epoch = OneEpoch(Arc::new(Memory::zeroed(1)));
        let mut other = epoch.clone();
        let deleting = thread::spawn(move || other.hide(3..5, planted));
        epoch.clone().hide(7..8, planted);
        deleting.join().unwrap();
        assert!([3, 4, 7].iter().all(|record| epoch.is_hidden(*record)), "B1: a deleted record is visible");
        assert!(!epoch.any(0..3) && !epoch.any(5..7), "B2: a record is hidden that nobody deleted");
    });
}
