//! Generates the page of scenario keys from the parser's tables.

use super::markdown::{code, code_list, table};
use crate::program::run;
use runner::{Registry, Scenario};
use scenario::file::keys;
use scenario::file::keys::{Form, Key, Vocabulary};
use serde_json::Value;

pub fn page() -> String {
    let mut top_level = Vec::new();
    let mut sections = String::new();
    for key in keys::TOP {
        let name = key.name;
        let (header, body) = match key.form {
            Form::Table(inner) => (format!("[{name}]"), key_table(inner)),
            Form::Tables(inner) => (format!("[[{name}]]"), key_table(inner)),
            Form::Workloads => (format!("[[{name}]]"), key_table(keys::WORKLOAD)),
            Form::Settings if name == "program" => ("[program.ROLE]".to_owned(), program_table()),
            _ => {
                top_level.push(*key);
                continue;
            }
        };
        sections += &format!("## `{header}`\n\n{}\n\n{body}", key.about);
    }
    format!("## Top level\n\n{}{sections}", key_table(&top_level))
}

fn key_table(keys: &[Key]) -> String {
    let minimal = "title = 'defaults'\nnodes = { rcs = 1 }";
    let defaults = Scenario::parse("defaults.toml", minimal, &scenarios::registry()).unwrap();
    let row = |key: &Key| {
        let meaning = match key.field {
            Some(field) => format!("{} Default: `{}`.", key.about, field(&defaults).show(key)),
            None => key.about.to_owned(),
        };
        [code(key.name), value(key.form), meaning]
    };
    table(["key", "value", "meaning"], keys.iter().map(row))
}

/// Only the schema makes the keys of programs public.
fn program_table() -> String {
    let schema: Value = serde_json::from_str(&run(&["schema"], &[0])).unwrap();
    let program = &schema["properties"]["program"]["additionalProperties"]["anyOf"][0];
    let file = &program["properties"]["files"]["additionalProperties"]["anyOf"][1];
    let mut rows = Vec::new();
    for (prefix, object) in [("", program), ("files.\"PATH\".", file)] {
        for (name, key) in object["properties"].as_object().unwrap() {
            rows.push([format!("`{prefix}{name}`"), key["description"].as_str().unwrap().to_owned()]);
        }
    }
    rows.sort_by(|[one, _], [other, _]| one.trim_matches('`').cmp(other.trim_matches('`')));
    table(["key", "meaning"], rows)
}

fn value(form: Form) -> String {
    let words = match form {
        Form::Name(fixed @ (Vocabulary::Scope | Vocabulary::Profile)) => {
            return code_list(fixed.names(&Registry::default()));
        }
        Form::Text => "text",
        Form::File => "path",
        Form::Name(_) => "name",
        Form::Names(_) | Form::Facts => "name or list",
        Form::Identities => "id or list",
        Form::Integer(..) => "integer",
        Form::Numbers(..) => "integer or range",
        Form::Occurrences => "list of integers",
        Form::Time => "duration",
        Form::Span => "duration or range",
        Form::Chance => "0 to 1",
        Form::Sizes => "size or range",
        Form::Switch => "Boolean",
        Form::Seeds => "range",
        Form::Table(_) | Form::Counts | Form::Damage | Form::Knobs | Form::Settings => "table",
        Form::Tables(_) | Form::Workloads => "list of tables",
    };
    words.to_owned()
}
