//! Exit codes, JSON and reports of the commands, through the library's entry.

use crate::fixture::{Folder, PASSING, UNRELATED, command, planted, registry};
use runner::Exit;
use serde_json::Value;

#[test]
fn a_run_that_passes_shows_its_plan_first_and_its_replay_line_last() {
    let folder = Folder::new("passes");
    let file = folder.write("passing.toml", PASSING);
    let printed = command(&registry(), &["run", &file, "--seed", "3"]);
    assert_eq!(printed.exit, Exit::Passed, "{}", printed.out);
    let lines: Vec<&str> = printed.out.lines().collect();
    assert!(lines[0].starts_with("scenario") && lines[0].contains("numbers are kept"), "{}", printed.out);
    assert!(printed.out.contains("\nPASSED\n"), "{}", printed.out);
    assert!(lines[lines.len() - 1].starts_with("replay: stormproof replay SP3:"), "{}", printed.out);
    let replayed = command(&registry(), &["replay", lines[lines.len() - 1].split(' ').next_back().unwrap()]);
    assert_eq!(replayed.exit, Exit::Passed);
    assert!(replayed.out.contains("it passes, as before\nthe fingerprint is equal"), "{}", replayed.out);
}

#[test]
fn json_has_exactly_the_published_keys() {
    let folder = Folder::new("json");
    let file = folder.write("passing.toml", PASSING);
    let printed = command(&registry(), &["run", &file, "--seed", "3", "--json"]);
    let object: Value = serde_json::from_str(&printed.out).unwrap();
    let keys: Vec<&String> = object.as_object().unwrap().keys().collect();
    let mut published = [
        "scenario",
        "seed",
        "verdict",
        "exit",
        "signature",
        "oracle",
        "invariant",
        "virtual_time",
        "time_under_faults",
        "blame",
        "events",
        "excused",
        "fingerprint",
        "faults",
        "findings",
        "tested",
        "undecided",
        "warnings",
        "replay",
    ];
    published.sort_unstable();
    assert_eq!(keys, published);
    assert_eq!((&object["verdict"], &object["exit"], &object["seed"]), (&"passed".into(), &0.into(), &3.into()));
    assert_eq!(object["fingerprint"].as_str().map(str::len), Some(16));
    assert!(object["virtual_time"].as_f64().unwrap() > 1.0);
    assert!(object["time_under_faults"].as_f64() < object["virtual_time"].as_f64());
    for kind in ["power_loss", "loss"] {
        let counts = &object["faults"][kind];
        assert!(counts["asked"].as_u64().is_some() && counts["fired"].as_u64().is_some(), "{object}");
    }
}

#[test]
fn a_broken_invariant_exits_1_and_replays_the_same_way() {
    let folder = Folder::new("violated");
    let file = folder.write("T01.toml", &planted("T01", ""));
    let failing = (0..200).map(|seed| command(&registry(), &["run", &file, "--seed", &seed.to_string()]));
    let printed = failing.into_iter().find(|printed| printed.exit != Exit::Passed).expect("T01 is found");
    assert_eq!(printed.exit, Exit::Violated);
    assert!(printed.out.contains("VIOLATED  by promise, invariant K1\n  number "), "{}", printed.out);
    assert!(printed.out.contains("events that show the failure"), "{}", printed.out);
    let token = printed.out.lines().last().unwrap().split(' ').next_back().unwrap();
    let replayed = command(&registry(), &["replay", token]);
    assert_eq!(replayed.exit, Exit::Violated);
    assert!(replayed.out.contains("it still fails the same way\nthe fingerprint is equal"), "{}", replayed.out);

    folder.write("T01.toml", &planted("T01", "").replace("requests = 40", "requests = 1"));
    let replayed = command(&registry(), &["replay", token]);
    assert!(replayed.err.contains("has changed since the token was made"), "{}", replayed.err);
    assert!(replayed.out.contains("the fingerprint differs"), "{}", replayed.out);
}

#[test]
fn a_panic_exits_4_and_names_the_message_the_place_and_the_process() {
    let folder = Folder::new("panics");
    let file = folder.write("T02.toml", &planted("T02", "caught_by = \"promise\""));
    let printed = command(&registry(), &["run", &file]);
    assert_eq!(printed.exit, Exit::Panicked, "{}", printed.out);
    assert!(printed.out.contains("cannot count to") && printed.out.contains("fixture.rs:"), "{}", printed.out);
    assert!(
        printed.out.contains("signature panic in sim/tools/runner/tests/all/fixture.rs: teller # cannot count to #")
    );
    assert!(printed.out.contains("\n  while teller-") && printed.out.contains("last events"), "{}", printed.out);
}

#[test]
fn a_shell_learns_the_commands_of_this_program() {
    let printed = command(&registry(), &["completions", "bash"]);
    assert_eq!(printed.exit, Exit::Passed, "{}", printed.err);
    assert!(printed.out.contains("complete -F _stormproof") && printed.out.contains("crash-points"), "{}", printed.out);
}

#[test]
fn without_file_protocols_exhaust_says_how_to_add_one() {
    let printed = command(&registry(), &["exhaust"]);
    assert_eq!(printed.exit, Exit::Usage);
    assert!(printed.err.contains("implement `contract::FileProtocol` for yours"), "{}", printed.err);
}

#[test]
fn a_panic_inside_a_call_of_the_context_names_the_line_that_called() {
    let folder = Folder::new("wrong-call");
    let file = folder.write("T07.toml", &planted("T07", "caught_by = \"promise\""));
    let printed = command(&registry(), &["run", &file]);
    assert_eq!(printed.exit, Exit::Panicked, "{}", printed.out);
    let said = printed.out.lines().find(|line| line.contains("no number lies below zero (")).expect("it says why");
    assert!(said.contains("context.rs:") && said.contains(", called from ") && said.contains("fixture.rs:"), "{said}");
}

#[test]
fn a_system_that_does_not_converge_exits_3_and_says_who_waits_for_what() {
    let folder = Folder::new("waits");
    let file = folder.write("T04.toml", &planted("T04", "caught_by = \"answered\""));
    let printed = command(&registry(), &["run", &file]);
    assert_eq!(printed.exit, Exit::NotConverged, "{}", printed.out);
    assert!(
        printed.out.contains("NOT CONVERGED  by answered, invariant LIVE\n  answered waits: number "),
        "{}",
        printed.out
    );
    assert!(printed.out.contains("signature answered/LIVE: number # waits for an answer"), "{}", printed.out);
    assert!(printed.out.contains("to teller-") && printed.out.contains("delivered, none answered"), "{}", printed.out);
}

#[test]
fn an_actor_with_state_outside_the_world_exits_5_and_the_first_difference_is_named() {
    let folder = Folder::new("differs");
    let file = folder.write("T03.toml", &planted("T03", ""));
    let printed = command(&registry(), &["run", &file, "--check-determinism"]);
    assert_eq!(printed.exit, Exit::NotDeterministic, "{}", printed.out);
    assert!(printed.out.contains("differs first at event"), "{}", printed.out);
    assert!(printed.out.contains("likely: the real time, a static or thread-local variable"), "{}", printed.out);
    let file = folder.write("T08.toml", &planted("T08", ""));
    let printed = command(&registry(), &["run", &file, "--check-determinism"]);
    assert_eq!(printed.exit, Exit::NotDeterministic, "{}", printed.out);
    assert!(printed.out.contains("fixture.rs:") && printed.out.contains("in on_message"), "{}", printed.out);
    assert!(printed.out.contains("likely: the order of a HashMap or HashSet"), "{}", printed.out);
    let passing = folder.write("passing.toml", PASSING);
    let printed = command(&registry(), &["run", &passing, "--check-determinism"]);
    assert_eq!(printed.exit, Exit::Passed);
    assert!(printed.out.contains("went the same way, event by event"), "{}", printed.out);
}

#[test]
fn a_run_exits_6_if_all_of_its_faults_miss_or_a_scripted_one() {
    let folder = Folder::new("vacuous");
    // The chance is so small that no message is ever lost.
    let fault = "[[fault]]\nkind = \"loss\"\nchance = 0.000001\nevery = \"0s..1ms\"\nlasts = \"1ms\"\nlimit = 3\n[swarm]\nfaults = false\n";
    let run = |text: &str, exit| {
        let printed = command(&registry(), &["run", &folder.write("v.toml", text)]);
        assert_eq!(printed.exit, exit, "{text}\n{}", printed.out);
        printed.out
    };
    let with = |fault: &str| PASSING.replace("[expect]", &format!("{fault}safety = false\n[expect]"));
    let one_misses = with(fault).replace("chance = 0.1", "chance = 0.000001");
    run(&one_misses, Exit::Passed);
    run(&format!("seed = 0\n{one_misses}"), Exit::Passed);
    let saved = format!("seed = 0\nbehaviour = 13\n{one_misses}reached = ['fixture.kept']\n");
    for text in [one_misses.replace("200ms..2s", "10h"), saved] {
        assert!(run(&text, Exit::Vacuous).contains("fault loss was requested"));
    }
    // Here another fault of the same kind does take effect.
    let scripted = |at| with(&fault.replace("limit = 3", "").replace("every = \"0s..1ms\"", at));
    assert!(run(&scripted("at = '1ms'"), Exit::Vacuous).contains("fault loss at 1ms never took effect"));
    assert!(run(&scripted("at = '10h'"), Exit::Vacuous).contains("fault loss at 10h never occurred"));
    let swept = command(&registry(), &["sweep", &folder.path("v.toml"), "--seeds", "0..3"]);
    assert!(swept.exit == Exit::Vacuous && swept.out.contains("seed 0: fault loss at 10h"), "{}", swept.out);
}

#[test]
fn the_run_limit_holds_in_every_command_and_is_no_bug() {
    let folder = Folder::new("run-limit");
    let file = folder.write("T01.toml", &format!("seed = 0\n{}", planted("T01", "")));
    for name in ["run", "replay", "shrink", "sweep"] {
        let printed = command(&registry(), &[name, &file, "--run-limit", "1ns"]);
        let said = printed.out + &printed.err;
        assert!(printed.exit == Exit::NotConverged && said.contains("blame: a limit"), "{name}: {said}");
        assert!(!said.contains("NOT CONVERGED"), "{name}: {said}");
    }
}

#[test]
fn an_oracle_that_is_named_and_judges_nothing_exits_6() {
    let folder = Folder::new("idle");
    let file = folder.write("idle.toml", &PASSING.replace("\"answered\"]", "\"answered\", \"idle\"]"));
    let printed = command(&registry(), &["run", &file, "--seed", "3"]);
    assert_eq!(printed.exit, Exit::Vacuous, "{}", printed.out);
    assert!(printed.out.contains("oracle idle judged nothing"), "{}", printed.out);
}

#[test]
fn usage_errors_exit_2() {
    let folder = Folder::new("usage");
    let file = folder.write("passing.toml", PASSING);
    for (args, why) in [
        (vec!["replay"], "required arguments"),
        (vec!["rnu"], "unrecognized subcommand"),
        (vec!["run", "no/such.toml"], "cannot read scenario `no/such.toml`"),
        (vec!["run", &file, "--seed", "x"], "invalid value 'x'"),
        (vec!["run", &file, "--real"], "no real host"),
        (vec!["sweep", &file, "--seeds", "5..5"], "is empty"),
        (vec!["sweep", &file, "--shard", "3/2"], "as in 2/8"),
        (vec!["replay", "SP1:cut"], "was it cut?"),
        (vec!["defects", "P99"], "no planted defect `P99`; known: `T01`"),
        (vec!["check", env!("CARGO_MANIFEST_DIR")], "has no scenario"),
    ] {
        let printed = command(&registry(), &args);
        assert_eq!(printed.exit, Exit::Usage, "{args:?}: {}", printed.err);
        assert!(printed.err.contains(why), "{args:?}: {}", printed.err);
    }
}

#[test]
fn help_is_a_result_and_shows_examples() {
    for (args, shows) in [(vec!["--help"], "Exit codes:"), (vec!["sweep", "--help"], "--time 10m --shard 2/8")] {
        let printed = command(&registry(), &args);
        assert_eq!(printed.exit, Exit::Passed);
        assert!(printed.out.contains(shows) && printed.err.is_empty(), "{}", printed.out);
    }
}

#[test]
fn an_unrelated_role_in_the_registry_changes_no_fingerprint() {
    let folder = Folder::new("unrelated");
    let file = folder.write("passing.toml", PASSING);
    let mut more = registry();
    more.roles.insert(0, UNRELATED);
    for seed in ["1", "2", "3"] {
        let args = ["run", &*file, "--seed", seed, "--json"];
        assert_eq!(command(&registry(), &args).out, command(&more, &args).out);
    }
}

#[test]
fn the_schema_and_the_list_name_everything_of_the_registry() {
    let schema: Value = serde_json::from_str(&command(&registry(), &["schema"]).out).unwrap();
    let properties = &schema["properties"];
    assert_eq!(properties["nodes"]["properties"]["teller"]["minimum"], 1);
    let pad = &properties["knobs"]["properties"]["teller"]["properties"]["pad"]["anyOf"];
    assert_eq!((&pad[0]["maximum"], &pad[1]["type"]), (&64.into(), &"string".into()), "a value or a span");
    assert_eq!(properties["workload"]["items"]["oneOf"][0]["properties"]["name"]["const"], "burst");
    assert_eq!(
        properties["fault"]["items"]["properties"]["kind"]["enum"].as_array().map(Vec::len),
        Some(kernel::FaultKind::ALL.len())
    );
    assert_eq!(schema["additionalProperties"], false);
    assert_eq!(
        (&schema["if"]["required"][0], &schema["else"]["anyOf"][0]["required"][0]),
        (&"like".into(), &"nodes".into())
    );
    let list: Value = serde_json::from_str(&command(&registry(), &["list", "--json"]).out).unwrap();
    assert_eq!(list["roles"][0]["knobs"][1]["default"], 250_000_000);
    assert_eq!(list["oracles"][0]["invariants"][0], "K1");
    let text = command(&registry(), &["list"]).out;
    for name in ["teller", "burst", "late_replay", "promise", "T01", "0..=64"] {
        assert!(text.contains(name), "{name} is not listed:\n{text}");
    }
}

#[test]
fn a_subject_selects_its_part_of_the_list() {
    let list = |args: &[&str]| command(&registry(), &[&["list"], args].concat());
    let all: Value = serde_json::from_str(&list(&["--json"]).out).unwrap();
    let entries = [
        ("roles", "teller"),
        ("workloads", "burst"),
        ("faults", "late_replay"),
        ("actions", "rolling_restart"),
        ("oracles", "promise"),
        ("defects", "T01"),
    ];
    for (subject, _) in entries {
        let text = list(&[subject]).out;
        for (owner, name) in entries {
            assert_eq!(text.contains(&format!("\n  {name} ")), owner == subject, "{name} in:\n{text}");
        }
        let part: Value = serde_json::from_str(&list(&[subject, "--json"]).out).unwrap();
        assert_eq!(part, serde_json::json!({ subject: all[subject] }));
    }
    assert!(list(&["knobs"]).out.contains("0..=64"));
    assert!(!list(&["roles"]).out.contains("0..=64"));
    assert!(list(&["faults"]).out.contains("defaults: every 3s..20s, lasts 50ms..3s\n"));
    assert_eq!(list(&["fault"]).exit, Exit::Usage);
}

#[test]
fn no_heading_of_the_help_has_more_than_eight_flags() {
    for command in runner::cli::commands().get_subcommands() {
        let flags = || command.get_arguments().filter(|it| !it.is_positional() && !it.is_hide_set());
        for heading in flags().map(clap::Arg::get_help_heading) {
            let count = flags().filter(|flag| flag.get_help_heading() == heading).count();
            assert!(count <= 8, "`{command}` has {count} flags under {heading:?}: group them with `help_heading`");
        }
    }
}

#[test]
fn the_help_groups_only_the_commands_that_a_program_has() {
    let mut registry = registry();
    let headings = |registry: &runner::Registry| {
        let help = command(registry, &["--help"]).out;
        help.lines().filter_map(|line| Some(line.strip_circumfix(' ', ':')?.to_owned())).collect::<Vec<_>>()
    };
    assert_eq!(headings(&registry), ["Get started", "Find bugs", "See what sweeps miss", "Understand a failure"]);
    let extra = |name| runner::Extra { name, about: "Takes {options}.", main: |_| Exit::Passed.into() };
    registry.extras = vec![extra("mine"), extra("node")];
    assert_eq!(headings(&registry)[4..], ["Operate a cluster", "Shipped with this program"]);
    assert!(command(&registry, &["--help"]).out.contains("program:\n  mine          Takes {options}\n\nOptions:"));
}

#[test]
fn a_noun_agrees_with_its_count() {
    for (one, many) in [("run", "runs"), ("boundary", "boundaries"), ("second crash", "second crashes")] {
        let texts = [0, 1, 11].map(|count| scenario::units::counted(count, one));
        assert_eq!(texts, [format!("0 {many}"), format!("1 {one}"), format!("11 {many}")]);
    }
}

#[test]
fn a_folder_may_hold_the_files_of_other_tools_but_no_broken_scenario() {
    let folder = Folder::new("others");
    folder.write("passing.toml", PASSING);
    folder.write("pyproject.toml", "[project]\nname = 'shop'");
    let printed = command(&registry(), &["check", &folder.path(".")]);
    assert!(printed.exit == Exit::Passed && printed.err.contains("pyproject.toml"), "{}", printed.err);
    for broken in ["nodes = {", "ndoes = { teller = 1 }\n[[workload]]"] {
        folder.write("broken.toml", broken);
        assert_eq!(command(&registry(), &["check", &folder.path(".")]).exit, Exit::Usage, "{broken}");
    }
}

#[test]
fn without_a_path_commands_read_the_usual_file() {
    for name in ["run", "sweep", "check", "shrink", "debug", "history", "crash-points", "bisect"] {
        let printed = command(&registry(), &[name]);
        assert!(printed.err.contains("`stormproof.toml`") && printed.err.contains("new --help"), "{}", printed.err);
    }
}
