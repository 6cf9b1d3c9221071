//! Linearizability (C1) with a witness: the system reports the order in which it applied the
//! operations, and this oracle checks in linear time that the order explains the history.
//!
//! The version of a key rises with each change, with or without gaps. Several replicas may report the same operation,
//! and a crash may lose one report if another replica makes it before the client gets its answer. A read that is
//! retried may be served again and see something newer; its client got one of those answers. For all other operations,
//! the first report is the linearization point, so it lies between invocation and return. An operation that only
//! observes a version is valid if that version was the newest at some instant between its invocation and its point.
//! The client's answer must then match the sequential register. Systems that report no `apply` are not checked.

use super::register::{Action, Request, nothing};
use component::Oracle;
use component::history::Operations;
use component::oracle::{Promises, Violation};
use contract::history::Outcome;
use contract::{Observed, ProcessId, Value};
use std::collections::BTreeMap;

component::facts! {
    /// The facts that replicas and clients report.
    pub enum Fact {
        /// A replica applied the operation. A write, or a `cas` that swapped, made `version`; a read,
        /// or a `cas` that did not swap, saw it. Version 0 means "never written". A store that has forgotten when
        /// a key was deleted reports 0, and its own current version as `absent_at`.
        Apply { op: u64, key: Value, version: u64 } = "apply",
        /// As in [`component::history::History`].
        Invoke { id: u64, action: String, input: Value } = "history.invoke",
        /// As in [`component::history::History`].
        Complete { id: u64, outcome: Outcome, output: Value } = "history.complete",
    }
}

/// The oracle that checks a reported order; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct LinearizationPoints {
    keys: BTreeMap<Value, Versions>,
    requests: BTreeMap<u64, Asked>,
    operations: Operations<()>,
    /// The event of the first acknowledgement without a point, while no `apply` has been reported at all.
    silent: Option<u64>,
    /// Whether any `apply` was reported.
    applied: bool,
    /// The number of replies that were compared with the reported order.
    replies: usize,
}

/// The versions of one key.
#[derive(Clone, Debug)]
struct Versions(BTreeMap<u64, Made>);

/// A version: its value, the operation that made it, and the event.
#[derive(Clone, Debug)]
struct Made {
    value: Value,
    by: Option<u64>,
    event: u64,
}

/// An operation on a register, ended or not.
#[derive(Clone, Debug)]
struct Asked {
    request: Request,
    event: u64,
    /// The newest version of its key at its invocation.
    newest: u64,
    point: Option<Point>,
    /// The later points of a read that was served again.
    again: Vec<Point>,
    failed: bool,
}

#[derive(Clone, Copy, Debug)]
struct Point {
    version: u64,
    event: u64,
}

impl LinearizationPoints {
    fn invoked(&mut self, op: u64, action: &str, input: &Value, seen: &Observed) -> Result<(), Violation> {
        let request = Request::of(action, input).map_err(|why| Self::invalid_fact(seen, why))?;
        let Some(request) = request else { return Ok(()) };
        let newest = self.keys.entry(request.key.clone()).or_default().newest();
        let asked = Asked { request, event: seen.event, newest, point: None, again: Vec::new(), failed: false };
        self.operations.invoke(Self::NAME, op, (), seen)?;
        match self.requests.insert(op, asked) {
            None => Ok(()),
            Some(_) => Err(Self::invalid_fact(seen, "an operation had this id before")),
        }
    }

    fn applied(&mut self, op: u64, key: &Value, version: u64, seen: &Observed) -> Result<(), Violation> {
        self.applied = true;
        let version = if version == 0 { self.forgotten_deletion(key, seen).unwrap_or(0) } else { version };
        if let Some(acked) = self.silent {
            return Err(unapplied().seen_in(&[acked, seen.event]));
        }
        let Some(asked) = self.requests.get_mut(&op) else {
            return Err(broken("operation applied that nobody invoked")
                .because(format!("operation {op} on {key} was applied at {}, and no client invoked it", seen.at))
                .about("id", op)
                .seen_in(&[seen.event]));
        };
        if asked.request.key != *key {
            return Err(Self::invalid_fact(seen, "the operation is on another key"));
        }
        let again = matches!(asked.request.action, Action::Read) && asked.point.is_some();
        if let Some(point) = asked.point {
            if point.version == version {
                return Ok(());
            }
            if !again {
                return Err(twice(op, point, version, seen));
            }
        }
        if asked.failed {
            return Err(broken("failed operation applied")
                .because(format!("{} was applied after its client was told that it never will be", asked.request))
                .about("id", op)
                .seen_in(&[asked.event, seen.event]));
        }
        let Some(versions) = self.keys.get_mut(key) else { unreachable!("the invocation entered the key") };
        versions.place(op, asked, version, seen)?;
        let point = Point { version, event: seen.event };
        if again {
            asked.again.push(point);
        } else {
            asked.point = Some(point);
        }
        Ok(())
    }

    /// The version that had deleted the key as of the fact's `absent_at`, if one had.
    fn forgotten_deletion(&self, key: &Value, seen: &Observed) -> Option<u64> {
        let (version, made) = self.keys.get(key)?.0.range(..=seen.mark.number("absent_at")?).next_back()?;
        (made.value == nothing()).then_some(*version)
    }

    fn completed(&mut self, op: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let Some(asked) = self.requests.get_mut(&op) else { return Ok(()) };
        self.operations.complete(Self::NAME, op, seen)?;
        match (outcome, asked.point) {
            (Outcome::Unknown, _) => Ok(()),
            (Outcome::Failed, None) => {
                asked.failed = true;
                Ok(())
            }
            (Outcome::Failed, Some(point)) => Err(broken("failed operation applied")
                .because(format!("{} was applied, and its client was told that it never will be", asked.request))
                .about("id", op)
                .seen_in(&[asked.event, point.event, seen.event])),
            (Outcome::Ok, None) if !self.applied => {
                self.silent.get_or_insert(seen.event);
                Ok(())
            }
            (Outcome::Ok, None) => Err(unapplied().about("id", op).seen_in(&[asked.event, seen.event])),
            (Outcome::Ok, Some(first)) => {
                self.replies += 1;
                let Some(versions) = self.keys.get(&asked.request.key) else { unreachable!("it has a point there") };
                let told = |point: &&Point| versions.agrees(op, asked, **point, output, seen).is_ok();
                let point = asked.again.iter().find(told).copied().unwrap_or(first);
                versions.agrees(op, asked, point, output, seen)
            }
        }
    }
}

impl Versions {
    fn newest(&self) -> u64 {
        self.0.last_key_value().map_or(0, |(version, _)| *version)
    }

    /// Adds the operation to the order if it fits there.
    fn place(&mut self, op: u64, asked: &Asked, version: u64, seen: &Observed) -> Result<(), Violation> {
        let newest = self.newest();
        let value = match &asked.request.action {
            Action::Write(value) => value,
            Action::Cas { expected, new } if version > newest => {
                if self.0[&newest].value != *expected {
                    return Err(self.misfit(asked, newest, "swap against the register's value", seen));
                }
                new
            }
            Action::Read | Action::Cas { .. } => return self.check_observation(asked, version, seen),
        };
        if version <= newest {
            return Err(self.misfit(asked, newest, "effect not after the newest version", seen));
        }
        self.0.insert(version, Made { value: value.clone(), by: Some(op), event: seen.event });
        Ok(())
    }

    /// Checks an operation that saw this version and changed nothing.
    fn check_observation(&self, asked: &Asked, version: u64, seen: &Observed) -> Result<(), Violation> {
        let Some(made) = self.0.get(&version) else {
            return Err(self.misfit(asked, self.newest(), "sight of a version that was not made", seen));
        };
        if version < asked.newest {
            return Err(self.misfit(asked, asked.newest, "sight of a version overtaken before the invocation", seen));
        }
        match &asked.request.action {
            Action::Cas { expected, .. } if made.value == *expected => {
                Err(self.misfit(asked, version, "swap refused although the value was as expected", seen))
            }
            _ => Ok(()),
        }
    }

    /// Checks that the client got the answer that the sequential register gives at this point.
    fn agrees(&self, op: u64, asked: &Asked, point: Point, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let made = &self.0[&point.version];
        let given = match asked.request.action {
            Action::Write(_) => return Ok(()),
            Action::Read => made.value.clone(),
            Action::Cas { .. } => Value::Flag(made.by == Some(op)),
        };
        if given == *output {
            return Ok(());
        }
        Err(broken("client told something else than the register gives")
            .because(format!(
                "{}, applied at version {}, returned {output}, and the register gives {given}",
                asked.request, point.version
            ))
            .about("id", op)
            .seen_in(&[asked.event, made.event, point.event, seen.event]))
    }

    fn misfit(&self, asked: &Asked, version: u64, shape: &str, seen: &Observed) -> Violation {
        let made = &self.0[&version];
        broken(shape)
            .because(format!(
                "{} was applied at {} as `{}`, and version {version} of that key is {}",
                asked.request, seen.at, seen.mark, made.value
            ))
            .about("version", version)
            .seen_in(&[asked.event, made.event, seen.event])
    }
}

impl Default for Versions {
    fn default() -> Self {
        Versions(BTreeMap::from([(0, Made { value: nothing(), by: None, event: 0 })]))
    }
}

fn twice(op: u64, point: Point, version: u64, seen: &Observed) -> Violation {
    broken("operation applied twice")
        .because(format!("operation {op} was applied at version {} and at version {version}", point.version))
        .about("id", op)
        .seen_in(&[point.event, seen.event])
}

fn unapplied() -> Violation {
    broken("acknowledged without being applied").because("an operation was acknowledged that nobody had applied")
}

fn broken(shape: &str) -> Violation {
    Violation::new(LinearizationPoints::NAME, "C1", shape)
}

impl Oracle for LinearizationPoints {
    type Fact = Fact;
    const NAME: &'static str = "linearization_points";
    const ABOUT: &'static str =
        "the stated order of reads, writes and swaps explains what clients saw, each within its time";
    const INVARIANTS: &'static [&'static str] = &["C1", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Apply { op, key, version } => self.applied(op, &key, version, seen),
            Fact::Invoke { id, action, input } => self.invoked(id, &action, &input, seen),
            Fact::Complete { id, outcome, output } => self.completed(id, outcome, &output, seen),
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Apply { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
    }

    fn promises(&self) -> Option<Promises> {
        let applied = self.requests.values().filter(|asked| asked.point.is_some()).count();
        let promises = Promises::new(applied, "applied", self.replies, "compared with a reply");
        Some(promises.with_advice("report `apply` on the replicas, and each reply on its client"))
    }
}
