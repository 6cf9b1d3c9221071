//! The names that users write still exist: commands, flags, JSON keys, scenario keys, registered names and features.
//! Remove one from its list only together with an upgrade step in the changelog.

use super::{FIXTURES, FOURTH, program};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

/// The names in each scope, such as the flags of each command. A file has one line `scope: name name ...` for each.
#[derive(Default)]
struct Names(BTreeMap<String, BTreeSet<String>>);

impl Names {
    /// The names of the latest release.
    fn released(file: &str) -> Names {
        Names::parse(&std::fs::read_to_string(format!("{FIXTURES}/{FOURTH}/names/{file}")).unwrap())
    }

    fn parse(text: &str) -> Names {
        let mut names = Names::default();
        for (scope, list) in text.lines().map(|line| line.split_once(": ").expect(line)) {
            for name in list.split(' ') {
                names.add(scope, name);
            }
        }
        assert!(!names.0.is_empty(), "the list of names is empty");
        names
    }

    fn add(&mut self, scope: &str, name: &str) {
        self.0.entry(scope.to_owned()).or_default().insert(name.replace(' ', "%20"));
    }

    fn missing_from(&self, current: &Names) -> Vec<String> {
        let mut missing = Vec::new();
        for (scope, names) in &self.0 {
            match current.0.get(scope) {
                None => missing.push(scope.clone()),
                Some(kept) => missing.extend(names.difference(kept).map(|name| format!("{scope}: {name}"))),
            }
        }
        missing
    }

    /// Also writes the current list to `target/tmp`, for the next release.
    fn assert_includes(&self, file: &str) {
        let lines =
            self.0.iter().map(|(scope, names)| format!("{scope}: {}\n", Vec::from_iter(names.clone()).join(" ")));
        std::fs::write(format!("{}/{file}", env!("CARGO_TARGET_TMPDIR")), lines.collect::<String>()).unwrap();
        let missing = Names::released(file).missing_from(self);
        assert!(missing.is_empty(), "these released names in {file} must keep working:\n{}", missing.join("\n"));
    }

    /// Adds each key of a JSON Schema as `key:type`, and each of its fixed values as `key=value`.
    fn add_schema(&mut self, scope: &str, key: &str, schema: &Value) {
        for kind in items(&schema["type"]).iter().chain(schema.get("type")).filter_map(Value::as_str) {
            self.add(scope, &format!("{key}:{kind}"));
        }
        for value in items(&schema["enum"]).iter().chain(schema.get("const")) {
            self.add(scope, &format!("{key}={value}"));
        }
        let alternatives = ["anyOf", "oneOf", "allOf"].into_iter().flat_map(|word| items(&schema[word]));
        for part in alternatives.chain(schema.get("then")).chain(schema.get("else")) {
            self.add_schema(scope, key, part);
        }
        if let Some(element) = schema.get("items") {
            self.add_schema(scope, &format!("{key}[]"), element);
        }
        let inner = format!("{scope}.{key}");
        if let Some(value) = schema.get("additionalProperties") {
            self.add_schema(&inner, "*", value);
        }
        for (key, value) in schema["properties"].as_object().into_iter().flatten() {
            self.add(&inner, key);
            self.add_schema(&inner, key, value);
        }
    }
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn json(command: &mut Command) -> Value {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// The flags and environment variables in the help of these commands. A flag that is merely mentioned does not count.
fn flags_of(commands: &Names) -> Names {
    let mut names = Names::default();
    for command in commands.0.keys() {
        let output = program(command.trim_prefix("stormproof")).arg("--help").output().unwrap();
        let help = String::from_utf8(output.stdout).unwrap();
        // Wrapped descriptions are indented further.
        for line in help.lines().filter(|line| line.len() - line.trim_start().len() <= 6) {
            let flags = line.split_whitespace().take_while(|word| word.starts_with('-'));
            for flag in flags {
                names.add(command, flag.split([',', '.', '[', '=']).next().unwrap());
            }
        }
        for (variable, _) in help.split("[env:").skip(1).filter_map(|rest| rest.split_once(['=', ']'])) {
            names.add(command, variable.trim());
        }
    }
    names
}

#[test]
fn commands_and_flags_remain() {
    flags_of(&Names::released("commands.txt")).assert_includes("commands.txt");
}

#[test]
fn a_removed_command_or_flag_is_reported() {
    let released = Names::parse("stormproof gone: --help\nstormproof rcs gone: --help\nstormproof run: --seed --gone");
    let missing = released.missing_from(&flags_of(&released));
    assert_eq!(missing, ["stormproof gone", "stormproof rcs gone", "stormproof run: --gone"]);
}

#[test]
fn json_keys_remain() {
    let commands = "run sweep replay shrink explain cover mutants debug bisect prove crash-points exhaust defects \
        compare history check list";
    let mut names = Names::default();
    for command in commands.split(' ') {
        names.add_schema("output", command, &json(program("schema").arg(command)));
    }
    names.assert_includes("json.txt");
}

#[test]
fn scenario_keys_remain() {
    let mut names = Names::default();
    names.add_schema("file", "scenario", &json(&mut program("schema")));
    names.assert_includes("scenario.txt");
}

#[test]
fn roles_knobs_faults_oracles_and_defects_remain() {
    let mut names = Names::default();
    let name = |entry: &Value| entry.get("name").or(entry.get("id")).unwrap_or(entry).as_str().unwrap().to_owned();
    let list = json(&mut program("list --json"));
    for kind in ["roles", "workloads", "faults", "oracles", "defects"] {
        for entry in items(&list[kind]) {
            names.add(kind, &name(entry));
            for part in items(&entry["knobs"]).iter().chain(items(&entry["invariants"])) {
                names.add(&format!("{kind}.{}", name(entry)), &name(part));
            }
        }
    }
    names.assert_includes("registry.txt");
}

#[test]
fn the_manuals_packages_and_their_features_remain() {
    let metadata = json(Command::new(env!("CARGO")).args(["metadata", "--no-deps", "--format-version=1", "--offline"]));
    let mut names = Names::default();
    for package in items(&metadata["packages"]) {
        let (name, features) = (package["name"].as_str().unwrap(), &package["features"]);
        names.add("packages", name);
        for feature in features.as_object().unwrap().keys() {
            names.add(name, feature);
        }
        for feature in items(&features["default"]) {
            names.add(name, &format!("default={feature}"));
        }
    }
    names.assert_includes("features.txt");
}
