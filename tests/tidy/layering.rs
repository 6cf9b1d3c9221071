//! Checks which crates may depend on which.

use super::demand;
use super::manifests::{self, KINDS, Manifest};

/// What the crates of one layer may depend on inside the project.
struct Layer {
    /// The crate's folder. With a trailing slash, all crates directly below it.
    folder: &'static str,
    /// The project's crates that it may depend on.
    may_know: &'static [&'static str],
    /// Further crates that its tests may depend on.
    tests_may_know: &'static [&'static str],
    /// Whether it may use clocks, threads, sockets and runtimes.
    real: bool,
}

const EVERYONE: &[&str] = &["*"];

const LAYERS: &[Layer] = &[
    Layer { folder: "sim/actor/contract", may_know: &[], tests_may_know: &[], real: false },
    Layer {
        folder: "sim/actor/component",
        may_know: &["contract", "log", "macros"],
        tests_may_know: &["kernel", "local-kit"],
        real: false,
    },
    Layer { folder: "sim/actor/macros", may_know: &[], tests_may_know: &[], real: false },
    Layer { folder: "sim/actor/log", may_know: &["contract"], tests_may_know: &["local-kit"], real: false },
    Layer { folder: "sim/real/net", may_know: &["contract", "textio"], tests_may_know: &[], real: true },
    Layer { folder: "sim/real/host", may_know: &["contract", "net", "textio"], tests_may_know: &["kit"], real: true },
    Layer { folder: "sim/simulator/kernel", may_know: &["contract"], tests_may_know: &["local-kit"], real: false },
    Layer {
        folder: "sim/simulator/oracles",
        may_know: &["component", "contract", "log"],
        tests_may_know: &[],
        real: false,
    },
    Layer {
        folder: "sim/simulator/kit",
        may_know: &["component", "contract", "kernel", "log", "oracles"],
        tests_may_know: &[],
        real: false,
    },
    Layer {
        folder: "sim/simulator/scenario",
        may_know: &["contract", "kernel", "oracles", "textio"],
        tests_may_know: &[],
        real: false,
    },
    Layer {
        folder: "sim/simulator/hosted",
        may_know: &["component", "contract", "kernel", "oracles", "probe", "scenario"],
        tests_may_know: &["explain", "facade", "runner", "search"],
        real: true,
    },
    Layer { folder: "sim/tools/textio", may_know: &[], tests_may_know: &[], real: true },
    Layer { folder: "sim/tools/sources", may_know: &[], tests_may_know: &[], real: true },
    Layer { folder: "sim/tools/probe", may_know: &[], tests_may_know: &[], real: false },
    Layer {
        folder: "sim/tools/explain",
        may_know: &["contract", "kernel", "oracles", "scenario", "textio"],
        tests_may_know: &[],
        real: false,
    },
    Layer {
        folder: "sim/tools/search",
        may_know: &["contract", "explain", "kernel", "scenario", "textio"],
        tests_may_know: &[],
        real: false,
    },
    Layer {
        folder: "sim/tools/runner",
        may_know: &["contract", "explain", "kernel", "oracles", "probe", "scenario", "search", "sources", "textio"],
        tests_may_know: &["component", "triage"],
        real: false,
    },
    Layer { folder: "sim/triage", may_know: &["textio"], tests_may_know: &[], real: true },
    Layer {
        folder: "sim/client",
        may_know: &["component", "contract", "net", "textio"],
        tests_may_know: &[],
        real: true,
    },
    Layer {
        folder: "sim/node",
        may_know: &["component", "contract", "host", "log", "textio"],
        tests_may_know: &[],
        real: true,
    },
    Layer {
        folder: "sim",
        may_know: &[
            "component",
            "contract",
            "host",
            "hosted",
            "kernel",
            "kit",
            "log",
            "oracles",
            "runner",
            "scenario",
            "sources",
            "stormproof-node",
            "textio",
        ],
        tests_may_know: &[],
        real: false,
    },
    Layer {
        folder: "actors/",
        may_know: &["component", "contract", "log"],
        tests_may_know: &["kernel", "kit", "oracles"],
        real: false,
    },
    // The book's examples: an application, and a component.
    Layer {
        folder: "book/",
        may_know: &["component", "log", "stormproof", "stormproof-node", "stormproof-systems"],
        tests_may_know: &["host", "client", "kit"],
        real: false,
    },
    // The systems for users, with their libraries for ordinary programs.
    Layer {
        folder: "actors",
        may_know: &[
            "archive",
            "atproto",
            "client",
            "component",
            "consensus",
            "contract",
            "dss",
            "edge",
            "edge-protocol",
            "host",
            "intake",
            "names",
            "outbound",
            "rls",
            "stormproof-node",
            "territory",
            "textio",
            "workspace",
        ],
        tests_may_know: &["kit"],
        real: true,
    },
    Layer { folder: "scenarios", may_know: EVERYONE, tests_may_know: &[], real: true },
    Layer { folder: "tests/features", may_know: EVERYONE, tests_may_know: &[], real: true },
    Layer { folder: "tests/unoptimised-systems", may_know: EVERYONE, tests_may_know: &[], real: false },
    Layer { folder: "tests/unoptimised", may_know: EVERYONE, tests_may_know: &[], real: false },
    Layer { folder: "tests/", may_know: &[], tests_may_know: &[], real: true },
    Layer { folder: "tests", may_know: EVERYONE, tests_may_know: &[], real: true },
];

/// What single crates may depend on beyond their layer.
const FURTHER_EDGES: &[&str] = &[
    "archive -> atproto",
    "checkout -> tokio",
    "client -> host",
    "dss -> consensus",
    "edge -> edge-protocol",
    "edge -> outbound",
    "intake -> edge",
    "intake -> territory",
    "names -> consensus",
    "outbound -> edge-protocol",
    "rls -> consensus",
    // Only for the example in the documentation of its module `hosted`.
    "sim -> tokio",
    "territory -> consensus",
    "territory -> dss",
    "territory -> rls",
    "tickets -> tokio",
];

/// All crates that the contract may depend on.
const CONTRACT_IS_BUILT_FROM: [&str; 3] = ["serde", "bincode", "xxhash-rust"];

/// Crates that provide clocks, threads, sockets or unkeyed random numbers, by the start of their names.
const REAL_WORLD: [&str; 16] = [
    "actix",
    "async-",
    "chrono",
    "crossbeam",
    "fastrand",
    "futures",
    "getrandom",
    "hyper",
    "madsim",
    "mio",
    "rayon",
    "reqwest",
    "socket2",
    "time",
    "tokio",
    "turmoil",
];

fn forbidden_edges(members: &[Manifest], projects: &[String]) -> Vec<String> {
    let mut complaints = Vec::new();
    for member in members {
        let Some(layer) = layer_of(&member.folder) else {
            complaints.push(format!("{} stands in no layer of the table", member.folder));
            continue;
        };
        for kind in KINDS {
            for (name, _) in member.dependencies(kind) {
                let edge = format!("{} -> {name}", short(&member.folder));
                let test = kind == "dev-dependencies";
                if !allowed(layer, name, test, projects) && !FURTHER_EDGES.contains(&&*edge) {
                    complaints.push(format!("{edge} ({kind})"));
                }
            }
        }
    }
    complaints
}

fn allowed(layer: &Layer, name: &str, test: bool, projects: &[String]) -> bool {
    if projects.iter().any(|project| project == name) {
        // Every test may report a skip.
        let is_for_tests = name == "skip" || layer.tests_may_know.contains(&name);
        return layer.may_know == EVERYONE || layer.may_know.contains(&name) || (test && is_for_tests);
    }
    if layer.folder == "sim/actor/contract" && !test {
        return CONTRACT_IS_BUILT_FROM.contains(&name);
    }
    // Only the contract may use the codec's crate, so that it can be replaced.
    // tests/unoptimised builds the contract's own tests.
    let foreign_codec = name == "bincode" && layer.folder != "tests/unoptimised";
    let real = REAL_WORLD.iter().any(|start| name.starts_with(start));
    !foreign_codec && (layer.real || !real)
}

/// A crate's name in an edge: its last folder.
fn short(folder: &str) -> &str {
    folder.rsplit('/').next().unwrap_or_default()
}

fn layer_of(folder: &str) -> Option<&'static Layer> {
    let inside = |layer: &&Layer| match layer.folder.strip_suffix('/') {
        Some(parent) => folder.strip_prefix(parent).is_some_and(|rest| rest.starts_with('/')),
        None => folder == layer.folder,
    };
    LAYERS.iter().find(inside)
}

/// The project's own crates: the workspace dependencies that are paths.
fn projects() -> Vec<String> {
    let root = manifests::root();
    let declared = root["workspace"]["dependencies"].as_table().expect("a table of dependencies");
    declared.iter().filter(|(_, value)| value.get("path").is_some()).map(|(name, _)| name.clone()).collect()
}

#[test]
fn crates_know_only_whom_they_may() {
    let complaints = forbidden_edges(&manifests::members(), &projects());
    demand("take these dependencies out, or allow them here:", &complaints);
}

#[test]
fn a_forbidden_edge_is_seen() {
    let projects = ["contract", "kernel", "oracles", "host", "edge", "pds"].map(str::to_owned);
    let check = |folder: &str, text: &str| forbidden_edges(&[Manifest::made_up(folder, text)], &projects);
    let dependency = |name: &str| format!("[dependencies]\n{name}.workspace = true\n");
    let test_dependency = |name: &str| format!("[dev-dependencies]\n{name}.workspace = true\n");
    for (folder, name, edge) in [
        ("sim/actor/contract", "kernel", "contract -> kernel (dependencies)"),
        ("sim/actor/contract", "rand_chacha", "contract -> rand_chacha (dependencies)"),
        ("sim/simulator/kernel", "edge", "kernel -> edge (dependencies)"),
        ("sim/simulator/kernel", "tokio", "kernel -> tokio (dependencies)"),
        ("sim/real/host", "kernel", "host -> kernel (dependencies)"),
        ("sim/real/host", "bincode", "host -> bincode (dependencies)"),
        ("sim/tools/runner", "host", "runner -> host (dependencies)"),
        ("actors/edge", "host", "edge -> host (dependencies)"),
        ("actors/edge", "kernel", "edge -> kernel (dependencies)"),
        ("actors/edge", "pds", "edge -> pds (dependencies)"),
        ("actors/edge", "actix-rt", "edge -> actix-rt (dependencies)"),
        ("actors", "kernel", "actors -> kernel (dependencies)"),
    ] {
        assert_eq!(check(folder, &dependency(name)), [edge]);
    }
    assert_eq!(check("actors/edge", &test_dependency("host")), ["edge -> host (dev-dependencies)"]);
    assert_eq!(check("else/where", &dependency("contract")), ["else/where stands in no layer of the table"]);
    for (folder, text) in [
        ("sim/actor/contract", dependency("serde")),
        ("sim/actor/contract", test_dependency("proptest")),
        ("sim/simulator/kernel", dependency("rand_chacha")),
        ("sim/real/host", dependency("tokio")),
        ("actors/edge", test_dependency("kernel")),
        ("scenarios", dependency("host")),
        ("actors", dependency("edge")),
        ("actors", dependency("tokio")),
    ] {
        assert!(check(folder, &text).is_empty(), "{folder}: {text}");
    }
}
