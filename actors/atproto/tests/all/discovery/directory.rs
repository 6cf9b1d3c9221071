//! The directory's answers.

use crate::discovery::world::{key, profile};
use atproto::identity::directory::{Entry, History, Operation};
use atproto::message::{Export, Exported, Resolve, Submit};
use atproto::testing::directory::{Config, Directory};
use component::alone::Alone;
use contract::Disk;
use kit::FakeDisk;

struct Fixture {
    disk: FakeDisk,
    directory: Alone<Directory>,
}

impl Fixture {
    fn new() -> Fixture {
        let mut disk = FakeDisk::default();
        let directory = boot(&mut disk);
        Fixture { disk, directory }
    }

    fn lose_power(&mut self) {
        self.disk.power_loss();
        self.directory = boot(&mut self.disk);
    }

    fn submit(&mut self, did: &str, operation: &Operation) -> Result<(), String> {
        let question = Submit { did: did.to_owned(), operation: serde_json::to_vec(operation).unwrap().into() };
        self.directory.ask(question, &mut Disk::new(&mut self.disk)).unwrap().unwrap()
    }

    fn last(&mut self, did: &str) -> Option<Operation> {
        let json =
            self.directory.ask(Resolve { did: did.to_owned() }, &mut Disk::new(&mut self.disk)).unwrap().unwrap();
        json.map(|json| Operation::parse(&json).unwrap())
    }

    /// The entries of the export, or `None` if there were too many requests.
    fn export(&mut self, after: u64, count: u32) -> Option<Vec<Entry>> {
        match self.directory.ask(Export { after, count }, &mut Disk::new(&mut self.disk)).unwrap().unwrap() {
            Exported::Lines(lines) => Some(lines.iter().map(|line| Entry::parse(line).unwrap()).collect()),
            Exported::TooMany => None,
        }
    }
}

fn boot(disk: &mut FakeDisk) -> Alone<Directory> {
    Alone::boot(component::config::defaults::<Config>().unwrap(), &mut Disk::new(disk)).unwrap()
}

#[test]
fn operations_are_exported_in_order_and_survive_a_power_loss() {
    let mut fixture = Fixture::new();
    let start = Operation::update(&profile(1, "https://a.test"), None, &key(0)).unwrap();
    let did = start.did().unwrap().to_string();
    let next = Operation::update(&profile(2, "https://b.test"), Some(start.cid()), &key(0)).unwrap();
    // A client that gets no answer asks again.
    for operation in [&start, &next, &start, &next] {
        assert_eq!(fixture.submit(&did, operation), Ok(()));
    }
    for _ in 0..2 {
        assert_eq!(fixture.last(&did), Some(next.clone()));
        // The clock stands still, but the times grow. Otherwise the history would be invalid.
        let entries = fixture.export(0, 10).unwrap();
        assert_eq!(entries.iter().map(|entry| entry.seq).collect::<Vec<_>>(), [Some(1), Some(2)]);
        assert_eq!(History::audit(&entries).unwrap().last(), next.cid());
        assert_eq!(fixture.export(1, 10).unwrap()[0].operation, next);
        assert_eq!(fixture.export(0, 1).unwrap()[0].operation, start);
        assert_eq!((fixture.export(2, 10), fixture.export(u64::MAX, 10)), (Some(Vec::new()), Some(Vec::new())));
        fixture.lose_power();
    }
}

#[test]
fn a_wrong_operation_is_refused_and_changes_nothing() {
    let mut fixture = Fixture::new();
    let start = Operation::update(&profile(1, "https://a.test"), None, &key(0)).unwrap();
    let did = start.did().unwrap().to_string();
    assert_eq!(fixture.last(&did), None);
    assert_eq!(fixture.submit("did:plc:a", &start), Err("the operation belongs to another account".to_owned()));
    fixture.submit(&did, &start).unwrap();
    let theft = Operation::update(&profile(2, "https://b.test"), Some(start.cid()), &key(1)).unwrap();
    assert!(fixture.submit(&did, &theft).unwrap_err().contains("no rotation key"));
    let long = Submit { did: did.clone(), operation: vec![b' '; 100_000].into() };
    let refused = fixture.directory.ask(long, &mut Disk::new(&mut fixture.disk)).unwrap().unwrap();
    assert_eq!(refused, Err("the operation is too long".to_owned()));
    assert_eq!((fixture.last(&did), fixture.export(0, 10).unwrap().len()), (Some(start), 1));
}

#[test]
fn a_reader_that_asks_too_often_is_refused() {
    let mut fixture = Fixture::new();
    // The clock stands still, so this is one second.
    let answers: Vec<bool> = (0..101).map(|_| fixture.export(0, 1).is_some()).collect();
    assert_eq!(answers.iter().filter(|is_answered| **is_answered).count(), 100);
    assert!(!answers[100]);
}
