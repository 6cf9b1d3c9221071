//! Reads assertions: those that the Antithesis SDKs write to `ANTITHESIS_SDK_LOCAL_OUTPUT`, and plain ones.

use crate::assertions::Assertion;
use component::facts::Facts;
use contract::Fact;
use serde_json::{Map, Value as Json};

/// This flag marks an assertion of an SDK, which reports only the first time that it holds.
pub const REPORTED_ONCE: &str = "once";
/// The SDKs' other records are about their version, the end of the set-up, guidance for fuzzing, and users' events.
const OTHER_RECORD: &str = "sdk.record";
/// The kinds of assertions that a program can state without an SDK.
pub(crate) const PLAIN_KINDS: [&str; 5] =
    ["assert.always", "assert.always_or_unreachable", "assert.unreachable", "assert.sometimes", "assert.reachable"];

/// Converts a line of an SDK; `None` if it is no assertion.
pub fn parse_sdk_record(line: &[u8]) -> Result<Option<Fact>, String> {
    let record = super::lenient::parse(line)?;
    // An event has its name as its only key, so this is a plain assertion that has gone to the wrong device.
    if record["kind"].as_str().is_some_and(|kind| kind.starts_with("assert.")) {
        return super::json::parse_fact(line).map(Some);
    }
    record.get("antithesis_assert").map(from_sdk).transpose()
}

/// `None` if the object is no assertion and no record of an SDK.
pub(super) fn parse(object: &Map<String, Json>) -> Option<Result<Fact, String>> {
    let Some(kind) = object.get("kind") else {
        let (name, record) = object.iter().find(|(name, _)| name.starts_with("antithesis_"))?;
        return Some(if name == "antithesis_assert" { from_sdk(record) } else { Ok(Fact::new(OTHER_RECORD)) });
    };
    match kind.as_str()? {
        // An exported history has them in their final form.
        _ if object.contains_key("facts") && !object.contains_key("message") => None,
        kind if PLAIN_KINDS.contains(&kind) => Some(plain(kind, object.clone())),
        "always" | "sometimes" | "assert" if object.contains_key("condition") => {
            Some(Err(format!("its `kind` must be one of {}", PLAIN_KINDS.join(", "))))
        }
        _ => None,
    }
}

fn plain(kind: &str, mut object: Map<String, Json>) -> Result<Fact, String> {
    let [_, message, condition, file, line] =
        ["kind", "message", "condition", "file", "line"].map(|key| object.remove(key).unwrap_or_default());
    let condition = match kind {
        "assert.unreachable" => Some(false),
        "assert.reachable" if condition.is_null() => Some(true),
        _ => condition.as_bool(),
    };
    let (Some(message), Some(condition)) = (message.as_str().map(one_line), condition) else {
        return Err("an assertion needs the text `message`, and a `condition` that is true or false".to_owned());
    };
    let fact = match kind {
        "assert.sometimes" | "assert.reachable" => Assertion::Sometimes { message, condition },
        _ => Assertion::Always { message, condition },
    };
    Ok(described(fact.into_fact(), &file, &line, Json::Object(object)))
}

fn from_sdk(record: &Json) -> Result<Fact, String> {
    let flag = |name: &str| record[name].as_bool().ok_or_else(|| format!("the assertion lacks the Boolean `{name}`"));
    let message = one_line(record["message"].as_str().ok_or("the assertion lacks the text `message`")?);
    let condition = || record.get("condition").map(is_truthy).ok_or("the assertion lacks its `condition`");
    let fact = match (record["assert_type"].as_str(), flag("hit")?, flag("must_hit")?) {
        (_, false, true) => Assertion::Declared { message },
        (_, false, false) => return Ok(Fact::new(OTHER_RECORD)),
        (Some("always"), ..) => Assertion::Always { message, condition: condition()? },
        (Some("sometimes"), ..) => Assertion::Sometimes { message, condition: condition()? },
        (Some("reachability"), _, true) => Assertion::Sometimes { message, condition: true },
        (Some("reachability"), _, false) => Assertion::Always { message, condition: false },
        _ => return Err("its `assert_type` is not known".to_owned()),
    };
    let location = &record["location"];
    Ok(described(
        fact.into_fact().with(REPORTED_ONCE, true),
        &location["file"],
        &location["begin_line"],
        record["details"].clone(),
    ))
}

/// Python's SDK passes on whatever it is given, as in `always(rows, ...)`.
fn is_truthy(value: &Json) -> bool {
    match value {
        Json::Null => false,
        Json::Bool(flag) => *flag,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(entries) => !entries.is_empty(),
    }
}

fn described(mut fact: Fact, file: &Json, line: &Json, mut details: Json) -> Fact {
    if let Some(file) = file.as_str().map(one_line) {
        fact = fact.with("place", if line.is_u64() { format!("{file}:{line}") } else { file });
    }
    if details.as_object().is_some_and(|details| !details.is_empty()) {
        // Whether serde_json keeps the order of keys depends on its features.
        details.sort_all_objects();
        fact = fact.with("details", one_line(&details.to_string()));
    }
    fact.fields.sort_by(|one, other| one.0.cmp(&other.0));
    fact
}

fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}
