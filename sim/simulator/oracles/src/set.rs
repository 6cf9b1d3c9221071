//! Sets that only grow: a read shows every acknowledged element, and nothing that was not inserted.
//!
//! | action | input | output |
//! |---|---|---|
//! | `insert` | `[key element]` | not checked |
//! | `members` | the key | the elements, in any order |
//!
//! A read must contain each element that was acknowledged, or returned by another read, before it began (`LOST`). It
//! contains no element twice (`DUPLICATE`), and none whose inserts all failed or began after it (`PHANTOM`). If a
//! system may serve stale reads, report only a final one.

use crate::keyed::pair;
use crate::readback::Additions;
use component::Oracle;
use component::history::{History, Operations};
use component::oracle::{Promises, Violation};
use contract::history::Outcome;
use contract::{Observed, ProcessId, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The oracle `set`; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Set {
    keys: BTreeMap<Value, Contents>,
    operations: Operations<Option<(Value, Request)>>,
}

#[derive(Clone, Debug)]
enum Request {
    /// An insert cannot explain a read that had returned its element before it began.
    Insert { element: Value, was_read: bool },
    /// A read must return the first `due` promised elements. It tests the first `inserts` acknowledged inserts.
    Members { due: usize, inserts: usize },
}

#[derive(Clone, Debug, Default)]
struct Contents {
    elements: BTreeMap<Value, Element>,
    /// The elements that must stay, each with the event that first acknowledged or showed it.
    promised: Vec<(Value, u64)>,
    inserts: Additions,
}

#[derive(Clone, Debug, Default)]
struct Element {
    /// The number of inserts that began before the first read of the element, and have not failed.
    attempts: u64,
    is_promised: bool,
    first_read: Option<u64>,
}

impl Set {
    fn invoke(&mut self, action: &str, input: Value) -> Result<Option<(Value, Request)>, &'static str> {
        Ok(match action {
            "insert" => {
                let (key, element) = pair(&input).ok_or("the input of an insert is a key and an element")?;
                let known = self.keys.entry(key.clone()).or_default().elements.entry(element.clone()).or_default();
                let was_read = known.first_read.is_some();
                known.attempts += u64::from(!was_read);
                Some((key.clone(), Request::Insert { element: element.clone(), was_read }))
            }
            "members" => {
                let due = self.keys.get(&input).map_or(0, |contents| contents.promised.len());
                let inserts = self.keys.get(&input).map_or(0, |contents| contents.inserts.count());
                Some((input, Request::Members { due, inserts }))
            }
            _ => None,
        })
    }

    fn complete(&mut self, id: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let Some((key, request)) = self.operations.complete(Self::NAME, id, seen)?.note else { return Ok(()) };
        let contents = self.keys.entry(key.clone()).or_default();
        match (request, outcome) {
            (Request::Insert { element, .. }, Outcome::Ok) => {
                contents.promise(&element, seen.event);
                contents.inserts.acknowledge(seen.at);
            }
            (Request::Insert { element, was_read: false }, Outcome::Failed) => {
                let known = contents.elements.entry(element.clone()).or_default();
                known.attempts -= 1;
                if let (0, Some(read)) = (known.attempts, known.first_read) {
                    return Err(phantom(&key, &element).seen_in(&[read]));
                }
            }
            (Request::Members { due, inserts }, Outcome::Ok) => {
                let Value::List(members) = output else {
                    return Err(Self::invalid_fact(seen, "the output of `members` is a list"));
                };
                contents.inserts.read(inserts, seen.at);
                contents.check_read(&key, members, due, seen.event)?;
            }
            _ => {}
        }
        Ok(())
    }
}

impl Contents {
    fn promise(&mut self, element: &Value, event: u64) {
        if let Some(known) = self.elements.get_mut(element).filter(|known| !known.is_promised) {
            known.is_promised = true;
            self.promised.push((element.clone(), event));
        }
    }

    fn check_read(&mut self, key: &Value, members: &[Value], due: usize, event: u64) -> Result<(), Violation> {
        let mut found = BTreeSet::new();
        for element in members {
            let known = self.elements.get_mut(element).filter(|known| known.attempts > 0);
            known.ok_or_else(|| phantom(key, element))?.first_read.get_or_insert(event);
            if !found.insert(element) {
                let facts = format!("a read of set {key} returned {element} twice");
                return Err(
                    Set::broken("DUPLICATE", "read of one element twice", facts).about("element", element.clone())
                );
            }
            self.promise(element, event);
        }
        let mut lost = self.promised[..due].iter().filter(|(element, _)| !found.contains(element));
        let Some((element, promised)) = lost.next() else { return Ok(()) };
        let facts = format!(
            "a read of set {key} lacks {element}, which was acknowledged or read before; it lacks {} of {due} in all",
            lost.count() + 1
        );
        Err(Set::broken("LOST", "element lost", facts)
            .about("element", element.clone())
            .of_loss()
            .seen_in(&[*promised]))
    }
}

fn phantom(key: &Value, element: &Value) -> Violation {
    let facts = format!("a read of set {key} returned {element}, whose insert failed or had not begun");
    Set::broken("PHANTOM", "read of an element that nobody inserted", facts).about("element", element.clone())
}

impl Oracle for Set {
    type Fact = History;
    const NAME: &'static str = "set";
    const ABOUT: &'static str = "a set has every acknowledged element, and none that nobody inserted; only if named";
    const INVARIANTS: &'static [&'static str] = &["LOST", "PHANTOM", "DUPLICATE", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: History, seen: &Observed) -> Result<(), Violation> {
        match fact {
            History::Invoke { id, action, input } => {
                let request = self.invoke(&action, input).map_err(|why| Self::invalid_fact(seen, why))?;
                self.operations.invoke(Self::NAME, id, request, seen)
            }
            History::Complete { id, outcome, output } => self.complete(id, outcome, &output, seen),
            History::Done {} => Ok(()),
        }
    }

    fn counts(&self, fact: &History) -> bool {
        let History::Complete { id, outcome: Outcome::Ok, .. } = fact else { return false };
        self.operations.get(*id).is_some_and(|open| matches!(open.note, Some((_, Request::Members { .. }))))
    }

    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
    }

    fn promises(&self) -> Option<Promises> {
        let each = self.keys.values().flat_map(|contents| contents.inserts.promises());
        let advice = "report each acknowledged `insert` as `ok`, and end with `members` of every key";
        Some(Promises::of(each, "inserted", "read back").expecting_all().with_advice(advice))
    }
}
