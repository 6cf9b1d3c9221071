//! What the commands print with `--json`, as JSON Schemas.
//!
//! `outputs.txt` describes each key in one line. The tests check everything that they see a command print against it.

use serde_json::{Value, json};

const TEXT: &str = include_str!("outputs.txt");

/// The blocks of the text, each with its title: a command, or a part that others include.
fn blocks() -> impl Iterator<Item = (&'static str, &'static str)> {
    TEXT.split("\n\n").filter(|block| !block.starts_with('#')).filter_map(|block| block.split_once(": "))
}

/// The commands that print JSON.
pub fn commands() -> Vec<&'static str> {
    let mut commands: Vec<&str> = blocks().map(|(title, _)| title).filter(|title| !title.starts_with('=')).collect();
    commands.dedup();
    commands
}

/// The schema of one line of JSON from one of the [`commands`].
pub fn schema(command: &str) -> Value {
    let kind = |(_, block): (&str, &str)| {
        let mut schema = json!({ "description": block.lines().next() });
        describe(&mut schema, block);
        schema
    };
    let kinds: Vec<Value> = blocks().filter(|(title, _)| *title == command).map(kind).collect();
    json!({ "$schema": "https://json-schema.org/draft/2020-12/schema", "title": command, "anyOf": kinds })
}

/// Adds the lines of a block below its first: `path types description`.
fn describe(schema: &mut Value, block: &str) {
    for line in block.lines().skip(1) {
        let mut words = line.split_whitespace();
        let path = words.next().unwrap_or_default();
        let types = words.next().unwrap_or_default();
        let place = path.split('.').filter(|step| !step.is_empty()).fold(&mut *schema, step);
        let about = words.collect::<Vec<_>>().join(" ");
        if !about.is_empty() {
            place["description"] = about.into();
        }
        match blocks().find(|(title, _)| *title == types.trim_suffix("|null") && title.starts_with('=')) {
            Some((_, part)) => describe(place, part),
            None => place["type"] = types.split('|').collect(),
        }
        if types.starts_with('=') && types.ends_with("|null") {
            place["type"] = json!(["object", "null"]);
        }
    }
}

/// Goes to the items of an array (`[]`), the values of a map (`*`), or a key, which may be missing if it ends with `?`.
fn step<'s>(schema: &'s mut Value, step: &str) -> &'s mut Value {
    if schema["type"].is_null() {
        schema["type"] = json!([if step == "[]" { "array" } else { "object" }]);
    }
    match step {
        "[]" => &mut schema["items"],
        "*" => &mut schema["additionalProperties"],
        key => {
            if !key.ends_with('?') && schema["properties"].get(key).is_none() {
                let before = schema["required"].as_array().into_iter().flatten().cloned();
                schema["required"] = before.chain([key.into()]).collect();
            }
            &mut schema["properties"][key.trim_end_matches('?')]
        }
    }
}

/// Checks a line of a command's JSON. Stricter than the schema, which leaves room for keys of later versions.
///
/// # Errors
/// For each kind of line that the command prints, the path of the first key that does not fit.
pub fn check(command: &str, line: &str) -> Result<(), String> {
    let value: Value = serde_json::from_str(line).map_err(|error| format!("{error}: {line}"))?;
    let schema = schema(command);
    let results = schema["anyOf"].as_array().into_iter().flatten().map(|kind| misfit(kind, &value));
    results.collect::<Option<Vec<String>>>().map_or(Ok(()), |whys| Err(format!("{command}: {}", whys.join(", or "))))
}

/// Where and why a value does not fit.
fn misfit(schema: &Value, value: &Value) -> Option<String> {
    let types: &[&str] = match value {
        Value::Null => &["null"],
        Value::Bool(_) => &["boolean"],
        Value::Number(number) if number.is_f64() => &["number"],
        Value::Number(_) => &["integer", "number"],
        Value::String(_) => &["string"],
        Value::Array(_) => &["array"],
        Value::Object(_) => &["object"],
    };
    let listed = |key: &str| schema[key].as_array().into_iter().flatten().filter_map(Value::as_str);
    if !listed("type").any(|it| types.contains(&it)) {
        return Some(format!(" is not described as {}", types[0]));
    }
    if let (Value::Array(items), Some(item)) = (value, schema.get("items")) {
        return items.iter().find_map(|it| misfit(item, it)).map(|why| format!(".[]{why}"));
    }
    let object = value.as_object()?;
    let missing = listed("required").find(|key| !object.contains_key(*key)).map(|key| format!(".{key} is missing"));
    let inner = |(key, value): (&String, &Value)| {
        misfit(schema["properties"].get(key).unwrap_or(&schema["additionalProperties"]), value)
            .map(|why| format!(".{key}{why}"))
    };
    missing.or_else(|| object.iter().find_map(inner))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_missing_unknown_or_of_another_type_does_not_fit() {
        assert_eq!(check("debug", r#"{"command":"run","answer":["over"]}"#), Ok(()));
        for (line, why) in [
            (r#"{"command":"run"}"#, "debug: .answer is missing"),
            (r#"{"command":"run","answer":[1]}"#, "debug: .answer.[] is not described as integer"),
            (r#"{"command":"run","answer":[],"more":null}"#, "debug: .more is not described as null"),
        ] {
            assert_eq!(check("debug", line), Err(why.to_owned()));
        }
    }
}
