//! Runs territories as operators do: a real connectome is imported, its subgraphs move, and hosts and managers are killed.

use crate::running::Running;
use consensus::rcs::schema::migration::TRANSITIONS;
use runner::test::Test;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use stormproof_systems::rls::real::blocking::Log;
use stormproof_systems::territory;
use stormproof_systems::territory::real::{Edge, Graph, table};
use territory::decay::Rounding;
use territory::entry::Entry;
use territory::event::{Event, Outage};
use territory::testing::workload::client::{Client, Source};

/// Nothing takes longer unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(60);
const TERRITORIES: u32 = 8;
/// A published connectome in the public test data.
const LARVA: &str = "connectome/drosophila_larva_winding2023_edges.csv";

/// Reading it takes a debug build more than a second.
static LARVA_EDGES: LazyLock<Vec<Edge>> =
    LazyLock::new(|| table::read(std::fs::File::open(skip::public_data(LARVA).unwrap()).unwrap()).unwrap().edges);

/// Edges with their weights.
type Edges = BTreeMap<(u32, u32), u32>;

fn start(test: &str) -> Running {
    let fixed = ["rcs-0", "bookie-0", "bookie-1", "bookie-2", "rls-0", "rls-1", "dss_store-0", "dss_controller-0"];
    let hosts: Vec<String> = (0..TERRITORIES + 2).map(|number| format!("territory-{number}")).collect();
    let nodes: Vec<&str> =
        fixed.into_iter().chain(["manager-0", "manager-1"]).chain(hosts.iter().map(|it| &**it)).collect();
    let settings = format!(
        "[settings.rls]\nlogs = {TERRITORIES}\n[settings.manager]\nterritories = {TERRITORIES}\nsubgraphs = 16\nlost_after = \"10s\"\ndecay_time = \"60s\"\n"
    );
    Running::start(test, &nodes, &settings)
}

/// What the cluster has, through a file.
fn exported(setup: &Running, name: &str) -> Edges {
    setup.check(&["territory", "export", name], 0);
    let table = table::read(std::fs::File::open(setup.folder.join(name)).unwrap()).unwrap();
    table.edges.iter().map(|edge| (edge.ends(), edge.weight)).collect()
}

/// A subgraph, as a single process would keep it.
#[derive(Default)]
struct Reference {
    territory: Option<u32>,
    moved: u64,
    edges: Edges,
}

/// Folds the logs of all territories, in the simplest way. What destinations write down of a copy is not looked at.
fn folded(setup: &Running) -> Edges {
    let cluster = &territory::real::Cluster::read(setup.folder.join("cluster.toml")).unwrap();
    // The end of a log is known after a second without a new entry.
    let read = |log| entries(&Log::new(cluster, log, TIMEOUT).unwrap()).into_iter().peekable();
    let mut logs: Vec<_> = std::thread::scope(|scope| {
        let reads: Vec<_> = (0..TERRITORIES).map(|log| scope.spawn(move || read(log))).collect();
        reads.into_iter().map(|read| read.join().unwrap()).collect()
    });
    let (mut subgraphs, mut outages) = (BTreeMap::<u32, Reference>::new(), BTreeMap::new());
    while logs.iter_mut().any(|log| log.peek().is_some()) {
        let mut is_stuck = true;
        for (territory, log) in (0..).zip(&mut logs) {
            // A subgraph joins after it has left, which the other log says.
            let may_go = |event: &Event| match event {
                Event::Joined(subgraph, epoch) => subgraphs.get(subgraph).is_some_and(|it| it.moved >= *epoch),
                _ => true,
            };
            let Some(event) = log.next_if(may_go) else { continue };
            is_stuck = false;
            apply(territory, event, &mut subgraphs, &mut outages);
        }
        assert!(!is_stuck, "a subgraph joins, and has left nowhere");
    }
    subgraphs.into_values().flat_map(|it| it.edges).collect()
}

fn entries(log: &Log) -> Vec<Event> {
    let mut events = Vec::new();
    loop {
        // A page at the end of the log is empty.
        let page = log.read(events.len() as u64 + 1, 1_000).unwrap();
        if page.is_empty() {
            return events;
        }
        for record in page {
            events.push(Entry::decode(events.len() as u64 + 1, &record.payload).unwrap().event);
        }
    }
}

fn apply(territory: u32, event: Event, subgraphs: &mut BTreeMap<u32, Reference>, outages: &mut BTreeMap<u32, u64>) {
    match event {
        Event::Founded { subgraph, .. } => {
            subgraphs.entry(subgraph).or_insert(Reference { territory: Some(territory), ..Reference::default() });
        }
        Event::Changed(subgraph, change) => {
            let subgraph = subgraphs.get_mut(&subgraph).unwrap();
            if subgraph.territory == Some(territory) {
                for edit in change.edits {
                    let weight = subgraph.edges.entry((edit.from, edit.to)).or_default();
                    *weight = edit.weight.after(*weight);
                }
            }
        }
        Event::Recovered(outage) => {
            if outages.insert(territory, outage.epoch) < Some(outage.epoch) {
                decay(&outage, subgraphs.values_mut().filter(|it| it.territory == Some(territory)));
            }
        }
        Event::Left(subgraph, epoch) => {
            let it = subgraphs.get_mut(&subgraph).unwrap();
            if it.territory == Some(territory) && it.moved < epoch {
                (it.territory, it.moved) = (None, epoch);
            }
        }
        Event::Joined(subgraph, epoch) => {
            let it = subgraphs.get_mut(&subgraph).unwrap();
            if it.territory.is_none() && it.moved == epoch {
                it.territory = Some(territory);
            }
        }
        Event::Arrived { .. } | Event::Followed { .. } | Event::Ruled(..) | Event::Passed(_) => {}
    }
}

fn decay<'a>(outage: &Outage, subgraphs: impl Iterator<Item = &'a mut Reference>) {
    for subgraph in subgraphs {
        for (&(from, to), weight) in &mut subgraph.edges {
            *weight = Rounding::Stochastic.decayed(Edge { from, to, weight: *weight }, outage).max(1);
        }
    }
}

/// The host of a territory, once it serves it again in a later epoch.
fn host(setup: &Running, territory: usize, after: u64) -> (String, u64) {
    let began = Instant::now();
    loop {
        let status: serde_json::Value =
            serde_json::from_str(&setup.check(&["territory", "status", "--json"], 0)).unwrap();
        let it = &status["territories"][territory];
        if it["state"] == "up" && it["epoch"].as_u64().unwrap() > after {
            return (it["host"].as_str().unwrap().to_owned(), it["epoch"].as_u64().unwrap());
        }
        assert!(began.elapsed() < TIMEOUT, "territory {territory} gets a host: {status}");
    }
}

#[test]
fn a_connectome_survives_migrations_and_lost_hosts_edge_by_edge() {
    let setup = start("territory-larva");
    let larva = skip::public_data(LARVA);
    let (import, expected) = if let Some(larva) = &larva {
        (
            vec!["territory", "import", larva.to_str().unwrap()],
            Some(LARVA_EDGES.iter().map(|edge| (edge.ends(), edge.weight)).collect::<Edges>()),
        )
    } else {
        // Only the comparison with the file is skipped.
        (vec!["territory", "import", "--random", "100000"], None)
    };
    setup.check(&import, 0);
    let before = exported(&setup, "before.csv");
    assert!(before == folded(&setup), "the fold of the logs");
    assert!(expected.is_none_or(|expected| expected == before), "each edge of the file, and no other");
    setup.check(&["territory", "migrate", "3", "--to", "5"], 0);
    assert!(exported(&setup, "moved.csv") == before, "a migration changes no edge");

    // The source and a manager are lost while a subgraph moves, then the destination.
    for (subgraph, territory) in [("4", 4), ("5", 7)] {
        let (lost, epoch) = host(&setup, territory, 0);
        let mut moving =
            setup.command(&["territory", "migrate", subgraph, "--to", "7", "--deadline", "60"]).spawn().unwrap();
        setup.check(&["cluster", "kill", &lost, "manager-0"], 0);
        setup.check(&["cluster", "up", &lost, "manager-0"], 0);
        host(&setup, territory, epoch);
        assert!(moving.wait().unwrap().success(), "the migration ends");
    }
    // Half a dozen changes on top, so that the last entries are not about outages only.
    setup.check(&["territory", "import", "--random", "5000", "--vertices", "500", "--seed", "9"], 0);
    // The entry about the last outage may still be on its way.
    let began = Instant::now();
    let mut exports = (0..).map(|number| exported(&setup, &format!("after-{number}.csv")));
    let after = exports.find(|after| *after == folded(&setup) || began.elapsed() > TIMEOUT).unwrap();
    assert!(after.len() > 5_000 && began.elapsed() < TIMEOUT, "the fold of the logs, edge by edge");
}

/// Without the managers' record, the graph looks like one of an older release.
#[test]
fn an_old_graph_gets_the_new_format_at_once_and_that_fits_the_smallest_records() {
    let nodes = "rcs-0 bookie-0 rls-0 dss_store-0 territory-0 territory-1 manager-0 egress-0 stream-0";
    let settings =
        "[settings.rls]\nlogs = 2\nrecord_bytes = 1024\n[settings.manager]\nsubgraphs = 1\nlost_after = '10s'\n";
    let setup = Running::start("territory-formats", &nodes.split(' ').collect::<Vec<_>>(), settings);
    let run = |words: &str| setup.check(&words.split(' ').collect::<Vec<_>>(), 0);
    let cluster = territory::real::Cluster::read(setup.folder.join("cluster.toml")).unwrap();
    let log = Log::new(&cluster, 0, TIMEOUT).unwrap();
    let next_outage = || {
        let (lost, epoch) = host(&setup, 0, 0);
        run(&format!("cluster kill {lost}"));
        run(&format!("cluster up {lost} manager-0"));
        let (began, mut lsn) = (Instant::now(), 1);
        loop {
            assert!(began.elapsed() < TIMEOUT, "the outage is logged");
            for record in log.read(lsn, 1_000).unwrap() {
                let entry = Entry::decode(lsn, &record.payload).unwrap();
                if matches!(entry.event, Event::Recovered(outage) if outage.epoch > epoch) {
                    return entry.rounding;
                }
                lsn += 1;
            }
        }
    };
    run("territory import --random 500 --vertices 4000000000 --deadline 60");
    let before = exported(&setup, "before.csv");
    assert!(before.keys().all(|(from, to)| from.max(to) >> 31 == 0), "higher numbers belong to names");
    run("cluster kill manager-0 egress-0");
    let handover = setup.check(&["rcs", "get", "posts/handover"], 0).replace("\"format\":4", "\"format\":3");
    setup.check(&["rcs", "put", "posts/handover", handover.trim(), "--force"], 0);
    let none = Rounding::Timed { decay_ms: std::num::NonZeroU64::MAX };
    assert_eq!(next_outage(), none, "the egress that is down may be of 0.1.2");

    run("cluster up");
    let (began, mut get) = (Instant::now(), setup.command(&["rcs", "get", "posts/handover"]));
    while !String::from_utf8_lossy(&get.output().unwrap().stdout).contains("\"format\":4") {
        assert!(began.elapsed() < TIMEOUT, "the upgrade ends");
        std::thread::sleep(Duration::from_millis(200));
    }
    run("territory migrate 0 --to 1 --deadline 60");
    assert!(exported(&setup, "after.csv") == before, "an outage during an upgrade costs nothing");
    assert_eq!(next_outage(), Rounding::KeepingEdges { decay_ms: (30 * 86_400_000).try_into().unwrap() });
}

#[test]
fn commands_take_and_print_names_after_a_restore() {
    let nodes = "rcs-0 bookie-0 bookie-1 bookie-2 rls-0 dss_store-0 dss_controller-0 territory-0 manager-0";
    let nodes: Vec<&str> = nodes.split(' ').collect();
    let setup = Running::start("territory-names", &nodes, "[settings.manager]\nterritories = 1\nsubgraphs = 2\n");
    let run = |words: &str| setup.check(&words.split(' ').collect::<Vec<_>>(), 0);
    let territory = |words: &str| run(&format!("territory {words} --deadline 60"));
    // These two have the same hash.
    let (one, other) = ("720575940626477020", "720575940645454726");
    territory("grow 7 AVAL --weight 900");
    std::fs::write(setup.folder.join("in.csv"), format!("from,to,weight\nAVAL,007,900\n007,{one},900\n")).unwrap();
    territory("import in.csv");
    for words in ["cluster down", "cluster backup copy", "cluster restore copy", "cluster up"] {
        run(words);
    }
    territory(&format!("grow {one} {other} --weight 900"));
    assert_eq!(territory(&format!("query 7 --to {other}")).trim(), format!("7 -> AVAL -> 007 -> {one} -> {other}"));
    assert!(territory("query AVAL").starts_with("AVAL -> 007\t"));
    assert!(territory("query").contains("AVAL (2)"));
    setup.check(&["rcs", "delete", "vertex-names/0000000000"], 5);

    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let graph = Graph::new(&territory::real::Cluster::read(setup.folder.join("cluster.toml")).unwrap()).unwrap();
        let edge = |name| Edge { from: 7, to: table::vertex(name), weight: 900 };
        graph.change(&[edge("AVAL").into()]).await.unwrap();
        let unnamed = edge("a later name");
        let changed = graph.change(&[unnamed.into()]).await;
        for written in [changed, graph.import(vec![unnamed], drop).await, graph.grow(unnamed).await.map(drop)] {
            assert!(written.unwrap_err().to_string().contains("reserved for names"));
        }
    });
}

/// Imports the connectome of a larva.
#[derive(Clone, Debug)]
struct Larva;

impl Source for Larva {
    fn edges(_: usize) -> Vec<Edge> {
        LARVA_EDGES.clone()
    }
}

mod larva {
    use super::{Client, Larva};
    use territory::testing::workload::operator::Operator;

    component::roles! {
        client "territory_client": "clients who import the connectome of a larva" {
            "client"[clients = count(2, 0..=64, "clients")] => Client<Larva>,
            "operator"[operators = count(1, 0..=16, "operators")] => Operator,
        }
    }
}

#[test]
fn a_connectome_survives_in_the_simulator_edge_by_edge() {
    if skip::public_data(LARVA).is_none() {
        return;
    }
    let mut registry = scenarios::registry();
    registry.roles.retain(|role| role.name != "territory_client");
    registry.roles.extend(larva::roles());
    // The oracle keeps each edge in the simplest way, and a client reads all of them in the end.
    Test::file(&registry, "fast/territory_import.toml").seeds(0..8).run();
}

#[test]
fn managers_take_every_transition_of_migrations() {
    let setup = Running::prepare("territory-transitions", &[], "");
    let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/fast/territory_moves.toml");
    let mut missing: Vec<(String, String)> =
        TRANSITIONS.iter().map(|(before, after, _)| (format!("{before:?}"), format!("{after:?}"))).collect();
    for seed in 0..100 {
        let history = setup.check(&["history", scenario, "--seed", &seed.to_string()], 0);
        for line in history.lines().filter(|line| line.contains("territory.moving")) {
            missing.retain(|(before, after)| {
                let [before, after] =
                    [("before", before), ("state", after)].map(|(name, state)| format!("[\"{name}\",\"{state}\"]"));
                !(line.contains(&before) && line.contains(&after))
            });
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("no run takes {missing:?}");
}

#[test]
fn the_book_shows_every_transition_of_migrations() {
    let book = include_str!("../../../book/src/systems/graph.md");
    let word = |state| serde_json::to_value(state).unwrap().as_str().unwrap().to_owned();
    for (before, after, when) in TRANSITIONS {
        let row = format!("| {} | {} | {when} |", word(before), word(after));
        assert!(book.contains(&row), "the book lacks this row: {row}");
    }
}

#[test]
fn commands_say_what_is_wrong_and_what_to_do() {
    let setup = start("territory-commands");
    std::fs::write(setup.folder.join("bad.csv"), "from,to,weight\na,b,3\na,c,heavy\n").unwrap();
    let error = setup.check(&["territory", "import", "bad.csv"], 2);
    assert!(error.contains("bad.csv:3: the weight \"heavy\"") && error.contains("nothing was changed"), "{error}");
    std::fs::write(setup.folder.join("good.csv"), "from,to,weight\na,b,3\nb,c,4\na,c,1\n").unwrap();
    assert!(setup.check(&["territory", "import", "good.csv"], 0).starts_with("3 edges in "));
    let query =
        |more: &[&str], code| setup.check(&[&["territory", "query"], more, &["--names", "good.csv"]].concat(), code);
    assert_eq!(query(&["a"], 0), "a -> b\t3\na -> c\t1\n");
    assert_eq!(query(&["a", "--to", "c"], 0), "a -> b -> c\n");
    assert_eq!(query(&["c", "--to", "a"], 1), "there is no path\n");
    assert!(query(&[], 0).starts_with("3 vertices, 3 edges with a weight of 8 in all\n1 components"));
    let policy = |rules, code| setup.check(&["territory", "policy", rules], code);
    assert_eq!(policy(r#"{"synapses": 1, "weight": 10}"#, 0), "policy 1 is in force\n");
    let error = policy(r#"{"synapses": 1}"#, 5);
    assert!(error.contains("the policy is invalid: missing field `weight`"), "{error}");
    let grow = |from, weight, code| setup.check(&["territory", "grow", from, "9", "--weight", weight], code);
    assert_eq!(grow("7", "3", 0), "the edge has grown\n");
    assert_eq!(grow("8", "3", 1), "the edge may not grow: max_degree_policy_exceeded (PEER_REJECTION)\n");
    assert!(grow("8", "11", 1).contains("POLICY_REJECTION"));
    let error = setup.check(&["territory", "migrate", "3", "--to", "99"], 5);
    assert!(error.contains("16 subgraphs and 8 territories"), "{error}");
    let status = setup.check(&["territory", "status"], 0);
    assert!(status.contains("territory-9") && status.contains("without a territory"), "{status}");
    an_export_is_imported_without_a_change(&setup);
    commands_reach_silent_hosts_through_a_manager(&setup);
}

/// The commands get a cluster file in which no host answers. The nodes keep the true one.
fn commands_reach_silent_hosts_through_a_manager(setup: &Running) {
    let silent: Vec<_> = setup.nodes.iter().map(|_| std::net::TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let text = std::fs::read_to_string(setup.folder.join("cluster.toml")).unwrap();
    let mut silent = silent.iter().map(|listener| listener.local_addr().unwrap());
    let cut = |line: &str| match line.split_once(" = ") {
        Some((node, _)) if node.starts_with("territory-") => format!("{node} = \"{}\"\n", silent.next().unwrap()),
        _ => format!("{line}\n"),
    };
    std::fs::write(setup.folder.join("cut.toml"), text.lines().map(cut).collect::<String>()).unwrap();
    setup.expect("territory grow 7 11 --weight 2 --cluster cut.toml", 0, "the edge has grown");
    setup.expect("territory query 7 --cluster cut.toml", 0, "7 -> 11\t2\n");
}

fn an_export_is_imported_without_a_change(setup: &Running) {
    let run = |line: &str, code| setup.check(&format!("territory {line}").split(' ').collect::<Vec<_>>(), code);
    let export = |name: &str, flags: &str| {
        run(&format!("export {name}{flags}"), 0);
        std::fs::read_to_string(setup.folder.join(name)).unwrap()
    };
    std::fs::write(setup.folder.join("sheet.csv"), "Cells\r\nPre;Post;n;kind\r\n007;=1+1;3,0;x\r\n").unwrap();
    assert!(run("import sheet.csv --dry-run", 0).contains("--weight-column"));
    assert!(!export("dry.csv", "").contains("007"));
    assert!(run("import sheet.csv --weight-column n", 0).contains(r#"weight "n"; ignored: "kind""#));
    let first = export("first.csv", "");
    assert!(first.contains("\n'007,'=1+1,3\n"), "{first}");
    run("import first.csv", 0);
    assert_eq!(export("second.csv", ""), first);
    assert_eq!(export("verbatim.csv", " --verbatim"), first.replace('\'', ""));
    assert!(run("export first.csv", 2).contains("exists"));
}
