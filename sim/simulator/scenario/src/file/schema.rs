//! The JSON Schema of scenario files, generated from the parser's own tables, with this build's names in it.

use crate::file::executable;
use crate::file::keys::{self, Form, Key, NODES_MAX, Vocabulary};
use crate::file::knob;
use crate::registry::Registry;
use contract::knobs::{Knob, Unit};
use contract::plan::RoleKind;
use serde_json::{Map, Value, json};

/// A number and a unit of time.
const TIME: &str = r"^\d+(\.\d{1,6})?\s*(ns|us|ms|s|m|h|d)$";
/// One or two durations.
const SPAN: &str = r"^\d+(\.\d{1,6})?\s*(ns|us|ms|s|m|h|d)(\s*\.\.\s*\d+(\.\d{1,6})?\s*(ns|us|ms|s|m|h|d))?$";
/// One or two numbers with a unit of size.
const SIZES: &str = r"^\d+(\.\d{1,6})?\s*(B|KiB|MiB|GiB)(\s*\.\.\s*\d+(\.\d{1,6})?\s*(B|KiB|MiB|GiB))?$";
/// One or two whole numbers.
const NUMBERS: &str = r"^\d+(\s*\.\.\s*\d+)?$";
/// One or two rates per second.
const RATES: &str = r"^\d+(\.\d{1,6})?(\s*\.\.\s*\d+(\.\d{1,6})?)?$";
/// The kind of a fact: a component and a name.
const FACT_KIND: &str = r"^[a-z0-9_]+(\.[a-z0-9_]+)+$";

/// The schema of a whole file.
pub fn schema(registry: &Registry) -> Value {
    let mut schema = table(keys::TOP, &[], registry);
    schema["anyOf"] = json!([{ "required": ["title"] }, { "required": [super::origin::KEY] }]);
    schema["if"] = json!({ "required": ["like"] });
    schema["then"] = json!({ "required": ["expect"], "propertyNames": { "enum": keys::BESIDE_LIKE } });
    schema["else"] = json!({ "anyOf": [{ "required": ["nodes"] }, { "required": [super::origin::KEY] }] });
    schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    schema["title"] = json!("Stormproof scenario");
    schema
}

fn table(keys: &[Key], required: &[&str], registry: &Registry) -> Value {
    let mut schema = object(keys.iter().map(|key| (key.name, property(key, registry))));
    schema["required"] = json!(required);
    schema
}

/// A table with these keys and no others.
fn object<'a>(properties: impl Iterator<Item = (&'a str, Value)>) -> Value {
    let properties: Map<String, Value> = properties.map(|(name, schema)| (name.to_owned(), schema)).collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

fn property(key: &Key, registry: &Registry) -> Value {
    let mut schema = match key.form {
        Form::Text | Form::File => json!({ "type": "string" }),
        Form::Facts => json!({ "anyOf": [{ "type": "string" }, { "type": "array", "items": { "type": "string" } }] }),
        Form::Integer(least, most) => json!({ "type": "integer", "minimum": least, "maximum": most }),
        Form::Occurrences if key.name == "draws" => {
            json!({ "type": "array", "items": { "type": "integer", "minimum": 0 } })
        }
        Form::Occurrences => {
            json!({ "type": "array", "items": { "type": "integer", "minimum": 1, "maximum": u32::MAX } })
        }
        Form::Identities => {
            let one = json!({ "type": "string", "pattern": "^[0-9a-fA-F]{16}$" });
            json!({ "anyOf": [one, { "type": "array", "items": one }] })
        }
        Form::Time => json!({ "type": "string", "pattern": TIME }),
        Form::Span => json!({ "type": "string", "pattern": SPAN }),
        Form::Chance => json!({ "type": "number", "minimum": 0, "maximum": 1 }),
        Form::Sizes => {
            json!({ "anyOf": [{ "type": "integer", "minimum": 0 }, { "type": "string", "pattern": SIZES }] })
        }
        Form::Numbers(least, most) => whole_or_span(least, most),
        Form::Switch if key.name == "preempt" => {
            let number = json!({ "type": "integer", "minimum": 0, "maximum": u32::BITS - 1 });
            json!({ "anyOf": [{ "type": "boolean" }, { "type": "array", "items": number }] })
        }
        Form::Switch => json!({ "type": "boolean" }),
        Form::Seeds => json!({ "type": "string", "pattern": r"^\d+\s*\.\.\s*\d+$" }),
        Form::Name(vocabulary) => name(vocabulary, registry),
        Form::Names(vocabulary) => {
            let one = name(vocabulary, registry);
            json!({ "anyOf": [one, { "type": "array", "items": one }] })
        }
        Form::Table(keys) => table(keys, &[], registry),
        Form::Tables(keys) => json!({ "type": "array", "items": table(keys, &[keys[0].name], registry) }),
        Form::Counts => counts(registry, &whole_or_span(1, NODES_MAX), &[RoleKind::System]),
        Form::Damage => {
            let count = json!({ "type": "integer", "minimum": 0, "maximum": NODES_MAX });
            counts(registry, &count, &[RoleKind::System, RoleKind::Workload])
        }
        Form::Settings if key.name == "program" => programs(registry),
        Form::Settings => json!({ "type": "object" }),
        Form::Knobs => knobs(registry),
        Form::Workloads => json!({ "type": "array", "items": { "oneOf": workloads(registry) } }),
    };
    schema["description"] = json!(key.about);
    schema
}

fn name(vocabulary: Vocabulary, registry: &Registry) -> Value {
    match vocabulary {
        // The names of nodes depend on the file.
        Vocabulary::Target => json!({ "type": "string" }),
        Vocabulary::Fact => json!({ "type": "string", "pattern": FACT_KIND }),
        _ => json!({ "enum": vocabulary.names(registry) }),
    }
}

fn whole_or_span(least: u64, most: u64) -> Value {
    json!({ "minimum": least, "maximum": most, "anyOf": [
        { "type": "integer", "minimum": least, "maximum": most },
        { "type": "string", "pattern": NUMBERS },
    ] })
}

/// Numbers of nodes, by role.
fn counts(registry: &Registry, count: &Value, kinds: &[RoleKind]) -> Value {
    let count = |name| (name, count.clone());
    let mut schema = object(kinds.iter().flat_map(|kind| registry.role_names(*kind)).map(count));
    schema["minProperties"] = json!(1);
    // The role of an executable may have any name.
    if registry.role(executable::ROLE).is_some() {
        schema["additionalProperties"] = schema["properties"][executable::ROLE].clone();
    }
    schema
}

fn knobs(registry: &Registry) -> Value {
    let systems = registry.roles.iter().filter(|role| role.kind == RoleKind::System);
    object(systems.map(|role| (role.name, object(role.knobs.iter().map(|knob| (knob.name, knob_schema(knob)))))))
}

fn programs(registry: &Registry) -> Value {
    let text = json!({ "type": "string" });
    let mut program = table(keys::PROGRAM, &[], registry);
    let properties = &mut program["properties"];
    properties["args"]["type"] = json!("array");
    properties["args"]["items"] = text.clone();
    properties["files"]["additionalProperties"] = json!({ "anyOf": [text, table(keys::PROGRAM_FILE, &[], registry)] });
    properties["mounts"]["additionalProperties"] = text.clone();
    properties["draws"]["additionalProperties"] = json!({ "type": "integer", "minimum": 1 });
    properties["core"]["enum"] = json!(["all", "majority", "one"]);
    let received = json!({ "type": "object", "properties": { "received": text }, "required": ["received"], "additionalProperties": false });
    let times = json!({ "ticks": text, "every": text, "offset": text });
    let ticks =
        json!({ "type": "object", "properties": times, "required": ["ticks", "every"], "additionalProperties": false });
    properties["finally"]["type"] = json!(["string", "object"]);
    properties["finally"]["anyOf"] = json!([text, received, ticks]);
    properties["restart"]["pattern"] = json!("^(always|no|on-failure(:[0-9]+)?)$");
    properties["already_accepted"]["type"] = json!(["integer", "string", "array"]);
    properties["outside"]["type"] = json!(["boolean", "string", "array"]);
    properties["env"]["additionalProperties"] = text;
    json!({ "type": "object", "additionalProperties": { "anyOf": [program, { "const": false }] } })
}

fn workloads(registry: &Registry) -> Vec<Value> {
    let workloads = registry.roles.iter().filter(|role| role.kind == RoleKind::Workload);
    let schema = |role: &contract::plan::Role| {
        let mut schema = table(keys::WORKLOAD, &["name"], registry);
        schema["properties"]["name"] = json!({ "const": role.name });
        schema["description"] = json!(role.about);
        for knob in role.knobs {
            schema["properties"][knob.name] = knob_schema(knob);
        }
        schema
    };
    let mut all: Vec<Value> = workloads.map(schema).collect();
    if let Some(role) = registry.role(executable::ROLE) {
        let mut any = schema(role);
        any["properties"]["name"] =
            json!({ "type": "string", "not": { "enum": registry.role_names(RoleKind::Workload) } });
        all.push(any);
    }
    all
}

fn knob_schema(knob: &Knob) -> Value {
    let whole = json!({ "type": "integer", "minimum": knob.least, "maximum": knob.most });
    let or_text = |value: Value, pattern: &str| json!({ "anyOf": [value, { "type": "string", "pattern": pattern }] });
    let mut schema = match knob.unit {
        Unit::Count => or_text(whole, NUMBERS),
        Unit::Bytes => or_text(whole, SIZES),
        Unit::Time => json!({ "type": "string", "pattern": SPAN }),
        Unit::Rate => {
            let least = knob.least as f64 / 1e6;
            let most = knob.most as f64 / 1e6;
            or_text(json!({ "type": "number", "minimum": least, "maximum": most }), RATES)
        }
        Unit::Flag => json!({ "anyOf": [{ "type": "boolean" }, { "const": "false..true" }] }),
        Unit::Text { .. } => json!({ "type": "string" }),
    };
    schema["description"] = json!(format!("{} Default {}.", knob.about, knob::show(knob, knob.default)));
    schema
}
