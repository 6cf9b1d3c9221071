//! Words that are banned from code, with what to use instead and where they are allowed.
//!
//! Clippy bans some of them too, but a crate that allows files there would also get clocks and hash maps.

use super::demand;
use super::source::{Source, word_at};
use super::tree::{self, TextFile};

/// Exempt folders or files, with the reason.
type Allowed = &'static [(&'static str, &'static str)];

struct Ban {
    words: &'static [&'static str],
    instead: &'static str,
    allowed: Allowed,
}

const HOST: (&str, &str) = ("sim/real/host/", "is the real world");
const HOSTED: (&str, &str) = ("sim/simulator/hosted/", "simulates the operating system that these words reach");
const NET: (&str, &str) = ("sim/real/net/", "is the real network");
const CLIENT: (&str, &str) = ("sim/client/", "is for programs of the real world");
const REAL_SIDE: (&str, &str) = ("actors/src/", "has the systems for programs of the real world");
const REAL_TESTS: (&str, &str) = ("actors/tests/", "run those systems on this machine");
const REAL_EXAMPLES: (&str, &str) = ("actors/examples/", "use or measure those systems");
const NODE: (&str, &str) = ("sim/node/", "runs nodes on real machines");
const RUNNER: (&str, &str) = ("sim/tools/runner/", "is the command line: it reads files and shows progress");
const SEARCH: (&str, &str) = ("sim/tools/search/", "keeps results in files, and limits searches by the machine's time");
const EXPLAIN: (&str, &str) = ("sim/tools/explain/", "reads source files, and repeats a run in another process");
const SCENARIO: (&str, &str) =
    ("sim/simulator/scenario/", "spreads runs over threads, catches their panics and ends in exit codes");
const FACADE: (&str, &str) = ("sim/src/", "is the command line of applications, and runs scenarios on real processes");
const ROOT: (&str, &str) = ("scenarios/", "is the composition root: it starts processes of the real world");
const BENCHES: (&str, &str) = ("scenarios/benches/", "measures running clusters from outside");
const DETECTION: (&str, &str) = ("actors/outbound/benches/", "scans source files, and measures how fast");
const OUTSIDE: (&str, &str) = ("scenarios/tests/", "drives running clusters from outside");
const EXAMPLES: (&str, &str) = ("actors/*/examples/", "measure how fast something is");
const MODELS: (&str, &str) = ("actors/archive/tests/loom.rs", "runs the threads of a model checker, in every order");
const INPUT: (&str, &str) = ("sim/tools/textio/src/input/", "reads the files and streams of commands");
const OUTPUT: (&str, &str) = ("sim/tools/textio/src/output/", "writes the files and streams of commands");
const EDGE_LIST: (&str, &str) = ("actors/src/territory/real/edge_list/", "orders names by their first appearance");
const SOURCES: (&str, &str) = ("sim/tools/sources/", "reads the sources of a build");
const COVER: (&str, &str) = ("sim/tools/runner/src/cover/", "copies and builds a project, and times its program");
const PROBE: (&str, &str) = ("sim/tools/probe/", "counts beside the runs, in instrumented builds only");
const TRACER: (&str, &str) = ("sim/tools/explain/src/tracer/", "follows a process of this machine");
const TRACED: (&str, &str) = ("sim/tools/explain/tests/tracer.rs", "is the process that it follows");
const TRIAGE: (&str, &str) = ("sim/triage/", "reads the files of a CI job, and talks to an issue tracker");
const EXAMPLE: (&str, &str) = ("book/bank/src/main.rs", "is the program of the book's example");
const EXAMPLE_NODE: (&str, &str) = ("book/bank/examples/", "runs that example on real machines");
const EXAMPLE_TEST: (&str, &str) = ("book/bank/tests/readme.rs", "runs that program");
const GUIDE: (&str, &str) = ("book/examples/", "are ordinary programs, which run on the simulated Linux");
const PRODUCTION: (&str, &str) = ("book/tickets/src/main.rs", "is the book's example of a production program");
const PRODUCTION_TEST: (&str, &str) = ("book/tickets/tests/production.rs", "runs that program");
const CHECKOUT_MAIN: (&str, &str) = ("book/checkout/src/main.rs", "is the program of the example of entities");
const CHECKOUT_NODE: (&str, &str) = ("book/checkout/src/bin/", "performs its effects on real machines");
const CHECKOUT_TESTS: (&str, &str) = ("book/checkout/tests/", "run those programs");
const CHECKOUT_BENCH: (&str, &str) = ("book/checkout/benches/", "measures real nodes");
const REAL_DISKS: (&str, &str) = ("sim/simulator/kernel/tests/all/real_disks/", "cuts the power of real file systems");
const TESTS: (&str, &str) = ("tests/", "looks at the whole from outside");

const BANS: [Ban; 7] = [
    Ban {
        words: &["HashMap", "HashSet", "RandomState"],
        instead: "BTreeMap, BTreeSet or an index: iteration order must be the same in every run",
        allowed: &[CLIENT, NET, HOST, OUTSIDE, TESTS, EDGE_LIST, HOSTED],
    },
    Ban {
        words: &["Instant", "SystemTime", "thread::sleep"],
        instead: "Context::now, Context::wall and a timer",
        allowed: &[
            CLIENT,
            REAL_SIDE,
            REAL_TESTS,
            REAL_EXAMPLES,
            NET,
            HOST,
            NODE,
            RUNNER,
            SEARCH,
            FACADE,
            ROOT,
            TESTS,
            EXAMPLES,
            DETECTION,
            HOSTED,
            TRIAGE,
            COVER,
            GUIDE,
            CHECKOUT_BENCH,
            REAL_DISKS,
            ("sim/simulator/scenario/src/preparation/cache.rs", "removes the entries that were used longest ago"),
            ("sim/simulator/scenario/src/image/", "does the same, and gives unpacked files the times of their layers"),
        ],
    },
    Ban {
        words: &["thread::spawn", "thread::scope", "thread::Builder", "std::sync::mpsc", "rayon"],
        instead: "a process of its own, or a message to oneself",
        allowed: &[
            MODELS,
            CHECKOUT_TESTS,
            CHECKOUT_BENCH,
            TRACER,
            TRACED,
            TRIAGE,
            CLIENT,
            REAL_SIDE,
            REAL_TESTS,
            REAL_EXAMPLES,
            NET,
            HOST,
            NODE,
            RUNNER,
            SCENARIO,
            FACADE,
            ROOT,
            TESTS,
            HOSTED,
            COVER,
            PROBE,
            REAL_DISKS,
        ],
    },
    Ban {
        words: &["std::net", "std::fs", "std::env", "std::process", "std::os"],
        instead: "Context::send, Context::disk, and the configuration that boot is given",
        allowed: &[
            INPUT,
            OUTPUT,
            TRACER,
            TRIAGE,
            CLIENT,
            REAL_SIDE,
            REAL_TESTS,
            REAL_EXAMPLES,
            NET,
            HOST,
            NODE,
            RUNNER,
            SEARCH,
            EXPLAIN,
            SCENARIO,
            FACADE,
            ROOT,
            EXAMPLE,
            EXAMPLE_NODE,
            EXAMPLE_TEST,
            GUIDE,
            PRODUCTION,
            CHECKOUT_MAIN,
            CHECKOUT_NODE,
            CHECKOUT_TESTS,
            CHECKOUT_BENCH,
            PRODUCTION_TEST,
            TESTS,
            DETECTION,
            SOURCES,
            COVER,
            PROBE,
            HOSTED,
            REAL_DISKS,
        ],
    },
    Ban {
        words: &["thread_rng", "rand::rng", "rand::random", "OsRng", "getrandom", "from_entropy"],
        instead: "Context::random, or a stream keyed by what it is for",
        allowed: &[NET, HOST, TESTS, HOSTED],
    },
    Ban {
        words: &["next_u64() as usize", "random() as usize"],
        instead: "draw::index or Context::random_below: a 32-bit machine would cut the draw to its low half",
        allowed: &[NET, HOST, TESTS],
    },
    Ban {
        words: &[".await", "async fn", "thread_local!", "static mut", "LazyLock", "OnceLock"],
        instead: "handlers that run to completion, and state that belongs to a value",
        allowed: &[
            CLIENT,
            REAL_SIDE,
            REAL_TESTS,
            REAL_EXAMPLES,
            NET,
            HOST,
            NODE,
            RUNNER,
            SCENARIO,
            OUTSIDE,
            BENCHES,
            HOSTED,
            PRODUCTION_TEST,
            TESTS,
            PROBE,
            CHECKOUT_NODE,
            CHECKOUT_TESTS,
            CHECKOUT_BENCH,
            ("sim/actor/macros/", "rejects such handlers, and tests that"),
            ("sim/tools/explain/src/tracer/linux/child.rs", "has a timer of the system for the thread that is traced"),
            ("sim/actor/component/src/memo.rs", "remembers results of pure functions, which cannot change a run"),
            ("sim/actor/component/src/oracle/names.rs", "lends oracles the names of processes, only for their wording"),
            ("sim/actor/component/src/roles.rs", "makes each role's table of knobs once, for good"),
            ("sim/simulator/oracles/src/registry.rs", "makes the constant list of optional oracles once"),
            ("actors/outbound/src/patterns/mod.rs", "makes its patterns once, for good"),
            ("actors/outbound/src/encoded.rs", "builds a constant alphabet once"),
            ("sim/tools/search/src/sweep/schedule.rs", "sets a sweep's deadline once, for all threads"),
            ("actors/outbound/src/placeholder.rs", "builds two constant searchers once"),
        ],
    },
];

/// Modules that integration tests of every crate may use.
const READ_AND_WRITE: [&str; 2] = ["std::fs", "std::env"];

fn banned(files: &[TextFile], bans: &[Ban]) -> Vec<String> {
    let mut complaints = Vec::new();
    // Build scripts run on the build machine.
    for file in files.iter().filter(|file| !file.path.ends_with("/build.rs")) {
        let code = &Source::read(&file.text).code;
        // Grouped imports are expanded, so that they cannot hide a path.
        let code = code.iter().map(|line| flatten(line)).collect::<Vec<_>>().join("\n");
        for ban in bans.iter().filter(|ban| !ban.allowed.iter().any(|(folder, _)| file.under(folder))) {
            let suspects: Vec<_> =
                ban.words.iter().filter(|word| code.contains(**word) && !reads_snapshots(&file.path, word)).collect();
            if suspects.is_empty() {
                continue;
            }
            for (index, line) in code.lines().enumerate() {
                if let Some(word) = suspects.iter().find(|word| contains(line, word)) {
                    complaints.push(format!("{}:{}: {word}; write {}", file.path, index + 1, ban.instead));
                }
            }
        }
    }
    complaints
}

/// Integration tests of any crate may read their expected results and rewrite them on demand.
fn reads_snapshots(path: &str, word: &str) -> bool {
    path.contains("/tests/") && READ_AND_WRITE.contains(&word)
}

/// Expands `use std::{fs, net}` to `std::fs std::net` in one line of code.
fn flatten(line: &str) -> String {
    let Some((before, group)) = line.split_once("std::{") else { return line.to_owned() };
    let names = group.split(',').map(|name| format!(" std::{}", name.trim_start()));
    format!("{before}{}", names.collect::<String>())
}

fn contains(line: &str, word: &str) -> bool {
    line.contains(word) && {
        let code: Vec<char> = line.chars().collect();
        (0..code.len()).any(|at| word_at(&code, at, word))
    }
}

fn ignored_tests(files: &[TextFile]) -> Vec<String> {
    let is_ignored = |file: &&TextFile| Source::read(&file.text).code.iter().any(|line| contains(line, "#[ignore"));
    files.iter().filter(is_ignored).map(|file| file.path.clone()).collect()
}

fn headless(files: &[TextFile]) -> Vec<String> {
    let without = files.iter().filter(|file| !file.text.starts_with("//! "));
    without.map(|file| file.path.clone()).collect()
}

/// Folders that exist only on a developer's machine. They are split in two, so that this file passes.
const HOMES: [(&str, &str); 5] = [("/ho", "me/"), ("/Us", "ers/"), ("/ro", "ot/"), ("/wo", "rk/"), ("C:", "\\")];

fn machine_paths(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        for (index, line) in file.text.lines().enumerate() {
            for home in HOMES.map(|(head, tail)| format!("{head}{tail}")) {
                let mut places = line.match_indices(&home).map(|(at, _)| line[..at].chars().next_back());
                if places.any(|before| before.is_none_or(|c| !c.is_alphanumeric() && !"_.~/-}".contains(c))) {
                    complaints.push(format!("{}:{}: {home}", file.path, index + 1));
                }
            }
        }
    }
    complaints
}

#[test]
fn determinism_is_not_broken_by_a_word() {
    demand(
        "use what the context offers, or list the folder in BANS with its reason:",
        &banned(&tree::sources(), &BANS),
    );
}

#[test]
fn every_ban_is_seen_where_it_holds_and_only_there() {
    for ban in &BANS {
        for word in ban.words {
            let text = format!("//! Doc.\nfn f() {{\n    x({word});\n}}\n");
            let found = banned(&[TextFile::made_up("actors/a/src/lib.rs", &text)], &BANS);
            assert!(found.len() == 1 && found[0].starts_with("actors/a/src/lib.rs:3: "), "{word}: {found:?}");
            let host = TextFile::made_up("sim/real/host/src/lib.rs", &text);
            assert!(banned(&[host], &BANS).is_empty(), "{word} is the host's business");
        }
    }
    let harmless =
        "//! std::fs and HashMap.\n// Instant\nlet s = \"std::net SystemTime\"; let instantly = MyHashMap2;\n";
    assert!(banned(&[TextFile::made_up("actors/a/src/lib.rs", harmless)], &BANS).is_empty());
    let grouped = TextFile::made_up("actors/a/src/lib.rs", "use std::{fmt, fs};\n");
    assert_eq!(banned(&[grouped], &BANS).len(), 1);
    let story = TextFile::made_up("actors/a/tests/stories.rs", "use std::fs;\nuse std::net;\n");
    assert_eq!(banned(&[story], &BANS).len(), 1, "a test may read its stories, and open no socket");
}

#[test]
fn no_test_is_ignored() {
    demand("let the test run, and assert what happens today with a comment on why:", &ignored_tests(&tree::sources()));
}

#[test]
fn an_ignored_test_is_seen() {
    let files = [
        TextFile::made_up(
            "a.rs",
            "#[ignore = \"slow\"]
fn f() {}",
        ),
        TextFile::made_up("b.rs", "// #[ignore]"),
    ];
    assert_eq!(ignored_tests(&files), ["a.rs"]);
}

#[test]
fn every_file_says_first_what_it_promises() {
    demand("begin these files with `//! ` and what they promise:", &headless(&tree::sources()));
}

#[test]
fn a_file_without_a_first_word_is_seen() {
    assert_eq!(headless(&[TextFile::made_up("a.rs", "use b;\n//! Too late.\n")]), ["a.rs"]);
    assert!(headless(&[TextFile::made_up("a.rs", "//! What it promises.\n")]).is_empty());
}

#[test]
fn no_file_knows_a_developers_machine() {
    demand("write a path relative to the top of the repository:", &machine_paths(&tree::texts()));
}

#[test]
fn a_developers_machine_is_seen() {
    let [home, ..] = HOMES.map(|(head, tail)| format!("{head}{tail}"));
    let text = format!("cd {home}anna/stormproof\nsee tests{home}x and https://example.org{home}\n");
    assert_eq!(machine_paths(&[TextFile::made_up("a.md", &text)]), [format!("a.md:1: {home}")]);
}
