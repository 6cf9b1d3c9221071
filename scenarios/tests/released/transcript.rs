//! Replays a transcript of commands and compares the output with the release's. The README has the syntax.

use super::TIMEOUT;
use super::files::FILLER;
use super::sandbox::{Reply, Sandbox};
use anyhow::{Context, Result, anyhow, bail, ensure};
use serde_json::{Deserializer, Value, json};
use std::fmt::Write;
use std::time::{Duration, Instant};

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Once,
    Retry,
    Background,
}

struct Step<'a> {
    line: usize,
    mode: Mode,
    command: &'a str,
    statuses: Vec<i32>,
    json: Vec<Value>,
    fragments: Vec<&'a str>,
    absent: Vec<&'a str>,
    errors: Vec<&'a str>,
}

pub fn replay(sandbox: &mut Sandbox) -> Result<()> {
    let path = sandbox.original.with_extension("txt");
    for step in parse(&std::fs::read_to_string(&path).unwrap()) {
        step.run(sandbox).map_err(|error| {
            anyhow!("{}:{}: `{}`: {error}\n{}", path.display(), step.line, step.command, sandbox.background_log())
        })?;
    }
    Ok(())
}

fn parse(text: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step> = Vec::new();
    for (line, text) in (1..).zip(text.lines()).filter(|(_, text)| !text.is_empty() && !text.starts_with('#')) {
        let step = |mode, command| Step {
            line,
            mode,
            command,
            statuses: vec![0],
            json: Vec::new(),
            fragments: Vec::new(),
            absent: Vec::new(),
            errors: Vec::new(),
        };
        match text.split_once(' ') {
            Some(("$", command)) => steps.push(step(Mode::Once, command)),
            Some(("~", command)) => steps.push(step(Mode::Retry, command)),
            Some(("&", command)) => steps.push(step(Mode::Background, command)),
            _ => steps.last_mut().expect("a transcript begins with a command").add_expectation(text),
        }
    }
    assert!(!steps.is_empty(), "the transcript is empty");
    steps
}

impl<'a> Step<'a> {
    fn add_expectation(&mut self, text: &'a str) {
        if let Some(statuses) = text.strip_prefix("status ") {
            self.statuses = statuses.split(' ').map(|status| status.parse().expect(text)).collect();
        } else if let Some(fragment) = text.strip_prefix("absent ") {
            self.absent.push(fragment);
        } else if let Some(fragment) = text.strip_prefix("stderr ") {
            self.errors.push(fragment);
        } else if text.starts_with('{') {
            self.json.push(serde_json::from_str(text).expect(text));
        } else {
            self.fragments.push(text);
        }
    }

    fn run(&self, sandbox: &mut Sandbox) -> Result<()> {
        if self.mode == Mode::Background {
            sandbox.spawn(self.command);
            return Ok(());
        }
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let result = sandbox.run(self.command).map_err(anyhow::Error::from).and_then(|reply| self.check(&reply));
            ensure!(sandbox.background_is_running(), "a background process has exited");
            if result.is_ok() || self.mode == Mode::Once || Instant::now() > deadline {
                return result;
            }
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    fn check(&self, Reply { status, body, stderr }: &Reply) -> Result<()> {
        let body = &abbreviated(body);
        ensure!(self.statuses.contains(status), "status {status}, expected {:?}\n{body}{stderr}", self.statuses);
        if let Some(missing) = self.fragments.iter().find(|fragment| !body.contains(*fragment)) {
            bail!("`{missing}` is missing from\n{body}");
        }
        for fragment in &self.absent {
            ensure!(!body.contains(fragment), "`{fragment}` must not be in\n{body}");
        }
        for fragment in &self.errors {
            ensure!(stderr.contains(fragment), "`{fragment}` is missing from\n{stderr}");
        }
        if self.json.is_empty() {
            return Ok(());
        }
        let values: Result<Value, _> = Deserializer::from_str(body).into_iter::<Value>().collect();
        compare(&json!(self.json), &values.map_err(|error| anyhow!("{error} in\n{body}"))?, "output")
    }
}

/// Replaces each long run of the filler with its length, so that a transcript can state a large value exactly.
fn abbreviated(mut text: &str) -> String {
    let filler = char::from(FILLER);
    let long_run = filler.to_string().repeat(100);
    let mut short = String::new();
    while let Some(start) = text.find(&long_run) {
        let (before, rest) = text.split_at(start);
        text = rest.trim_start_matches(filler);
        write!(short, "{before}<{} {filler}>", rest.len() - text.len()).unwrap();
    }
    short + text
}

/// Accepts new keys, and no other difference.
fn compare(old: &Value, new: &Value, path: &str) -> Result<()> {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => old.iter().try_for_each(|(key, old)| {
            let path = format!("{path}.{key}");
            compare(old, new.get(key).with_context(|| format!("{path} is missing"))?, &path)
        }),
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            (0..old.len()).try_for_each(|index| compare(&old[index], &new[index], &format!("{path}[{index}]")))
        }
        (_, Value::Number(_)) if old == "<number>" => Ok(()),
        (_, Value::String(_)) if old == "<string>" => Ok(()),
        (_, Value::Bool(_)) if old == "<boolean>" => Ok(()),
        (_, Value::Array(_)) if old == "<array>" => Ok(()),
        _ if old == new => Ok(()),
        _ => bail!("{path} was {old} and is {new}"),
    }
}

#[test]
fn a_new_key_is_accepted_and_other_changes_are_rejected() {
    let steps = parse("$ list\n{\"a\":[1],\"b\":\"<number>\"}\n");
    let check = |body: Value| steps[0].check(&Reply { body: body.to_string(), ..Reply::default() });
    check(json!({"a": [1], "b": 7, "c": 0})).unwrap();
    let error = |body| check(body).unwrap_err().to_string();
    assert_eq!(error(json!({"a": [1]})), "output[0].b is missing");
    assert_eq!(error(json!({"a": [], "b": 7})), "output[0].a was [1] and is []");
    assert_eq!(error(json!({"a": [2], "b": 7})), "output[0].a[0] was 1 and is 2");
    assert_eq!(error(json!({"a": [1], "b": "7"})), r#"output[0].b was "<number>" and is "7""#);
}
