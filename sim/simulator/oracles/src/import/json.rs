//! Reads the lines of JSON that a program writes to `/dev/facts`.

use contract::history::{COMPLETE, INVOKE};
use contract::{Fact, Value};
use serde_json::Value as Json;

/// Only the simulator reports facts whose kinds begin like this.
const RESERVED: [&str; 3] = ["system.", "operator.", "hosted."];

/// Takes a line of `stormproof history`, its `mark` alone, or an object with `kind` and the facts as further keys.
pub fn parse_fact(line: &[u8]) -> Result<Fact, String> {
    let json = match serde_json::from_slice(line) {
        Ok(json) => json,
        // Only the details of an assertion may be inexact.
        Err(error) => {
            let assertion = super::lenient::parse(line).ok().and_then(|it| super::assertion::parse(it.as_object()?));
            return assertion.unwrap_or_else(|| Err(format!("it is not JSON ({error})")));
        }
    };
    let Json::Object(mut object) = json else { return Err("it is not an object".to_owned()) };
    if !object.contains_key("kind")
        && let Some(Json::Object(fact)) = object.remove("mark")
    {
        object = fact;
    }
    if let Some(assertion) = super::assertion::parse(&object) {
        return assertion;
    }
    let kind = match object.remove("kind") {
        Some(Json::String(kind)) if RESERVED.iter().any(|prefix| kind.starts_with(prefix)) => {
            return Err("only the simulator reports this kind".to_owned());
        }
        Some(Json::String(kind)) if is_name(&kind) => kind,
        _ => return Err("its `kind` must be a name such as \"log.acked\"".to_owned()),
    };
    let mut pairs: Vec<(String, Json)> = match object.remove("facts") {
        Some(Json::Object(facts)) => facts.into_iter().collect(),
        Some(list) => serde_json::from_value(list).or(Err("`facts` must be a list of names with values"))?,
        None => Vec::new(),
    };
    pairs.extend(object);
    // Whether serde_json keeps the order of keys depends on its features.
    pairs.sort_by(|one, other| one.0.cmp(&other.0));
    let mut fact = Fact { kind: kind.into(), fields: Vec::new() };
    for (name, json) in pairs {
        let value = value(json).filter(|_| is_name(&name)).ok_or_else(|| {
            format!("{name:?} must be a plain name with text, a whole number, a Boolean, null or a list of these")
        })?;
        fact.fields.push((name.into(), value));
    }
    check_history(&fact)?;
    Ok(fact)
}

/// To the oracles, these slips would look like a stall or a violation.
fn check_history(fact: &Fact) -> Result<(), String> {
    match (&*fact.kind, fact.text("outcome")) {
        (INVOKE, _) | (COMPLETE, Some("ok" | "fail" | "info")) => Ok(()),
        (COMPLETE, _) => Err(r#"its `outcome` must be "ok", "fail" or "info""#.to_owned()),
        (kind, _) if kind.starts_with("history.") => Err(format!("its `kind` must be {INVOKE:?} or {COMPLETE:?}")),
        _ => Ok(()),
    }
}

fn is_name(name: &str) -> bool {
    (1..=128).contains(&name.len()) && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '_' | '-'))
}

/// To the oracles, an empty list means "no value".
fn value(json: Json) -> Option<Value> {
    Some(match json {
        Json::Null => Value::List(Vec::new()),
        Json::Bool(flag) => Value::Flag(flag),
        Json::Number(number) => number.as_u64().map(Value::from).or(number.as_i64().map(Value::from))?,
        Json::String(text) => Value::Text(text),
        Json::Array(items) => Value::List(items.into_iter().map(value).collect::<Option<_>>()?),
        Json::Object(_) => return None,
    })
}

/// Whatever is accepted reads back from the form that `history` exports.
pub fn fuzz_fact(line: &[u8]) {
    let _ = super::assertion::parse_sdk_record(line);
    if serde_json::from_slice::<Json>(line).is_ok_and(|json| json.is_object()) {
        assert_eq!(super::lenient::Ending::of(line), super::lenient::Ending::Closed);
    }
    if let Ok(fact) = parse_fact(line)
        && let Ok(again) = parse_fact(&serde_json::to_vec(&fact).expect("a fact is JSON"))
    {
        assert_eq!(again, fact);
    }
}
