//! Every declared key is read, written and in the schema.

#![allow(clippy::disallowed_methods, reason = "one test reads the size of its process")]

use crate::file::executable::ROLE;
use crate::file::keys::{FAULT, Form, Key, OPERATOR, PROGRAM, TOP, WORKLOAD};
use crate::file::schema;
use crate::file::settings::{FaultOptions, OperatorOptions, ProgramOptions, WorkloadOptions};
use crate::{Registry, Scenario};
use contract::plan::{Core, PlanError, Role, RoleKind};

const HEAD: &str = "title = 't'\nnodes = { server = '1..2' }\nprogram.server.path = './Cargo.toml'\n";

/// The executables of this registry have no processes, so any file can be one.
pub(super) fn registry() -> Registry {
    let role = Role {
        name: ROLE,
        about: "",
        kind: RoleKind::System,
        core: Core::All,
        knobs: &[],
        processes: |_| Vec::new(),
        build: |_| Err(PlanError(String::new())),
        other_build: None,
    };
    Registry { roles: vec![role], ..Registry::default() }
}

/// The scenario with these keys, as the writer formats it.
fn written(keys: &str) -> String {
    let scenario =
        Scenario::parse("t.toml", &format!("{HEAD}{keys}"), &registry()).unwrap_or_else(|error| panic!("{error}"));
    assert!(scenario.needs_other_files());
    scenario.text()
}

#[test]
fn a_declared_key_is_read_written_and_in_the_schema() {
    let schema = schema::schema(&registry());
    for table in TOP {
        let Form::Table(keys) = table.form else { continue };
        for Key { name, form, .. } in keys {
            assert!(schema["properties"][table.name]["properties"][name].is_object(), "{name}");
            let values = match form {
                Form::Switch => ["true", "false"],
                Form::Integer(..) | Form::Numbers(..) | Form::Sizes => ["8", "9"],
                Form::Time | Form::Span | Form::Text => ["'1s'", "'2s'"],
                _ => continue,
            };
            let [one, other] = values.map(|value| written(&format!("{}.{name} = {value}", table.name)));
            assert_ne!(one, other, "{name}");
        }
    }
}

const CLIENT: &str = "program.client.path = './Cargo.toml'\n[[workload]]\nname = 'client'\n";

#[test]
fn a_declared_key_of_a_repeated_table_is_read_and_written() {
    for (table, keys, rows) in [
        ("[[fault]]\nkind = 'process_crash'\n", FAULT, FaultOptions::default().rows()),
        ("[[fault]]\nkind = 'process_crash'\nafter = 'log.synced'\n", FAULT, FaultOptions::default().rows()),
        ("[[operator]]\naction = 'stop'\n", OPERATOR, OperatorOptions::default().rows()),
        (CLIENT, WORKLOAD, WorkloadOptions::default().rows()),
        ("program.server.", PROGRAM, ProgramOptions::default().rows()),
    ] {
        for key in keys.iter().filter(|key| rows.iter().any(|(name, _)| *name == key.name)) {
            let text = written(&match key.name {
                "setup_needs" => format!("program.client.setup = ':'\nprogram.client.setup_needs = 'server'\n{CLIENT}"),
                "depends_on" => format!("program.client.depends_on = 'server'\n{CLIENT}"),
                "aliases" => format!("{table}aliases = 'db'"),
                "once" => "program.job = { command = ':', once = true }".to_owned(),
                "user" | "workdir" | "stop_signal" | "volumes" => {
                    format!("[program.box]\nimage = '.'\nargs = ['a']\n{} = '2'", key.name)
                }
                "stop_grace" | "init" | "hostname" | "tmpfs" | "read_only" | "open_files" => {
                    let value = match key.name {
                        "hostname" | "tmpfs" => "'data'".to_owned(),
                        "init" | "read_only" => "true".to_owned(),
                        _ => key.expected().1.to_string(),
                    };
                    format!("[program.box]\nimage = '.'\nargs = ['a']\n{} = {value}", key.name)
                }
                "starts_after" => "program.job = { command = ':', starts_after = 'server' }".to_owned(),
                "points" => "[[fault]]\nkind = 'power_loss'\npoints = true".to_owned(),
                "long" => "program.client.step = ':'\n[[fault]]\nkind = 'pause'\nlong = true".to_owned(),
                "already_accepted" => "program.client = { step = ':', already_accepted = 409 }".to_owned(),
                "expires" => "program.client = { step = ':', finally.received = ':', expires = '1h' }".to_owned(),
                "durable" => "program.job = { command = ':', durable = false }".to_owned(),
                "restart" => "program.job = { command = ':', restart = 'always' }".to_owned(),
                "before_start" => "program.job = { command = ':', before_start = ':' }".to_owned(),
                "timeout" => "program.client.step = ':'\nprogram.client.timeout = '9s'".to_owned(),
                name => format!("{table}{name} = {}", key.expected().1),
            });
            assert!(text.contains(&format!("\n{} = ", key.name)), "no `{}` in\n{text}", key.name);
        }
    }
}

#[test]
fn declared_keys_are_written_in_order_and_without_defaults() {
    assert_eq!(written(&format!("{CLIENT}on_demand = false\nends_bootstrap = false")), written(CLIENT));
    for table in [
        "[[fault]]\nkind = \"process_crash\"\nevery = \"1s\"\noperations = 5\nlasts = \"2s\"\n",
        "[[operator]]\naction = \"stop\"\nlimit = 2\ngrace = \"3s\"\n",
    ] {
        assert!(written(table).contains(table), "{}", written(table));
    }
}

#[test]
fn programs_and_steps_are_written() {
    let text = written(
        "date = 2030-01-02\nbehaviour = 2\nlimits.requests = '3..9'\nswarm.preempt = [1, 5]\n\
         steps = [{ node = 'server-1', at = '1ms', draws = [7] }]\n\
         program.server.other_path = './Cargo.toml'\nprogram.server.core = 'one'\nprogram.server.args = ['é ']\n\
         program.server.env.A = 'b'\nprogram.server.mounts.m = '.'\nprogram.server.draws.key = 4\n\
         [program.server.files]\na.hex = '00ff'\nb.from = 'Cargo.toml'\nc = { from = 'gone', fallback = 'x' }",
    );
    for part in ["2030-01-02", "behaviour = 2", "3..9", "[1, 5]", "draws = [7]", "00ff", "draws.key", "mounts"] {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
}

#[test]
fn an_unknown_behaviour_is_refused() {
    for (version, why) in [(0, "must lie in 1..="), (1_000, "upgrade Stormproof")] {
        let errors = Scenario::parse("t.toml", &format!("{HEAD}behaviour = {version}"), &registry()).err().unwrap();
        assert!(errors.render(false).contains(why), "{errors}");
    }
}

/// The programs have 5 MB together.
#[test]
#[cfg(target_os = "linux")]
fn loading_many_programs_leaves_memory_flat() {
    const ALONE: &str = "STORMPROOF_TEST_ALONE";
    if std::env::var_os(ALONE).is_none() {
        // Other tests allocate too, so this one needs a process of its own.
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let output = alone.arg("leaves_memory_flat").env(ALONE, "").output().unwrap();
        return assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
    }
    let registry = registry();
    let kib_after = |numbers: std::ops::Range<u32>| -> u64 {
        for number in numbers {
            assert!(
                Scenario::parse("t.toml", &format!("{HEAD}program.server.files.f = '{number:500}'"), &registry).is_ok()
            );
        }
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        status.split_once("VmRSS:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    };
    let [before, after] = [0..100, 100..10_100].map(kib_after);
    assert!(after < before + 2_500, "the process grew from {before} to {after} KiB");
}
