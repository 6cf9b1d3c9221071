//! The client's side: a request with private values, made from a seed, and the text that it reads in the reply.

use crate::placeholder::Naming;
use crate::policy::Policy;
use crate::request::{Examined, Request, examine};
use edge_protocol::planted::Planted;
use memchr::memmem;
use serde_json::{Value, json};

/// The low bits of a seed are the length of the filler text.
const LENGTH_BITS: u32 = 16;
const SEED_FIELD: &str = "\"seed\":";
/// The value of the field that the policy drops.
const STAFF: &str = "staff-4711";
/// Where the interfaces put the text of a reply or an event.
const TEXTS: [&str; 6] = [
    "/choices/0/message/content",
    "/choices/0/delta/content",
    "/content/0/text",
    "/delta/text",
    "/output/0/content/0/text",
    "/delta",
];

/// The policy of simulations, with these lines about budgets.
pub(crate) fn policy(budgets: &str) -> Policy {
    let policy = format!(
        "version = 1
        {budgets}
        destinations.files = {{ url = 'https://model.test', purposes = ['review'] }}
        [destinations.model]
        url = 'https://model.test'
        purposes = ['review']
        drop = ['$.messages[*].name', '/input/0/name']
        prices.m = {{ input = 1000, output = 4000 }}
        [destinations.model.prices.echo]
        input = 500
        cached = 100
        output = 1000
        long = {{ above = 900, input = 1000, cached = 200, output = 2000 }}"
    );
    Policy::read(&policy).unwrap_or_else(|error| unreachable!("knobs are in range: {error}"))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interface {
    Chat,
    Messages,
    Responses,
    Files,
}

/// A request that asks for its own text back.
pub(crate) struct Call {
    seed: u64,
    pub(super) interface: Interface,
}

impl Call {
    pub fn new(random: u32, filler_bytes: u16) -> Call {
        let all = [Interface::Chat, Interface::Messages, Interface::Responses, Interface::Files];
        let seed = u64::from(random) << LENGTH_BITS | u64::from(filler_bytes);
        Call { seed, interface: all[random as usize % all.len()] }
    }

    /// The call whose seed a payload has.
    pub(super) fn of(payload: &[u8]) -> Option<Call> {
        let rest = &payload[memmem::find(payload, SEED_FIELD.as_bytes())? + SEED_FIELD.len()..];
        let digits = rest.split(|byte| !byte.is_ascii_digit()).next()?;
        let seed: u64 = str::from_utf8(digits).ok()?.parse().ok()?;
        Some(Call::new((seed >> LENGTH_BITS) as u32, seed as u16))
    }

    fn choose(&self, what: &str, below: u64) -> u64 {
        xxhash_rust::xxh3::xxh3_64_with_seed(what.as_bytes(), self.seed) % below
    }

    /// The core of the private value. It has no repetition that would make it a dummy.
    fn word(&self) -> String {
        format!("Zq{}vK{}mW", 10 + self.choose("first", 90), 10 + self.choose("second", 90))
    }

    fn text(&self) -> String {
        let word = self.word();
        let private = match self.choose("form", 7) {
            0 => format!("password = \"{word}\""),
            1 => format!("postgres://app:{word}@db.test/app"),
            2 => format!("write to {word}@firm.example"),
            3 => format!("Authorization: Bearer {word}8hT3pLx0cRu5"),
            4 => format!("-----BEGIN PRIVATE KEY-----\n{word}8hT3pLx0cRu5\n-----END PRIVATE KEY-----"),
            5 => format!("curl -u app:{word} https://a.test"),
            _ => format!("sk-{word}8hT3pLx0cRu5"),
        };
        format!("Grüße 🙂\n{private}\n{}", "and so on ".repeat(usize::from(self.seed as u16) / 20))
    }

    /// The text as it is sent, and as it must come back.
    pub(super) fn content(&self) -> Vec<u8> {
        let text = self.text();
        let units = [0xfeff].into_iter().chain(text.encode_utf16());
        match self.choose("encoding", 4) {
            _ if self.interface != Interface::Files => text.into_bytes(),
            0 => units.flat_map(u16::to_le_bytes).collect(),
            1 => units.flat_map(u16::to_be_bytes).collect(),
            2 => format!("{}\n{{}}\n", json!({ "body": { "input": text }, "custom_id": "1" })).into_bytes(),
            _ => text.into_bytes(),
        }
    }

    fn payload(&self) -> Vec<u8> {
        let seed = self.seed;
        let [list, limit] = match self.interface {
            Interface::Chat | Interface::Messages => ["messages", "max_tokens"],
            Interface::Responses => ["input", "max_output_tokens"],
            Interface::Files => {
                let head = "--cut\r\nContent-Disposition: form-data; name=";
                let start = format!("{head}note\r\n\r\n{SEED_FIELD}{seed}\r\n{head}file; filename=a\r\n\r\n");
                return [start.as_bytes(), &self.content(), b"\r\n--cut--\r\n"].concat();
            }
        };
        let messages = json!([{ "content": self.text(), "name": STAFF, "role": "user" }]);
        let tokens = if self.choose("limit", 3) == 0 { 12_000 } else { 600 };
        let stream = self.choose("stream", 3) > 0;
        format!(r#"{{{SEED_FIELD}{seed},"model":"echo","stream":{stream},"{limit}":{tokens},"{list}":{messages}}}"#)
            .into()
    }

    /// Applies the policy, as the gateway does.
    pub fn examine(&self, policy: &Policy, purpose: &str, planted: Planted) -> Examined {
        let [destination, path] = match self.interface {
            Interface::Chat => ["model", "/v1/chat/completions"],
            Interface::Messages => ["model", "/v1/messages"],
            Interface::Responses => ["model", "/v1/responses"],
            Interface::Files => ["files", "/v1/files"],
        };
        let payload = &self.payload();
        let request = Request { destination, purpose, method: "POST", path, payload, ..Request::default() };
        examine(policy, &request, Naming::new(&[0; 32], None, destination, request.sender), planted)
    }

    /// How many private values a payload has, in UTF-8 or UTF-16.
    pub(super) fn leaks(&self, payload: &[u8]) -> u64 {
        let text = String::from_utf8_lossy(payload).replace('\0', "");
        u64::from(text.contains(&self.word())) + u64::from(text.contains(STAFF))
    }

    /// The content of a whole reply.
    pub(super) fn read(&self, reply: Vec<u8>) -> Vec<u8> {
        if self.interface == Interface::Files {
            return reply;
        }
        let mut text = String::new();
        for line in reply.split(|byte| *byte == b'\n') {
            let json: Value = serde_json::from_slice(line.trim_prefix(b"data:")).unwrap_or_default();
            text.extend(TEXTS.iter().find_map(|path| json.pointer(path)?.as_str()));
        }
        text.into_bytes()
    }
}
