//! An issue, and its body: a record in a comment on the first line, the history, the details, the smallest scenario.

use serde::{Deserialize, Serialize};

const RECORD: (&str, &str) = ("<!-- stormproof ", " -->");
const SCENARIO: (&str, &str) = ("\n\n### Smallest scenario\n\n`````toml\n", "\n`````");

/// An issue that this program has filed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issue {
    /// `None` until it is filed.
    pub number: Option<u64>,
    /// The title, which people may edit.
    pub title: String,
    /// The state, which people may change.
    pub state: State,
    /// The cause, and when it was seen.
    pub record: Record,
    /// The latest occurrence, as Markdown.
    pub details: String,
    /// The text of a scenario file that reproduces it.
    pub scenario: Option<String>,
}

/// Whether an issue needs work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The issue needs work.
    Open,
    /// The issue is reopened if its cause comes back.
    Closed,
    /// It was closed as not planned or as a duplicate, and stays closed.
    Muted,
}

/// The history of a cause, stored in its issue for later nights.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Identifies the cause.
    pub key: String,
    /// The first night on which it was seen.
    pub first: String,
    /// The last night on which it was seen.
    pub last: String,
    /// On how many nights it was seen.
    pub nights: u64,
    /// The night that found it gone, unless it has come back.
    pub gone: Option<String>,
}

impl Issue {
    /// The body, as Markdown.
    pub fn body(&self) -> String {
        let Record { first, last, nights, gone, .. } = &self.record;
        let seen = match nights {
            1 => format!("Seen on {first}."),
            _ => format!("Seen on {nights} nights, from {first} to {last}."),
        };
        let gone = gone.as_ref().map_or_default(|night| format!(" **Checked on {night}: it is gone.**"));
        let scenario = self.scenario.as_ref().map_or_default(|text| [SCENARIO.0, text, SCENARIO.1].concat());
        let record = serde_json::json!(self.record);
        format!("{}{record}{}\n{seen}{gone}\n\n{}{scenario}", RECORD.0, RECORD.1, self.details)
    }

    /// Reads a body; `None` if it has no record.
    pub fn parse(number: u64, title: &str, state: State, body: &str) -> Option<Issue> {
        // An edit in the browser changes all line ends.
        let body = body.replace("\r\n", "\n");
        let (record, rest) = body.split_once(RECORD.0)?.1.split_once(RECORD.1)?;
        let record: Record = serde_json::from_str(record).ok()?;
        let rest = rest.split_once("\n\n").map_or("", |(_history, rest)| rest);
        let (details, scenario) = rest.split_once(SCENARIO.0).unwrap_or((rest, ""));
        let scenario = scenario.rsplit_once(SCENARIO.1).map(|(text, _)| text.to_owned());
        // Keys become file names.
        let is_safe = record.key.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
        let title = title.to_owned();
        let details = details.trim_end().to_owned();
        is_safe.then_some(Issue { number: Some(number), title, state, record, details, scenario })
    }
}
