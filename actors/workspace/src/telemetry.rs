//! Telemetry: events about the workspace itself, one line of JSON each.
//!
//! It is for people. No protocol reads it or waits for it. If it cannot be written, the operation continues without it.

use crate::Turn;
use crate::paths::Paths;
use component::shared::{Over, Tried};
use contract::Open;
use serde_json::{Value, json};

/// Appends an event with its details, which must be an object; the date is added.
pub fn tell(turn: &mut Turn<'_>, paths: &Paths, event: &str, facts: Value) -> Result<(), Over> {
    let mut line = json!({ "event": event, "at": turn.wall()?.0 / 1_000_000 });
    if let (Value::Object(line), Value::Object(facts)) = (&mut line, facts) {
        line.extend(facts);
    }
    let Ok(file) = turn.open(&paths.telemetry, Open::Create).tried()? else { return Ok(()) };
    // Ignore errors: there is nowhere to report them.
    let _ = turn.append(&file, format!("{line}\n").as_bytes()).tried()?;
    turn.close(&file)
}
