//! Runs the protocol on the routing service's own store, with clients that interleave at every request.

use super::Names;
use super::index::GROUP_PAGES;
use super::protocol::{Backend, assign, directory, directory_of, find};
use super::rules::Purpose;
use crate::consensus::real::{Keys, Row, Step, Transaction};
use crate::territory::real::{Error, NAME_BYTES_MAX, table};
use consensus::planted::Planted;
use consensus::rcs::command::Command;
use consensus::rcs::limits::Limits;
use consensus::rcs::message::{Answer, Done, Operation, OperationId, Read};
use consensus::rcs::store::Store;
use std::assert_matches;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use territory::directory::{Binding, Directory, founding};
use territory::graph::mix;

/// Two names with the same 31-bit hash.
const COLLIDING: [&str; 2] = ["720575940626477020", "720575940645454726"];

struct Model {
    store: RefCell<Store>,
    with_edges: RefCell<BTreeSet<u32>>,
    rows_read: Cell<usize>,
    /// A defect for the oracle to find.
    ignores_comparisons: bool,
}

impl Model {
    /// A graph into which 0.1.0 has imported these names.
    fn legacy(names: &[&str]) -> Model {
        let store = Store::new(Limits { value_bytes: 8_192, ..Limits::default() }, Planted::default());
        let with_edges = RefCell::new(names.iter().map(|name| table::vertex(name)).collect());
        Model { store: store.into(), with_edges, rows_read: Cell::new(0), ignores_comparisons: false }
    }

    fn new() -> Model {
        let model = Model::legacy(&[]);
        model.step(founding());
        model
    }

    fn apply(&self, transaction: Transaction) -> Option<u64> {
        let mut store = self.store.borrow_mut();
        let mut apply = |session, operation| {
            let (index, id) = (store.applied() + 1, OperationId { session, number: 1, traced: 0 });
            store.apply(index, &Command::Client { id, operation }).answer.unwrap()
        };
        let Answer::Done { done: Done::Session(session), .. } = apply(0, Operation::OpenSession) else { panic!() };
        match apply(session, Operation::Transact(transaction)) {
            Answer::Done { revision, done: Done::Transacted { held, .. } } => held.then_some(revision),
            other => panic!("{other:?}"),
        }
    }

    fn step(&self, step: Step) {
        self.apply(Transaction { then: vec![step], ..Transaction::default() });
    }

    /// Goes back to a backup with so many pages. Revisions keep rising, as after a real restore.
    fn restore(&self, pages: u64) {
        let first = format!("vertex-names/{pages:010}");
        self.step(Step::Delete(Keys::Between(first.as_bytes().into(), "vertex-names/:".as_bytes().into())));
        self.step(Step::Delete(Keys::Prefix("vertex-index/".as_bytes().into())));
        self.with_edges.take();
    }

    async fn write(&self, names: Vec<String>, purpose: Purpose) -> Result<Vec<u32>, Error> {
        let assigned = assign(self, &names, purpose).await?;
        pause().await;
        self.with_edges.borrow_mut().extend(&assigned.vertices);
        assigned.settle(self, &names, purpose).await?;
        Ok(assigned.vertices)
    }

    fn import(&self, names: &[&str]) -> Result<Vec<u32>, Error> {
        finish(self.write(names.iter().map(|&name| name.to_owned()).collect(), Purpose::Import))
    }

    fn find(&self, name: &str) -> Option<u32> {
        finish(find(self, name)).unwrap()
    }

    fn names(&self) -> Names {
        Names::new(finish(directory(self)).unwrap(), &[])
    }
}

impl Backend for Model {
    async fn list(&self, keys: Keys) -> Result<Vec<Row>, Error> {
        pause().await;
        let read = Read { keys, revision: 0, limit: 0, linearizable: true, traced: 0 };
        let Answer::Range(range) = self.store.borrow().read(&read) else { panic!() };
        assert!(!range.more);
        self.rows_read.set(self.rows_read.get() + range.rows.len());
        Ok(range.rows)
    }

    async fn transact(&self, mut transaction: Transaction) -> Result<Option<u64>, Error> {
        pause().await;
        transaction.compare.retain(|_| !self.ignores_comparisons);
        Ok(self.apply(transaction))
    }

    async fn scan(&self) -> Result<BTreeSet<u32>, Error> {
        pause().await;
        Ok(self.with_edges.borrow().clone())
    }
}

async fn pause() {
    let mut polls = [Poll::Pending].into_iter();
    std::future::poll_fn(|_| polls.next().unwrap_or(Poll::Ready(()))).await;
}

fn finish<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(value) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return value;
        }
    }
}

/// Three clients import, crash and meet restores. Returns whether every acknowledged name kept a vertex of its own.
fn names_hold(model: &Model, seed: u64, restores: bool) -> bool {
    let mut random = mix(seed);
    let mut draw = |below: u64| {
        random = mix(random);
        random % below
    };
    let short = ["7", "07", "007", "+7", "3000000000", COLLIDING[0], COLLIDING[1]].map(str::to_owned);
    let pool: Vec<String> = (0..20).map(|it| format!("{it:x<NAME_BYTES_MAX$}")).chain(short).collect();
    let (mut clients, mut acknowledged, mut imports) = ([None, None, None], BTreeMap::new(), 0);
    while imports < 6 {
        let client = &mut clients[draw(3) as usize];
        let (names, running) = client.get_or_insert_with(|| {
            let names: Vec<String> = pool.iter().filter(|_| draw(2) == 0).cloned().collect();
            (names.clone(), Box::pin(model.write(names, Purpose::Import)))
        });
        match running.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Pending if draw(20) > 0 => continue,
            Poll::Pending if restores && draw(2) == 0 => {
                model.restore(draw(3));
                acknowledged.clear();
                continue;
            }
            Poll::Pending => {}
            Poll::Ready(Ok(vertices)) => {
                imports += 1;
                let mut pairs = names.drain(..).zip(vertices);
                let is_stable = pairs.all(|(name, vertex)| *acknowledged.entry(name).or_insert(vertex) == vertex);
                let Ok(stored) = finish(directory(model)).map(|it| Names::new(it, &[])) else { return false };
                if !is_stable || acknowledged.iter().any(|(name, vertex)| stored.of(*vertex) != *name) {
                    return false;
                }
            }
            // A client that a restore overtook is told so.
            Poll::Ready(Err(_)) if restores && finish(directory(model)).is_ok() => {}
            Poll::Ready(Err(_)) => return false,
        }
        *client = None;
    }
    acknowledged.iter().all(|(name, vertex)| model.find(name) == Some(*vertex))
}

#[test]
fn names_never_collide_under_concurrent_imports_crashes_and_restores() {
    for seed in 0..150 {
        assert!(names_hold(&Model::new(), seed, seed % 2 == 0), "seed {seed}");
        assert!(names_hold(&Model::legacy(&["AVAL", "9"]), seed, false), "legacy graph, seed {seed}");
    }
}

#[test]
fn edges_that_reach_a_restored_graph_get_their_names_back() {
    let (model, names) = (Model::new(), ["willow".to_owned()]);
    let assigned = finish(assign(&model, &names, Purpose::Import)).unwrap();
    model.restore(0);
    assert!(finish(super::confirm(&model, assigned.end)).is_err(), "no further change is sent");
    model.with_edges.borrow_mut().extend(&assigned.vertices);
    assert_matches!(finish(assigned.settle(&model, &names, Purpose::Import)), Err(Error::Unknown(_)));
    assert_eq!(model.names().of(assigned.vertices[0]), "willow");
}

#[test]
fn the_oracle_rejects_unconditional_appends() {
    assert!((0..10).any(|seed| !names_hold(&Model { ignores_comparisons: true, ..Model::new() }, seed, false)));
}

#[test]
fn names_that_found_a_legacy_vertex_still_do() {
    let old = ["AVAL", "007", "8", "3000000000", COLLIDING[1]];
    let (model, numbers) = (Model::legacy(&old), old.map(table::vertex));
    assert_eq!(old.map(|name| model.find(name)), numbers.map(Some));
    // An export from before the names are stored goes back to the same vertices.
    let printed = numbers.map(|vertex| model.names().of(vertex));
    assert_eq!(model.import(&printed.each_ref().map(String::as_str)).unwrap(), numbers);
    assert_eq!(finish(model.write(vec![old[3].to_owned()], Purpose::Grow)).unwrap(), [numbers[3]]);
    assert!(model.import(&COLLIDING).unwrap_err().to_string().contains("first import the file"));

    assert_eq!(model.import(&old).unwrap(), numbers);
    assert_eq!(numbers.map(|vertex| model.names().of(vertex)), old);
    assert_eq!(model.find("7"), Some(7));
    assert!(model.import(&["7", "007"]).unwrap_err().to_string().contains("are one vertex"));
    assert!(model.import(&[COLLIDING[0], "07"]).unwrap().iter().all(|it| !numbers.contains(it)));
}

#[test]
fn names_stay_apart_from_numeric_vertices() {
    let (model, hash) = (Model::new(), table::vertex(COLLIDING[0]));
    model.with_edges.borrow_mut().extend([7, hash + 1]);
    assert_eq!(finish(model.write(vec![hash.to_string()], Purpose::Grow)).unwrap(), [hash]);
    assert_eq!([model.find("007"), model.find(COLLIDING[0])], [None, None]);
    assert_eq!(model.import(&COLLIDING).unwrap(), [hash + 2, hash + 3]);
    assert_ne!(model.import(&["007", "4000000000"]).unwrap()[0], 7);
    assert_eq!(model.names().of(4_000_000_000), "#4000000000");
}

#[test]
fn growing_refuses_the_number_of_a_named_vertex() {
    let model = Model::new();
    let grow = |number: u32| finish(model.write(vec![number.to_string()], Purpose::Grow));
    let named = model.import(&["AVAL"]).unwrap()[0];
    assert_matches!(grow(named), Err(Error::Invalid(why)) if why.contains("AVAL"));
    for _ in 0..2 {
        assert_eq!(grow(named + 1).unwrap(), [named + 1]);
    }
}

#[test]
fn a_bad_name_is_refused_before_any_is_stored() {
    let model = Model::new();
    for bad in ["", "a", "b\0", &"x".repeat(NAME_BYTES_MAX + 1)] {
        assert_matches!(model.import(&["a", bad]), Err(Error::Invalid(_)));
    }
    assert_eq!(model.names().directory.vertex("a"), None);
}

#[test]
fn pages_keep_their_format_and_damage_never_yields_a_collision() {
    let model = Model::legacy(&[]);
    model.import(&["1", "2"]).unwrap();
    let page = finish(model.list(Directory::keys())).unwrap().remove(0);
    assert_eq!(page.value[..], [0, 2, 1, 1, b'1', 2, 1, b'2']);
    let second = Row { key: "vertex-names/0000000001".as_bytes().into(), ..page.clone() };
    assert!(Directory::read(&[page.clone(), second.clone()]).is_err(), "repeated names");
    assert!(Directory::read(&[second]).is_err(), "a gap");
    for random in (0..5_000).map(mix) {
        let mut value = page.value.to_vec();
        value[random as usize % 8] = (random >> 8) as u8;
        if let Ok(read) = Directory::read(&[Row { value: value.into(), ..page.clone() }]) {
            assert!((0..4).all(|vertex| read.name(vertex).is_none_or(|name| read.vertex(name) == Some(vertex))));
        }
    }
}

/// Appends a page for each name, as a client without an index does.
fn append_pages(model: &Model, prefix: &str, count: u32) {
    let mut end = model.names().directory.end();
    for name in (0..count).map(|nth| format!("{prefix}{nth}")) {
        let page = [Binding { vertex: table::vertex(&name), name }];
        end = end.appended(model.apply(end.append(&mut &page[..])).unwrap());
    }
}

#[test]
fn a_lookup_reads_few_rows_and_agrees_with_the_whole_directory() {
    let model = Model::new();
    let special = [COLLIDING[0], COLLIDING[1], "007", "4000000000"];
    for name in special {
        model.import(&[name]).unwrap();
    }
    append_pages(&model, "old", 4 * GROUP_PAGES);
    model.import(&["new"]).unwrap();
    append_pages(&model, "late", 2);
    let all = model.names();
    let printed = |vertex| Names::new(finish(directory_of(&model, &[vertex])).unwrap(), &[]).of(vertex);
    for name in special.into_iter().chain(["old0", "old28", "old123", "old124", "new", "late1"]) {
        model.rows_read.set(0);
        let vertex = model.import(&[name]).unwrap()[0];
        assert!(model.rows_read.get() < 25, "{name}: {:?}", model.rows_read);
        assert_eq!([model.find(name), all.directory.vertex(name)], [Some(vertex); 2]);
        assert_eq!(printed(vertex), name);
    }
    assert_eq!([printed(7), printed(4_000_000_000)], ["7", "#4000000000"]);
}

#[test]
fn a_restore_at_any_step_of_indexing_or_of_a_lookup_hides_no_name() {
    for steps in 0..16 {
        let model = Model::new();
        append_pages(&model, "old", GROUP_PAGES);
        let mut client = pin!(async {
            let _ = model.write(vec!["new".to_owned()], Purpose::Import).await;
            directory_of(&model, &[table::vertex("old3")]).await
        });
        if (0..steps).any(|_| client.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready()) {
            break;
        }
        model.restore(5);
        append_pages(&model, "other", GROUP_PAGES);
        assert!(finish(client).unwrap().vertex("old3").is_some(), "{steps}");
        assert!(
            finish(directory_of(&model, &[table::vertex("other3")])).unwrap().vertex("other3").is_some(),
            "{steps}"
        );
    }
}
