//! Tests the panel, which runs several oracles on one history: selection by name, and independent clones.

use super::all;
use component::trial::observed;
use contract::{Fact, Observed, ProcessId, Time, Value};
use oracles::{Panel, UnknownOracle};

/// In the order of the registry, which decides who is reported when several oracles reject one fact.
const NAMES: &[&str] = &[
    "custody",
    "exactly_once",
    "outbound",
    "confirmed",
    "exchanges",
    "watch",
    "leases",
    "revisions",
    "membership",
    "territory_log",
    "copies",
    "territories",
    "managers",
    "hubs",
    "growths",
    "policies",
    "shadows",
    "topology",
    "recoverable",
    "outages",
    "intakes",
    "cursors",
    "locks",
    "files",
    "ledger",
    "damage_reports",
    "ledger_repairs",
    "administration",
    "snapshots",
    "renewals",
    "archives",
    "erasure",
    "streams",
    "audits",
    "replays",
    "accounts",
    "repositories",
    "names",
    "limits",
    "leadership",
    "agreement",
    "durability",
    "prefix",
    "fold",
    "linearization_points",
    "linearizability",
    "causal",
    "sessions",
    "cycles",
    "mutual_exclusion",
    "bounded_growth",
    "supervision",
    "convergence",
    "alarms",
];

const STORY: &str = "
client history.invoke id=1 action=ingest input=17
edge custody.stored place=edge-0/active ids=[17]
edge custody.accepted id=17 by=edge-0/
client history.complete id=1 outcome=ok output=0
";

#[test]
fn the_registry_is_what_scenarios_name() {
    let names: Vec<&str> = all().iter().map(|kind| kind.name).collect();
    assert_eq!(names, NAMES, "add a new oracle to NAMES");
    for kind in all() {
        assert_eq!((kind.make)().name(), kind.name);
        assert_eq!((kind.make)().judged(), 0);
        assert!(!kind.about.is_empty() && !kind.invariants.is_empty());
    }
}

#[test]
fn a_panel_asks_every_oracle() {
    let mut panel = Panel::new(&all());
    panel.observe_all(&observed(STORY)).expect("a legal history");
    let waiting: Vec<&str> = panel.pending().iter().map(|(oracle, _)| *oracle).collect();
    assert_eq!(waiting, ["custody", "exactly_once", "confirmed", "convergence"]);
    let judged: Vec<(&str, u64)> = panel.judged().into_iter().filter(|(_, judged)| *judged > 0).collect();
    assert_eq!(judged, [("custody", 1), ("exactly_once", 1), ("confirmed", 1), ("convergence", 1)]);
    assert_eq!(panel.judged().len(), NAMES.len());
    assert_eq!(panel.undecided(), []);
    let violation = panel.finish().expect_err("the acknowledged record is in no ledger");
    assert_eq!(violation.signature(), "exactly_once/E2: acknowledged record not in the ledger");
    assert_eq!(violation.events, [2, 5]);
}

#[test]
fn a_panel_by_name_hears_only_those() {
    let mut panel = Panel::by_name(&all(), &["exactly_once"]).expect("a known name");
    let bad = observed("edge custody.accepted id=17 by=edge-0/");
    panel.observe_all(&bad).expect("custody is not on this panel");
    let error = Panel::by_name(&all(), &["custody", "unfold"]).expect_err("an unknown name");
    assert_eq!(error.to_string(), format!(r#"no oracle is named "unfold"; there are {}"#, NAMES.join(", ")));
    assert_eq!(error, UnknownOracle { name: "unfold".into(), known: NAMES.to_vec() });
}

#[test]
fn copies_go_on_by_themselves() {
    let mut panel = Panel::new(&all());
    panel.observe_all(&observed(STORY)).expect("a legal history");
    let mut healed = panel.clone();
    healed.observe_all(&observed("primary edge.ledger_applied id=17 lsn=0")).expect("legal");
    healed.observe_all(&observed("edge custody.removed place=edge-0/active")).expect("legal");
    healed.observe_all(&observed("client workload.done client=0")).expect("legal");
    assert_eq!(healed.pending(), []);
    assert_eq!(healed.finish(), Ok(()));
    assert_eq!(panel.pending().len(), 4, "the original saw none of it");
    panel.observe_all(&observed("edge custody.removed place=edge-0/active")).expect_err("here nobody else has it");
}

#[test]
fn long_histories_cost_little_for_each_fact() {
    let mut panel = Panel::new(&all());
    let mut facts = 0u64;
    let mut tell = |process: u32, fact: Fact| {
        facts += 1;
        let seen = Observed { at: Time(facts), process: ProcessId(process), incarnation: 1, event: facts, mark: fact };
        panel.observe(&seen).expect("a legal history");
    };
    for id in 0..25_000u64 {
        tell(9, Fact::new("history.invoke").with("id", id).with("action", "ingest").with("input", id));
        tell(1, Fact::new("custody.stored").with("place", "edge-0/active").with("ids", vec![id]));
        tell(1, Fact::new("custody.accepted").with("id", id).with("by", "edge-0/"));
        tell(9, Fact::new("history.complete").with("id", id).with("outcome", "ok").with("output", 0u64));
        tell(1, Fact::new("custody.moved").with("from", "edge-0/active").with("to", "edge-0/staging"));
        tell(3, Fact::new("edge.ledger_applied").with("id", id).with("lsn", id));
        tell(3, Fact::new("edge.ledger_duplicate").with("id", id));
        tell(1, Fact::new("custody.removed").with("place", "edge-0/staging"));
    }
    tell(9, Fact::new("history.invoke").with("id", 99_999u64).with("action", "scan").with("input", 0u64));
    let output: Value = (0..25_000u64).collect();
    tell(9, Fact::new("history.complete").with("id", 99_999u64).with("outcome", "ok").with("output", output));
    tell(9, Fact::new("workload.done").with("client", 0u64));
    assert_eq!(facts, 200_003);
    assert_eq!(panel.pending(), []);
    assert_eq!(panel.finish(), Ok(()));
}

/// The facts of one round in which a process holds the lock `f`: it saves and reads a file, then appends to the ledger
/// and reads it.
fn a_file_and_a_ledger(id: u64) -> Vec<Fact> {
    let file = |kind: &'static str| Fact::new(kind).with("file", "f").with("boot", 1u64).with("weak", false);
    vec![
        Fact::new("lock.wanted").with("lock", "f").with("token", "t"),
        Fact::new("lock.taken").with("lock", "f").with("token", "t"),
        file("file.writing").with("version", id).with("digest", id),
        file("file.saved").with("version", id).with("digest", id),
        file("file.reading"),
        file("file.read").with("version", id).with("digest", id),
        Fact::new("ledger.acked").with("ledger", "g").with("first", id).with("digests", vec![id]),
        Fact::new("ledger.reading").with("ledger", "g"),
        Fact::new("ledger.read").with("ledger", "g").with("from", id).with("digests", vec![id]),
        Fact::new("lock.left").with("lock", "f").with("token", "t"),
    ]
}

/// What the log sees when a snapshot is committed, and the one before the last is collected.
fn a_snapshot(id: u64) -> Vec<Fact> {
    let of = |kind: &'static str, id: u64| Fact::new(kind).with("territory", "t").with("snapshot", format!("s{id}"));
    let record = |id: u64, state: &'static str| {
        of("dss.recorded", id).with("generation", id).with("state", state).with("lsn", id)
    };
    let mut facts = ["Uploading", "Verifying", "Committed"].map(|state| record(id, state)).to_vec();
    facts.extend((id > 1).then(|| record(id - 1, "Superseded")));
    facts.extend((id > 2).then(|| of("dss.dropped", id - 2)));
    let key = |id: u64| format!("t/s{id}.{id}/0");
    facts.push(Fact::new("objects.stored").with("key", key(id)));
    facts.push(of("dss.checked", id).with("lsn", id));
    facts.push(Fact::new("territory.log_released").with("territory", "t").with("lsn", id - 1));
    facts.extend((id > 2).then(|| Fact::new("objects.deleted").with("keys", list_of(key(id - 2)))));
    facts.push(Fact::new("dss.told").with("revision", id));
    facts
}

/// What hosts and managers of territories state. The first change needs its subgraph.
fn a_change_of_a_graph(id: u64) -> Vec<Fact> {
    let entry =
        |kind: &'static str, lsn: u64| Fact::new(kind).with("territory", 0u64).with("lsn", lsn).with("subgraph", 7u64);
    let founded = (id == 1).then(|| entry("territory.founded", 1).with("window", 9u64));
    let edge = entry("territory.changed", id + 1).with("edits", vec![Value::from(vec![1, id % 50, 1, 1])]);
    let told = Fact::new("territory.told").with("subgraph", 7u64).with("id", id);
    let managed = Fact::new("territory.managed").with("token", 1u64).with("revision", id);
    let read = Fact::new("territory.streamed").with("territory", 0u64).with("subgraph", 7u64).with("version", id);
    let step = Fact::new("territory.step").with("subgraph", 7u64).with("version", id).with("growth", id);
    let step = step.with("step", "begin").with("epoch", 0u64).with("synapses", 0u64);
    let end = Fact::new("territory.step").with("subgraph", 7u64).with("version", 1 << 40 | id).with("growth", id);
    let end = end.with("step", "end").with("epoch", 0u64).with("synapses", 0u64);
    let ruled = Fact::new("territory.ruled").with("territory", 0u64).with("lsn", id).with("epoch", id);
    let change = edge.with("id", id).with("since", id - 1);
    let appraised =
        Fact::new("territory.appraised").with("territory", 0u64).with("verdict", "slow").with("right", "slow");
    // Too old to be compared with anything.
    let surveyed =
        Fact::new("territory.surveyed").with("components", 1u64).with("crossing", 0u64).with("growing", 0u64);
    let surveyed = surveyed.with("age_ms", 1u64 << 40);
    founded.into_iter().chain([change, told, managed, read, step, end, ruled, appraised, surveyed]).collect()
}

/// A record on its way from the edges into a graph.
fn a_record(id: u64) -> [Fact; 2] {
    let sent = Fact::new("intake.sent").with("record", id).with("subgraph", 7u64).with("change", id).with("since", id);
    [sent, Fact::new("intake.taken").with("record", id)]
}

/// A commit on its way from its server to the audit.
fn a_commit(id: u64) -> Vec<Fact> {
    let commit = |kind: &'static str| {
        let fact = Fact::new(kind).with("did", format!("did:{}", id % 50)).with("rev", format!("{id:013}"));
        fact.with("commit", id).with("server", 0u64).with("seq", id).with("number", id)
    };
    let verdict = Fact::new("audit.verdict").with("commit", id).with("after_us", 1u64);
    vec![
        commit("server.sent").with("key", "k"),
        commit("mesh.seen"),
        commit("relay.sent"),
        verdict.with("verdict", "arrived later"),
    ]
}

/// A commit in the archive, and a reader who looks up its record.
fn a_lookup(id: u64) -> Vec<Fact> {
    let of = |kind: &'static str| Fact::new(kind).with("did", format!("did:{}", id % 50));
    let took = of("archive.took").with("seq", id).with("kind", "commit").with("commit", id).with("tree", id);
    let got = of("reader.got").with("id", id).with("as_of", id).with("path", "a/b").with("cid", id);
    vec![took.with("records", list_of(format!("a/b:{id}"))), got]
}

fn list_of(text: String) -> Value {
    Value::List(vec![Value::Text(text)])
}

#[test]
fn long_histories_of_every_kind_cost_little_for_each_fact() {
    let mut panel = Panel::new(&all());
    let mut facts = 0u64;
    let mut tell = |process: u32, fact: Fact| {
        facts += 1;
        let seen = Observed { at: Time(facts), process: ProcessId(process), incarnation: 1, event: facts, mark: fact };
        panel.observe(&seen).expect("a legal history");
    };
    let list = Value::List;
    tell(10, Fact::new("lock.ticket").with("token", "t"));
    tell(5, Fact::new("watch.started").with("watcher", "w").with("from", 1u64));
    tell(11, Fact::new("rls.found").with("disk", 1u64).with("has", list(vec![])));
    tell(12, Fact::new("rls.reading").with("log", 0u64));
    for id in 1..=8_000u64 {
        let key = Value::from(id % 7);
        tell(1, Fact::new("leader.elected").with("group", "a").with("epoch", id));
        tell(1, Fact::new("log.committed").with("log", "a").with("index", id).with("digest", id));
        tell(1, Fact::new("log.acked").with("log", "a").with("index", id).with("digest", id));
        tell(2, Fact::new("log.read").with("log", "a").with("from", id).with("digests", vec![id]));
        tell(2, Fact::new("stream.delivered").with("stream", "s").with("consumer", "c").with("lsn", id - 1));
        tell(1, Fact::new("fold.applied").with("machine", "m").with("lsn", id).with("digest", id));
        tell(1, Fact::new("lock.acquired").with("lock", "l").with("holder", "h").with("token", id).with("hard", true));
        tell(3, Fact::new("resource.write").with("resource", "r").with("token", id));
        tell(1, Fact::new("lock.released").with("lock", "l").with("holder", "h").with("token", id));
        tell(1, Fact::new("lease.held").with("lease", id).with("span", 1u64));
        tell(2, Fact::new("lease.ended").with("lease", id).with("why", "expired"));
        tell(1, Fact::new("gauge").with("name", "queue").with("value", id));
        tell(4, Fact::new("session.wrote").with("session", "s").with("key", "k").with("version", id));
        tell(1, Fact::new("store.changed").with("revision", id).with("key", "k"));
        tell(5, Fact::new("watch.event").with("watcher", "w").with("revision", id).with("key", "k"));
        tell(6, invoke(id * 3, "write", list(vec![key.clone(), Value::from(id)])));
        tell(1, Fact::new("apply").with("op", id * 3).with("key", key.clone()).with("version", id));
        tell(6, complete(id * 3, Value::from(true)));
        tell(7, invoke(id * 3 + 1, "read", key.clone()));
        tell(1, Fact::new("apply").with("op", id * 3 + 1).with("key", key.clone()).with("version", id));
        tell(7, complete(id * 3 + 1, Value::from(id)));
        for fact in a_file_and_a_ledger(id) {
            tell(10, fact);
        }
        for fact in a_snapshot(id) {
            tell(11, fact);
        }
        let record = |kind: &'static str| Fact::new(kind).with("log", 0u64).with("lsn", id).with("record", id);
        tell(11, Fact::new("rls.kept").with("disk", 1u64).with("has", list(vec![vec![0, 1, 0, id, id + 1].into()])));
        tell(10, record("rls.acked").with("epoch", 1u64));
        tell(12, record("rls.shown"));
        for fact in a_change_of_a_graph(id).into_iter().chain(a_record(id)) {
            tell(13, fact);
        }
        for (fact, process) in a_commit(id).into_iter().chain(a_lookup(id)).zip(14..) {
            tell(process, fact);
        }
        for fact in a_child(id) {
            tell(30, fact);
        }
        for fact in a_transaction(id) {
            tell(8, fact);
        }
    }
    for client in 6..=8 {
        tell(client, Fact::new("workload.done").with("client", u64::from(client)));
    }
    assert_eq!(facts, 520_003);
    let expected = "custody exactly_once outbound confirmed exchanges revisions membership outages damage_reports ledger_repairs administration renewals erasure replays accounts repositories limits bounded_growth alarms";
    let idle: Vec<&str> = panel.judged().iter().filter(|(_, judged)| *judged == 0).map(|(oracle, _)| *oracle).collect();
    assert_eq!(idle.join(" "), expected, "add the facts of an idle oracle above, or its name to `expected`");
    assert_eq!((panel.pending(), panel.undecided()), (vec![], vec![]));
    assert_eq!(panel.finish(), Ok(()));
}

fn invoke(id: u64, action: &'static str, input: Value) -> Fact {
    Fact::new("history.invoke").with("id", id).with("action", action).with("input", input)
}

fn complete(id: u64, output: Value) -> Fact {
    Fact::new("history.complete").with("id", id).with("outcome", "ok").with("output", output)
}

/// Ten transactions append to each key, and each of them also reads it.
fn a_transaction(id: u64) -> [Fact; 2] {
    let key = Value::from(1_000 + id / 10);
    let seen: Value = (id / 10 * 10..=id).filter(|value| *value > 0).collect();
    let steps = |seen: Value| {
        Value::from(vec![vec!["append".into(), key.clone(), id.into()], vec!["r".into(), key.clone(), seen]])
    };
    [invoke(id * 3 + 2, "txn", steps(Value::List(vec![]))), complete(id * 3 + 2, steps(seen))]
}

/// The first is the root of a family. Each of the others is its child, and claims a name.
fn a_child(id: u64) -> [Fact; 2] {
    let path = if id == 1 { "/".to_owned() } else { format!("/{id}") };
    [Fact::new("actor.started").with("path", path), Fact::new("names.claimed").with("name", "n").with("token", id)]
}
